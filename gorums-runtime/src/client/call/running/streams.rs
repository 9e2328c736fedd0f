//! The steps of a call whose nodes stream their replies.

use tonic::Status;

use super::{End, RunningCall};
use crate::client::call::plan::Plan;
use crate::client::call::poll_budget::PollBudget;
use crate::client::decide::ReplyLimitExceeded;
use crate::client::fan_out::RequestState;
use crate::client::node::Node;
use crate::rpc::{NodeId, StreamCounting, Transport};

impl RunningCall {
    /// Processes the streamed reply in the slot. Returns `Some` if it ends the call.
    pub(super) fn process_streamed(
        &mut self,
        plan: &mut dyn Plan,
        node: NodeId,
        budget: &mut PollBudget,
    ) -> Option<End> {
        let bytes = plan.slot().encoded_len();
        budget.consume(bytes);
        self.fan_out.record_activity();

        let is_first = match plan.inbox().charge(node, bytes) {
            Ok(is_first) => is_first,
            Err(ReplyLimitExceeded(limit)) => {
                let status = Status::resource_exhausted(format!(
                    "too many buffered replies from the node: the limit is {} replies or {} bytes (reply_limit)",
                    limit.messages, limit.bytes
                ));
                let error = self.fan_out.reject_stream(node, status)?;
                return self.fail(plan, error);
            }
        };

        if let Some(withheld) = &mut self.withheld
            && withheld.applies(is_first)
        {
            withheld.add(plan, node, bytes);
            return None;
        }

        plan.inbox().push(node, bytes);
        if is_first {
            self.nodes.push(node);
        }
        self.decide(plan)
    }

    /// Processes the end of a node's reply stream. Returns `Some` if it ends the call.
    pub(super) fn end_stream(&mut self, plan: &mut dyn Plan, node: NodeId) -> Option<End> {
        self.fan_out.record_activity();
        let withheld = self.withheld.as_mut();
        let Some(withheld) = withheld.filter(|it| it.counting == StreamCounting::WholeStreams)
        else {
            self.lose(node, None);
            return self.process_exit(plan);
        };

        withheld.complete_stream(plan, node);
        self.nodes.push(node);
        self.lose(node, None);
        self.decide(plan).or_else(|| self.fail_if_unreachable(plan))
    }

    /// Returns `Some` if the call ends, because its open streams can add nothing that counts.
    #[cold]
    pub(super) fn check_open_streams(
        &mut self,
        plan: &mut dyn Plan,
        counting: StreamCounting,
    ) -> Option<End> {
        match counting {
            StreamCounting::WholeStreams => self.fail_endless_streams(plan),
            StreamCounting::UntilFirstReply => {
                let may_reply = |state: RequestState| {
                    state.is_unanswered() || state == RequestState::NotContacted
                };
                let has_all_replies = self.fan_out.nodes_in(may_reply).next().is_none();
                has_all_replies.then(|| Err(self.undecided().into()))
            }
        }
    }

    /// Fails the pending nodes that will never mark the end of their stream. Returns `Some` if that
    /// ends the call.
    fn fail_endless_streams(&mut self, plan: &mut dyn Plan) -> Option<End> {
        let endless: Vec<NodeId> = self
            .fan_out
            .nodes_in(RequestState::is_in_flight)
            .filter(|node| node.transport() != Transport::Grpc && node.stream().omits_stream_ends())
            .map(Node::id)
            .collect();

        endless.into_iter().find_map(|node| {
            let status = Status::unimplemented(
                "the node does not mark the end of a reply stream, as with Gorums for Go, so \
                 `whole_streams` cannot count it; use `until_first_reply` or `replies_so_far`",
            );
            let error = self.fan_out.reject_stream(node, status)?;
            self.fail(plan, error)
        })
    }
}
