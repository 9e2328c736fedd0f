//! Validators that misbehave.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::SigningKey;
use gorums_runtime::Context;
use gorums_runtime::Method;
use gorums_runtime::codegen::{Handlers, Serve};
use gorums_runtime::server::{ReplicaServer, Router, ServiceName};
use gorums_runtime::tonic::Status;
use payments::proto::validator_gorums::{ValidatorReplica, ValidatorReplicaServer};
use payments::proto::{Certificate, Order, Vote};
use payments::{INITIAL_BALANCE, Validator};

pub(crate) const SLOW: Duration = Duration::from_millis(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// It signs with another key.
    Forging,
    /// It signs a wrong balance.
    Lying,
    /// It votes for every first order of an account, even for conflicting ones.
    Equivocating,
    /// It claims that the balance is too low.
    Refusing,
    Silent,
    Slow,
    /// It sends a valid vote in a reply of 1 MiB.
    Oversized,
}

pub(crate) fn key(number: u64) -> SigningKey {
    let mut secret = [0; 32];
    secret[..8].copy_from_slice(&number.to_le_bytes());
    SigningKey::from_bytes(&secret)
}

/// Returns the service of validator `id` in epoch 0.
pub(crate) fn service(id: u32, honest: Arc<Validator>, fault: Option<Fault>) -> Router {
    let key = key(id.into());
    match fault {
        None => ValidatorReplicaServer::shared(honest).into(),
        Some(Fault::Oversized) => ReplicaServer::<Unlimited>::shared(honest).into(),
        Some(fault) => ValidatorReplicaServer::new(Faulty { key, honest, fault }).into(),
    }
}

struct Faulty {
    key: SigningKey,
    honest: Arc<Validator>,
    fault: Fault,
}

impl ValidatorReplica for Faulty {
    async fn sign(&self, ctx: &Context, order: Order) -> Result<Vote, Status> {
        let balance = INITIAL_BALANCE.saturating_sub(order.amount);
        match self.fault {
            Fault::Forging => Ok(Vote::new(&key(0), 0, &order, balance)),
            Fault::Lying => Ok(Vote::new(&self.key, 0, &order, 7)),
            Fault::Equivocating if order.sequence == 0 => {
                Ok(Vote::new(&self.key, 0, &order, balance))
            }
            Fault::Refusing => Err(Status::invalid_argument("the balance is too low")),
            Fault::Silent => pending().await,
            Fault::Slow => {
                tokio::time::sleep(SLOW).await;
                self.honest.sign(ctx, order).await
            }
            Fault::Equivocating | Fault::Oversized => self.honest.sign(ctx, order).await,
        }
    }

    async fn confirm(&self, ctx: &Context, certificate: Certificate) -> Result<(), Status> {
        self.honest.confirm(ctx, certificate).await
    }
}

/// The service without the proto's size limits, and with only the method `Sign`.
struct Unlimited;

#[derive(Clone, PartialEq, gorums_runtime::prost::Message)]
#[prost(prost_path = "gorums_runtime::prost")]
struct PaddedVote {
    #[prost(uint64, tag = "1")]
    balance: u64,
    #[prost(bytes = "vec", tag = "2")]
    signature: Vec<u8>,
    #[prost(bytes = "vec", tag = "15")]
    padding: Vec<u8>,
}

impl Method for Unlimited {
    type Request = Order;
    type Reply = PaddedVote;
    const PATH: &str = "/payments.Validator/Sign";
}

impl ServiceName for Unlimited {
    const NAME: &str = "payments.Validator";
}

impl Serve<Validator> for Unlimited {
    fn add_handlers(handlers: &mut Handlers<Validator>) {
        async fn sign(
            honest: &Validator,
            ctx: &Context,
            order: Order,
        ) -> Result<PaddedVote, Status> {
            let Vote { balance, signature } = honest.sign(ctx, order).await?;
            let padding = vec![0; 1 << 20];
            Ok(PaddedVote {
                balance,
                signature,
                padding,
            })
        }
        handlers.unary(Self, sign);
    }
}
