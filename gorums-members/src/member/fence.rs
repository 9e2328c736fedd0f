//! The check of each guarded call, and the count of the handlers that have passed it.

use gorums_runtime::members::{Fence, WeakStream};
use gorums_runtime::tonic::Status;

use super::acceptor::DISK_WITHOUT_VIEWS;
use super::{Locked, Shared};
use crate::refusal::refusal;
use crate::ticket::{Purpose, Ticket};

/// The guarded calls that a member has admitted, by the numbers of their views.
#[derive(Debug, Default)]
pub(super) struct Admitted {
    /// The number of handlers in each view that has any. There is rarely more than one.
    handlers: Vec<(u64, usize)>,
    /// The reply streams, which can outlive their handlers. Some may have ended.
    streams: Vec<(u64, WeakStream)>,
}

impl Admitted {
    pub(super) fn has_handler_before(&self, number: u64) -> bool {
        self.handlers.iter().any(|(view, _)| *view < number)
    }

    /// Removes and returns the streams of the views before `number`.
    pub(super) fn take_streams_before(&mut self, number: u64) -> Vec<WeakStream> {
        let older = self.streams.extract_if(.., |(view, _)| *view < number);
        older.map(|(_, stream)| stream).collect()
    }

    fn add_handler(&mut self, number: u64) {
        match self.handlers.iter_mut().find(|(view, _)| *view == number) {
            Some((_, count)) => *count += 1,
            None => self.handlers.push((number, 1)),
        }
    }

    fn remove_handler(&mut self, number: u64) {
        self.handlers.retain_mut(|(view, count)| {
            *count -= usize::from(*view == number);
            *count > 0
        });
    }

    fn add_stream(&mut self, number: u64, stream: WeakStream) {
        // Forgetting the ended streams only before the list grows takes constant time on average.
        if self.streams.len() == self.streams.capacity() {
            self.streams.retain(|(_, stream)| stream.strong_count() > 0);
            self.streams.reserve(self.streams.len());
        }
        self.streams.push((number, stream));
    }
}

impl Fence for Shared {
    fn enter(&self, ticket: Option<&[u8]>, stream: Option<WeakStream>) -> Result<u64, Status> {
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

        locked.admitted.add_handler(number);
        if let Some(stream) = stream {
            locked.admitted.add_stream(number, stream);
        }
        Ok(number)
    }

    fn leave(&self, view: u64) {
        let mut locked = self.lock();
        locked.admitted.remove_handler(view);

        let is_older = view < locked.acceptor.number();
        drop(locked);
        if is_older {
            self.older_handler_ended.notify_waiters();
        }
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

        // A handler of an older view could still acknowledge a write that the copy has missed.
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

    pub(super) fn refuse_stream(&self) -> Status {
        let own = self.acceptor.number();
        self.refuse(format!(
            "view {own} has ended the stream; call again in that view"
        ))
    }

    pub(super) fn refuse_epoch(&self) -> Status {
        self.refuse("the member's file is from another `init` or `restore` than the caller's view")
    }

    fn refuse(&self, reason: impl Into<String>) -> Status {
        refusal(reason, self.acceptor.view.as_ref())
    }
}
