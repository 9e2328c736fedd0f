//! The client of an account's owner.

use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::SigningKey;
use gorums_runtime::errors::{ManagerError, NodeError, QuorumCallError};
use gorums_runtime::tonic::Code;
use gorums_runtime::{CallOptions, Manager, NodeId};

use crate::committee::Committee;
use crate::proto::validator_gorums::ValidatorConfiguration;
use crate::proto::{Certificate, Order, Vote};

const TIMEOUT: Duration = Duration::from_secs(1);

/// The client of an account's owner.
#[derive(Debug)]
pub struct Wallet {
    key: SigningKey,
    committee: Arc<Committee>,
    validators: ValidatorConfiguration,
    latest: Option<Certificate>,
}

/// The error of a payment.
#[derive(Debug, thiserror::Error)]
pub enum PaymentError {
    /// At least one honest validator has refused the order with this code.
    #[error("the order is refused: {0:?}")]
    Refused(Code),
    /// Too few validators have voted alike. Some may have locked the order, so repeat it with the
    /// same amount.
    #[error(transparent)]
    Undecided(QuorumCallError),
}

impl Wallet {
    /// Creates the wallet of a new account. The nodes of `manager` are those of `committee`.
    pub fn new(key: SigningKey, committee: Arc<Committee>, manager: &Manager) -> Self {
        let options = CallOptions::inherit().with_timeout(TIMEOUT);
        Self {
            key,
            committee,
            validators: ValidatorConfiguration::new(manager.membership()).with_options(options),
            latest: None,
        }
    }

    /// Moves the wallet and its `manager` to the epoch of `next`.
    ///
    /// # Errors
    ///
    /// If the manager is closed.
    pub fn enter(&mut self, next: Arc<Committee>, manager: &Manager) -> Result<(), ManagerError> {
        let nodes = next
            .members
            .iter()
            .map(|member| (member.id, &member.address));
        manager.set_untrusted_nodes(nodes)?;
        self.committee = next;
        Ok(())
    }

    /// Pays `amount`, and returns the proof.
    ///
    /// # Errors
    ///
    /// If the order gets no certificate.
    pub async fn pay(&mut self, amount: u64) -> Result<Certificate, PaymentError> {
        let latest = self.latest.as_ref();
        let previous = latest.and_then(|certificate| certificate.order.as_ref());
        let sequence = previous.map_or(0, |order| order.sequence + 1);
        let order = Order::new(&self.key, sequence, amount);

        let certificate = self
            .certify(order)
            .await
            .map_err(|error| self.explain(error))?;
        self.latest = Some(certificate.clone());
        // The payment is final already. A validator that misses this gets the certificate with the
        // next order.
        let confirmed = self.validators.confirm(certificate.clone());
        confirmed.first().start().detach();
        Ok(certificate)
    }

    async fn certify(&self, order: Order) -> Result<Certificate, QuorumCallError> {
        let (request, latest) = (order.clone(), self.latest.clone());
        let votes = self.validators.each(async move |validator| {
            match (validator.sign(request.clone()).await, latest) {
                (Err(error), Some(latest)) if error.code() == Code::FailedPrecondition => {
                    validator.confirm(latest).await?;
                    validator.sign(request).await
                }
                (vote, _) => vote,
            }
        });

        let (committee, signed) = (Arc::clone(&self.committee), order.clone());
        let votes = votes
            .verify(async move |node, vote| committee.check_vote(node, &signed, vote))
            .matching(&self.committee.two_thirds, |vote| vote.balance)
            .grace(|elapsed| elapsed / 5)
            .await?;

        let signature = |(node, vote): (NodeId, &Vote)| (node.get(), vote.signature.clone());
        Ok(Certificate {
            epoch: self.committee.epoch,
            order: Some(order),
            balance: votes.last_arrived().map_or(0, |(_, vote)| vote.balance),
            signatures: votes.iter().map(signature).collect(),
        })
    }

    fn explain(&self, error: QuorumCallError) -> PaymentError {
        match error.agreed_cause(&self.committee.one_third, NodeError::code) {
            Some(code @ (Code::InvalidArgument | Code::AlreadyExists)) => {
                PaymentError::Refused(code)
            }
            _ => PaymentError::Undecided(error),
        }
    }
}
