use std::time::Duration;

use fastrand::Rng;
use gorums_quorum::{Quorums, Share};
use tonic::Code;

use super::*;
use crate::client::manager::Manager;
use crate::client::node_state::{Attempt, Scrutiny};
use crate::client::thrifty::Thrifty;
use crate::net::dial::Backoff;
use crate::rpc::{MethodDescriptor, NodeId};

static READ: MethodDescriptor = MethodDescriptor::new("/proto.Storage/Read");

const MS: Duration = Duration::from_millis(1);
const NODES: usize = 6;
const MAX_ATTEMPTS: u32 = 3;

/// The response of a node to each attempt of a call.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Behaviour {
    Reply,
    /// Fails this many times with a retryable error, and then replies.
    Flaky(u32),
    Refuse,
    Skip,
    Hang,
}

/// One call, with simulated nodes in place of a transport.
struct Call<'a> {
    state: CallState,
    nodes: &'a [Node],
    behaviours: Vec<Behaviour>,
    attempts: Vec<u32>,
    /// The time of each node's next response.
    responses: Vec<Option<Instant>>,
}

impl Call<'_> {
    fn send(&mut self, index: usize, rng: &mut Rng) {
        let now = Instant::now();
        if self.behaviours[index] == Behaviour::Skip {
            self.state.skip(index);
            return;
        }

        self.state.send(index, self.nodes, now);
        self.attempts[index] += 1;
        let hangs = self.behaviours[index] == Behaviour::Hang;
        self.responses[index] = (!hangs).then(|| now + rng.u32(..40) * MS);
    }

    fn respond(&mut self, index: usize) {
        let node = &self.nodes[index];
        let attempt = Attempt {
            is_probe: false,
            method: &READ,
            sent_at: self.state.sent_at(index),
            is_outrun: false,
        };
        assert!(self.state.nodes()[index].is_in_flight());

        let code = match self.behaviours[index] {
            Behaviour::Flaky(failures) if self.attempts[index] <= failures => Code::Unavailable,
            Behaviour::Refuse => Code::Aborted,
            _ => {
                node.info().record_reply(attempt, None, Scrutiny::Accepted);
                self.state.reply(index, self.nodes, false);
                return;
            }
        };

        let status = node.info().fail_attempt(attempt, Status::new(code, ""));
        if !self.state.back_off(index, node, &status, Instant::now()) {
            self.state.fail(index, status);
        }
    }

    /// Performs one action or delivers one response. Returns `false` if none is due.
    fn step(&mut self, rng: &mut Rng) -> bool {
        let now = Instant::now();
        let mut responses = self.responses.iter_mut();
        if let Some(index) = responses.position(|at| at.take_if(|at| *at <= now).is_some()) {
            self.respond(index);
            return true;
        }

        match self.state.next_action(self.nodes, now) {
            Some(Action::Contact(nodes)) => {
                for index in nodes {
                    assert_eq!(self.state.nodes()[index], RequestState::NotContacted);
                    self.send(index, rng);
                }
            }
            Some(Action::Retry(index)) => {
                let state = self.state.nodes()[index];
                assert!(matches!(state, RequestState::BackingOff { .. }));
                self.send(index, rng);
            }
            None => return false,
        }
        true
    }

    /// Steps until `is_over`, or until nothing can happen any more.
    async fn run(&mut self, rng: &mut Rng, is_over: impl Fn(&Self) -> bool) {
        for _ in 0..10_000 {
            if is_over(self) {
                return;
            }

            let before = self.state.nodes().to_vec();
            if !self.step(rng) {
                let wake_at = self.state.wake_at();
                assert!(wake_at.is_none_or(|at| at > Instant::now()), "a busy loop");
                match self.responses.iter().flatten().chain(&wake_at).min() {
                    Some(at) => tokio::time::sleep_until(*at).await,
                    None => return,
                }
            }

            let states = self.state.nodes();
            let pending = states.iter().filter(|state| state.is_pending());
            assert_eq!(pending.count(), self.state.pending());
            for (before, after) in before.iter().zip(states) {
                let has_ended = !before.is_pending() && *before != RequestState::NotContacted;
                assert!(!has_ended || before == after, "{before:?} became {after:?}");
            }
        }
        panic!("the call does not come to rest: {:?}", self.state);
    }

    fn ids(&self, selected: impl Fn(usize) -> bool) -> Vec<NodeId> {
        let indices = (0..NODES).filter(|&index| selected(index));
        indices.map(|index| self.nodes[index].id()).collect()
    }
}

fn system(ids: &[NodeId], rng: &mut Rng) -> Quorums<NodeId> {
    let all = ids.iter().copied();
    let system = match rng.u8(..3) {
        0 => Quorums::at_least(rng.usize(1..=NODES), all),
        1 => Quorums::weights(all.zip([3, 2, 1, 1, 1, 1]), Share::more_than(1, 2)),
        _ => Quorums::row(ids.chunks(rng.usize(2..=3)).map(<[_]>::to_vec)),
    };
    system.expect("a valid system")
}

/// Runs calls that share their nodes' health and a policy, with new faults for each call.
async fn run_calls(rng: &mut Rng) {
    let addresses = (1..=NODES as u32).map(|id| (id, format!("10.0.0.{id}:4000")));
    let manager = Manager::builder().nodes(addresses).connect_lazy().await;
    let configuration = manager.expect("no connection is made").configuration();
    let nodes = configuration.as_slice();
    let ids: Vec<_> = configuration.node_ids().collect();

    let system = system(&ids, rng);
    let mut thrifty = match rng.u8(..3) {
        0 => Thrifty::fastest(&system),
        1 => Thrifty::uniform(&system),
        _ => Thrifty::in_order(&system, ids.clone()),
    };
    let is_thrifty = rng.u8(..4) > 0;
    let is_hedged = rng.bool();
    if is_hedged {
        thrifty = thrifty.hedge_after(20 * MS).hedge_budget(10.0, 100);
    }

    for _ in 0..5 {
        let backoff = Backoff::new(10 * MS, 50 * MS);
        let retry = rng
            .bool()
            .then(|| Retry::attempts(MAX_ATTEMPTS).with_backoff(backoff));
        let max_attempts = retry.map_or(1, |_| MAX_ATTEMPTS);
        let now = Instant::now();
        let deadline = Deadline::after(rng.bool().then_some(9000 * MS));
        let selection = is_thrifty.then(|| Selection::new(thrifty.clone(), &READ, deadline, now));

        let behaviour = |_| match rng.u8(..12) {
            0 | 1 => Behaviour::Flaky(rng.u32(1..=MAX_ATTEMPTS)),
            2 => Behaviour::Refuse,
            3 => Behaviour::Skip,
            // Only hedging promises to get past a node that hangs.
            4 if is_hedged || !is_thrifty => Behaviour::Hang,
            _ => Behaviour::Reply,
        };
        let mut call = Call {
            state: CallState::new(NODES, now, deadline, retry, selection),
            nodes,
            behaviours: (0..NODES).map(behaviour).collect(),
            attempts: vec![0; NODES],
            responses: vec![None; NODES],
        };
        if !is_thrifty {
            (0..NODES).for_each(|index| call.send(index, rng));
        }

        // Replies that disagree make a call need more than a quorum.
        let min_replies = if rng.bool() { 1 } else { rng.usize(1..=NODES) };
        let decides = |ids: Vec<NodeId>| ids.len() >= min_replies && system.is_quorum_of(&ids);
        let is_decided = |call: &Call<'_>| {
            decides(call.ids(|index| call.state.nodes()[index] == RequestState::Answered))
        };
        call.run(rng, is_decided).await;

        let can_reply = call.ids(|index| match call.behaviours[index] {
            Behaviour::Flaky(failures) => failures < max_attempts,
            behaviour => behaviour == Behaviour::Reply,
        });
        let case = format!("{system}, {:?}: {:?}", call.behaviours, call.state);
        assert_eq!(is_decided(&call), decides(can_reply), "{case}");
        assert!(!is_decided(&call) || now.elapsed() < 1000 * MS, "{case}");

        let uncontacted = call.ids(|index| call.attempts[index] == 0);
        for (probe, _) in call.state.decide() {
            call.responses[probe] = None;
        }
        call.run(rng, |_| false).await;
        assert_eq!(call.ids(|index| call.attempts[index] == 0), uncontacted);
        for (index, state) in call.state.nodes().iter().enumerate() {
            assert!(!state.is_pending() || call.behaviours[index] == Behaviour::Hang);
            assert!(call.attempts[index] <= max_attempts);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn call_is_decided_promptly_whenever_its_nodes_can_decide_it() {
    for seed in 0..1000 {
        println!("seed {seed}");
        fastrand::seed(seed);
        run_calls(&mut Rng::with_seed(seed)).await;
    }
}
