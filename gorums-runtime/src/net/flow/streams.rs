//! The receive windows of a server's streams.
//!
//! h2's own are as large as possible, and the peer never learns of them. A stream's window follows
//! its reader instead.
//!
//! While the connection holds its share of the memory budget, it is *throttled*: a SETTINGS frame
//! shrinks all stream windows, and only a stream that is being read gets more. Holding back the
//! connection's window instead would starve those streams too, and leave interleaved requests
//! incomplete for ever.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

use super::FRAME_BYTES;
use super::pacer::Pacer;
use super::sizer::WindowSizer;
use crate::net::io::{DEFAULT_WINDOW_BYTES, Inserted};
use crate::observe::telemetry;
use crate::util::{ByteBudget, MemoryBudget, Purpose, Reservation, emit};

/// The initial window of a throttled stream. Small requests fit into it, and so does the length of
/// a larger one.
const THROTTLED_WINDOW_BYTES: i64 = 1024;

/// The smallest and the first window of a throttled stream that is being read, unless its reader
/// announces its messages.
const MIN_STEP_BYTES: i64 = 16 * 1024;
const FIRST_STEP_BYTES: i64 = 256 * 1024;

/// The limit on a throttled window. The end of the throttle adds up to 1 GiB, and the sum must stay
/// within h2's window.
const MAX_LEAD_BYTES: i64 = 256 * 1024 * 1024;

/// A window is refilled once this fraction (1/n) of it is used.
const REFILL_DIVISOR: i64 = 16;

/// A throttled stream gets at most this fraction (1/n) of the room for grants, because its reader
/// may stop at any time and leave the window full.
const STREAM_GRANT_DIVISOR: i64 = 2;

/// A throttle ends only once the connection is below this fraction (1/n) of each of its limits.
const LOW_WATER_DIVISOR: usize = 2;

/// The number of unread frames at which a connection is throttled even if memory is plentiful,
/// because h2 never returns their memory.
const MAX_UNREAD_FRAMES: usize = 32 * 1024;

/// The limit on the overhead of a throttled connection's unread frames beyond their data, while the
/// budget is exhausted.
const MAX_FRAME_OVERHEAD_BYTES: usize = 4 * 1024 * 1024;

/// The unread frames of each stream that do not count towards that overhead, because the server's
/// own small windows split a few frames.
const EXEMPT_FRAMES_PER_STREAM: usize = 2;

/// The data that a peer may send beyond its windows before it loses its connection.
pub(super) const MAX_OVERRUN_BYTES: i64 = 1024 * 1024;

/// The shortest time between a SETTINGS frame and one that opens the windows again.
const MIN_THROTTLE_TIME: Duration = Duration::from_secs(1);

/// The request bodies of one connection.
#[derive(Debug, Default)]
pub(super) struct Streams {
    open: BTreeMap<u32, Stream>,
    last_id: u32,
    /// The last id in the server's GOAWAY. h2 ignores later streams.
    max_id: u32,
    /// The window of a stream without a throttle.
    pub(super) window: i64,
    throttle: Throttle,
    pub(super) memory: Accounts,
    /// The streams that have an unsent update.
    due: Vec<u32>,
    /// The connection's task, unless it has been woken.
    writer: Option<Waker>,
    /// The data received beyond the windows.
    overrun: i64,
    /// The time since which no expected data has arrived.
    stalled_since: Option<Instant>,
    pub(super) round_trip: Option<Duration>,
}

/// The state of the throttle, and how much of it the peer knows.
#[derive(Debug, Default)]
struct Throttle {
    is_on: bool,
    /// The initial window that the peer was last told.
    initial: i64,
    /// The time of the last SETTINGS frame that was inserted.
    changed_at: Option<Instant>,
    /// Whether the latest SETTINGS frame is unacknowledged.
    awaits_ack: bool,
    /// The size of the connection's window, which bounds a throttled stream's too.
    connection_window: i64,
    /// The sizing period of the connection's window, which a throttled stream uses too.
    period: Duration,
}

/// The connection's charges to the server's memory budget.
#[derive(Debug, Default)]
pub(super) struct Accounts {
    unread_bytes: usize,
    unread_frames: usize,
    /// The memory for those bytes and frames.
    pub(super) unread: Reservation,

    /// The most frames that were unread at once. h2 keeps the memory for those until the connection
    /// closes.
    peak_frames: usize,
    /// The frame memory that h2 keeps and does not use.
    spare: Reservation,

    /// The sum of the streams' promises.
    promised: i64,
    /// The memory for `promised`. Like `spare`, it never throttles this connection.
    grants: Reservation,

    /// The account of the connection's plain gRPC messages, from their admission until their
    /// handlers are done with them.
    pub(super) messages: Arc<ByteBudget>,
    budget: Arc<MemoryBudget>,
}

/// A request body. All positions count the bytes from its start.
#[derive(Debug, Default)]
struct Stream {
    received: i64,
    consumed: i64,
    /// The padding bytes in `received` and `consumed`.
    padding: i64,
    unread_frames: usize,
    /// The sum of the stream's WINDOW_UPDATE frames, and the part of it that is not yet sent.
    granted: i64,
    unsent: i64,
    /// The end of the message that the reader has memory for.
    expected: i64,
    /// Whether the reader sets `expected` for each message.
    is_announcing: bool,
    /// The size of the window during the current throttle, once the stream has been read.
    sizer: Option<Box<WindowSizer>>,
    /// The grants that are neither used nor expected. Unlike the initial window, they cannot be
    /// taken back.
    promised: i64,
    /// Whether the reader is waiting for data.
    is_starved: bool,
    /// Whether a reader has taken over the entry, and will remove it.
    is_attached: bool,
    is_ended: bool,
}

/// The result of a reader's poll of a request body.
#[derive(Clone, Copy)]
pub(super) enum Read {
    /// The reader has taken this much data. Trailers, an error and the end of the body have none.
    Bytes(usize),
    Pending,
}

impl Streams {
    pub(super) fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self {
            max_id: u32::MAX,
            window: DEFAULT_WINDOW_BYTES,
            throttle: Throttle {
                initial: DEFAULT_WINDOW_BYTES,
                awaits_ack: true,
                ..Throttle::default()
            },
            memory: Accounts {
                unread: Reservation::new(&memory.account(Purpose::Unread), 0),
                spare: Reservation::new(&memory.account(Purpose::Unread), 0),
                grants: Reservation::new(&memory.account(Purpose::Grants), 0),
                messages: memory.account(Purpose::Requests),
                budget: Arc::clone(memory),
                ..Accounts::default()
            },
            ..Self::default()
        }
    }

    /// Records a HEADERS frame. Returns whether it opens a stream, and is not a request's trailers.
    pub(super) fn receive_headers(&mut self, id: u32, is_end: bool) -> bool {
        if id <= self.last_id || id > self.max_id {
            self.end_request(id);
            return false;
        }

        self.last_id = id;
        self.open.entry(id).or_default().is_ended = is_end;
        true
    }

    /// Records a DATA frame. Fails if the peer ignores its windows.
    #[inline]
    pub(super) fn receive_data(&mut self, id: u32, len: usize, is_end: bool) -> io::Result<()> {
        let Some(stream) = self.open.get_mut(&id) else {
            return Ok(());
        };
        if len == 0 {
            if is_end {
                self.end_request(id);
            }
            return Ok(());
        }

        stream.is_ended |= is_end;
        if stream.received < stream.expected {
            self.stalled_since = None;
        }
        // A reader that still wants data polls again.
        stream.is_starved = false;
        stream.received += len as i64;
        stream.unread_frames += 1;

        self.memory.promised += stream.update_promise();
        self.memory.unread_bytes += len;
        self.memory.unread_frames += 1;
        self.memory.charge();

        let beyond_window = stream.received - self.throttle.initial - stream.granted;
        self.overrun += beyond_window.min(len as i64).max(0);
        self.check_limits(len)
    }

    /// Fails if the peer has sent far beyond its windows, or wastes scarce memory with tiny frames.
    /// Its latest DATA frame has `len` bytes.
    #[inline]
    fn check_limits(&self, len: usize) -> io::Result<()> {
        // Until the peer has seen the throttle, it may use all of the connection's window.
        let is_enforced = !self.is_throttling() || self.memory.budget.is_far_over_limit();
        if self.overrun > MAX_OVERRUN_BYTES && is_enforced {
            return Err(overrun());
        }

        let is_wasteful = self.throttle.is_on
            && len < FRAME_BYTES
            && self.memory.has_tiny_frames(self.open.len());
        if is_wasteful && self.memory.budget.is_exhausted() {
            return Err(overrun());
        }

        Ok(())
    }

    /// Records that `bytes` of the latest DATA frame are padding, which the reader does not see.
    pub(super) fn receive_padding(&mut self, id: u32, bytes: usize, is_whole_frame: bool) {
        self.consume(id, bytes, is_whole_frame);

        if let Some(stream) = self.open.get_mut(&id) {
            stream.padding += bytes as i64;
            // h2 drops an empty frame without waking the reader.
            stream.is_starved = is_whole_frame && stream.unread_frames == 0;
        }
    }

    /// Records that a stream will receive no more data.
    fn end_request(&mut self, id: u32) {
        if let Some(stream) = self.open.get_mut(&id) {
            stream.is_ended = true;
            self.memory.promised += stream.update_promise();
            self.memory.charge();
        }
    }

    /// Records that a stream was reset, and forgets it if it has not reached a reader.
    pub(super) fn reset(&mut self, id: u32) {
        if self.is_attached(id) {
            self.end_request(id);
        } else {
            self.remove(id);
        }
    }

    /// Forgets a stream whose response has ended, if it has not reached a reader.
    pub(super) fn end_response(&mut self, id: u32) {
        if !self.is_attached(id) {
            self.remove(id);
        }
    }

    fn is_attached(&self, id: u32) -> bool {
        self.open.get(&id).is_some_and(|stream| stream.is_attached)
    }

    /// Records the server's GOAWAY.
    pub(super) fn go_away(&mut self, last_id: u32) {
        self.max_id = last_id;

        let ignored = self.open.keys().filter(|id| **id > last_id);
        for id in Vec::from_iter(ignored.copied()) {
            self.reset(id);
        }
    }

    /// Records the `window` in the server's first SETTINGS frame.
    pub(super) fn start(&mut self, window: u32) {
        self.window = window.into();
        self.throttle.initial = window.into();
    }

    /// Records an acknowledgement of SETTINGS.
    pub(super) fn receive_ack(&mut self, round_trip: Option<Duration>) {
        self.round_trip = round_trip;
        if self.throttle.awaits_ack {
            self.throttle.awaits_ack = false;
            self.overrun = 0;
        }
    }

    /// Returns whether the peer has yet to apply the throttle. The connection's window must not be
    /// refilled meanwhile.
    pub(super) fn is_throttling(&self) -> bool {
        self.throttle.is_on
            && (self.throttle.awaits_ack || self.throttle.initial > THROTTLED_WINDOW_BYTES)
    }

    /// Appends the frames that are due.
    #[inline]
    pub(super) fn write_frames(&mut self, output: &mut Inserted, writer: &Waker, pacer: &Pacer) {
        let is_full = self.memory.is_full(pacer.uncharged());
        if self.throttle.is_on || is_full {
            self.throttle.connection_window = pacer.size() as i64;
            self.throttle.period = pacer.period();
            self.adapt(output, is_full);
        }

        let registered = self.writer.as_ref();
        if !registered.is_some_and(|waker| waker.will_wake(writer)) {
            self.writer = Some(writer.clone());
        }

        for id in self.due.drain(..) {
            if let Some(stream) = self.open.get_mut(&id)
                && !stream.is_ended
            {
                let increment = std::mem::take(&mut stream.unsent);
                output.push_window_update(id, increment as u32);
            }
        }
    }

    /// Starts or ends the throttle, and announces the initial window that goes with that.
    #[cold]
    fn adapt(&mut self, output: &mut Inserted, is_full: bool) {
        let changed_at = self.throttle.changed_at;
        let is_settled = changed_at.is_none_or(|at| at.elapsed() >= MIN_THROTTLE_TIME);
        let may_open = is_settled && !is_full && self.memory.is_below_low_water();

        if !self.throttle.is_on && is_full {
            self.throttle.is_on = true;
            self.overrun = 0;
            // Warn only if memory is the cause: too many frames also throttle a connection.
            if self.memory.unread_frames <= MAX_UNREAD_FRAMES {
                telemetry::memory_budget_reached(&self.memory.messages);
            }
        }

        // HTTP/2 allows several unacknowledged SETTINGS frames, but this filter inserts one only
        // while there is none. `Inserted` has the reason.
        if output.awaits_ack() {
            return;
        }

        let initial = if self.throttle.is_on && self.throttle.initial > THROTTLED_WINDOW_BYTES {
            THROTTLED_WINDOW_BYTES
        } else if may_open {
            self.throttle.is_on = false;
            self.window
        } else {
            return;
        };
        emit!(trace, is_on = self.throttle.is_on, "throttle changed");
        self.set_initial_window(output, initial);
    }

    /// Announces the `initial` window of all streams, and sizes their windows anew.
    fn set_initial_window(&mut self, output: &mut Inserted, initial: i64) {
        self.throttle.changed_at = Some(Instant::now());
        if self.throttle.initial != initial {
            self.throttle.initial = initial;
            self.throttle.awaits_ack = true;
            output.push_initial_window(initial as u32);
        }

        for stream in self.open.values_mut() {
            stream.sizer = None;
        }

        // A starved reader does not poll again until data arrives, so it cannot cause the refill.
        let starved = self.open.iter().filter(|(_, stream)| stream.is_starved);
        for id in Vec::from_iter(starved.map(|(id, _)| *id)) {
            self.refill(id, 0);
        }
    }

    /// Hands a stream to its reader. Returns `false`, and forgets the stream, if it has arrived
    /// whole and is too small to matter.
    pub(super) fn attach(&mut self, id: u32) -> bool {
        let Some(stream) = self.open.get_mut(&id).filter(|stream| !stream.is_attached) else {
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
        self.open.get(&id).is_none_or(|stream| stream.is_ended)
    }

    pub(super) fn stalled_for(&mut self) -> Duration {
        if !self.open.values().any(Stream::awaits_expected_data) {
            self.stalled_since = None;
            return Duration::ZERO;
        }

        self.stalled_since
            .get_or_insert_with(Instant::now)
            .elapsed()
    }

    /// Records that the reader has memory for the body up to the offset `end`.
    pub(super) fn expect(&mut self, id: u32, end: u64) {
        if let Some(stream) = self.open.get_mut(&id) {
            stream.is_announcing = true;
            stream.expected = stream.padding + end as i64;
        }
    }

    /// Records a reader's poll. Returns the connection's task if it must send an update.
    #[inline]
    pub(super) fn read(&mut self, id: u32, read: Read) -> Option<Waker> {
        let stream = self.open.get_mut(&id)?;
        stream.is_starved = matches!(read, Read::Pending);

        match read {
            Read::Bytes(len) => {
                let unread = (stream.received - stream.consumed) as usize;
                let bytes = len.min(unread);
                let ends_frame = bytes > 0;
                self.consume(id, bytes, ends_frame);
            }
            // A throttled stream gets a larger window only when its reader asks for data.
            Read::Pending if self.throttle.is_on => self.refill(id, 0),
            Read::Pending => {}
        }

        if self.due.is_empty() {
            return None;
        }
        self.writer.take()
    }

    /// Records that `bytes` have left h2's buffer, and whether they were the rest of a frame.
    #[inline]
    fn consume(&mut self, id: u32, bytes: usize, ends_frame: bool) {
        let Some(stream) = self.open.get_mut(&id) else {
            return;
        };

        stream.consumed += bytes as i64;
        self.memory.unread_bytes -= bytes;
        if ends_frame && stream.unread_frames > 0 {
            stream.unread_frames -= 1;
            self.memory.unread_frames -= 1;
        }

        self.refill(id, bytes);
    }

    /// Extends the window of a stream whose reader has just taken `bytes`, if that is worth a
    /// frame.
    #[inline]
    fn refill(&mut self, id: u32, bytes: usize) {
        let is_shrunk = self.throttle.is_on && self.throttle.initial <= THROTTLED_WINDOW_BYTES;
        let Some(stream) = self.open.get_mut(&id) else {
            return;
        };

        // The window should end at the position `limit`. Its size is `step`, apart from the message
        // that the reader expects.
        let (limit, step) = if is_shrunk {
            let room = self.memory.grants.budget().max_bytes() as i64 + stream.promised;
            let affordable = room / STREAM_GRANT_DIVISOR;
            let max_step = affordable
                .min(self.throttle.connection_window)
                .min(self.window);

            let step = stream.throttled_window(bytes, self.throttle.period, max_step);
            let limit = stream.consumed.max(stream.expected) + step;
            (limit.min(stream.consumed + MAX_LEAD_BYTES), step)
        } else {
            (stream.consumed + self.window, self.window)
        };

        let increment = limit - self.throttle.initial - stream.granted;
        if increment > step / REFILL_DIVISOR && !stream.is_ended {
            if stream.unsent == 0 {
                self.due.push(id);
            }
            stream.granted += increment;
            stream.unsent += increment;
        }

        self.memory.promised += stream.update_promise();
        self.memory.charge();
    }

    pub(super) fn remove(&mut self, id: u32) {
        let Some(stream) = self.open.remove(&id) else {
            return;
        };
        if stream.received < stream.expected {
            self.stalled_since = None;
        }

        self.memory.unread_bytes -= (stream.received - stream.consumed) as usize;
        self.memory.unread_frames -= stream.unread_frames;
        self.memory.promised -= stream.promised;
        self.memory.charge();
    }
}

impl Accounts {
    /// Returns whether the connection holds its share of the memory, or would if the peer used its
    /// `uncharged` window.
    #[inline]
    fn is_full(&self, uncharged: usize) -> bool {
        self.unread_frames > MAX_UNREAD_FRAMES
            || self.unread.is_full()
            || self.messages.is_full()
            || (uncharged > 0 && uncharged > self.unread.budget().max_bytes())
    }

    /// Returns whether the connection holds so little memory that its throttle may end.
    fn is_below_low_water(&self) -> bool {
        let unread = self.unread.budget();
        unread.bytes() < unread.max_bytes() / LOW_WATER_DIVISOR
            && self.messages.bytes() < self.messages.max_bytes() / LOW_WATER_DIVISOR
            && self.unread_frames < MAX_UNREAD_FRAMES / LOW_WATER_DIVISOR
    }

    /// Returns whether the unread frames of this many `streams` cost far more than their data.
    fn has_tiny_frames(&self, streams: usize) -> bool {
        let exempt = EXEMPT_FRAMES_PER_STREAM * streams;
        let frames = self.unread_frames.saturating_sub(exempt);
        frames * FRAME_BYTES > MAX_FRAME_OVERHEAD_BYTES + self.unread_bytes
    }

    #[inline]
    fn charge(&mut self) {
        self.peak_frames = self.peak_frames.max(self.unread_frames);
        let spare_frames = self.peak_frames - self.unread_frames;

        self.spare.set_coarse(spare_frames * FRAME_BYTES);
        self.grants.set_coarse(self.promised as usize);
        self.unread
            .set_coarse(self.unread_bytes + self.unread_frames * FRAME_BYTES);
    }
}

impl Stream {
    fn awaits_expected_data(&self) -> bool {
        self.is_starved && !self.is_ended && self.received < self.expected
    }

    /// Recomputes the promise, and returns its change.
    #[inline]
    fn update_promise(&mut self) -> i64 {
        let unused = self.granted - self.received.max(self.expected);
        let promised = if self.is_ended { 0 } else { unused.max(0) };
        let before = std::mem::replace(&mut self.promised, promised);
        promised - before
    }

    /// Records that the reader has taken `bytes` during a throttle, and returns the window that
    /// keeps up with it, within `max`.
    fn throttled_window(&mut self, bytes: usize, period: Duration, max: i64) -> i64 {
        // An announcing reader needs only the smallest window: `expected` covers each message that
        // it accepts, and it may still refuse the first one.
        let (min, first) = if self.is_announcing {
            (THROTTLED_WINDOW_BYTES, THROTTLED_WINDOW_BYTES)
        } else {
            (MIN_STEP_BYTES, FIRST_STEP_BYTES)
        };

        let sizer = self
            .sizer
            .get_or_insert_with(|| Box::new(WindowSizer::new(first as usize, period)));
        if bytes > 0 {
            sizer.record(bytes);
        }
        (sizer.window() as i64).min(max).max(min)
    }
}

/// Returns the error that closes the connection of a peer that ignores flow control.
pub(super) fn overrun() -> io::Error {
    io::Error::other("the client has sent more than the server has memory for")
}
