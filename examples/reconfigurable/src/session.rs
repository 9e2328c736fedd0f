//! A client's calls to the replicas of one configuration, and its state between operations.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use gorums_runtime::NodeId;
use gorums_runtime::quorum::{Quorums, ReadWrite};

use crate::access::Access;
use crate::flaw::Flaw;
use crate::front::Front;
use crate::proto::{Algorithm, At, Blueprint, Known, NewCur, Read, Stored, Tag, Write, WriteNext};
use crate::reconfigurable::{Operation, OperationError};
use crate::request::{Reply, Request};

/// The stand-in for a missing configuration. It has no quorums, so a call to it fails.
const NO_REPLICAS: &Blueprint = &Blueprint {
    added: Vec::new(),
    removed: Vec::new(),
    threshold: None,
};

/// A client of one algorithm's register.
#[derive(Debug)]
pub struct Session<A> {
    id: u64,
    access: A,
    known: Mutex<Blueprint>,
    /// The highest tag or ballot number this client has issued. Keeps concurrent operations
    /// distinct.
    last_number: AtomicU64,
    pub(crate) flaw: Option<Flaw>,
}

/// The outcome of a client's step.
pub(crate) type Outcome<T, A> = Result<T, OperationError<<A as Access>::Error>>;

impl<A: Access> Session<A> {
    /// Creates a client. No other client, past or present, may have the same `id`. `configuration`
    /// must be the initial configuration or one installed since.
    pub fn new(id: u64, access: A, configuration: Blueprint) -> Self {
        Self {
            id,
            access,
            known: Mutex::new(configuration),
            last_number: AtomicU64::new(0),
            flaw: None,
        }
    }

    /// Injects a protocol bug, for tests.
    pub fn with_flaw(self, flaw: Option<Flaw>) -> Self {
        Self { flaw, ..self }
    }

    /// Returns the newest configuration that this client knows to be installed.
    pub fn configuration(&self) -> Blueprint {
        self.lock().clone()
    }

    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    pub(crate) fn access(&self) -> &A {
        &self.access
    }

    /// Returns a reconfiguration's change, or an empty change for other operations.
    pub(crate) fn change(&self, operation: &Operation) -> Outcome<Blueprint, A> {
        match operation {
            Operation::Reconfigure(change) if change.is_normal() => Ok(change.clone()),
            Operation::Reconfigure(_) => Err(OperationError::NotNormal),
            _ => Ok(Blueprint::default()),
        }
    }

    /// Merges a client's change into a configuration. Fails if no replica would remain.
    pub(crate) fn propose(
        &self,
        configuration: &Blueprint,
        change: &Blueprint,
    ) -> Outcome<Blueprint, A> {
        let proposal = configuration.merge(change);
        self.quorums(&proposal)?;
        Ok(proposal)
    }

    /// Returns the value to store after all values in earlier configurations are known.
    ///
    /// From then on, a write only has to propagate the newest value to the last configuration, as a
    /// read does.
    pub(crate) fn value(&self, operation: &mut Operation, newest: Stored) -> Outcome<Stored, A> {
        if self.flaw == Some(Flaw::NoStateTransfer) {
            let is_reconfiguration = matches!(operation, Operation::Reconfigure(_));
            if is_reconfiguration {
                return Ok(Stored::default());
            }
        }

        let Operation::Write(value) = operation else {
            return Ok(newest);
        };

        let (seen, _) = newest.order();
        let number = self
            .number_after(seen)
            .ok_or(OperationError::NoGreaterTag)?;
        let stored = Stored {
            tag: Some(Tag {
                number,
                writer: self.id,
            }),
            value: std::mem::take(value),
        };

        *operation = Operation::Read;
        Ok(stored)
    }

    /// Reads the state of a configuration's replicas, with the method `ReadS`.
    pub(crate) async fn read_state(&self, at: At) -> Outcome<Known, A> {
        let quorums = self.quorums(at.configuration())?;
        let request = Read { at: Some(at) };
        let replies = self.call_quorum(request, quorums.reads()).await?;
        Ok(merged(replies))
    }

    /// Stores a value in a configuration, with the method `WriteS`.
    pub(crate) async fn write_value(
        &self,
        at: At,
        stored: Stored,
        lattice_state: Option<Blueprint>,
    ) -> Outcome<Known, A> {
        let request = Write {
            at: Some(at),
            stored: Some(stored),
            la_state: lattice_state,
        };
        let replies = self.call(request).await?;

        if self.flaw == Some(Flaw::NextUnchecked) {
            return Ok(Known::default());
        }
        Ok(merged(replies))
    }

    /// Records a configuration's successors at its replicas, with the method `WriteN`.
    pub(crate) async fn write_successors(&self, at: At, next: Vec<Blueprint>) -> Outcome<Known, A> {
        let request = WriteNext { at: Some(at), next };
        let replies = self.call(request).await?;
        Ok(merged(replies))
    }

    /// Ends an operation by installing the front's last configuration, where a quorum has the
    /// value, and abandoning earlier ones. A write quorum must acknowledge this. Every reachable
    /// replica that was ever removed is notified too, so that it can redirect clients with a stale
    /// configuration.
    pub(crate) async fn install(&self, algorithm: Algorithm, front: &Front) -> Outcome<(), A> {
        let last = front.last();
        let mut replicas: BTreeSet<NodeId> = front.behind().collect();
        if !replicas.is_empty() {
            replicas.extend(last.members());
            replicas.extend(last.removed.iter().copied().map(NodeId::new));
            let replicas = replicas.into_iter().collect();

            let request = NewCur {
                at: Some(algorithm.at(last)),
            };
            let quorums = self.quorums(last)?;
            self.access
                .call(replicas, request, quorums.writes())
                .await
                .map_err(|error| self.failed(error))?;
        }

        self.learn_installed(last);
        Ok(())
    }

    /// Remembers an installed configuration for later operations.
    pub(crate) fn learn_installed(&self, installed: &Blueprint) {
        let mut known = self.lock();
        if known.rank() < installed.rank() {
            *known = installed.clone();
        }
    }

    /// Calls a write quorum of the request's configuration.
    pub(crate) async fn call<R: Request>(&self, request: R) -> Outcome<Vec<R::Reply>, A> {
        let configuration = request.at().map_or(NO_REPLICAS, At::configuration);
        let quorums = self.quorums(configuration)?;
        self.call_quorum(request, quorums.writes()).await
    }

    async fn call_quorum<R: Request>(
        &self,
        request: R,
        quorums: &Quorums<NodeId>,
    ) -> Outcome<Vec<R::Reply>, A> {
        let replicas = quorums.nodes().to_vec();
        if self.flaw == Some(Flaw::SmallQuorum) {
            let small = Quorums::at_least(replicas.len() / 2, replicas.iter().copied())
                .unwrap_or_else(|_| Quorums::majority(replicas.iter().copied()));
            let replies = self.access.call(replicas, request, &small).await;
            return replies.map_err(|error| self.failed(error));
        }

        let replies = self.access.call(replicas, request, quorums).await;
        replies.map_err(|error| self.failed(error))
    }

    fn quorums(&self, configuration: &Blueprint) -> Outcome<ReadWrite<NodeId>, A> {
        configuration.quorums().map_err(OperationError::NoReplicas)
    }

    fn failed(&self, error: A::Error) -> OperationError<A::Error> {
        OperationError::Access(error, self.configuration())
    }

    /// Returns a number above `seen` and above those of this client's other writes and ballots, or
    /// `None` on overflow.
    pub(crate) fn number_after(&self, seen: u64) -> Option<u64> {
        let next = |last: u64| last.max(seen).checked_add(1);
        let last = self
            .last_number
            .try_update(Ordering::Relaxed, Ordering::Relaxed, next);
        // `try_update` returns the previous number.
        last.ok().and_then(next)
    }

    fn lock(&self) -> MutexGuard<'_, Blueprint> {
        // A panic cannot leave the configuration inconsistent.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Algorithm {
    /// Returns the algorithm's register in a configuration.
    pub(crate) fn at(self, configuration: &Blueprint) -> At {
        At {
            algorithm: self.into(),
            this: Some(configuration.clone()),
        }
    }
}

impl At {
    /// Returns the configuration that a request targets.
    fn configuration(&self) -> &Blueprint {
        self.this.as_ref().unwrap_or(NO_REPLICAS)
    }
}

/// Merges the states that the replicas reported.
pub(crate) fn merged<R: Reply>(replies: Vec<R>) -> Known {
    let mut merged = Known::default();
    for known in replies.iter().filter_map(Reply::known) {
        merged.merge(known.clone());
    }
    merged
}
