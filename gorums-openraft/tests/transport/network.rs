//! Hosts in memory. Unlike in `testing::systems`, any node id can run on any host.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use gorums_runtime::ManagerBuilder;
use gorums_runtime::testing::{Link, Socket};

/// The number of a host, which is the port of its address.
pub(crate) type Host = u16;

pub(crate) fn address(host: Host) -> String {
    format!("240.0.0.1:{host}")
}

#[derive(Clone, Default)]
pub(crate) struct Network(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    one_way_delay: Duration,
    listeners: BTreeMap<Host, UnboundedSender<io::Result<Socket>>>,
    /// Keyed by the client's host, then the server's.
    links: BTreeMap<[Host; 2], Link>,
    silent: BTreeSet<Host>,
}

impl Network {
    pub(crate) fn with_round_trip(round_trip: Duration) -> Self {
        let network = Self::default();
        network.state().one_way_delay = round_trip / 2;
        network
    }

    pub(crate) fn listen(&self, host: Host) -> UnboundedReceiver<io::Result<Socket>> {
        let (listener, incoming) = unbounded();
        self.state().listeners.insert(host, listener);
        incoming
    }

    /// Makes `manager` connect from `host`.
    pub(crate) fn attach(&self, host: Host, manager: ManagerBuilder) -> ManagerBuilder {
        let network = self.clone();
        manager.connector(move |to: SocketAddr| network.clone().connect(host, to.port()))
    }

    /// Resets the connections of `host`, and refuses new ones.
    pub(crate) fn disconnect(&self, host: Host) {
        let mut state = self.state();
        state.listeners.remove(&host);
        for (hosts, link) in &state.links {
            if hosts.contains(&host) {
                link.reset();
            }
        }
    }

    /// Sets the link of the connections that `from` will open.
    pub(crate) fn set_link(&self, from: Host, to: Host, link: Link) {
        self.state().links.insert([from, to], link);
    }

    /// Holds back the traffic of exactly these hosts.
    pub(crate) fn set_silent(&self, silent: &[Host]) {
        let mut state = self.state();
        state.silent = silent.iter().copied().collect();
        for (hosts, link) in &state.links {
            let is_paused = hosts.iter().any(|host| silent.contains(host));
            link.set_paused(is_paused);
            link.reversed().set_paused(is_paused);
        }
    }

    async fn connect(self, from: Host, to: Host) -> io::Result<Socket> {
        if !self.state().silent.is_disjoint(&[from, to].into()) {
            return pending().await;
        }

        let state = &mut *self.state();
        let refused = io::ErrorKind::ConnectionRefused;
        let listener = state.listeners.get(&to).ok_or(refused)?;
        let new_link = || Link::new().with_delay(state.one_way_delay);
        let link = state.links.entry([from, to]).or_insert_with(new_link);

        let (client, server) = link.connect();
        listener.unbounded_send(Ok(server)).map_err(|_| refused)?;
        Ok(client)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no holder has panicked")
    }
}
