//! State transfer along a chain of configurations, used by RAMBO's upgrade and by all SmartMerge
//! operations.

use crate::access::Access;
use crate::flaw::Flaw;
use crate::front::Front;
use crate::proto::{Algorithm, Blueprint, Known, Stored};
use crate::reconfigurable::Operation;
use crate::session::{Outcome, Session};

/// Visits the configurations ahead in order. Records the successor chosen by `follows` at a quorum
/// of each, and carries the newest value forward. Stores the value in the final configuration and
/// installs it.
///
/// A `WriteN` reply carries the replica's value after it recorded the successor. A write to the
/// same configuration therefore either appears in the replies or discovers the successor.
pub(crate) async fn transfer<A: Access>(
    session: &Session<A>,
    algorithm: Algorithm,
    mut front: Front,
    mut operation: Operation,
    follows: impl Fn(&Front) -> &Blueprint,
) -> Outcome<Stored, A> {
    let mut newest = Known::default();
    loop {
        let this = front.first().clone();
        let next = follows(&front).clone();
        let at = algorithm.at(&this);
        let is_left = next != this;
        let known = if is_left {
            session.write_successors(at, vec![next]).await?
        } else {
            session.read_state(at).await?
        };

        front.learn(&known);
        newest.merge(known);
        if is_left {
            front.leave(&this);
        }
        if !front.is(&this) {
            continue;
        }

        if session.flaw == Some(Flaw::NoWriteBack) {
            let is_read = operation == Operation::Read;
            if is_read && front.behind().next().is_none() {
                return Ok(newest.stored.unwrap_or_default());
            }
        }
        if session.flaw == Some(Flaw::EarlyCur) {
            session.install(algorithm, &front).await?;
        }

        let stored = newest.stored.take().unwrap_or_default();
        let stored = session.value(&mut operation, stored)?;
        newest.stored = Some(stored.clone());

        let at = algorithm.at(&this);
        let known = session.write_value(at, stored.clone(), newest.la_state.clone());
        front.learn(&known.await?);
        if front.is(&this) {
            session.install(algorithm, &front).await?;
            return Ok(stored);
        }
    }
}
