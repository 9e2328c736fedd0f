//! Three members on a network that an operator could have set up wrongly.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use gorums_runtime::server::Router;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, ManagerBuilder, RunningSystem, Server, System, SystemBuilder};
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

use crate::authority::Authority;
use crate::courier::Courier;

/// The host number of the operator's client.
const OPERATOR: u32 = 0;

/// The fate of the connections from one host to another.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// They are refused, as by a closed port.
    Refused,
    /// They are accepted and never served, as by a stopped process.
    Hung,
    /// They reach an HTTP/1 server.
    Http,
    /// They reach this member instead.
    Swapped(u32),
}

#[derive(Debug, Default)]
struct Routes {
    listeners: BTreeMap<u32, mpsc::UnboundedSender<io::Result<Socket>>>,
    links: BTreeMap<(u32, u32), Link>,
    faults: BTreeMap<(u32, u32), Fault>,
    dials: usize,
    /// The hosts to which each name resolves in turn.
    names: BTreeMap<String, VecDeque<u32>>,
    /// Set if all hosts use mutual TLS.
    authority: Option<Authority>,
}

/// The network. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FaultyNetwork(Arc<Mutex<Routes>>);

/// Returns the member list with the ids `1..=members`.
pub fn list(members: u32) -> Vec<(u32, String)> {
    let member = |id| (id, format!("10.0.0.{id}:4000"));
    (1..=members).map(member).collect()
}

/// Like [`list`], with names that [`FaultyNetwork::publish`] resolves.
pub fn names(members: u32) -> Vec<(u32, String)> {
    (1..=members).map(|id| (id, name(id))).collect()
}

fn name(id: u32) -> String {
    format!("member-{id}:4000")
}

impl FaultyNetwork {
    /// Creates a network whose hosts all use mutual TLS, or all use plaintext.
    pub fn new(uses_tls: bool) -> Self {
        let network = Self::default();
        network.routes().authority = uses_tls.then(Authority::new);
        network
    }

    /// Points the name of member `id` at `host`.
    pub fn publish(&self, id: u32, host: u32) {
        self.publish_in_turn(id, [host]);
    }

    /// Makes each lookup of the name of member `id` return the next of `hosts`.
    pub fn publish_in_turn(&self, id: u32, hosts: impl Into<VecDeque<u32>>) {
        self.routes().names.insert(name(id), hosts.into());
    }

    /// Returns a builder for member `id`, with its certificate if it needs one.
    pub fn member(&self, id: u32, members: Vec<(u32, String)>) -> SystemBuilder {
        let builder = System::builder(id, members);
        let names = [
            format!("gorums://node/{id}"),
            format!("member-{id}"),
            format!("10.0.0.{id}"),
        ];
        match &self.routes().authority {
            Some(authority) => {
                builder.tls(authority.credentials(&names.each_ref().map(|it| &**it)))
            }
            None => builder,
        }
    }

    /// Starts a member that serves a [`Courier`], and whatever `serve` adds.
    pub async fn start(
        &self,
        id: u32,
        members: Vec<(u32, String)>,
        serve: impl FnOnce(&System, Router) -> Server,
    ) -> (System, RunningSystem) {
        self.start_at(id, self.member(id, members), serve).await
    }

    /// Like [`start`](Self::start), for any `member` on any `host`.
    pub async fn start_at(
        &self,
        host: u32,
        member: SystemBuilder,
        serve: impl FnOnce(&System, Router) -> Server,
    ) -> (System, RunningSystem) {
        let system = self.bind_at(host, member).await;
        let running = system.serve(serve(&system, Courier::default().router()));
        (system, running.expect("it serves"))
    }

    /// Like [`start_at`](Self::start_at), for a system that the caller serves.
    pub async fn bind_at(&self, host: u32, member: SystemBuilder) -> System {
        let (accept, incoming) = mpsc::unbounded_channel();
        self.routes().listeners.insert(host, accept);
        let system = member.manager(|it| self.attach(host, it));
        let system = system.accept(UnboundedReceiverStream::new(incoming)).await;
        system.expect("a valid list")
    }

    /// Returns the operator's client of the members `1..=members`.
    pub async fn client(&self, members: u32) -> Manager {
        self.client_with(Manager::builder().nodes(list(members)))
            .await
    }

    /// Returns a client on the operator's host.
    pub async fn client_with(&self, builder: ManagerBuilder) -> Manager {
        let mut builder = self.attach(OPERATOR, builder);
        if let Some(authority) = &self.routes().authority {
            builder = builder.tls(authority.credentials(&["operator"]));
        }
        builder.connect_lazy().await.expect("a valid list")
    }

    /// Applies `fault` to the connections from host `from` to member `to`, or repairs them.
    pub fn set_between(&self, from: u32, to: u32, fault: Option<Fault>) {
        let mut routes = self.routes();
        let link = routes.links.entry((from, to)).or_default();
        link.set_paused(matches!(fault, Some(Fault::Hung)));
        link.reversed().set_paused(link.is_paused());
        if fault.is_some() && !link.is_paused() {
            link.reset();
        }
        routes.faults.remove(&(from, to));
        routes.faults.extend(fault.map(|it| ((from, to), it)));
    }

    /// Like [`set_between`](Self::set_between), for all hosts.
    pub fn set(&self, to: u32, fault: Option<Fault>) {
        (OPERATOR..=3).for_each(|from| self.set_between(from, to, fault));
    }

    /// Returns the number of connection attempts so far.
    pub fn dials(&self) -> usize {
        self.routes().dials
    }

    /// Delays the data on the connections from host `from` to member `to`.
    pub fn delay(&self, from: u32, to: u32, delay: Duration) {
        self.routes()
            .links
            .entry((from, to))
            .or_default()
            .set_delay(delay);
    }

    /// Silences `host` in both directions, without closing its connections.
    pub fn unplug(&self, host: u32) {
        self.set(host, Some(Fault::Hung));
        (1..=3).for_each(|to| self.set_between(host, to, Some(Fault::Hung)));
    }

    fn attach(&self, from: u32, builder: ManagerBuilder) -> ManagerBuilder {
        let (network, dns) = (self.clone(), self.clone());
        let builder = builder.resolver(move |name| {
            let host = dns.routes().names.get_mut(&name).map(|hosts| {
                hosts.rotate_left(1);
                hosts[0]
            });
            let addresses = host.map(|host| vec![([10, 0, 0, host as u8], 4000).into()]);
            std::future::ready(addresses.ok_or(io::ErrorKind::NotFound.into()))
        });
        builder.connector(move |address| std::future::ready(network.connect(from, address)))
    }

    /// Opens a raw connection from the host `from`.
    ///
    /// # Errors
    ///
    /// If the connection is refused.
    pub fn connect(&self, from: u32, address: SocketAddr) -> io::Result<Socket> {
        let SocketAddr::V4(address) = address else {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        };
        let (mut to, mut routes) = (address.ip().octets()[3].into(), self.routes());
        routes.dials += 1;
        let (client, mut server) = routes.links.entry((from, to)).or_default().connect();
        match routes.faults.get(&(from, to)) {
            Some(Fault::Refused) => return Err(io::ErrorKind::ConnectionRefused.into()),
            Some(Fault::Http) => {
                tokio::spawn(async move {
                    let _ = server.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
                    tokio::time::sleep(crate::SECOND).await;
                });
                return Ok(client);
            }
            Some(Fault::Swapped(other)) => to = *other,
            Some(Fault::Hung) | None => {}
        }
        let accepted = routes
            .listeners
            .get(&to)
            .and_then(|it| it.send(Ok(server)).ok());
        accepted.ok_or(io::ErrorKind::ConnectionRefused)?;
        Ok(client)
    }

    fn routes(&self) -> MutexGuard<'_, Routes> {
        self.0.lock().expect("no test panics with the lock")
    }
}

/// Each kind of fault at member 3, with a part of the error that it causes.
pub const FAULTS: [(Fault, &str); 4] = [
    (Fault::Refused, "connection refused"),
    (Fault::Hung, "within"),
    (Fault::Http, "not answer in HTTP/2"),
    (Fault::Swapped(2), "FailedPrecondition"),
];
