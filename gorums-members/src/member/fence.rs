//! The checks of a guarded call, before and after its handler.

use std::num::NonZeroU64;
use std::sync::atomic::Ordering::SeqCst;

use gorums_runtime::members::{Fence, ViewWaiters, WeakStream};
use gorums_runtime::tonic::Status;

use super::acceptor::DISK_WITHOUT_VIEWS;
use super::{Locked, Shared};
use crate::refusal::refusal;
use crate::ticket::{Purpose, Ticket};

/// The reply streams and uploads that a member has admitted, with the numbers of their views. Some
/// may have ended.
#[derive(Debug, Default)]
pub(super) struct Streams(Vec<(u64, WeakStream)>);

impl Streams {
    fn add(&mut self, number: u64, stream: WeakStream) {
        // Forgetting the ended streams only before the list grows takes constant time on average.
        if self.0.len() == self.0.capacity() {
            self.0.retain(|(_, stream)| stream.strong_count() > 0);
            self.0.reserve(self.0.len());
        }
        self.0.push((number, stream));
    }
}

impl Fence for Shared {
    fn enter(
        &self,
        ticket: Option<&[u8]>,
        stream: Option<WeakStream>,
    ) -> Result<NonZeroU64, Status> {
        let mut locked = self.lock();
        let number = match ticket {
            // Nearly all calls are in the stored view, and need no parsing.
            Some(ticket) if locked.own_ticket.as_deref() == Some(ticket) => {
                locked.acceptor.number()
            }
            Some(ticket) => {
                locked.has_seen_ticket = true;
                locked.check(ticket)?
            }
            None => locked.check_without_ticket()?,
        };

        if let Some(stream) = stream {
            locked.streams.add(number, stream);
        }
        Ok(NonZeroU64::new(number).expect("views start at 1"))
    }

    fn check(&self, view: NonZeroU64) -> Result<(), Status> {
        if view.get() >= self.number.load(SeqCst) {
            return Ok(());
        }

        // The lock also waits until the call's stream has failed, so its handler cannot complete it.
        Err(self.lock().refuse_running())
    }

    fn waiters(&self) -> &ViewWaiters {
        &self.waiters
    }
}

impl Shared {
    /// Ends the calls in the views before the stored one. No copy can start while the state is
    /// `locked`, so these calls acknowledge nothing that a copy misses.
    pub(super) fn end_older_calls(&self, locked: &mut Locked) {
        let number = locked.acceptor.number();
        self.number.store(number, SeqCst);

        let refusal = locked.refuse_running();
        let older = locked.streams.0.extract_if(.., |(view, _)| *view < number);
        for stream in older.filter_map(|(_, stream)| stream.upgrade()) {
            stream.fail(refusal.clone());
        }
        self.waiters.wake();
    }
}

impl Locked {
    /// Returns the number of the view in a call's `ticket`, if the member serves that call.
    fn check(&self, ticket: &[u8]) -> Result<u64, Status> {
        let Some(ticket) = str::from_utf8(ticket).ok().and_then(Ticket::parse) else {
            return Err(self.refuse("the call's view is malformed"));
        };
        let acceptor = &self.acceptor;
        let number = ticket.number;

        if acceptor
            .view
            .as_ref()
            .is_some_and(|view| view.epoch() != ticket.epoch)
        {
            return Err(self.refuse_epoch());
        }
        if number < acceptor.number() {
            let own = acceptor.number();
            return Err(self.refuse(format!(
                "the call is in view {number}, but the member has view {own}"
            )));
        }
        if !ticket.lists(acceptor.id, acceptor.disk_id) {
            return Err(self.refuse(format!(
                "view {number} does not list this member's disk; check its directory, or run `replace`"
            )));
        }

        // The member could still acknowledge a write of an older view, if only after a crash.
        if ticket.purpose == Purpose::Copy && number > self.settled {
            let reason = format!("the member is not ready for a copy in view {number} yet");
            return Err(Status::unavailable(reason));
        }
        Ok(number)
    }

    /// Takes a call without a ticket as one of view 1, if the file has served such calls before.
    fn check_without_ticket(&self) -> Result<u64, Status> {
        if self.acceptor.disk_id == DISK_WITHOUT_VIEWS && self.acceptor.number() <= 1 {
            return Ok(1);
        }
        Err(self.refuse("the call names no view; make it through `Views` of gorums-members"))
    }

    fn refuse_running(&self) -> Status {
        let own = self.acceptor.number();
        self.refuse(format!(
            "view {own} has ended the call, which may have taken effect; if it is idempotent, repeat it in that view"
        ))
    }

    pub(super) fn refuse_epoch(&self) -> Status {
        self.refuse("the member's file is from another `init` or `restore` than the caller's view")
    }

    fn refuse(&self, reason: impl Into<String>) -> Status {
        refusal(reason, self.acceptor.view.as_ref())
    }
}
