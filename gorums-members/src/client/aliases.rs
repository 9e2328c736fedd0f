//! The seeds whose addresses differ from their members' own, as behind NAT or a forwarded port.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use gorums_runtime::NodeId;

use crate::proto::State;

/// The client's own addresses for the members that have answered at them.
#[derive(Debug, Default)]
pub(crate) struct Aliases(Mutex<BTreeMap<NodeId, Alias>>);

#[derive(Debug)]
struct Alias {
    /// The address at which the member lists itself.
    own: String,
    seed: String,
}

impl Aliases {
    /// Notes that the seed at `seed` has answered with `state`.
    pub(crate) fn learn(&self, seed: &str, state: &State) {
        let id = NodeId::new(state.id);
        let mut aliases = self.lock();
        aliases.retain(|_, alias| alias.seed != seed);

        if state.address() != seed {
            let own = state.address().to_owned();
            let seed = seed.to_owned();
            aliases.insert(id, Alias { own, seed });
        }
    }

    /// Returns the address to dial for the member `id` that a view lists at `address`.
    ///
    /// A seed stands only for the process at that address. So a process that a move has left behind,
    /// with a copy of the same file, gets no calls.
    pub(crate) fn dialed(&self, id: NodeId, address: &str) -> String {
        match self.lock().get(&id) {
            Some(alias) if alias.own == address => alias.seed.clone(),
            _ => address.to_owned(),
        }
    }

    /// Returns the own address of the member `id`, if it has answered at another.
    pub(crate) fn own_address(&self, id: NodeId) -> Option<String> {
        Some(self.lock().get(&id)?.own.clone())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Alias>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
