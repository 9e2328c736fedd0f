//! The state machine of a session: which requests it still reads, accepts and starts.

/// The state of one session. It does no I/O.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SessionState {
    client: Client,
    /// Whether the client has half-closed the stream.
    is_half_closed: bool,
    /// Whether new requests are rejected. The stream is still read, for cancellations and replies
    /// to reverse calls.
    is_rejecting: bool,
    replies: Replies,
}

/// The client's progress towards its last request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Client {
    #[default]
    Active,
    /// It has sent a barrier after its last one-way message, as it does at its shutdown.
    Flushed,
    /// It has sent its last request. It may still cancel calls, and reply to reverse calls.
    Finished,
}

/// The room in the stream's `ReplyBudget`, which depends on its reply queue and on the account of
/// its client's address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Replies {
    #[default]
    Open,
    /// Requests wait in the backlog.
    Full,
    /// A request was rejected while the queue was full. Rejections bypass the backlog, so the
    /// session takes no further requests.
    Overflowing,
}

/// A change in a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    OneWayMessage,
    Barrier,
    /// The client has announced that it sends no further requests on this stream.
    LastRequest,
    HalfClose,
    /// The server shuts down, or the connection has aged.
    StopAccepting,
    /// A request was rejected on arrival.
    Rejection,
    NoReplyRoom,
    ReplyRoom,
}

impl SessionState {
    #[inline]
    pub(super) fn apply(&mut self, event: Event) {
        match (event, self.client, self.replies) {
            (Event::OneWayMessage, Client::Flushed, _) => self.client = Client::Active,
            (Event::Barrier, Client::Active, _) => self.client = Client::Flushed,
            (Event::LastRequest, ..) => self.client = Client::Finished,
            (Event::HalfClose, ..) => self.is_half_closed = true,
            (Event::StopAccepting, ..) => self.is_rejecting = true,
            (Event::NoReplyRoom, _, Replies::Open) => self.replies = Replies::Full,
            (Event::Rejection, _, Replies::Full) => self.replies = Replies::Overflowing,
            (Event::ReplyRoom, ..) => self.replies = Replies::Open,
            _ => {}
        }
    }

    #[inline]
    pub(super) fn is_half_closed(self) -> bool {
        self.is_half_closed
    }

    #[inline]
    pub(super) fn is_rejecting(self) -> bool {
        self.is_rejecting
    }

    /// Returns whether the client has sent all of its requests. Only then may the stream end with
    /// OK, which tells the client that each was handled or answered.
    #[inline]
    pub(super) fn has_all_requests(self) -> bool {
        self.is_half_closed || self.client == Client::Finished
    }

    /// Returns whether the session ends once its accepted requests are handled.
    #[inline]
    pub(super) fn is_ending(self) -> bool {
        self.is_half_closed || self.is_rejecting
    }

    /// Returns whether the client has announced an orderly exit. One without the extensions does so
    /// with a half-close.
    pub(super) fn has_departed(self, is_extended: bool) -> bool {
        self.client != Client::Active || (self.is_half_closed && !is_extended)
    }

    /// Returns whether the room for replies allows another handler to start.
    #[inline]
    pub(super) fn may_start(self) -> bool {
        self.replies == Replies::Open
    }

    /// Returns whether the room for replies allows further requests to arrive.
    #[inline]
    pub(super) fn may_take_requests(self) -> bool {
        self.replies != Replies::Overflowing
    }
}

#[cfg(test)]
mod tests {
    use super::Event::*;
    use super::*;

    const EVENTS: [Event; 8] = [
        OneWayMessage,
        Barrier,
        LastRequest,
        HalfClose,
        StopAccepting,
        Rejection,
        NoReplyRoom,
        ReplyRoom,
    ];

    /// Returns the events after the last `event`.
    fn since(history: &[Event], event: Event) -> &[Event] {
        let start = history.iter().rposition(|earlier| *earlier == event);
        &history[start.map_or(0, |at| at + 1)..]
    }

    #[test]
    fn state_follows_from_the_history_of_events() {
        for seed in 0..2000 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut state = SessionState::default();
            let mut history = Vec::new();
            for _ in 0..20 {
                history.push(EVENTS[rng.usize(..EVENTS.len())]);
                state.apply(history[history.len() - 1]);

                let has = |event| history.contains(&event);
                let is_flushed = since(&history, OneWayMessage).contains(&Barrier);
                let mut while_full = since(&history, ReplyRoom)
                    .iter()
                    .skip_while(|event| **event != NoReplyRoom)
                    .peekable();
                let expected = [
                    has(HalfClose) || has(LastRequest),
                    has(HalfClose) || has(StopAccepting),
                    has(LastRequest) || is_flushed,
                    has(LastRequest) || is_flushed || has(HalfClose),
                    while_full.peek().is_none(),
                    while_full.all(|event| *event != Rejection),
                ];

                let actual = [
                    state.has_all_requests(),
                    state.is_ending(),
                    state.has_departed(true),
                    state.has_departed(false),
                    state.may_start(),
                    state.may_take_requests(),
                ];
                assert_eq!(actual, expected, "{history:?}");
            }
        }
    }
}
