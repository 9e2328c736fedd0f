//! Wallets and validators over TLS, on in-memory links.

use std::collections::BTreeMap;
use std::error::Error;
use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::mpsc;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::tonic::Code;
use gorums_runtime::{Manager, NodeId, RotatingCredentials, Server};
use payments::proto::Certificate;
use payments::{Committee, INITIAL_BALANCE, Member, PaymentError, Validator, Wallet};
use rcgen::{CertificateParams, KeyPair, PublicKeyData, SanType};
use tokio::time::{Instant, sleep};

use crate::faulty::{Fault, SLOW, key, service};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;
type Listeners = Arc<Mutex<BTreeMap<u16, (Link, mpsc::UnboundedSender<io::Result<Socket>>)>>>;

const OWNER: u64 = 1000;

struct Network {
    /// The TLS key of each validator, from id 1 on.
    keys: Vec<KeyPair>,
    listeners: Listeners,
    validators: Vec<Arc<Validator>>,
    committee: Arc<Committee>,
}

fn member(keys: &[KeyPair], id: u32) -> Member {
    Member {
        id: NodeId::new(id),
        stake: 10,
        address: format!("127.0.0.1:{id}"),
        vote_key: key(id.into()).verifying_key(),
        network_key: keys[id as usize - 1].subject_public_key_info(),
    }
}

impl Network {
    /// Starts `n` validators, the first of which have `faults`. Those are the nearest, so their
    /// replies come first.
    fn start(n: u32, faults: &[Fault]) -> Result<Self> {
        let keys = (0..=n).map(|_| KeyPair::generate());
        let keys = keys.collect::<std::result::Result<Vec<_>, _>>()?;
        let members = (1..=n).map(|id| member(&keys, id));
        let mut network = Self {
            committee: Arc::new(Committee::new(0, members.collect())?),
            keys,
            listeners: Listeners::default(),
            validators: Vec::new(),
        };
        for id in 1..=n {
            let validator = Validator::new(key(id.into()), Arc::clone(&network.committee));
            network.serve(
                id,
                validator.with_threads(2),
                faults.get(id as usize - 1).copied(),
            )?;
        }
        Ok(network)
    }

    fn serve(&mut self, id: u32, validator: Validator, fault: Option<Fault>) -> Result {
        let (committee, network_key) = (&self.committee, &self.keys[id as usize - 1]);
        let validator = Arc::new(validator);
        let service = service(id, Arc::clone(&validator), fault);

        let mut names = CertificateParams::default();
        names.subject_alt_names = vec![SanType::URI(format!("gorums://node/{id}").try_into()?)];
        let certificate = names.self_signed(network_key)?;
        let credentials = committee
            .credentials()
            .certificate(certificate.pem(), network_key.serialize_pem())
            .optional_client_certificates()
            .build()?;
        let server = Server::new(service).tls(credentials)?;

        let (listener, incoming) = mpsc::unbounded();
        tokio::spawn(server.serve_connections(incoming, pending()));
        let delay = Duration::from_millis(if fault.is_some() { 1 } else { 10 });
        let link = Link::new().with_delay(delay);
        self.listeners
            .lock()
            .unwrap()
            .insert(id as u16, (link, listener));
        self.validators.push(validator);
        Ok(())
    }

    async fn wallet(&self) -> Result<(Wallet, Manager, RotatingCredentials)> {
        let (committee, listeners) = (&self.committee, Arc::clone(&self.listeners));
        let builder = Manager::builder().connector(move |address: SocketAddr| {
            let (link, listener) = &listeners.lock().unwrap()[&address.port()];
            let (client, server) = link.connect();
            ready(
                listener
                    .unbounded_send(Ok(server))
                    .map(|()| client)
                    .map_err(io::Error::other),
            )
        });

        let credentials = RotatingCredentials::new(committee.credentials().build()?);
        let manager = builder.tls(credentials.clone()).connect_lazy().await?;
        let mut wallet = Wallet::new(key(OWNER), Arc::clone(committee), &manager);
        wallet.enter(Arc::clone(committee), &manager)?;

        Ok((wallet, manager, credentials))
    }

    fn set_reachable(&self, id: u16, is_reachable: bool) {
        let (link, _) = &self.listeners.lock().unwrap()[&id];
        link.set_paused(!is_reachable);
        link.reset();
    }
}

fn voters(certificate: &Certificate) -> Vec<u32> {
    let mut voters: Vec<_> = certificate.signatures.keys().copied().collect();
    voters.sort_unstable();
    voters
}

#[tokio::test(start_paused = true)]
async fn one_faulty_validator_neither_stops_nor_delays_a_payment() -> Result {
    use Fault::*;
    for fault in [Forging, Lying, Refusing, Silent, Slow, Oversized] {
        let network = Network::start(4, &[fault])?;
        let (mut wallet, _manager, _) = network.wallet().await?;
        for paid in [10, 20, 30] {
            let start = Instant::now();
            let certificate = wallet.pay(10).await?;
            network.committee.check(&certificate)?;
            assert_eq!(certificate.balance, INITIAL_BALANCE - paid, "{fault:?}");
            assert_eq!(voters(&certificate), [2, 3, 4], "{fault:?}");
            assert!(start.elapsed() < SLOW, "{fault:?}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn committee_of_100_tolerates_33_faulty_validators() -> Result {
    use Fault::*;
    let faults = [Forging, Lying, Refusing, Silent, Slow, Oversized];
    let faults: Vec<_> = faults.into_iter().cycle().take(33).collect();
    let network = Network::start(100, &faults)?;
    let (mut wallet, _manager, _) = network.wallet().await?;
    assert_eq!(voters(&wallet.pay(1).await?), Vec::from_iter(34..=100));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn only_a_third_of_the_stake_can_refuse_an_order() -> Result {
    let network = Network::start(4, &[Fault::Silent])?;
    let (mut wallet, _manager, _) = network.wallet().await?;
    let error = wallet.pay(INITIAL_BALANCE + 1).await.unwrap_err();
    assert!(
        matches!(error, PaymentError::Refused(Code::InvalidArgument)),
        "{error}"
    );

    // These two are so near that no other refusal arrives in time.
    let network = Network::start(6, &[Fault::Equivocating, Fault::Equivocating])?;
    let (mut wallet, _manager, _) = network.wallet().await?;
    wallet.pay(1).await?;
    let error = wallet.pay(INITIAL_BALANCE).await.unwrap_err();
    assert!(matches!(error, PaymentError::Refused(_)), "{error}");

    let network = Network::start(4, &[Fault::Refusing, Fault::Silent])?;
    let (mut wallet, _manager, _) = network.wallet().await?;
    let error = wallet.pay(1).await.unwrap_err();
    assert!(matches!(error, PaymentError::Undecided(_)), "{error}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn equivocating_validator_cannot_certify_a_second_order() -> Result {
    let network = Network::start(4, &[Fault::Equivocating])?;
    let (mut first, _manager, _) = network.wallet().await?;
    let (mut second, _manager, _) = network.wallet().await?;
    network.set_reachable(4, false);
    first.pay(1).await?;
    network.set_reachable(4, true);
    let error = second.pay(2).await.unwrap_err();
    assert!(
        matches!(error, PaymentError::Refused(Code::AlreadyExists)),
        "{error}"
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn order_that_another_has_certified_is_not_refused() -> Result {
    let network = Network::start(4, &[])?;
    let (mut relay, _manager, _) = network.wallet().await?;
    let (mut owner, _manager, _) = network.wallet().await?;
    relay.pay(5).await?;
    sleep(SLOW).await;
    assert_eq!(owner.pay(5).await?.balance, INITIAL_BALANCE - 5);
    assert_eq!(owner.pay(1).await?.balance, INITIAL_BALANCE - 6);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn lagging_validator_is_brought_up_to_date() -> Result {
    let network = Network::start(4, &[])?;
    let (mut wallet, _manager, _) = network.wallet().await?;
    network.set_reachable(4, false);
    wallet.pay(1).await?;
    wallet.pay(1).await?;
    sleep(Duration::from_secs(60)).await;
    network.set_reachable(4, true);
    network.set_reachable(1, false);
    sleep(Duration::from_secs(60)).await;
    assert_eq!(voters(&wallet.pay(1).await?), [2, 3, 4]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn payments_continue_in_the_next_epoch_despite_a_bad_address() -> Result {
    for address in ["127.0.0.1:3", "unix:/run/other.sock", "not an address"] {
        let mut network = Network::start(4, &[])?;
        let (mut wallet, manager, credentials) = network.wallet().await?;
        wallet.pay(1).await?;

        // Validator 5 replaces validator 1, and validator 2 publishes a bad address.
        let mut members = [2, 3, 4, 5].map(|id| member(&network.keys, id));
        members[0].address = address.to_owned();
        let next = Arc::new(Committee::new(1, members.into())?);
        network.committee = Arc::clone(&next);
        network.serve(5, network.validators[0].successor(key(5)), None)?;
        let successors = [(NodeId::new(1), NodeId::new(5))];
        for validator in &network.validators[1..] {
            validator.try_enter(Arc::clone(&next), &successors)?;
        }

        credentials.replace(next.credentials().build()?)?;
        wallet.enter(Arc::clone(&next), &manager)?;

        let certificate = wallet.pay(1).await?;
        next.check(&certificate)?;
        assert_eq!(certificate.balance, INITIAL_BALANCE - 2);
        assert_eq!(voters(&certificate), [3, 4, 5], "{address}");
    }
    Ok(())
}
