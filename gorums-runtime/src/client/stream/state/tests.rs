use std::collections::BTreeMap;

use bytes::Bytes;
use fastrand::Rng;

use super::*;
use crate::client::options::ReplyLimit;
use crate::client::stream::call_ids::Numbers;
use crate::client::stream::reply_channel::Mail;
use crate::rpc::MethodDescriptor;
use crate::wire::{Deframer, MethodName, Received, RpcStatus};

static READ: MethodDescriptor = MethodDescriptor::new("/proto.Storage/Read");
static WATCH: MethodDescriptor = MethodDescriptor::new("/proto.Storage/Watch").with_reply_stream();

const CAPACITY: Capacity = Capacity {
    messages: 10,
    bytes: 1000,
};

fn pipeline(stragglers: usize) -> Pipeline {
    Pipeline::new(CAPACITY, stragglers, StreamNumber::FIRST)
}

fn frame(number: CallNumber, payload: usize) -> Frame {
    let head = Head {
        number: number.get(),
        method: Some(MethodName::Of(&READ)),
        ..Head::default()
    };
    let payload = "p".repeat(payload);
    head.with(&payload).expect("it is small")
}

fn number(index: u64) -> CallNumber {
    CallNumber::call(index)
}

fn now() -> Instant {
    Instant::now()
}

fn arrival() -> Arrival {
    let at = now();
    Arrival {
        opened: at,
        at,
        is_measured: true,
        server: None,
    }
}

/// A call that waits for the answer of one node.
struct Call {
    number: CallNumber,
    inbox: Arc<Inbox>,
    mail: Mail,
}

impl Call {
    fn new(index: u64, method: &'static MethodDescriptor) -> Self {
        let (inbox, mail) = Inbox::new(method, 1, ReplyLimit::default());
        Self {
            number: number(index),
            inbox,
            mail,
        }
    }

    fn sender(&self) -> Sender {
        let streams = self.inbox.is_of_method(b"proto.Storage.Watch");
        let request = Request::new(&self.inbox, 0, now(), streams);
        Sender::Call(self.number, request)
    }

    /// What has arrived: a reply, an end, or the code of a failure.
    fn events(&mut self) -> Vec<String> {
        self.inbox.take(&mut self.mail);
        let events = std::iter::from_fn(|| self.mail.next());
        let name = |(_, event)| match event {
            Event::Reply { .. } => "reply".to_string(),
            Event::End => "end".to_string(),
            Event::Failed(status) => format!("{:?}", Status::code(&status)),
        };
        events.map(name).collect()
    }
}

/// The numbers of the messages that are sent next. Those that withdraw a call are negative.
fn sent(pipeline: &mut Pipeline) -> Vec<i64> {
    let (mut burst, stream) = (Burst::default(), pipeline.queue().stream());
    let mut cx = Context::from_waker(Waker::noop());
    let mut all = Vec::new();
    while pipeline.queue().len() > 0 {
        // It may let others add theirs first.
        if pipeline.poll_take(stream, &mut burst, &mut cx).is_ready() {
            all.extend(numbers(burst.send()));
        }
    }
    all
}

fn numbers(bytes: Bytes) -> Vec<i64> {
    let mut deframer = Deframer::new(usize::MAX);
    deframer.push(bytes);
    let mut numbers = Vec::new();
    while let Ok(Some(Received::Message(message))) = deframer.next() {
        let number = message.number() as i64;
        numbers.push(if message.has(CANCEL) { -number } else { number });
    }
    numbers
}

/// Answers a request: with a reply, the last of a stream, or a failure.
fn answer(pipeline: &mut Pipeline, number: CallNumber, method: &[u8], what: &str) -> &'static str {
    let status = RpcStatus::of(&Status::aborted("no"));
    let head = Head {
        number: number.get(),
        method: Some(MethodName::Received(method)),
        status: (what == "fail").then_some(&status),
        entry: (what == "end").then_some((END, "")),
        ..Head::default()
    };
    let frame = head.with(&"a reply".to_string()).expect("it is small");
    let bytes = Bytes::copy_from_slice(&frame.as_slice()[5..]);
    let message = StreamMessage::decode(&bytes, &bytes).expect("it is well-formed");
    let mut woken = Vec::new();
    match pipeline.answer(&message, &arrival(), &mut woken) {
        Answer::Only(request) => {
            request.answer(&message, &arrival(), &mut woken);
            "delivered"
        }
        Answer::Delivered => "delivered",
        Answer::Late(..) => "late",
        Answer::Unexpected => "unexpected",
    }
}

fn reply(pipeline: &mut Pipeline, number: CallNumber) -> &'static str {
    answer(pipeline, number, b"proto.Storage.Read", "reply")
}

#[test]
fn a_request_is_answered_once() {
    let mut pipeline = pipeline(10);
    let mut call = Call::new(0, &READ);
    assert!(pipeline.has_room(1));
    assert!(pipeline.send(&frame(call.number, 1), call.sender()).0);
    assert_eq!(pipeline.waiting().count(), 1);
    assert_eq!(sent(&mut pipeline), [1]);
    assert_eq!(reply(&mut pipeline, number(1)), "unexpected");
    assert_eq!(reply(&mut pipeline, call.number), "delivered");
    assert_eq!(reply(&mut pipeline, call.number), "unexpected");
    assert_eq!(call.events(), ["reply"]);
    assert_eq!(pipeline.waiting().count(), 0);
}

#[test]
fn a_reply_of_another_method_fails_the_call() {
    let mut pipeline = pipeline(10);
    for (index, method) in (0..).zip(["proto.Storage.Write", "proto.Storage", "x", ""]) {
        let mut call = Call::new(index, &READ);
        let _ = pipeline.send(&frame(call.number, 1), call.sender());
        answer(&mut pipeline, call.number, method.as_bytes(), "reply");
        assert_eq!(call.events(), ["Internal"], "{method}");
    }
}

#[test]
fn a_node_that_streams_replies_ends_once() {
    let mut pipeline = pipeline(10);
    let mut calls = [0, 1].map(|index| Call::new(index, &WATCH));
    for call in &calls {
        let _ = pipeline.send(&frame(call.number, 1), call.sender());
    }
    let ends = ["end", "fail"];
    let method = b"proto.Storage.Watch";
    for (call, end) in calls.iter().zip(ends) {
        for what in ["reply", "reply", end] {
            assert_eq!(
                answer(&mut pipeline, call.number, method, what),
                "delivered"
            );
        }
        assert_eq!(
            answer(&mut pipeline, call.number, method, "reply"),
            "unexpected"
        );
    }
    assert_eq!(calls[0].events(), ["reply", "reply", "end"]);
    assert_eq!(calls[1].events(), ["reply", "reply", "Aborted"]);
}

#[test]
fn a_call_that_leaves_too_many_replies_unread_fails_on_that_node() {
    let limit = ReplyLimit {
        replies: 2,
        bytes: 1000,
    };
    let (inbox, mail) = Inbox::new(&WATCH, 1, limit);
    let mut call = Call {
        number: number(0),
        inbox,
        mail,
    };
    let mut pipeline = pipeline(10);
    let _ = pipeline.send(&frame(call.number, 1), call.sender());
    let method = b"proto.Storage.Watch";
    let mut reply = || answer(&mut pipeline, number(0), method, "reply");
    assert_eq!([reply(), reply(), reply()], ["delivered"; 3]);
    assert_eq!(reply(), "unexpected");
    assert_eq!(call.events(), ["reply", "reply", "ResourceExhausted"]);
    pipeline.open(true);
    assert_eq!(sent(&mut pipeline), [-1], "the handler is cancelled");
}

#[test]
fn who_waits_for_room_is_served_in_turn_and_who_leaves_stops_nobody() {
    let mut pipeline = pipeline(10);
    let calls: Vec<_> = (0..5).map(|index| Call::new(index, &READ)).collect();
    let _ = pipeline.send(&frame(calls[0].number, 900), calls[0].sender());
    assert!(!pipeline.has_room(500));
    let mut stand = |call: &Call, payload| {
        let message = frame(call.number, payload);
        let _ = pipeline.stand_in_line(message, call.sender());
    };
    stand(&calls[1], 500);
    stand(&calls[2], 900);
    stand(&calls[3], 100);
    // There is room for it, but others wait before it.
    assert!(!pipeline.has_room(1));
    assert!(pipeline.cancel(calls[2].number).is_none());
    assert_eq!(sent(&mut pipeline), [1, 2, 4]);
    assert!(pipeline.has_room(1));
}

#[test]
fn a_retired_stream_has_the_answers_to_what_was_sent_on_it_and_the_next_one_the_rest() {
    let mut pipeline = pipeline(10);
    let mut calls: Vec<_> = (0..4).map(|index| Call::new(index, &READ)).collect();
    for call in &calls[..2] {
        let _ = pipeline.send(&frame(call.number, 10), call.sender());
    }
    assert_eq!(sent(&mut pipeline), [1, 2]);
    let _ = pipeline.send(&frame(calls[2].number, 10), calls[2].sender());
    let (first, second) = (StreamNumber::FIRST, StreamNumber::FIRST.next());
    assert_eq!(pipeline.retire(first, second), IsFirst(true));
    assert_eq!(pipeline.retire(first, second.next()), IsFirst(false));
    let is_first = pipeline.send(&frame(calls[3].number, 10), calls[3].sender());
    assert_eq!(is_first, IsFirst(false));
    assert_eq!(sent(&mut pipeline), [3, 4]);
    assert_eq!(reply(&mut pipeline, calls[0].number), "delivered");
    assert!(pipeline.has_retired());
    let broken = pipeline.break_off(first, second.next());
    assert_eq!(
        (broken.requests.len(), broken.is_first),
        (1, IsFirst(false))
    );
    assert!(!pipeline.has_retired());
    for request in broken.requests {
        let _ = request.fail(&Status::unavailable("broken"));
    }
    assert_eq!(calls[1].events(), ["Unavailable"]);
    for call in &calls[2..] {
        assert_eq!(reply(&mut pipeline, call.number), "delivered");
    }
}

#[test]
fn cancellations_go_to_the_stream_of_their_request() {
    let mut pipeline = pipeline(10);
    pipeline.open(true);
    let calls = [0, 1, 2].map(|index| Call::new(index, &READ));
    for call in &calls[..2] {
        let _ = pipeline.send(&frame(call.number, 10), call.sender());
    }
    assert_eq!(sent(&mut pipeline), [1, 2]);
    // Both are still queued when the GOAWAY arrives.
    pipeline.cancel(calls[0].number);
    let _ = pipeline.send(&frame(calls[2].number, 10), calls[2].sender());
    let first = StreamNumber::FIRST;
    assert_eq!(pipeline.retire(first, first.next()), IsFirst(true));
    pipeline.cancel(calls[1].number);
    pipeline.open(true);
    assert_eq!(sent(&mut pipeline), [3]);
    let (mut burst, mut cx) = (Burst::default(), Context::from_waker(Waker::noop()));
    assert!(pipeline.poll_take(first, &mut burst, &mut cx).is_ready());
    // The message with the number 0 marks the last request.
    assert_eq!(numbers(burst.send()), [-1, 0, -2]);
}

/// Enqueues `count` one-way messages.
fn send_one_way(pipeline: &mut Pipeline, count: u64) {
    for index in 0..count {
        let number = CallNumber::one_way(index);
        let (receipt, _) = Receipt::new();
        let _ = pipeline.send(&frame(number, 10), Sender::OneWay(number, receipt));
    }
}

#[test]
fn one_way_messages_on_a_retired_stream_that_breaks_may_be_lost_and_those_for_the_next_are_not() {
    let mut pipeline = pipeline(20);
    let (first, second) = (StreamNumber::FIRST, StreamNumber::FIRST.next());
    send_one_way(&mut pipeline, 3);
    assert_eq!(sent(&mut pipeline).len(), 3);
    send_one_way(&mut pipeline, 2);
    // Its answer comes on the second stream.
    let mut call = Call::new(0, &READ);
    let _ = pipeline.send(&frame(call.number, 10), call.sender());
    assert_eq!(pipeline.retire(first, second), IsFirst(true));
    assert_eq!(sent(&mut pipeline).len(), 3);
    assert_eq!(reply(&mut pipeline, call.number), "delivered");
    assert_eq!(call.events(), ["reply"]);
    assert_eq!(pipeline.break_off(first, second.next()).one_way, 3);
    assert_eq!(pipeline.break_off(second, second.next()).one_way, 2);
}

#[test]
fn one_way_messages_on_a_retired_stream_that_the_node_ends_are_not_lost() {
    let mut pipeline = pipeline(20);
    let (first, second) = (StreamNumber::FIRST, StreamNumber::FIRST.next());
    send_one_way(&mut pipeline, 3);
    assert_eq!(sent(&mut pipeline).len(), 3);
    assert_eq!(pipeline.retire(first, second), IsFirst(true));
    pipeline.complete(first);
    assert_eq!(pipeline.break_off(first, second.next()).one_way, 0);
}

#[test]
fn a_broken_stream_fails_what_was_sent_on_it_and_nothing_else() {
    let mut pipeline = pipeline(10);
    let mut calls: Vec<_> = (0..4).map(|index| Call::new(index, &READ)).collect();
    let _ = pipeline.send(&frame(calls[0].number, 500), calls[0].sender());
    assert_eq!(sent(&mut pipeline), [1]);
    let _ = pipeline.send(&frame(calls[1].number, 900), calls[1].sender());
    let _ = pipeline.let_go(calls[0].number, Deadline::none());
    let waits = frame(calls[2].number, 500);
    let _ = pipeline.stand_in_line(waits, calls[2].sender());
    let broken = pipeline.break_off(StreamNumber::FIRST, StreamNumber::FIRST.next());
    assert_eq!(broken.is_first, IsFirst(true));
    let unavailable = Status::unavailable("broken");
    let requests = broken.requests.into_iter();
    let decided = requests.filter_map(|request| request.fail(&unavailable).err());
    assert_eq!(decided.count(), 1);
    assert_eq!(calls[0].events(), [] as [&str; 0]);
    assert_eq!(calls[1].events(), ["Unavailable"]);
    assert_eq!(sent(&mut pipeline), [3]);
    assert_eq!(reply(&mut pipeline, calls[1].number), "unexpected");
    assert_eq!(reply(&mut pipeline, calls[2].number), "delivered");
    assert_eq!(calls[2].events(), ["reply"]);
}

#[test]
fn a_withdrawn_request_is_not_sent_and_a_node_that_supports_it_is_told() {
    for is_extended in [true, false] {
        let mut pipeline = pipeline(10);
        let calls: Vec<_> = (0..4).map(|index| Call::new(index, &READ)).collect();
        let _ = pipeline.send(&frame(calls[0].number, 1), calls[0].sender());
        assert_eq!(sent(&mut pipeline), [1]);
        let _ = pipeline.send(&frame(calls[1].number, 1), calls[1].sender());
        let _ = pipeline.send(&frame(calls[2].number, 1), calls[2].sender());
        for call in &calls[..2] {
            assert!(pipeline.cancel(call.number).is_some());
        }
        pipeline.open(is_extended);
        assert!(pipeline.cancel(calls[3].number).is_none());
        let told: &[i64] = if is_extended { &[3, -1, -2, -4] } else { &[3] };
        assert_eq!(sent(&mut pipeline), told);
    }
}

#[test]
fn decided_calls_go_on_within_their_limit_and_until_their_deadlines() {
    let mut pipeline = pipeline(2);
    pipeline.open(true);
    let calls: Vec<_> = (0..3).map(|index| Call::new(index, &READ)).collect();
    let begin = now();
    for call in &calls {
        let _ = pipeline.send(&frame(call.number, 1), call.sender());
    }
    assert_eq!(sent(&mut pipeline), [1, 2, 3]);
    let at = |seconds| Deadline::at(begin + Duration::from_secs(seconds));
    assert_eq!(pipeline.let_go(calls[0].number, at(5)), Alarm::New);
    assert_eq!(pipeline.let_go(calls[1].number, at(4)), Alarm::Earlier);
    assert_eq!(pipeline.let_go(calls[2].number, at(6)), Alarm::Same);
    assert_eq!(sent(&mut pipeline), [-1]);
    assert_eq!(reply(&mut pipeline, calls[0].number), "unexpected");
    assert_eq!(pipeline.expire(begin + Duration::from_secs(4)).len(), 1);
    assert_eq!(pipeline.stragglers().alarm, at(6).instant());
    assert_eq!(sent(&mut pipeline), [-2]);
    assert_eq!(reply(&mut pipeline, calls[2].number), "late");
    assert_eq!((pipeline.late(), pipeline.waiting().count()), (1, 0));
    assert!(pipeline.expire(begin + Duration::from_secs(9)).is_empty());
    assert_eq!(pipeline.stragglers().alarm, None);
}

#[test]
fn no_frame_is_small_while_many_small_ones_may_be_unread() {
    let mut pipeline = pipeline(10);
    let stream = pipeline.queue().stream();
    let mut cx = Context::from_waker(Waker::noop());
    let mut sent = |pipeline: &mut Pipeline, index| {
        let mut burst = Burst::default();
        let call = Call::new(index, &READ);
        let _ = pipeline.send(&frame(call.number, 1), call.sender());
        assert!(pipeline.poll_take(stream, &mut burst, &mut cx).is_ready());
        let bytes = burst.send();
        assert_eq!(numbers(bytes.clone()), [call.number.get() as i64]);
        bytes.len()
    };
    let small = (0..).take_while(|index| sent(&mut pipeline, *index) < SMALL);
    let small = small.count() as u64;
    assert!((500..1000).contains(&small), "{small}");
    // The answer to a request shows that the node has read what was sent before it.
    assert_eq!(reply(&mut pipeline, number(1)), "delivered");
    sent(&mut pipeline, small + 1);
    assert_eq!(reply(&mut pipeline, number(small + 1)), "delivered");
    assert!((small + 2..2 * small).all(|index| sent(&mut pipeline, index) < SMALL));
}

/// One call in a [`Run`], and how it has ended.
struct Tracked {
    call: Call,
    ends: Vec<&'static str>,
}

/// Calls of one client over a pipe that delays, fills up and is cut, to a node that answers as it likes.
struct Run {
    rng: Rng,
    numbers: Numbers,
    pipeline: Pipeline,
    calls: BTreeMap<i64, Tracked>,
    /// What the node has received on this stream and not answered.
    at_node: Vec<i64>,
    /// The greatest number that the node has received.
    latest: i64,
}

impl Run {
    fn new(seed: u64) -> Self {
        let mut pipeline = pipeline(3);
        pipeline.open(seed.is_multiple_of(2));
        Self {
            rng: Rng::with_seed(seed),
            numbers: Numbers::default(),
            pipeline,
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
            80..88 => self.withdraw(),
            88..96 => self.decide(),
            _ => self.cut(),
        }
        assert!(self.pipeline.queue().len() <= CAPACITY.messages + self.calls.len());
    }

    fn call(&mut self) {
        let number = self.numbers.call();
        let (inbox, mail) = Inbox::new(&READ, 1, ReplyLimit::default());
        let call = Call {
            number,
            inbox,
            mail,
        };
        let frame = frame(number, self.rng.usize(..300));
        let mut ends = Vec::new();
        match self.pipeline.has_room(frame.as_slice().len()) {
            true => _ = self.pipeline.send(&frame, call.sender()),
            false => ends.push("refused"),
        }
        let key = number.get() as i64;
        self.calls.insert(key, Tracked { call, ends });
    }

    fn transmit(&mut self) {
        for number in sent(&mut self.pipeline) {
            if number < 0 {
                self.at_node.retain(|waits| *waits != -number);
                continue;
            }
            assert!(number > self.latest, "requests arrive in their order");
            self.latest = number;
            self.at_node.push(number);
        }
    }

    fn answer(&mut self) {
        if !self.at_node.is_empty() {
            let index = self.rng.usize(..self.at_node.len());
            let number = self.at_node.swap_remove(index);
            reply(&mut self.pipeline, CallNumber::call(number as u64 - 1));
        }
    }

    /// A call that has not ended, as far as its caller knows.
    fn any_open(&mut self) -> Option<i64> {
        let open = self.calls.iter().filter(|(_, it)| it.ends.is_empty());
        let open: Vec<_> = open.map(|(number, _)| *number).collect();
        self.rng.choice(open)
    }

    fn withdraw(&mut self) {
        if let Some(number) = self.any_open()
            && let Some(tracked) = self.calls.get_mut(&number)
            && self.pipeline.cancel(tracked.call.number).is_some()
        {
            tracked.ends.push("withdrawn");
        }
    }

    fn decide(&mut self) {
        if let Some(number) = self.any_open()
            && let Some(tracked) = self.calls.get_mut(&number)
        {
            let was_waiting = self
                .pipeline
                .waiting()
                .any(|waiting| waiting == tracked.call.number);
            let _ = self.pipeline.let_go(tracked.call.number, Deadline::none());
            if was_waiting {
                tracked.ends.push("decided");
            }
        }
    }

    fn cut(&mut self) {
        let stream = self.pipeline.queue().stream();
        let broken = self.pipeline.break_off(stream, stream.next());
        for request in broken.requests {
            // Decided calls are reported elsewhere.
            let _ = request.fail(&Status::unavailable("cut"));
        }
        self.at_node.clear();
        self.pipeline.open(self.rng.bool());
    }

    /// Ends the stream, and checks that each call has ended once.
    fn finish(mut self, seed: u64) {
        self.transmit();
        self.cut();
        assert_eq!(self.pipeline.waiting().count(), 0, "seed {seed}");
        for (number, mut tracked) in self.calls {
            let events = tracked.call.events();
            let ends = events.len() + tracked.ends.len();
            let told = &tracked.ends;
            assert_eq!(ends, 1, "seed {seed}, call {number}: {events:?} {told:?}");
        }
    }
}

#[test]
fn each_request_ends_once_whatever_happens_to_its_stream() {
    for seed in 0..2000 {
        let mut run = Run::new(seed);
        for _ in 0..60 {
            run.step();
        }
        run.finish(seed);
    }
}
