//! The rule of the callers' quorum functions, which also checks the reason for each of its runs.

use std::sync::{Arc, Mutex};

use gorums_runtime::{NodeId, Replies};

use crate::plan::Plan;
use crate::proto::Reply;
use crate::world::World;

/// The quorum function of one call.
pub(crate) struct Function {
    world: Arc<World>,
    call: usize,
    nodes: Arc<[NodeId]>,
    plan: Plan,
    last_run: Mutex<LastRun>,
}

#[derive(Default)]
struct LastRun {
    replies: usize,
    has_given_up: bool,
    is_waiting: bool,
}

impl Function {
    pub(crate) fn new(world: &Arc<World>, call: usize, nodes: &Arc<[NodeId]>, plan: Plan) -> Self {
        Self {
            world: Arc::clone(world),
            call,
            nodes: Arc::clone(nodes),
            plan,
            last_run: Mutex::default(),
        }
    }

    /// Returns whether a quorum has sent a reply that `counts`, and the wait for the other nodes is
    /// over.
    pub(crate) fn decides(
        &self,
        replies: &mut Replies<Reply>,
        counts: impl Fn(&Reply) -> bool,
    ) -> bool {
        let mut run = self.last_run.lock().unwrap();
        self.check_reason(&run, replies);
        run.replies = replies.len();

        let system = self.plan.quorum.over(&self.nodes).unwrap();
        if self.plan.gives_up && !replies.can_form(&system, &counts) {
            run.has_given_up = true;
            return replies.give_up::<()>().is_some();
        }

        let counting = replies.iter().filter(|(_, reply)| counts(reply));
        let senders: Vec<NodeId> = counting.map(|(node, _)| node).collect();
        if !system.is_quorum_of(&senders) {
            return false;
        }

        run.is_waiting = match self.plan.patience {
            Some(limit) if senders.len() < self.nodes.len() => !replies.done_waiting(limit),
            _ => false,
        };
        !run.is_waiting
    }

    fn check_reason(&self, last: &LastRun, replies: &Replies<Reply>) {
        let observes_failures =
            self.plan.observes_failures || (self.plan.gives_up && last.replies > 0);
        let fault = if last.has_given_up {
            "after it gave up"
        } else if replies.len() == last.replies && !observes_failures && !last.is_waiting {
            "without a new reply"
        } else {
            return;
        };

        let call = self.call;
        self.world.violation(format!(
            "integrity: the quorum function of call {call} ran {fault}"
        ));
    }
}
