//! Three members on a network that an operator could have set up wrongly.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use gorums_runtime::server::Router;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, ManagerBuilder, RunningSystem, Server, System};
use tokio::io::AsyncWriteExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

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
}

/// The network. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FaultyNetwork(Arc<Mutex<Routes>>);

/// Returns the member list with the ids `1..=members`.
pub fn list(members: u32) -> Vec<(u32, String)> {
    let member = |id| (id, format!("10.0.0.{id}:4000"));
    (1..=members).map(member).collect()
}

impl FaultyNetwork {
    /// Starts a member that serves a [`Courier`], and whatever `serve` adds.
    pub async fn start(
        &self,
        id: u32,
        members: Vec<(u32, String)>,
        serve: impl FnOnce(&System, Router) -> Server,
    ) -> (System, RunningSystem) {
        let (accept, incoming) = mpsc::unbounded_channel();
        self.routes().listeners.insert(id, accept);
        let system = System::builder(id, members).manager(|it| self.attach(id, it));
        let system = system.accept(UnboundedReceiverStream::new(incoming)).await;
        let system = system.expect("a valid list");
        let running = system.serve(serve(&system, Courier::default().router()));
        (system, running.expect("it serves"))
    }

    /// Returns the operator's client of the members `1..=members`.
    pub async fn client(&self, members: u32) -> Manager {
        let builder = self.attach(OPERATOR, Manager::builder().nodes(list(members)));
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

    fn attach(&self, from: u32, builder: ManagerBuilder) -> ManagerBuilder {
        let network = self.clone();
        builder.connector(move |address| std::future::ready(network.connect(from, address)))
    }

    fn connect(&self, from: u32, address: SocketAddr) -> io::Result<Socket> {
        let SocketAddr::V4(address) = address else {
            return Err(io::ErrorKind::AddrNotAvailable.into());
        };
        let (mut to, mut routes) = (address.ip().octets()[3].into(), self.routes());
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
