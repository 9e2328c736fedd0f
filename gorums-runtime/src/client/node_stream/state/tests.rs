use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;

use super::*;
use crate::client::node_stream::call_ids::CallIds;
use crate::client::node_stream::reply_channel::{EventBatch, ReplyChannel};
use crate::client::options::DEFAULT_REPLY_LIMIT;
use crate::rpc::MethodDescriptor;
use crate::wire::{Deframer, MessageHeader, MethodName, Received, RpcStatus};

static READ: MethodDescriptor = MethodDescriptor::new("/proto.Storage/Read");
static WATCH: MethodDescriptor = MethodDescriptor::new("/proto.Storage/Watch").with_reply_stream();

const CAPACITY: Capacity = Capacity {
    messages: 10,
    bytes: 1000,
};

fn state(stragglers: usize) -> StreamState {
    StreamState::new(
        CAPACITY,
        StragglerPolicy::new(stragglers),
        StreamNumber::FIRST,
    )
}

fn frame(call_id: CallId, payload: usize) -> GrpcFrame {
    let head = MessageHeader {
        call_id: call_id.get(),
        method: Some(MethodName::Descriptor(&READ)),
        ..MessageHeader::default()
    };
    let payload = "p".repeat(payload);
    head.encode(&payload).expect("it is small")
}

fn call_id(index: u64) -> CallId {
    CallId::call(index)
}

fn now() -> Instant {
    Instant::now()
}

fn arrival() -> BatchArrival {
    let at = now();
    BatchArrival {
        opened: at,
        at,
        is_first: true,
        measures_each: false,
        server: None,
    }
}

/// A call that waits for the answer of one node.
struct Call {
    call_id: CallId,
    channel: Arc<ReplyChannel>,
    batch: EventBatch,
}

impl Call {
    fn new(index: u64, method: &'static MethodDescriptor) -> Self {
        let (channel, batch) = ReplyChannel::new(method, 1, DEFAULT_REPLY_LIMIT);
        Self {
            call_id: call_id(index),
            channel,
            batch,
        }
    }

    fn origin(&self) -> Origin {
        let request = Request::new(&self.channel, 0, now(), None);
        Origin::Call(self.call_id, request)
    }

    /// Takes the received events as strings: "reply", "end" or an error code.
    fn events(&mut self) -> Vec<String> {
        self.channel.take(&mut self.batch);
        std::iter::from_fn(|| self.batch.next())
            .map(|(_, event)| match event {
                Event::Reply { .. } => "reply".to_string(),
                Event::End(_) => "end".to_string(),
                Event::Failed(status, _) => format!("{:?}", status.code()),
            })
            .collect()
    }
}

/// Drains the queue and returns the call ids, negated for cancellations.
fn sent(state: &mut StreamState) -> Vec<i64> {
    let mut batch = Batch::default();
    let stream = state.queue().stream();
    let mut cx = Context::from_waker(Waker::noop());

    let mut all = Vec::new();
    // The queue may yield once to batch more messages.
    while (0..2).any(|_| state.poll_take(stream, &mut batch, &mut cx) == Poll::Ready(true)) {
        all.extend(call_ids(batch.send()));
    }
    all
}

fn call_ids(bytes: Bytes) -> Vec<i64> {
    let mut deframer = Deframer::new(usize::MAX);
    deframer.push(bytes);

    let mut call_ids = Vec::new();
    while let Ok(Some(raw)) = deframer.next()
        && let Received::Message(message) = raw.decode()
    {
        let call_id = message.call_id() as i64;
        call_ids.push(if message.has("gorums-cancel") {
            -call_id
        } else {
            call_id
        });
    }
    call_ids
}

/// Answers a request: with a reply, the last of a stream, or a failure.
fn answer(state: &mut StreamState, call_id: CallId, method: &[u8], kind: &str) -> &'static str {
    let status = RpcStatus::from_status(&Status::aborted("no"));
    let head = MessageHeader {
        call_id: call_id.get(),
        method: Some(MethodName::Received(method)),
        status: (kind == "fail").then_some(&status),
        entry: (kind == "end").then_some((END, b"")),
        ..MessageHeader::default()
    };
    let frame = head.encode(&"a reply".to_string()).expect("it is small");
    let bytes = Bytes::copy_from_slice(&frame.as_slice()[5..]);
    let message = StreamMessage::decode(&bytes, &bytes).expect("it is well-formed");

    let mut woken = Vec::new();
    match state.answer(&message, &arrival(), &mut woken) {
        Answer::Only(request) => {
            request.answer(&message, &arrival(), &mut woken);
            "delivered"
        }
        Answer::Delivered => "delivered",
        Answer::Late(..) => "late",
        Answer::Unexpected => "unexpected",
    }
}

fn reply(state: &mut StreamState, call_id: CallId) -> &'static str {
    answer(state, call_id, b"proto.Storage.Read", "reply")
}

#[test]
fn a_request_is_answered_once() {
    let mut state = state(10);
    let mut call = Call::new(0, &READ);
    assert!(state.has_capacity(1));
    assert!(state.send(&frame(call.call_id, 1), call.origin()).0);
    assert_eq!(state.waiting().count(), 1);
    assert_eq!(sent(&mut state), [1]);

    assert_eq!(reply(&mut state, call_id(1)), "unexpected");
    assert_eq!(reply(&mut state, call.call_id), "delivered");
    assert_eq!(reply(&mut state, call.call_id), "unexpected");
    assert_eq!(call.events(), ["reply"]);
    assert_eq!(state.waiting().count(), 0);
}

#[test]
fn a_reply_of_another_method_fails_the_call() {
    let mut state = state(10);
    for (index, method) in (0..).zip(["proto.Storage.Write", "proto.Storage", "x", ""]) {
        let mut call = Call::new(index, &READ);
        let _ = state.send(&frame(call.call_id, 1), call.origin());
        answer(&mut state, call.call_id, method.as_bytes(), "reply");
        assert_eq!(call.events(), ["Internal"], "{method}");
    }
}

#[test]
fn a_node_that_streams_replies_ends_once() {
    let mut state = state(10);
    let mut calls = [0, 1].map(|index| Call::new(index, &WATCH));
    for call in &calls {
        let _ = state.send(&frame(call.call_id, 1), call.origin());
    }

    let ends = ["end", "fail"];
    let method = b"proto.Storage.Watch";
    for (call, end) in calls.iter().zip(ends) {
        for kind in ["reply", "reply", end] {
            assert_eq!(answer(&mut state, call.call_id, method, kind), "delivered");
        }
        assert_eq!(
            answer(&mut state, call.call_id, method, "reply"),
            "unexpected"
        );
    }

    assert_eq!(calls[0].events(), ["reply", "reply", "end"]);
    assert_eq!(calls[1].events(), ["reply", "reply", "Aborted"]);
}

#[test]
fn a_call_that_leaves_too_many_replies_unread_fails_on_that_node() {
    let limit = Capacity {
        messages: 2,
        bytes: 1000,
    };
    let (channel, batch) = ReplyChannel::new(&WATCH, 1, limit);
    let mut call = Call {
        call_id: call_id(0),
        channel,
        batch,
    };
    let mut state = state(10);
    let _ = state.send(&frame(call.call_id, 1), call.origin());

    let method = b"proto.Storage.Watch";
    let mut reply = || answer(&mut state, call_id(0), method, "reply");
    assert_eq!([reply(), reply(), reply()], ["delivered"; 3]);
    assert_eq!(reply(), "unexpected");
    assert_eq!(call.events(), ["reply", "reply", "ResourceExhausted"]);

    state.open(true);
    assert_eq!(sent(&mut state), [-1], "the handler is cancelled");
}

#[test]
fn parked_messages_stay_in_order_after_a_cancellation() {
    let mut state = state(10);
    let calls: Vec<_> = (0..5).map(|index| Call::new(index, &READ)).collect();
    let _ = state.send(&frame(calls[0].call_id, 900), calls[0].origin());
    assert!(!state.has_capacity(500));

    for (call, payload) in calls[1..].iter().zip([500, 900, 100]) {
        let _ = state.park(frame(call.call_id, payload), call.origin());
    }
    // It would fit, but must not overtake the parked messages.
    assert!(!state.has_capacity(1));

    assert!(state.cancel(calls[2].call_id).is_some());
    assert_eq!(sent(&mut state), [1, 2, 4]);
    assert!(state.has_capacity(1));
}

#[test]
fn goaway_moves_only_unsent_requests_to_the_next_stream() {
    let mut state = state(10);
    let mut calls: Vec<_> = (0..4).map(|index| Call::new(index, &READ)).collect();
    for call in &calls[..2] {
        let _ = state.send(&frame(call.call_id, 10), call.origin());
    }
    assert_eq!(sent(&mut state), [1, 2]);
    let _ = state.send(&frame(calls[2].call_id, 10), calls[2].origin());

    let first = StreamNumber::FIRST;
    let second = first.next();
    assert_eq!(state.start_drain(first, second), NeedsOpen(true));
    assert_eq!(state.start_drain(first, second.next()), NeedsOpen(false));

    let needs_open = state.send(&frame(calls[3].call_id, 10), calls[3].origin());
    assert_eq!(needs_open, NeedsOpen(false));
    assert_eq!(sent(&mut state), [3, 4]);
    assert_eq!(reply(&mut state, calls[0].call_id), "delivered");
    assert!(state.has_draining());

    let broken = state.fail_stream(first, second.next());
    assert_eq!(
        (broken.requests.len(), broken.needs_open),
        (1, NeedsOpen(false))
    );
    assert!(!state.has_draining());

    for request in broken.requests {
        let _ = request.fail(&Status::unavailable("broken"));
    }
    assert_eq!(calls[1].events(), ["Unavailable"]);
    for call in &calls[2..] {
        assert_eq!(reply(&mut state, call.call_id), "delivered");
    }
}

#[test]
fn cancellations_go_to_the_stream_of_their_request() {
    let mut state = state(10);
    state.open(true);
    let calls = [0, 1, 2].map(|index| Call::new(index, &READ));
    for call in &calls[..2] {
        let _ = state.send(&frame(call.call_id, 10), call.origin());
    }
    assert_eq!(sent(&mut state), [1, 2]);

    // Both are still queued when the GOAWAY arrives.
    state.cancel(calls[0].call_id);
    let _ = state.send(&frame(calls[2].call_id, 10), calls[2].origin());
    let first = StreamNumber::FIRST;
    assert_eq!(state.start_drain(first, first.next()), NeedsOpen(true));

    state.cancel(calls[1].call_id);
    state.open(true);
    assert_eq!(sent(&mut state), [3]);

    let mut batch = Batch::default();
    let mut cx = Context::from_waker(Waker::noop());
    assert!(state.poll_take(first, &mut batch, &mut cx).is_ready());
    // The message with the id 0 marks the last request.
    assert_eq!(call_ids(batch.send()), [-1, 0, -2]);
}

/// Enqueues `count` one-way messages.
fn send_one_way(state: &mut StreamState, count: u64) {
    for index in 0..count {
        let call_id = CallId::one_way(index);
        let (notifier, _) = SendNotifier::new();
        let _ = state.send(&frame(call_id, 10), Origin::OneWay(call_id, notifier));
    }
}

#[test]
fn one_way_losses_are_counted_per_stream() {
    let mut state = state(20);
    let first = StreamNumber::FIRST;
    let second = first.next();
    send_one_way(&mut state, 3);
    assert_eq!(sent(&mut state).len(), 3);
    send_one_way(&mut state, 2);
    // Its answer comes on the second stream.
    let mut call = Call::new(0, &READ);
    let _ = state.send(&frame(call.call_id, 10), call.origin());

    assert_eq!(state.start_drain(first, second), NeedsOpen(true));
    assert_eq!(sent(&mut state).len(), 3);
    assert_eq!(reply(&mut state, call.call_id), "delivered");
    assert_eq!(call.events(), ["reply"]);

    assert_eq!(state.fail_stream(first, second.next()).one_way, 3);
    assert_eq!(state.fail_stream(second, second.next()).one_way, 2);
}

#[test]
fn completed_drain_confirms_one_way_messages() {
    let mut state = state(20);
    let first = StreamNumber::FIRST;
    let second = first.next();
    send_one_way(&mut state, 3);
    assert_eq!(sent(&mut state).len(), 3);

    assert_eq!(state.start_drain(first, second), NeedsOpen(true));
    state.complete(first);
    assert_eq!(state.fail_stream(first, second.next()).one_way, 0);
}

#[test]
fn broken_stream_fails_its_requests_but_not_parked_ones() {
    let mut state = state(10);
    let mut calls: Vec<_> = (0..4).map(|index| Call::new(index, &READ)).collect();
    let _ = state.send(&frame(calls[0].call_id, 500), calls[0].origin());
    assert_eq!(sent(&mut state), [1]);
    let _ = state.send(&frame(calls[1].call_id, 900), calls[1].origin());
    let _ = state.detach(calls[0].call_id, Deadline::none(), None);
    let parked = frame(calls[2].call_id, 500);
    let _ = state.park(parked, calls[2].origin());

    let broken = state.fail_stream(StreamNumber::FIRST, StreamNumber::FIRST.next());
    assert_eq!(broken.needs_open, NeedsOpen(true));

    let unavailable = Status::unavailable("broken");
    let requests = broken.requests.into_iter();
    let decided = requests.filter_map(|request| request.fail(&unavailable).err());
    assert_eq!(decided.count(), 1);
    assert_eq!(calls[0].events(), [] as [&str; 0]);
    assert_eq!(calls[1].events(), ["Unavailable"]);

    assert_eq!(sent(&mut state), [3]);
    assert_eq!(reply(&mut state, calls[1].call_id), "unexpected");
    assert_eq!(reply(&mut state, calls[2].call_id), "delivered");
    assert_eq!(calls[2].events(), ["reply"]);
}

#[test]
fn cancel_dequeues_the_request_and_notifies_extended_nodes() {
    for is_extended in [true, false] {
        let mut state = state(10);
        let calls: Vec<_> = (0..4).map(|index| Call::new(index, &READ)).collect();
        let _ = state.send(&frame(calls[0].call_id, 1), calls[0].origin());
        assert_eq!(sent(&mut state), [1]);
        let _ = state.send(&frame(calls[1].call_id, 1), calls[1].origin());
        let _ = state.send(&frame(calls[2].call_id, 1), calls[2].origin());

        for call in &calls[..2] {
            assert!(state.cancel(call.call_id).is_some());
        }

        state.open(is_extended);
        assert!(state.cancel(calls[3].call_id).is_none());
        let told: &[i64] = if is_extended { &[-1, -2, -4, 3] } else { &[3] };
        assert_eq!(sent(&mut state), told);
    }
}

#[test]
fn stragglers_are_bounded_by_limit_and_deadline() {
    let mut state = state(2);
    state.open(true);
    let calls: Vec<_> = (0..3).map(|index| Call::new(index, &READ)).collect();
    let begin = now();
    for call in &calls {
        let _ = state.send(&frame(call.call_id, 1), call.origin());
    }
    assert_eq!(sent(&mut state), [1, 2, 3]);

    let at = |seconds| Deadline::at(begin + Duration::from_secs(seconds));
    assert_eq!(
        state.detach(calls[0].call_id, at(5), None),
        TimerChange::New
    );
    assert_eq!(
        state.detach(calls[1].call_id, at(4), None),
        TimerChange::Earlier
    );
    assert_eq!(
        state.detach(calls[2].call_id, at(6), None),
        TimerChange::Same
    );
    assert!(state.evict().is_some());
    assert_eq!(sent(&mut state), [-1]);
    assert_eq!(reply(&mut state, calls[0].call_id), "unexpected");

    assert_eq!(state.expire(begin + Duration::from_secs(4)).len(), 1);
    assert_eq!(state.stragglers().timer, at(6).instant());
    assert_eq!(sent(&mut state), [-2]);

    assert_eq!(reply(&mut state, calls[2].call_id), "late");
    assert_eq!((state.late(), state.waiting().count()), (1, 0));
    assert!(state.expire(begin + Duration::from_secs(9)).is_empty());
    assert_eq!(state.stragglers().timer, None);
}

#[test]
fn small_frames_are_padded_when_many_are_unacknowledged() {
    let mut state = state(10);
    let stream = state.queue().stream();
    let mut cx = Context::from_waker(Waker::noop());
    let mut sent = |state: &mut StreamState, index| {
        let mut batch = Batch::default();
        let call = Call::new(index, &READ);
        let _ = state.send(&frame(call.call_id, 1), call.origin());
        assert!(state.poll_take(stream, &mut batch, &mut cx).is_ready());
        let bytes = batch.send();
        assert_eq!(call_ids(bytes.clone()), [call.call_id.get() as i64]);
        bytes.len()
    };

    let small = (0..).take_while(|index| sent(&mut state, *index) < SMALL_FRAME_BYTES);
    let small = small.count() as u64;
    assert!((500..1000).contains(&small), "{small}");

    // The answer to a request shows that the node has read what was sent before it.
    assert_eq!(reply(&mut state, call_id(1)), "delivered");
    sent(&mut state, small + 1);
    assert_eq!(reply(&mut state, call_id(small + 1)), "delivered");
    assert!((small + 2..2 * small).all(|index| sent(&mut state, index) < SMALL_FRAME_BYTES));
}

/// One call in a [`Run`], and how it has ended.
struct Tracked {
    call: Call,
    ends: Vec<&'static str>,
}

/// A randomized run of one client over a stream that delays, fills up and breaks. The node replies
/// in random order.
struct Run {
    rng: Rng,
    call_ids: CallIds,
    state: StreamState,
    calls: BTreeMap<i64, Tracked>,
    /// The unanswered requests that the node has received on this stream.
    at_node: Vec<i64>,
    /// The highest call id that the node has received.
    latest: i64,
}

impl Run {
    fn new(seed: u64) -> Self {
        let mut state = state(3);
        state.open(seed.is_multiple_of(2));
        Self {
            rng: Rng::with_seed(seed),
            call_ids: CallIds::default(),
            state,
            calls: BTreeMap::new(),
            at_node: Vec::new(),
            latest: 0,
        }
    }

    fn step(&mut self) {
        match self.rng.u8(..100) {
            0..35 => self.call(),
            35..55 => self.transmit(),
            55..80 => self.answer(),
            80..88 => self.cancel(),
            88..96 => self.decide(),
            _ => self.cut(),
        }
        assert!(self.state.queue().len() <= CAPACITY.messages + self.calls.len());
    }

    fn call(&mut self) {
        let call_id = self.call_ids.call();
        let (channel, batch) = ReplyChannel::new(&READ, 1, DEFAULT_REPLY_LIMIT);
        let call = Call {
            call_id,
            channel,
            batch,
        };

        let frame = frame(call_id, self.rng.usize(..300));
        let mut ends = Vec::new();
        if self.state.has_capacity(frame.as_slice().len()) {
            _ = self.state.send(&frame, call.origin())
        } else {
            ends.push("refused")
        }

        let key = call_id.get() as i64;
        self.calls.insert(key, Tracked { call, ends });
    }

    fn transmit(&mut self) {
        for call_id in sent(&mut self.state) {
            if call_id < 0 {
                self.at_node.retain(|received| *received != -call_id);
                continue;
            }
            assert!(call_id > self.latest, "requests arrive in their order");
            self.latest = call_id;
            self.at_node.push(call_id);
        }
    }

    fn answer(&mut self) {
        if !self.at_node.is_empty() {
            let index = self.rng.usize(..self.at_node.len());
            let call_id = self.at_node.swap_remove(index);
            reply(&mut self.state, CallId::call(call_id as u64 - 1));
        }
    }

    /// Picks a call that its caller still considers pending.
    fn any_open(&mut self) -> Option<i64> {
        let open = self
            .calls
            .iter()
            .filter(|(_, tracked)| tracked.ends.is_empty());
        let open: Vec<_> = open.map(|(call_id, _)| *call_id).collect();
        self.rng.choice(open)
    }

    fn cancel(&mut self) {
        if let Some(call_id) = self.any_open()
            && let Some(tracked) = self.calls.get_mut(&call_id)
            && self.state.cancel(tracked.call.call_id).is_some()
        {
            tracked.ends.push("cancelled");
        }
    }

    fn decide(&mut self) {
        if let Some(call_id) = self.any_open()
            && let Some(tracked) = self.calls.get_mut(&call_id)
        {
            let was_waiting = self
                .state
                .waiting()
                .any(|waiting| waiting == tracked.call.call_id);
            let _ = self
                .state
                .detach(tracked.call.call_id, Deadline::none(), None);
            if was_waiting {
                tracked.ends.push("decided");
            }
        }
    }

    fn cut(&mut self) {
        let stream = self.state.queue().stream();
        let broken = self.state.fail_stream(stream, stream.next());
        for request in broken.requests {
            // Decided calls are reported elsewhere.
            let _ = request.fail(&Status::unavailable("cut"));
        }

        self.at_node.clear();
        self.state.open(self.rng.bool());
    }

    /// Ends the stream, and checks that each call has ended once.
    fn finish(mut self, seed: u64) {
        self.transmit();
        self.cut();
        assert_eq!(self.state.waiting().count(), 0, "seed {seed}");

        for (call_id, mut tracked) in self.calls {
            let events = tracked.call.events();
            let ends = events.len() + tracked.ends.len();
            let told = &tracked.ends;
            assert_eq!(ends, 1, "seed {seed}, call {call_id}: {events:?} {told:?}");
        }
    }
}

#[test]
fn each_request_ends_exactly_once() {
    for seed in 0..2000 {
        let mut run = Run::new(seed);
        for _ in 0..60 {
            run.step();
        }
        run.finish(seed);
    }
}
