//! Tracks the faulty nodes.

use std::sync::Mutex;

use crate::REPLICAS;
use crate::replicas::id;

/// The maximum number of faulty nodes that leaves a healthy majority.
pub(crate) const MOST: usize = (REPLICAS - 1) / 2;

/// The current fault of each node.
#[derive(Debug, Default)]
pub(crate) struct Suspects(Mutex<[Option<&'static str>; REPLICAS]>);

impl Suspects {
    /// Marks a healthy node as faulty. `choose` picks it, given the number of healthy nodes.
    pub(crate) fn accuse(&self, fault: &'static str, choose: impl FnOnce(usize) -> usize) -> usize {
        let mut suspects = self.0.lock().expect("not poisoned");
        let good: Vec<usize> = (0..REPLICAS)
            .filter(|index| suspects[*index].is_none())
            .collect();
        let index = good[choose(good.len())];
        suspects[index] = Some(fault);
        index
    }

    /// Marks the node as healthy.
    pub(crate) fn clear(&self, index: usize) {
        self.0.lock().expect("not poisoned")[index] = None;
    }

    /// Returns the current faults: `2:stopped 5:garbage`.
    pub(crate) fn faults(&self) -> String {
        let suspects = self.0.lock().expect("not poisoned");
        let faults = (0..REPLICAS).filter_map(|index| {
            let fault = suspects[index]?;
            Some(format!("{}:{fault}", id(index)))
        });
        let faults: Vec<_> = faults.collect();
        if faults.is_empty() {
            "none".to_string()
        } else {
            faults.join(" ")
        }
    }
}
