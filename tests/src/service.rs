//! Helpers for running any service on three replicas.

use std::sync::{Arc, Mutex};

use gorums_runtime::server::Router;
use gorums_runtime::{Configuration, Replies};

use crate::network::Network;

/// The number of replicas.
pub const REPLICAS: u8 = 3;

/// Serves `services(number)` on each replica and returns the configuration of all replicas.
pub async fn serve<R: Into<Router>>(network: Network, services: impl Fn(u8) -> R) -> Configuration {
    for number in 1..=REPLICAS {
        network.serve(number, services(number));
    }
    let manager = network.manager(REPLICAS).connect_lazy().await;
    manager.expect("a manager").configuration()
}

/// A quorum function that waits for all replicas and returns their replies in id order.
pub fn all<T>(replies: &mut Replies<T>) -> Option<Vec<T>> {
    if replies.len() < REPLICAS.into() {
        return None;
    }
    let mut all = replies.take_all();
    all.sort_by_key(|(node, _)| *node);
    Some(all.into_iter().map(|(_, reply)| reply).collect())
}

/// The requests that arrived at any of the replicas.
#[derive(Debug)]
pub struct Received<T>(Arc<Mutex<Vec<T>>>);

impl<T> Received<T> {
    /// Adds a request.
    pub fn push(&self, request: T) {
        self.0.lock().expect("not poisoned").push(request);
    }

    /// Takes the recorded requests in order of arrival.
    pub fn take(&self) -> Vec<T> {
        std::mem::take(&mut self.0.lock().expect("not poisoned"))
    }
}

/// Clones share the same list.
impl<T> Clone for Received<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Default for Received<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}
