//! The receive windows of a server's streams.
//!
//! Normally they are h2's. While the connection holds its share of the memory budget, it is *throttled*: a SETTINGS frame shrinks
//! all stream windows, and only a stream that is being read gets more. Holding back the connection's window instead would
//! starve those streams too, and leave interleaved requests incomplete for ever.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

use super::FRAME_BYTES;
use crate::net::io::{DEFAULT_WINDOW_BYTES, push_initial_window, push_window_update};
use crate::observe::telemetry;
use crate::util::{ByteBudget, MemoryBudget, Purpose, Reservation};

/// The initial window of a throttled stream. Small requests fit into it, and so does the length of a larger one.
pub(super) const THROTTLED_WINDOW_BYTES: i64 = 1024;

/// The smallest window of a throttled stream that is being read.
const MIN_STEP_BYTES: i64 = 16 * 1024;

/// The first window of such a stream, unless its reader announces its messages.
const FIRST_STEP_BYTES: i64 = 256 * 1024;

/// The number of unread frames at which a connection is throttled even if memory is plentiful, because h2 never returns their
/// memory.
const MAX_UNREAD_FRAMES: usize = 32 * 1024;

/// The limit on the overhead of a throttled connection's unread frames, while the budget is exhausted.
const MAX_FRAME_OVERHEAD_BYTES: usize = 4 * 1024 * 1024;

/// The data that a peer may send beyond its windows before it loses its connection.
pub(super) const MAX_OVERRUN_BYTES: i64 = 1024 * 1024;

/// The shortest time between a SETTINGS frame and one that opens the windows again.
const MIN_THROTTLE_TIME: Duration = Duration::from_secs(1);

/// The request bodies of one connection.
#[derive(Debug)]
pub(super) struct Streams {
    open: BTreeMap<u32, Stream>,
    last_id: u32,
    /// The last id in the server's GOAWAY. h2 ignores later streams.
    max_id: u32,
    /// The initial window that h2 assumes, and the one that the peer was told.
    pub(super) h2_initial: i64,
    initial: i64,
    is_throttled: bool,
    /// The time of the last SETTINGS frame that was inserted.
    changed_at: Option<Instant>,
    /// Whether that frame, or else h2's, is unacknowledged.
    awaits_ack: bool,
    /// The size of the connection's window, which the throttled streams share.
    shared_window: i64,
    /// The streams whose window may need an update.
    due: Vec<u32>,
    /// The connection's task, while the windows are restricted.
    writer: Option<Waker>,
    /// The number of readers that are waiting for data.
    starved: usize,
    unread_bytes: usize,
    unread_frames: usize,
    /// The most frames that were unread at once. h2 keeps the memory for those until the connection closes.
    peak_frames: usize,
    /// The sum of the streams' promises.
    promised: i64,
    /// Charges those during a throttle, and the frame memory that is not in use. They are no reason to throttle this connection.
    spare: Reservation,
    /// The data received beyond the throttled windows.
    overrun: i64,
    /// The time since which no expected data has arrived.
    stalled_since: Option<Instant>,
    /// Charges the unread data.
    pub(super) reservation: Reservation,
    /// The account of the connection's plain gRPC messages, from their admission until their handlers are done with them.
    pub(super) messages: Arc<ByteBudget>,
    memory: Arc<MemoryBudget>,
    pub(super) is_long: Option<bool>,
}

/// A request body. All positions count the bytes from its start.
#[derive(Debug, Default)]
struct Stream {
    received: i64,
    consumed: i64,
    unread_frames: usize,
    /// The sum of h2's WINDOW_UPDATE frames, and of those that the peer was sent.
    ceiling: i64,
    granted: i64,
    /// The end of the message that the reader has memory for.
    expected: i64,
    /// Whether the reader announces its messages in that way.
    is_announcing: bool,
    /// The position up to which a throttled peer may send.
    wanted: i64,
    /// The part of that window that is neither used nor expected.
    promised: i64,
    /// Whether the reader is waiting for data.
    is_starved: bool,
    /// Whether a reader has taken over the entry, and will remove it.
    is_attached: bool,
    is_ended: bool,
}

impl Streams {
    pub(super) fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self {
            open: BTreeMap::new(),
            last_id: 0,
            max_id: u32::MAX,
            h2_initial: DEFAULT_WINDOW_BYTES,
            initial: DEFAULT_WINDOW_BYTES,
            is_throttled: false,
            changed_at: None,
            awaits_ack: true,
            shared_window: 0,
            due: Vec::new(),
            writer: None,
            starved: 0,
            unread_bytes: 0,
            unread_frames: 0,
            peak_frames: 0,
            promised: 0,
            spare: Reservation::new(&memory.account(Purpose::Unread), 0),
            overrun: 0,
            stalled_since: None,
            reservation: Reservation::new(&memory.account(Purpose::Unread), 0),
            messages: memory.account(Purpose::Requests),
            memory: Arc::clone(memory),
            is_long: None,
        }
    }

    /// Records a HEADERS frame. Returns whether it opens a stream, and is not a request's trailers.
    pub(super) fn receive_headers(&mut self, id: u32, is_end: bool) -> bool {
        if id <= self.last_id || id > self.max_id {
            self.end(id);
            return false;
        }
        self.last_id = id;
        self.open.insert(
            id,
            Stream {
                is_ended: is_end,
                ..Stream::default()
            },
        );
        true
    }

    /// Records a DATA frame. Fails if the peer ignores the throttle.
    #[inline]
    pub(super) fn receive_data(&mut self, id: u32, len: usize, is_end: bool) -> io::Result<()> {
        let Some(stream) = self.open.get_mut(&id) else {
            return Ok(());
        };
        stream.is_ended |= is_end;
        if len == 0 {
            return Ok(());
        }
        if stream.received < stream.expected {
            self.stalled_since = None;
        }
        // A reader that still wants data polls again.
        self.starved -= usize::from(std::mem::take(&mut stream.is_starved));
        stream.received += len as i64;
        stream.unread_frames += 1;
        self.promised += stream.update_promise();
        let beyond = (stream.received - self.initial - stream.granted).min(len as i64);
        self.unread_bytes += len;
        self.unread_frames += 1;
        self.charge();
        if !self.is_throttled {
            return Ok(());
        }
        self.overrun += beyond.max(0);
        // Until the peer has seen the throttle, it may use all of the connection's window.
        let is_enforced = !self.is_throttling() || self.memory.is_overdrawn();
        let is_wasteful =
            len < FRAME_BYTES && self.unread_frames * FRAME_BYTES > MAX_FRAME_OVERHEAD_BYTES;
        if (self.overrun > MAX_OVERRUN_BYTES && is_enforced)
            || (is_wasteful && self.memory.is_exhausted())
        {
            return Err(overrun());
        }
        Ok(())
    }

    fn end(&mut self, id: u32) {
        if let Some(stream) = self.open.get_mut(&id) {
            stream.is_ended = true;
        }
    }

    /// Records that a stream was reset, or that its response has ended. It may never have reached a reader.
    pub(super) fn close(&mut self, id: u32, is_reset: bool) {
        match self.open.get_mut(&id) {
            Some(stream) if stream.is_attached => stream.is_ended |= is_reset,
            _ => self.remove(id),
        }
    }

    /// Records the server's GOAWAY.
    pub(super) fn go_away(&mut self, last_id: u32) {
        self.max_id = last_id;
        let ignored = self.open.keys().filter(|id| **id > last_id);
        for id in Vec::from_iter(ignored.copied()) {
            self.close(id, true);
        }
    }

    /// Records a WINDOW_UPDATE frame of h2's.
    pub(super) fn raise_ceiling(&mut self, id: u32, bytes: u32) {
        if let Some(stream) = self.open.get_mut(&id) {
            stream.ceiling += i64::from(bytes);
            self.due.push(id);
        }
    }

    /// Records the `initial` window in h2's only SETTINGS frame.
    pub(super) fn start(&mut self, initial: u32) {
        (self.h2_initial, self.initial) = (initial.into(), initial.into());
    }

    /// Records an acknowledgement of SETTINGS. Returns whether it is for an inserted frame, so that h2 must not see it.
    pub(super) fn receive_ack(&mut self) -> bool {
        let was_awaited = std::mem::take(&mut self.awaits_ack);
        if was_awaited {
            self.overrun = 0;
        }
        was_awaited && self.changed_at.is_some()
    }

    /// Returns whether the peer has yet to apply the throttle. The connection's window must not be refilled meanwhile.
    pub(super) fn is_throttling(&self) -> bool {
        self.is_throttled && (self.awaits_ack || self.initial > THROTTLED_WINDOW_BYTES)
    }

    /// Appends the frames that are due. `shared_window` returns the size of the connection's window.
    #[inline]
    pub(super) fn write_frames(
        &mut self,
        output: &mut Vec<u8>,
        writer: &Waker,
        shared_window: impl FnOnce() -> usize,
    ) {
        if self.is_restricted() || self.is_full() {
            self.shared_window = shared_window() as i64;
            self.adapt(output);
            self.writer = self.is_restricted().then(|| writer.clone());
        }
        for id in self.due.drain(..) {
            let Some(stream) = self.open.get_mut(&id).filter(|it| !it.is_ended) else {
                continue;
            };
            let usual = if self.is_throttled {
                0
            } else {
                self.initial + stream.ceiling
            };
            let limit = usual
                .max(stream.wanted)
                .min(self.h2_initial + stream.ceiling);
            if let Ok(increment @ 1..) = u32::try_from(limit - self.initial - stream.granted) {
                stream.granted += i64::from(increment);
                push_window_update(output, id, increment);
            }
        }
    }

    /// Returns whether the windows are smaller than h2's, so that a reader may need more than h2's updates.
    #[inline]
    fn is_restricted(&self) -> bool {
        self.is_throttled || self.initial < self.h2_initial
    }

    #[inline]
    fn is_full(&self) -> bool {
        self.unread_frames > MAX_UNREAD_FRAMES
            || self.reservation.is_full()
            || self.messages.is_full()
    }

    /// Starts or ends the throttle, and announces the initial window that goes with that.
    #[cold]
    fn adapt(&mut self, output: &mut Vec<u8>) {
        let has_room = |account: &ByteBudget| account.bytes() < account.max_bytes() / 2;
        let is_settled = self
            .changed_at
            .is_none_or(|at| at.elapsed() >= MIN_THROTTLE_TIME);
        let may_open = is_settled
            && has_room(self.reservation.budget())
            && has_room(&self.messages)
            && self.unread_frames < MAX_UNREAD_FRAMES / 2;
        if !self.is_throttled && self.is_full() {
            (self.is_throttled, self.overrun) = (true, 0);
            if self.unread_frames <= MAX_UNREAD_FRAMES {
                telemetry::memory_budget_reached(&self.messages);
            }
        }
        // A peer may answer two frames with one acknowledgement.
        if self.awaits_ack {
            return;
        }
        let initial = if self.is_throttled && self.initial > THROTTLED_WINDOW_BYTES {
            THROTTLED_WINDOW_BYTES
        } else if may_open {
            // No stream may get more than h2 accepts. The lead of the throttled grants shrinks as h2 catches up.
            let open = self.open.values().filter(|it| !it.is_ended);
            let lead = open.map(|it| it.granted - it.ceiling).max().unwrap_or(0);
            self.is_throttled = false;
            self.h2_initial - lead.max(0)
        } else {
            return;
        };
        self.changed_at = Some(Instant::now());
        if std::mem::replace(&mut self.initial, initial) != initial {
            self.awaits_ack = true;
            push_initial_window(output, initial as u32);
        }
        let is_restricted = self.is_restricted();
        for (id, stream) in &mut self.open {
            if !is_restricted {
                stream.wanted = 0;
            } else if stream.is_starved {
                // The reader may be idle for good. Its window grows when it reads.
                stream.want_more(MIN_STEP_BYTES);
            }
            self.promised += stream.update_promise();
            self.due.push(*id);
        }
        self.charge();
    }

    /// Returns the window of a throttled stream that is being read.
    fn step(&self) -> i64 {
        // A reader may stop at any time and leave its window full, so an exhausted budget must allow for all streams.
        let sharers = match self.memory.is_exhausted() {
            true => self.open.len(),
            false => self.starved,
        };
        // An unused grant keeps the throttle from ending in full: it lowers the next initial window, and so do h2's updates,
        // which lag by up to a third. After the throttle, a grant only keeps that window from rising further.
        let max = match self.is_throttled {
            true => self.h2_initial / 8 * 5,
            false => self.h2_initial,
        };
        let step = (self.shared_window / sharers.max(1) as i64).min(max);
        step.max(MIN_STEP_BYTES)
    }

    /// Hands a stream to its reader. Returns `false`, and forgets the stream, if it has arrived whole and is too small to matter.
    pub(super) fn attach(&mut self, id: u32) -> bool {
        let Some(stream) = self.open.get_mut(&id).filter(|it| !it.is_attached) else {
            return false;
        };
        if stream.is_ended && stream.received <= THROTTLED_WINDOW_BYTES {
            self.remove(id);
            return false;
        }
        stream.is_attached = true;
        true
    }

    /// Returns whether the peer has sent the whole body.
    pub(super) fn is_ended(&self, id: u32) -> bool {
        self.open.get(&id).is_none_or(|it| it.is_ended)
    }

    pub(super) fn stalled_for(&mut self) -> Duration {
        let is_waiting = |it: &Stream| it.is_starved && !it.is_ended && it.received < it.expected;
        if !self.open.values().any(is_waiting) {
            self.stalled_since = None;
            return Duration::ZERO;
        }
        self.stalled_since
            .get_or_insert_with(Instant::now)
            .elapsed()
    }

    /// Records that the reader has memory for `bytes` more.
    pub(super) fn expect(&mut self, id: u32, bytes: usize) {
        if let Some(stream) = self.open.get_mut(&id) {
            stream.is_announcing = true;
            stream.expected = stream.consumed + bytes as i64;
        }
    }

    /// Records that the reader has taken a frame of `len` bytes, or found none. Returns the connection's task if it must send
    /// an update.
    #[inline]
    pub(super) fn read(&mut self, id: u32, len: Option<usize>) -> Option<Waker> {
        let step = self.is_restricted().then(|| self.step());
        let stream = self.open.get_mut(&id)?;
        self.starved = self.starved + usize::from(len.is_none()) - usize::from(stream.is_starved);
        stream.is_starved = len.is_none();
        if let Some(len @ 1..) = len.filter(|_| stream.unread_frames > 0) {
            stream.unread_frames -= 1;
            // The last frame settles the padding, which the reader does not see.
            let unread = stream.received - stream.consumed;
            let len = if stream.unread_frames == 0 {
                unread
            } else {
                unread.min(len as i64)
            };
            stream.consumed += len;
            self.unread_bytes -= len as usize;
            self.unread_frames -= 1;
        }
        let is_due = step.is_some_and(|step| stream.want_more(step));
        self.promised += stream.update_promise();
        self.charge();
        is_due.then(|| self.due.push(id))?;
        self.writer.take()
    }

    pub(super) fn remove(&mut self, id: u32) {
        if let Some(stream) = self.open.remove(&id) {
            self.unread_bytes -= (stream.received - stream.consumed) as usize;
            self.unread_frames -= stream.unread_frames;
            self.starved -= usize::from(stream.is_starved);
            self.promised -= stream.promised;
            if stream.received < stream.expected {
                self.stalled_since = None;
            }
            self.charge();
        }
    }

    #[inline]
    fn charge(&mut self) {
        self.peak_frames = self.peak_frames.max(self.unread_frames);
        let spare_frames = self.peak_frames - self.unread_frames;
        let promised = if self.is_throttled {
            self.promised as usize
        } else {
            0
        };
        self.spare.set_coarse(spare_frames * FRAME_BYTES + promised);
        self.reservation
            .set_coarse(self.unread_bytes + self.unread_frames * FRAME_BYTES);
    }
}

impl Stream {
    /// Recomputes the promise, and returns its change.
    #[inline]
    fn update_promise(&mut self) -> i64 {
        let promised = (self.wanted - self.received.max(self.expected)).max(0);
        promised - std::mem::replace(&mut self.promised, promised)
    }

    /// Extends the throttled window of a stream that is being read, once a sixteenth of it is used. Returns whether it has grown.
    fn want_more(&mut self, step: i64) -> bool {
        // The window follows what was read. It starts small if the reader may still turn down the first message.
        let first = if self.is_announcing {
            THROTTLED_WINDOW_BYTES
        } else {
            FIRST_STEP_BYTES
        };
        let step = step.min(self.consumed.max(first));
        let position = self.consumed.max(self.expected);
        let is_low = !self.is_ended && self.wanted < position + step - step / 16;
        if is_low {
            self.wanted = position + step;
        }
        is_low
    }
}

/// Returns the error that closes the connection of a peer that ignores flow control.
pub(super) fn overrun() -> io::Error {
    io::Error::other("the client has sent more than the server has memory for")
}
