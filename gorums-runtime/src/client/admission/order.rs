//! Keeps a call that waited for admission from being sent after a later call of its lane.

use super::queue::AdmissionTicket;
use crate::util::Mutex;

/// The highest ticket that a later call has overtaken in one lane of one node.
#[derive(Debug, Default)]
pub(crate) struct LaneOrder(Mutex<AdmissionTicket>);

impl LaneOrder {
    /// Records that a call is about to overtake the calls up to `ticket`, if they are still
    /// waiting.
    pub(crate) fn overtake(&self, ticket: AdmissionTicket) {
        let mut overtaken = self.0.lock();
        *overtaken = ticket.max(*overtaken);
    }

    /// Returns a guard that holds up later calls, or `None` if one has already overtaken `ticket`.
    pub(crate) fn hold(&self, ticket: AdmissionTicket) -> Option<impl Sized + '_> {
        let overtaken = self.0.lock();
        if *overtaken < ticket {
            Some(overtaken)
        } else {
            None
        }
    }
}
