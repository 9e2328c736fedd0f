//! A standalone server with TLS, as a further target of a site.

use std::time::{Duration, SystemTime};

use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Credentials, NodeId, RotatingCredentials, Server};
use tests::SECOND;
use tests::authority::Authority;
use tests::closure_replica;
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedNode;
use tokio::time::sleep;

use crate::site::{ONE, Site, every};

pub(crate) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const TARGET: NodeId = NodeId::new(4);

/// The server's address on the in-memory network.
const HOST: &str = "240.0.0.1";

/// The dates of a certificate, at the start of a scenario.
#[derive(Clone, Copy)]
pub(crate) struct Validity {
    pub(crate) lifetime: Duration,
    pub(crate) remaining: Duration,
}

impl Validity {
    pub(crate) fn days(lifetime: u32, remaining: u32) -> Self {
        Self {
            lifetime: lifetime * DAY,
            remaining: remaining * DAY,
        }
    }

    fn issue(self, authority: &Authority, epoch: SystemTime) -> Credentials {
        let end = epoch + self.remaining;
        let (certificate, key) = authority.issue_during(end - self.lifetime..end, &[HOST]);
        Credentials::from_pem(certificate, key, authority.pem()).expect("valid")
    }
}

pub(crate) struct TlsServer {
    servers: Servers,
    authority: Authority,
    credentials: RotatingCredentials,
    epoch: SystemTime,
}

impl TlsServer {
    pub(crate) fn start(site: &Site, validity: Validity) -> Self {
        let authority = Authority::new();
        let credentials = RotatingCredentials::new(validity.issue(&authority, site.epoch));

        let service = closure_replica::service(async |_, _| Ok(()));
        let server = Server::new(service).metrics(&site.add_target(TARGET));
        let server = server.tls(credentials.clone()).expect("a certificate");

        Self {
            servers: Servers::start([(server, Link::new())]),
            authority,
            credentials,
            epoch: site.epoch,
        }
    }

    pub(crate) fn renew(&self, validity: Validity) {
        let renewed = validity.issue(&self.authority, self.epoch);
        self.credentials.replace(renewed).expect("valid");
    }

    /// Opens and closes a connection every five seconds, as a TCP probe does.
    pub(crate) async fn probe(&self) {
        loop {
            drop(self.servers.connect(ONE, &Link::new()).expect("a listener"));
            sleep(5 * SECOND).await;
        }
    }

    /// Calls the server every ten seconds, with a certificate from another CA.
    pub(crate) async fn call_as_stranger(&self) {
        let stranger = Authority::named("stranger");
        let credentials = stranger.credentials_trusting(&["client"], &[&self.authority]);

        let manager = self.servers.client().tls(credentials).connect_lazy().await;
        let node = NumberedNode::new(manager.expect("a client").node(ONE).expect("a node"));
        every(10 * SECOND, move || node.call(Request::default()));
    }
}
