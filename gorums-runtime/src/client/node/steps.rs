//! The state that the steps of an `each` call share with the calls that they make.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::rpc::ServerId;
use crate::util::Mutex;

/// The number of servers remembered. A hostile one can announce a new id on each connection.
const MAX_SERVERS: usize = 8;

/// The state of one node's steps.
#[derive(Debug)]
pub(crate) struct Steps {
    /// The servers that have answered the steps, oldest first.
    servers: Mutex<Vec<ServerId>>,
    delays_shutdown: AtomicBool,
}

impl Steps {
    pub(super) fn new(delays_shutdown: bool) -> Arc<Self> {
        Arc::new(Self {
            servers: Mutex::default(),
            delays_shutdown: delays_shutdown.into(),
        })
    }

    pub(crate) fn record_answer(&self, server: ServerId) {
        let mut servers = self.servers.lock();
        servers.retain(|known| *known != server);
        if servers.len() == MAX_SERVERS {
            servers.remove(0);
        }
        servers.push(server);
    }

    /// Returns the servers that have answered the steps.
    pub(crate) fn servers(&self) -> Vec<ServerId> {
        self.servers.lock().clone()
    }

    /// Returns whether the steps began before any shutdown, and have not ended.
    pub(crate) fn delays_shutdown(&self) -> bool {
        self.delays_shutdown.load(Ordering::Relaxed)
    }
}

/// A guard that ends the steps. Their node's handle may outlive them.
pub(crate) struct RunningSteps(pub(crate) Arc<Steps>);

impl Drop for RunningSteps {
    fn drop(&mut self) {
        self.0.delays_shutdown.store(false, Ordering::Relaxed);
    }
}
