//! The hedging delay.

use std::collections::HashMap;
use std::time::Duration;

use super::window::Window;
use crate::identity::NodeId;
use crate::support::Mutex;

/// The time to wait for a node before sending a hedged request.
#[derive(Debug)]
pub(super) enum Delay {
    Fixed(Duration),
    Percentile(Percentile),
}

#[derive(Debug)]
pub(super) struct Percentile {
    share: f64,
    fallback: Duration,
    windows: Mutex<HashMap<NodeId, Window>>,
}

impl Delay {
    pub(super) fn fixed(delay: Duration) -> Self {
        Self::Fixed(delay)
    }

    /// Uses a percentile of each node's latency, or `fallback` until there are enough samples.
    pub(super) fn percentile(share: f64, fallback: Duration) -> Self {
        Self::Percentile(Percentile {
            share,
            fallback,
            windows: Mutex::default(),
        })
    }

    /// Returns a copy of the settings without the recorded latencies.
    pub(super) fn without_measurements(&self) -> Self {
        match self {
            Self::Fixed(delay) => Self::Fixed(*delay),
            Self::Percentile(it) => Self::percentile(it.share, it.fallback),
        }
    }

    pub(super) fn of(&self, node: NodeId) -> Duration {
        match self {
            Self::Fixed(delay) => *delay,
            Self::Percentile(it) => {
                let mut windows = it.windows.lock();
                let window = windows.get_mut(&node);
                let measured = window.and_then(|window| window.percentile(it.share));
                measured.unwrap_or(it.fallback)
            }
        }
    }

    pub(super) fn measure(&self, node: NodeId, latency: Duration) {
        if let Self::Percentile(it) = self {
            let mut windows = it.windows.lock();
            windows.entry(node).or_insert_with(Window::new).add(latency);
        }
    }
}
