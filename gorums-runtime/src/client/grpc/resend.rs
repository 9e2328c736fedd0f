//! Keeps the sent messages of a streaming multicast until the node has reported on them, so that
//! another RPC can send them again.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Buf, Bytes, BytesMut};
use http_body::Frame;
use tonic::body::Body;

use super::headers::RequestHead;
use crate::rpc::{PREFIX_BYTES, decode_prefix};
use crate::util::{Mutex, debug_fields};
use crate::wire::{MessageSource, Queue, QueueBody};

/// A limit on a stream's copy of its messages.
#[derive(Clone, Copy)]
struct Limit {
    head_changes: usize,
    bytes: usize,
}

/// The limit for a node that reports. Its bytes exceed a server's default backlog and window.
const MAX_COPY: Limit = Limit {
    head_changes: 65_536,
    bytes: 96 * 1024 * 1024,
};

/// The limit until the node has said that it reports on messages. Other servers never do.
const MAX_INITIAL_COPY: Limit = Limit {
    head_changes: 4096,
    bytes: 1024 * 1024,
};

/// The limit for a node that does not report, to which no message is sent again.
const NO_COPY: Limit = Limit {
    head_changes: 0,
    bytes: 0,
};

/// The source of the RPCs of one message stream.
pub(super) struct Resender(Arc<Mutex<State>>);

debug_fields!(Resender, |_| {});

struct State {
    queue: QueueBody<Queue>,
    log: Log<Arc<RequestHead>>,
    /// The head of the running RPC.
    running: Arc<RequestHead>,
    /// The number of the only body that may read the queue.
    current: u64,
    /// The waker of that body.
    reader: Option<Waker>,
}

impl Resender {
    /// Creates the source for `queue`, whose first message has `head`.
    pub(super) fn new(queue: &Arc<Queue>, head: Arc<RequestHead>) -> Self {
        Self(Arc::new(Mutex::new(State {
            queue: QueueBody::new(Arc::clone(queue), queue.stream()),
            running: Arc::clone(&head),
            log: Log::new(head, MAX_INITIAL_COPY),
            current: 0,
            reader: None,
        })))
    }

    /// Records the `head` of a message that at most `position` others precede. Returns the head
    /// that the message needs, unless the running RPC has it.
    pub(super) fn add_head(
        &self,
        position: usize,
        head: &Arc<RequestHead>,
    ) -> Option<Arc<RequestHead>> {
        let State { log, running, .. } = &mut *self.0.lock();
        let head = head.on_stream(running, log.latest_head());
        log.add_head(position, Arc::clone(&head));
        (head != *running).then_some(head)
    }

    /// Lets the copy grow if the node reports on messages. Otherwise keeps no copy.
    pub(super) fn set_reporting(&self, is_reporting: bool) {
        let log = &mut self.0.lock().log;
        log.limit = if is_reporting { MAX_COPY } else { NO_COPY };
        if log.exceeds_limit(0) {
            log.discard_before(log.end);
        }
    }

    /// Moves queued messages to the copy before the first RPC, until the copy is full.
    pub(super) fn take_queued(&self, cx: &mut Context<'_>) {
        let State { queue, log, .. } = &mut *self.0.lock();
        log.limit = MAX_COPY;
        while !log.exceeds_limit(0)
            && let Poll::Ready(Some(messages)) = queue.poll_messages(cx)
        {
            log.append_unsent(&messages.into_bytes());
        }
    }

    /// Returns the position of the sent message that follows `count` heads in the copy, or else of
    /// the first one with the newest head. Returns `None` if the head does not change.
    pub(super) fn position_after_heads(&self, count: usize) -> Option<usize> {
        let log = &self.0.lock().log;
        let changes = log.later_heads.iter().map(|(position, _)| *position);
        let sent = changes.take_while(|position| *position < log.end);
        sent.take(count).last()
    }

    /// Discards the stream's first `total` messages.
    pub(super) fn settle(&self, total: usize) {
        self.0.lock().log.discard_before(total);
    }

    /// Ends the previous body, and returns the head and body of an RPC that continues after
    /// `settled` messages. Returns `None` if some of the later ones were not kept.
    pub(super) fn next_rpc(&self, settled: usize) -> Option<(Arc<RequestHead>, Body)> {
        let mut state = self.0.lock();
        let (head, unsettled) = state.log.messages_from(settled)?;

        state.running = Arc::clone(&head);
        state.current += 1;
        if let Some(reader) = state.reader.take() {
            reader.wake();
        }

        let body = ResendBody {
            unsettled,
            number: state.current,
            state: Arc::clone(&self.0),
        };
        Some((head, Body::new(body)))
    }
}

struct ResendBody {
    unsettled: Bytes,
    number: u64,
    state: Arc<Mutex<State>>,
}

impl http_body::Body for ResendBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if !self.unsettled.is_empty() {
            let unsettled = std::mem::take(&mut self.unsettled);
            return Poll::Ready(Some(Ok(Frame::data(unsettled))));
        }

        let mut state = self.state.lock();
        if state.current != self.number {
            return Poll::Ready(None);
        }

        state.reader = Some(cx.waker().clone());
        let Some(messages) = ready!(state.queue.poll_messages(cx)) else {
            return Poll::Ready(None);
        };

        let messages = messages.into_bytes();
        state.log.append(&messages);
        Poll::Ready(Some(Ok(Frame::data(messages))))
    }
}

/// A copy of the latest sent messages, and their heads `H`. A message's position is the number of
/// messages that were sent before it.
struct Log<H> {
    limit: Limit,
    /// The messages at the positions `start..end`.
    copy: BytesMut,
    start: usize,
    end: usize,
    /// The head of the message at `start`, or of an earlier one.
    head: H,
    /// The later changes of the head, by position. A position is too high if an earlier message was
    /// cancelled. So a message never gets the head of a later one, which may be another user's.
    later_heads: VecDeque<(usize, H)>,
}

impl<H: Clone + PartialEq> Log<H> {
    fn new(head: H, limit: Limit) -> Self {
        Self {
            limit,
            copy: BytesMut::new(),
            start: 0,
            end: 0,
            head,
            later_heads: VecDeque::new(),
        }
    }

    fn add_head(&mut self, position: usize, head: H) {
        // Cancelled messages must not leave their heads behind without bound.
        while let Some((last_position, _)) = self.later_heads.back()
            && *last_position >= position
        {
            self.later_heads.pop_back();
        }

        if head != *self.latest_head() {
            self.later_heads.push_back((position, head));
        }
    }

    fn latest_head(&self) -> &H {
        self.later_heads.back().map_or(&self.head, |(_, head)| head)
    }

    /// Appends whole `messages`. At the limit, the log starts again after them.
    fn append(&mut self, messages: &[u8]) {
        self.end += count(messages);
        if self.exceeds_limit(messages.len()) {
            self.discard_before(self.end);
        } else {
            self.copy.extend_from_slice(messages);
        }
    }

    /// Appends whole `messages` even beyond the limit, because they have no other copy.
    fn append_unsent(&mut self, messages: &[u8]) {
        self.end += count(messages);
        self.copy.extend_from_slice(messages);
    }

    fn exceeds_limit(&self, added_bytes: usize) -> bool {
        let is_sent = |(position, _): &(usize, H)| *position < self.end;
        let head_changes = self.later_heads.partition_point(is_sent);
        head_changes > self.limit.head_changes || self.copy.len() + added_bytes > self.limit.bytes
    }

    fn discard_before(&mut self, position: usize) {
        if position >= self.end {
            // An idle stream keeps no buffer.
            self.copy = BytesMut::new();
            self.start = self.end;
        }
        while self.start < position
            && let Some((_, len)) = decode_prefix(&self.copy)
        {
            self.copy.advance(PREFIX_BYTES + len);
            self.start += 1;
        }

        while let Some((position, head)) = self.later_heads.front()
            && *position <= self.start
        {
            self.head = head.clone();
            self.later_heads.pop_front();
        }
    }

    /// Returns the messages from `position` on and the head of the first, if all were kept.
    fn messages_from(&mut self, position: usize) -> Option<(H, Bytes)> {
        self.discard_before(position);
        (self.start == position).then(|| (self.head.clone(), Bytes::copy_from_slice(&self.copy)))
    }
}

/// Returns the number of whole `messages`.
fn count(mut messages: &[u8]) -> usize {
    let mut count = 0;
    while let Some((_, len)) = decode_prefix(messages) {
        messages = &messages[PREFIX_BYTES + len..];
        count += 1;
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::encode_prefix;

    const LIMIT: Limit = Limit {
        head_changes: 3,
        bytes: 300,
    };

    fn message(id: usize) -> Vec<u8> {
        let len = id * 37 % 100;
        [&encode_prefix(false, len)[..], &vec![id as u8; len]].concat()
    }

    #[test]
    fn log_returns_all_unsettled_messages_or_none_and_never_a_later_head() {
        for seed in 0..100 {
            let mut random = fastrand::Rng::with_seed(seed);
            let cancels = seed % 2 == 1;
            let head_of = |id: usize| id / (1 + seed as usize % 7);
            let mut log = Log::new(0, LIMIT);

            let mut queued = VecDeque::new();
            let mut sent = Vec::new();
            let mut settled = 0;
            // The position from which all messages must be kept.
            let mut kept_from = 0;

            for id in 0..300 {
                match random.u8(..7) {
                    0..3 => {
                        log.add_head(sent.len() + queued.len(), head_of(id));
                        queued.push_back(id);
                    }
                    3 if cancels => _ = queued.remove(random.usize(..=queued.len())),
                    3..6 => {
                        let batch = Vec::from_iter(queued.drain(..random.usize(..=queued.len())));
                        log.append(&Vec::from_iter(batch.iter().copied().flat_map(message)));
                        sent.extend(batch);

                        let kept = &sent[kept_from.max(settled)..];
                        let bytes = kept.iter().copied().flat_map(message).count();
                        let runs = kept.chunk_by(|a, b| head_of(*a) == head_of(*b)).count();
                        let exceeds = runs > LIMIT.head_changes + 1 || bytes > LIMIT.bytes;
                        // A cancelled message may add a change of head, or delay one.
                        let is_discarded = log.start == sent.len() && !kept.is_empty();
                        assert!(cancels || is_discarded == exceeds, "seed {seed}");
                        assert!(!log.exceeds_limit(0), "seed {seed}");
                        if is_discarded {
                            kept_from = sent.len();
                        }
                    }
                    _ => settled = random.usize(settled..=sent.len()),
                }

                let resent = log.messages_from(settled);
                assert_eq!(resent.is_some(), settled >= kept_from, "seed {seed}");
                if let Some((head, bytes)) = resent
                    && let Some(&first) = sent.get(settled)
                {
                    let expected =
                        Vec::from_iter(sent[settled..].iter().copied().flat_map(message));
                    assert_eq!(bytes, expected, "seed {seed}");
                    let own = head_of(first);
                    assert!(head == own || (cancels && head < own), "seed {seed}");
                }
            }
        }
    }
}
