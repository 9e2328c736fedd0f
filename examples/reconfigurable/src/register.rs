//! One replica's state for one algorithm: a tagged value, the installed configuration, and each
//! configuration's successors. It does no I/O: a step changes the state, and
//! [`take_writes`](Register::take_writes) returns the writes that must be durable before the reply
//! is sent.

use std::collections::HashMap;

use gorums_runtime::facts;
use gorums_runtime::prost::{DecodeError, Message};

use crate::flaw::Flaw;
use crate::proto::{Blueprint, ConfigurationState, Known, RegisterState, Stored};

/// A change of a durable table: a key, and its value, or `None` to remove it.
pub type Change = (Vec<u8>, Option<Vec<u8>>);

/// The key of the state shared by all configurations. Configuration keys are never empty.
const STATE: &[u8] = &[];

/// The state of a replica.
#[derive(Clone, Debug, Default)]
pub struct Register {
    state: RegisterState,
    configurations: HashMap<Blueprint, ConfigurationState>,
    writes: Vec<Change>,
    flaw: Option<Flaw>,
}

impl Register {
    /// Restores a replica from its durable state.
    ///
    /// # Errors
    ///
    /// If a stored record cannot be decoded.
    pub fn load(pairs: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<Self, DecodeError> {
        let mut register = Self::default();
        for (key, value) in pairs {
            if key == STATE {
                register.state = RegisterState::decode(&*value)?;
            } else {
                let this = Blueprint::decode(&*key)?;
                let state = ConfigurationState::decode(&*value)?;
                register.configurations.insert(this, state);
            }
        }
        Ok(register)
    }

    /// Injects a protocol bug, for tests.
    pub fn with_flaw(self, flaw: Option<Flaw>) -> Self {
        Self { flaw, ..self }
    }

    /// Takes the changes since the last call, in order. They must be durable before any reply
    /// reveals them.
    pub fn take_writes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.writes)
    }

    /// Returns the newest value.
    pub fn stored(&self) -> Stored {
        self.state.stored.clone().unwrap_or_default()
    }

    /// Returns the newest configuration that the replica knows to be installed.
    pub fn cur(&self) -> Option<&Blueprint> {
        self.state.cur.as_ref()
    }

    /// Returns the successors of each configuration that is not abandoned.
    pub fn next(&self) -> impl Iterator<Item = (&Blueprint, &[Blueprint])> {
        self.configurations
            .iter()
            .map(|(this, state)| (this, &*state.next))
    }

    /// Returns the configuration for which `this` was abandoned.
    pub(crate) fn newer_than(&self, this: &Blueprint) -> Option<Blueprint> {
        self.cur().filter(|cur| cur.rank() > this.rank()).cloned()
    }

    /// Returns the replica's state for a configuration.
    pub(crate) fn known(&self, this: &Blueprint) -> Known {
        let state = self.configurations.get(this);
        Known {
            cur: None,
            next: state.map(|state| state.next.clone()).unwrap_or_default(),
            stored: self.state.stored.clone(),
            la_state: self.state.la_state.clone(),
        }
    }

    /// Keeps the value unless there is one with a greater tag.
    pub(crate) fn store(&mut self, stored: Stored) {
        if stored.order() > self.stored().order() {
            self.state.stored = Some(stored);
            self.save();
        }
    }

    /// Joins the proposal with the state of lattice agreement.
    pub(crate) fn join(&mut self, proposal: &Blueprint) {
        let state = self.state.la_state.clone().unwrap_or_default();
        if !proposal.is_within(&state) {
            self.state.la_state = Some(state.merge(proposal));
            self.save();
        }
    }

    /// Abandons all configurations that are older than `cur`.
    pub(crate) fn install(&mut self, cur: &Blueprint) {
        if self.cur().is_some_and(|old| old.rank() >= cur.rank()) {
            return;
        }
        facts::note(format_args!("installs {cur}"));
        self.state.cur = Some(cur.clone());
        self.save();
        let old = self
            .configurations
            .extract_if(|this, _| this.rank() < cur.rank());
        let old = old.map(|(this, _)| (this.encode_to_vec(), None));
        self.writes.extend(old);
    }

    /// Updates the state of one configuration.
    pub(crate) fn change(
        &mut self,
        this: &Blueprint,
        change: impl FnOnce(&mut ConfigurationState),
    ) {
        let state = self.configurations.entry(this.clone()).or_default();
        let before = state.clone();
        change(state);

        if self.flaw == Some(Flaw::VotesNotPersisted) {
            let voted = state.promised != before.promised || state.vote != before.vote;
            if voted {
                return;
            }
        }

        if *state != before {
            self.writes
                .push((this.encode_to_vec(), Some(state.encode_to_vec())));
        }
    }

    pub(crate) fn flaw(&self) -> Option<Flaw> {
        self.flaw
    }

    fn save(&mut self) {
        self.writes
            .push((STATE.to_vec(), Some(self.state.encode_to_vec())));
    }
}
