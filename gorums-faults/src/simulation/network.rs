//! The network between simulated processes.
//!
//! Unlike `gorums_runtime::testing::Link`, it has no tasks or timers, because its hosts do not
//! share a runtime or a clock. The simulator moves the data between steps, and so sees each
//! message.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::task::{Poll, Waker};
use std::time::Duration;
use std::{io, mem};

use fastrand::Rng;
use tokio::sync::mpsc;

use super::schedule::{Action, Trigger};
use crate::host::Host;
use crate::trace::{Event, Scanned, Tap, Trace};

/// Time always passes between a send and its arrival, so an endless exchange of messages cannot
/// stop the clock.
pub(super) const MIN_LATENCY: Duration = Duration::from_millis(1);

/// The unread bytes from which a write waits, as for the buffers of two sockets. Nothing else
/// bounds the replies on a direct stream.
const MAX_UNREAD_BYTES: usize = 8 * 1024 * 1024;

/// A sender and a receiver.
pub(super) type Route = (Host, Host);

/// The index of one end of a connection: even for the end that connected, and the next odd number
/// for its peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EndId(usize);

impl EndId {
    fn peer(self) -> Self {
        Self(self.0 ^ 1)
    }

    fn is_dialer(self) -> bool {
        self.0 & 1 == 0
    }
}

/// One end of a connection.
pub(super) struct End {
    route: Route,
    /// The data written during the current step.
    unsent: Vec<u8>,
    in_flight: VecDeque<Segment>,
    /// The bytes that this end has written, and that its peer has not read.
    unread_bytes: usize,
    tap: Tap,
    is_shut_down: bool,
    pub(super) received: VecDeque<u8>,
    pub(super) received_fin: bool,
    pub(super) is_reset: bool,
    pub(super) reader: Option<Waker>,
    pub(super) writer: Option<Waker>,
}

impl End {
    fn wake(&mut self) {
        for task in [self.reader.take(), self.writer.take()]
            .into_iter()
            .flatten()
        {
            task.wake();
        }
    }
}

struct Segment {
    sent: Duration,
    arrival: Duration,
    payload: Payload,
}

enum Payload {
    /// Bytes, and the trace indices of the messages that they complete.
    Data(Vec<u8>, Vec<usize>),
    Fin,
    Reset,
}

/// A fault on some routes.
pub(super) struct Rule {
    pub(super) routes: BTreeSet<Route>,
    pub(super) effect: Effect,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Effect {
    /// Holds back the data that is sent at or after this time.
    Hold(Duration),
    /// Resets and refuses connections.
    Reject,
    /// Delays all replies to some calls, which stalls the caller between two phases while others
    /// overtake it. With independent delays, a quorum of replies would rarely be late.
    DelayReplies {
        percent: u8,
        max: Duration,
    },
    /// Loses messages in the only way that TCP can: together with their connection.
    Drop {
        percent: u8,
        only_requests: bool,
    },
    Delay {
        percent: u8,
        max: Duration,
    },
}

/// Each route has its own generator, so that removing a fault disturbs the rest of the run less.
struct Path {
    latency: Duration,
    rng: Rng,
}

impl Path {
    /// Returns `true` with a probability of `percent`.
    fn draw_chance(&mut self, percent: u8) -> bool {
        self.rng.u8(..100) < percent
    }
}

/// The state of [`Effect::DelayReplies`] for one host.
#[derive(Default)]
struct Caller {
    /// Requests that leave at the same time count as one call.
    last_request: Duration,
    /// The earliest arrival of replies to this host.
    replies_from: Duration,
}

pub(super) struct Network {
    now: Duration,
    paths: BTreeMap<Route, Path>,
    /// Keyed by episode.
    rules: BTreeMap<usize, Rule>,
    listeners: BTreeMap<Host, mpsc::UnboundedSender<EndId>>,
    callers: BTreeMap<Host, Caller>,
    ends: Vec<End>,
    /// The ends that were written to or shut down during the current step.
    written: Vec<EndId>,
    /// The ends with segments in flight.
    sending: Vec<EndId>,
    /// No segment arrives before this time.
    pub(super) next_arrival: Duration,
}

impl Network {
    pub(super) fn new(hosts: &[Host], max_latency: Duration, rng: &mut Rng) -> Self {
        let mut paths = BTreeMap::new();
        for route in routes(hosts, hosts) {
            let path = Path {
                latency: max_latency.mul_f64(rng.f64().powi(2)),
                rng: rng.fork(),
            };
            paths.insert(route, path);
        }

        Self {
            now: Duration::ZERO,
            paths,
            rules: BTreeMap::new(),
            listeners: BTreeMap::new(),
            callers: BTreeMap::new(),
            ends: Vec::new(),
            written: Vec::new(),
            sending: Vec::new(),
            next_arrival: Duration::MAX,
        }
    }

    pub(super) fn end(&mut self, id: EndId) -> &mut End {
        &mut self.ends[id.0]
    }

    pub(super) fn listen(&mut self, host: Host) -> mpsc::UnboundedReceiver<EndId> {
        let (listener, incoming) = mpsc::unbounded_channel();
        self.listeners.insert(host, listener);
        incoming
    }

    pub(super) fn connect(&mut self, from: Host, to: Host) -> io::Result<EndId> {
        let refused = io::ErrorKind::ConnectionRefused;
        if effects(&self.rules, (from, to)).any(|effect| effect == Effect::Reject) {
            return Err(refused.into());
        }

        let id = EndId(self.ends.len());
        let listener = self.listeners.get(&to).ok_or(refused)?;
        listener.send(id.peer()).map_err(|_| refused)?;

        for (id, route) in [(id, (from, to)), (id.peer(), (to, from))] {
            self.ends.push(End {
                route,
                unsent: Vec::new(),
                in_flight: VecDeque::new(),
                unread_bytes: 0,
                tap: Tap::new(id.is_dialer()),
                is_shut_down: false,
                received: VecDeque::new(),
                received_fin: false,
                is_reset: false,
                reader: None,
                writer: None,
            });
        }
        Ok(id)
    }

    /// Takes all of `bytes`, or else wakes `writer` when the peer has read.
    pub(super) fn poll_write(
        &mut self,
        id: EndId,
        bytes: &[u8],
        writer: &Waker,
    ) -> Poll<io::Result<usize>> {
        let end = &mut self.ends[id.0];
        if end.is_reset || end.is_shut_down {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        if end.unread_bytes >= MAX_UNREAD_BYTES {
            end.writer = Some(writer.clone());
            return Poll::Pending;
        }

        end.unsent.extend_from_slice(bytes);
        end.unread_bytes += bytes.len();
        self.written.push(id);
        Poll::Ready(Ok(bytes.len()))
    }

    /// Records that `id` has read this many `bytes`.
    pub(super) fn record_read(&mut self, id: EndId, bytes: usize) {
        let peer = self.end(id.peer());
        peer.unread_bytes -= bytes;
        if let Some(writer) = peer.writer.take() {
            writer.wake();
        }
    }

    pub(super) fn shut_down(&mut self, id: EndId) {
        let end = &mut self.ends[id.0];
        if !end.is_reset && !end.is_shut_down {
            end.is_shut_down = true;
            self.written.push(id);
        }
    }

    /// Sends the data of the step that just ended. Returns an action for each connection on which
    /// it sent messages.
    pub(super) fn flush(&mut self, trace: &Trace) -> Vec<Action> {
        self.written.sort_unstable();
        self.written.dedup();

        let mut actions = Vec::new();
        while let Some(id) = self.written.pop() {
            let end = &mut self.ends[id.0];
            let bytes = mem::take(&mut end.unsent);
            let Scanned {
                has_data,
                method,
                label,
                sends,
            } = end.tap.scan(&bytes, end.route, trace);

            if has_data {
                let trigger = if id.is_dialer() {
                    Trigger::Request
                } else {
                    Trigger::Reply
                };
                let subject = method.unwrap_or_default();
                actions.push(Action {
                    trigger,
                    subject,
                    label,
                });

                if self.draw_drop(id) {
                    self.reset_end(id);
                    continue;
                }
            }

            self.send(id, Payload::Data(bytes, sends), has_data);
            if self.ends[id.0].is_shut_down {
                self.send(id, Payload::Fin, false);
            }
        }
        actions
    }

    /// Draws whether the messages that `id` is about to send are lost.
    fn draw_drop(&mut self, id: EndId) -> bool {
        let route = self.end(id).route;
        let path = self.paths.get_mut(&route).expect("every route has a path");

        for effect in effects(&self.rules, route) {
            let Effect::Drop {
                percent,
                only_requests,
            } = effect
            else {
                continue;
            };
            if only_requests && !id.is_dialer() {
                continue;
            }
            if path.draw_chance(percent) {
                return true;
            }
        }
        false
    }

    /// Draws the delay of a segment that `id` sends now. Faults only delay segments with messages.
    fn draw_delay(&mut self, id: EndId, has_messages: bool) -> Duration {
        let route = self.end(id).route;
        let path = self.paths.get_mut(&route).expect("every route has a path");
        // The latency varies by up to 50% in either direction.
        let mut delay = path.latency.mul_f64(0.5 + path.rng.f64());
        if !has_messages {
            return delay;
        }

        let (sender, receiver) = route;
        let is_request = id.is_dialer();
        let calling_host = if is_request { sender } else { receiver };
        let caller = self.callers.entry(calling_host).or_default();
        let is_new_call = is_request && caller.last_request < self.now;
        if is_request {
            caller.last_request = self.now;
        }

        for effect in effects(&self.rules, route) {
            match effect {
                Effect::Delay { percent, max } => {
                    let is_delayed = path.draw_chance(percent);
                    if is_delayed {
                        delay += max.mul_f64(path.rng.f64());
                    }
                }
                Effect::DelayReplies { percent, max } if is_new_call => {
                    let is_delayed = path.draw_chance(percent);
                    if is_delayed {
                        caller.replies_from = self.now + max.mul_f64(path.rng.f64());
                    }
                }
                Effect::DelayReplies { .. } if !is_request => {
                    delay += caller.replies_from.saturating_sub(self.now);
                }
                _ => {}
            }
        }
        delay
    }

    fn send(&mut self, id: EndId, payload: Payload, has_messages: bool) {
        let delay = self.draw_delay(id, has_messages);
        let end = &mut self.ends[id.0];
        let mut arrival = self.now + MIN_LATENCY + whole_millis(delay);
        if let (Some(last), Payload::Reset) = (end.in_flight.back(), &payload) {
            // Gives the receiver a step in which to handle the data.
            arrival = arrival.max(last.arrival + MIN_LATENCY);
        }

        end.in_flight.push_back(Segment {
            sent: self.now,
            arrival,
            payload,
        });
        if !self.sending.contains(&id) {
            self.sending.push(id);
        }
        self.next_arrival = self.next_arrival.min(arrival);
    }

    /// Advances the time, and delivers the segments that have arrived.
    pub(super) fn deliver(&mut self, now: Duration, trace: &Trace) {
        self.now = now;
        if now < self.next_arrival {
            return;
        }

        self.next_arrival = Duration::MAX;
        for id in mem::take(&mut self.sending) {
            while let Some(segment) = self.pop_arrived(id) {
                let peer = self.end(id.peer());
                if peer.is_reset {
                    continue;
                }

                match segment.payload {
                    Payload::Data(bytes, messages) => {
                        peer.received.extend(&bytes);
                        for send in messages {
                            trace.detail(|| Event::Arrive {
                                host: peer.route.0,
                                send,
                            });
                        }
                    }
                    Payload::Fin => peer.received_fin = true,
                    Payload::Reset => peer.is_reset = true,
                }
                peer.wake();
            }

            if !self.ends[id.0].in_flight.is_empty() {
                self.sending.push(id);
            }
        }
    }

    fn pop_arrived(&mut self, id: EndId) -> Option<Segment> {
        let end = &mut self.ends[id.0];
        let segment = end.in_flight.front()?;
        if segment.arrival > self.now {
            self.next_arrival = self.next_arrival.min(segment.arrival);
            return None;
        }

        let is_held = effects(&self.rules, end.route)
            .any(|effect| matches!(effect, Effect::Hold(since) if segment.sent >= since));
        if is_held {
            return None;
        }
        end.in_flight.pop_front()
    }

    pub(super) fn add_rule(&mut self, episode: usize, rule: Rule, rng: &mut Rng) {
        if rule.effect == Effect::Reject {
            self.reset(|route| rule.routes.contains(&route), rng);
        }
        self.rules.insert(episode, rule);
    }

    pub(super) fn remove_rule(&mut self, episode: usize) {
        self.rules.remove(&episode);
        // The rule may have held back segments that are due.
        self.next_arrival = self.now;
    }

    /// Makes all routes fast, so that a slow network cannot be the reason why the system does not
    /// recover.
    pub(super) fn speed_up(&mut self) {
        for path in self.paths.values_mut() {
            path.latency = path.latency.min(2 * MIN_LATENCY);
        }
    }

    pub(super) fn disconnect(&mut self, host: Host, rng: &mut Rng) {
        self.listeners.remove(&host);
        self.reset(|(from, _)| from == host, rng);
    }

    /// Resets the sending ends of some routes. Each peer receives a prefix of the data in flight,
    /// and then the reset.
    pub(super) fn reset(&mut self, is_affected: impl Fn(Route) -> bool, rng: &mut Rng) {
        let loses_data = rng.bool();
        for id in (0..self.ends.len()).map(EndId) {
            let end = self.end(id);
            if end.is_reset || !is_affected(end.route) {
                continue;
            }

            if loses_data {
                end.in_flight.truncate(rng.usize(..=end.in_flight.len()));
            }
            self.reset_end(id);
        }
    }

    fn reset_end(&mut self, id: EndId) {
        self.end(id).is_reset = true;
        self.end(id).wake();
        self.send(id, Payload::Reset, false);
    }
}

fn effects(rules: &BTreeMap<usize, Rule>, route: Route) -> impl Iterator<Item = Effect> {
    rules
        .values()
        .filter(move |rule| rule.routes.contains(&route))
        .map(|rule| rule.effect)
}

/// Returns the routes from each of `senders` to each of `receivers`.
pub(super) fn routes(senders: &[Host], receivers: &[Host]) -> impl Iterator<Item = Route> {
    senders
        .iter()
        .flat_map(move |from| receivers.iter().map(move |to| (*from, *to)))
}

/// Rounds down to the resolution of simulated time.
pub(super) fn whole_millis(duration: Duration) -> Duration {
    Duration::from_millis(duration.as_millis() as u64)
}

#[cfg(test)]
mod tests;
