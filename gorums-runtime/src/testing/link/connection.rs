//! The state of a simulated connection, and the task that moves its bytes.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::time::{Instant, sleep};

use crate::util::Mutex;

/// The resolution of tokio's timers. Senders work this far ahead, so that a busy link is never
/// idle.
const TICK: Duration = Duration::from_millis(1);

/// The ticks that a window covers in addition to the delay. Senders work ahead, and timers round
/// arrivals up, so bytes stay in the window for longer than the delay.
const WINDOW_SLACK_TICKS: u32 = 3;

const MIN_SEGMENT_BYTES: usize = 1500;

/// The size of each socket buffer, unless the link sets another.
const DEFAULT_BUFFER_BYTES: usize = 64 << 10;

const BITS_PER_BYTE: f64 = 8.0;

/// Replaces the bandwidth-delay product if the rate is unlimited.
const MAX_IN_FLIGHT_BYTES: usize = 4 << 20;

/// The state of a link. Lock order: `connections`, then a connection, then `paths`.
#[derive(Default)]
pub(super) struct Shared {
    pub(super) connections: Mutex<Vec<Weak<Mutex<Connection>>>>,
    /// Both directions, indexed by the sending host.
    pub(super) paths: Mutex<[Path; 2]>,
    /// Seeds the sockets, if they split reads and writes.
    pub(super) splits: Mutex<Option<fastrand::Rng>>,
}

/// One direction of a link, shared by its connections.
#[derive(Debug)]
pub(super) struct Path {
    pub(super) bits_per_second: Option<u64>,
    pub(super) delay: Duration,
    pub(super) buffer_bytes: usize,
    pub(super) is_paused: bool,
    busy_until: Option<Instant>,
}

impl Default for Path {
    fn default() -> Self {
        Self {
            bits_per_second: None,
            delay: Duration::ZERO,
            buffer_bytes: DEFAULT_BUFFER_BYTES,
            is_paused: false,
            busy_until: None,
        }
    }
}

impl Path {
    fn bytes_in(&self, time: Duration) -> usize {
        match self.bits_per_second {
            Some(rate) => (rate as f64 / BITS_PER_BYTE * time.as_secs_f64()) as usize,
            None => MAX_IN_FLIGHT_BYTES,
        }
    }

    /// Returns the max bytes that one connection may have sent and not yet read.
    fn window(&self) -> usize {
        let in_flight = match self.bits_per_second {
            Some(0) => return 0,
            None if self.delay.is_zero() => 0,
            _ => self.bytes_in(self.delay + WINDOW_SLACK_TICKS * TICK),
        };
        self.buffer_bytes.saturating_add(in_flight)
    }

    /// Queues `bytes` behind the segments of all connections, and returns when the last of them
    /// leaves.
    fn reserve(&mut self, bytes: usize, now: Instant) -> Instant {
        let Some(rate) = self.bits_per_second else {
            return now;
        };

        let start = self.busy_until.map_or(now, |busy| busy.max(now));
        let duration = Duration::from_secs_f64(bytes as f64 * BITS_PER_BYTE / rate as f64);
        let end = start + duration;
        self.busy_until = Some(end);
        end
    }
}

enum Segment {
    Data(Bytes),
    Fin,
    Reset,
}

/// The state of one socket.
#[derive(Default)]
pub(super) struct End {
    pub(super) send_buffer: BytesMut,
    /// The segment that follows the send buffer, once the socket stops writing.
    last_segment: Option<Segment>,
    /// When the latest data segment leaves this host.
    sending_until: Option<Instant>,
    /// Sent segments, with their arrival times.
    in_flight: VecDeque<(Instant, Segment)>,
    pub(super) receive_buffer: VecDeque<Bytes>,
    /// The bytes in the receive buffer or in flight towards it.
    pub(super) window_used: usize,
    pub(super) received_fin: bool,
    pub(super) is_shut_down: bool,
    pub(super) is_reset: bool,
    is_closed: bool,
    pub(super) reader: Option<Waker>,
    pub(super) writer: Option<Waker>,
}

impl End {
    pub(super) fn shut_down(&mut self) {
        if !self.is_shut_down && !self.is_reset {
            self.is_shut_down = true;
            self.last_segment = Some(Segment::Fin);
        }
    }

    pub(super) fn close(&mut self) {
        self.is_closed = true;
        if self.receive_buffer.is_empty() {
            self.shut_down();
        } else {
            self.abort();
        }
    }

    /// Discards unsent data and sends a reset.
    fn abort(&mut self) {
        if !self.is_reset {
            self.reset();
            self.last_segment = Some(Segment::Reset);
        }
    }

    fn reset(&mut self) {
        self.is_reset = true;
        self.send_buffer = BytesMut::new();
        self.last_segment = None;
        wake(&mut self.reader);
        wake(&mut self.writer);
    }

    fn receive(&mut self, segment: Segment) {
        match segment {
            Segment::Data(_) if self.is_closed => self.abort(),
            Segment::Data(bytes) => self.receive_buffer.push_back(bytes),
            Segment::Fin => self.received_fin = true,
            Segment::Reset => self.reset(),
        }
        wake(&mut self.reader);
    }

    /// Delivers the segments that have arrived at `peer`.
    fn deliver(&mut self, peer: &mut Self, path: &Path, now: Instant) {
        while self.next_arrival(path).is_some_and(|time| time <= now) {
            let Some((_, segment)) = self.in_flight.pop_front() else {
                break;
            };
            peer.receive(segment);
        }
    }

    fn next_arrival(&self, path: &Path) -> Option<Instant> {
        let (time, _) = self.in_flight.front()?;
        (!path.is_paused).then_some(*time)
    }

    /// Sends as much as the rate and the window allow. Returns when to continue, if the rate is the
    /// limit.
    fn transmit(&mut self, peer: &mut Self, path: &mut Path, now: Instant) -> Option<Instant> {
        if path.is_paused {
            return None;
        }

        while !self.send_buffer.is_empty() {
            if let Some(until) = self.sending_until
                && until > now + TICK
            {
                return Some(until - TICK);
            }
            let capacity = path.window().saturating_sub(peer.window_used);
            if capacity == 0 {
                return None;
            }

            // Segments of one tick make the connections take turns.
            let max_segment = path.bytes_in(TICK).max(MIN_SEGMENT_BYTES);
            let len = self.send_buffer.len().min(capacity).min(max_segment);
            let sent_at = path.reserve(len, now);
            self.sending_until = Some(sent_at);

            let segment = Segment::Data(self.send_buffer.split_to(len).freeze());
            self.in_flight.push_back((sent_at + path.delay, segment));
            peer.window_used += len;
            wake(&mut self.writer);
        }

        if let Some(segment) = self.last_segment.take() {
            self.in_flight.push_back((now + path.delay, segment));
        }
        None
    }
}

/// Both ends of a connection, indexed by host.
#[derive(Default)]
pub(super) struct Connection {
    pub(super) ends: [End; 2],
    driver: Option<Waker>,
}

impl Connection {
    pub(super) fn wake_driver(&mut self) {
        wake(&mut self.driver);
    }

    pub(super) fn reset(&mut self) {
        for end in &mut self.ends {
            end.in_flight.clear();
            end.reset();
        }
    }

    /// Processes the events that are due, and returns the time of the next one.
    fn advance(&mut self, [from_a, from_b]: &mut [Path; 2], now: Instant) -> Option<Instant> {
        let [a, b] = &mut self.ends;
        loop {
            a.deliver(b, from_a, now);
            b.deliver(a, from_b, now);

            let events = [
                a.transmit(b, from_a, now),
                b.transmit(a, from_b, now),
                a.next_arrival(from_a),
                b.next_arrival(from_b),
            ];
            let next = events.into_iter().flatten().min()?;
            if next > now {
                return Some(next);
            }
        }
    }
}

/// Moves the bytes of `connection` until both sockets are dropped.
pub(super) async fn drive(connection: Arc<Mutex<Connection>>, link: Arc<Shared>) {
    let mut timer = pin!(sleep(Duration::ZERO));
    poll_fn(|cx| {
        let mut connection = connection.lock();
        if connection.ends.iter().all(|end| end.is_closed) {
            return Poll::Ready(());
        }

        connection.driver = Some(cx.waker().clone());
        loop {
            let Some(next) = connection.advance(&mut link.paths.lock(), Instant::now()) else {
                return Poll::Pending;
            };
            if timer.deadline() != next {
                timer.as_mut().reset(next);
            }
            ready!(timer.as_mut().poll(cx));
        }
    })
    .await;
}

fn wake(waker: &mut Option<Waker>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}
