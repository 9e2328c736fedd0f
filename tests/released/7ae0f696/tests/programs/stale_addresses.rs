//! Reconnections while DNS fails or is silent.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, ManagerBuilder, NodeId};
use tokio::time::sleep;

use crate::gauge::Request;
use crate::gauge::gauge_gorums::{GaugeNode, GaugeReplicaServer};
use crate::keys::gauge::Gauge;
use crate::{SECOND, TRANSPORTS};

#[derive(Clone, Copy, Debug)]
enum Dns {
    /// The name leads to this server.
    Server(u16),
    Empty,
    Failure,
    Silence,
}

/// Calls one named node over a new connection for each of `states`. Returns the numbers of the
/// servers that replied.
async fn reached<const N: usize>(builder: ManagerBuilder, states: [Dns; N]) -> [Option<u16>; N] {
    let dns = Arc::new(Mutex::new(states[0]));
    let resolver = {
        let dns = Arc::clone(&dns);
        move |_| {
            let state = *dns.lock().unwrap();
            async move {
                match state {
                    Dns::Server(number) => Ok(vec![SocketAddr::from(([10, 0, 0, 1], number))]),
                    Dns::Empty => Ok(Vec::new()),
                    Dns::Failure => Err(io::Error::other("as planned")),
                    Dns::Silence => pending().await,
                }
            }
        }
    };

    let servers = Servers::start([1.0, 2.0].map(|number| (GaugeReplicaServer::new(Gauge(number)), Link::new())));
    let link = Link::new();
    let connector = {
        let link = link.clone();
        move |address: SocketAddr| ready(servers.connect(NodeId::new(address.port().into()), &link))
    };

    let manager = builder.node(NodeId::new(1), "gauge:4000").resolver(resolver).connector(connector).connect_lazy().await.unwrap();
    let gauge = GaugeNode::new(manager.nodes().next().unwrap());

    let mut reached = [None; N];
    for (index, state) in states.into_iter().enumerate() {
        *dns.lock().unwrap() = state;
        link.reset();
        // This outlasts any back-off, and any lookup for an earlier state.
        sleep(60 * SECOND).await;
        reached[index] = gauge.get(Request {}).await.ok().map(|reading| reading.value as u16);
    }
    reached
}

#[tokio::test(start_paused = true)]
async fn only_the_option_bridges_an_outage() {
    for transport in TRANSPORTS {
        for outage in [Dns::Failure, Dns::Silence] {
            let builder = Manager::builder().transport(transport);
            let states = [Dns::Server(1), outage];
            assert_eq!(reached(builder.clone(), states).await, [Some(1), None], "{outage:?}");
            assert_eq!(reached(builder.use_stale_addresses(), states).await, [Some(1), Some(1)], "{outage:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_answer_replaces_the_last_one_even_if_empty() {
    for transport in TRANSPORTS {
        let builder = Manager::builder().transport(transport).use_stale_addresses();
        let states = [Dns::Server(1), Dns::Server(2), Dns::Failure, Dns::Empty, Dns::Failure];
        assert_eq!(reached(builder, states).await, [Some(1), Some(2), Some(2), None, None]);
    }
}
