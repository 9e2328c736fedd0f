//! The service that answers the greetings of other members.

use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, NodeId};

use super::label::Runs;
use super::proto::Greeting;
use super::proto::members_gorums::MembersReplica;
use super::refusals::{refuse_other_epoch, refuse_unlisted, refuse_without_view};
use super::run::Run;

/// The header with the id that a caller claims.
const NODE_ID_HEADER: &str = "gorums-node-id";

impl MembersReplica for Run {
    async fn meet(&self, ctx: &Context, greeting: Greeting) -> Result<Greeting, Status> {
        ctx.release();
        // This comes first, because the caller may count the refusal of a non-member as an acceptance.
        if self.store.0.views.shares_epoch(&greeting) == Some(false) {
            return self.meet_other_epoch(ctx, &greeting);
        }

        let member = self.authorize(ctx, greeting.disk_id)?;
        self.receive(member, &greeting)
            .map_err(|_| Status::unavailable("the member has lost its state"))?;
        if self.store.label().awaits_view() {
            return Err(refuse_without_view());
        }

        // The reply is made first, so that a record in it cannot be later than the sync.
        let reply = self.reply_to(&greeting);
        if greeting.announcer().is_none() {
            return Ok(reply);
        }

        tokio::select! {
            biased;
            synced = self.writer().sync_label() => match synced {
                Ok(()) => Ok(reply),
                Err(error) => Err(Status::unavailable(error.to_string())),
            },
            () = ctx.cancelled() => Err(Status::deadline_exceeded("the member's disk is slow")),
        }
    }
}

impl Run {
    /// Refuses a caller of another epoch, unless the reply shows that a restore has replaced its file.
    fn meet_other_epoch(&self, ctx: &Context, greeting: &Greeting) -> Result<Greeting, Status> {
        if let Ok(member) = self.authorize(ctx, greeting.disk_id)
            && self.receive(member, greeting).is_ok()
            && self
                .store
                .label()
                .supersedes_greeting(member.get(), greeting)
        {
            return Ok(self.reply_to(greeting));
        }
        Err(refuse_other_epoch())
    }

    fn reply_to(&self, greeting: &Greeting) -> Greeting {
        let announced = *self.announced.borrow();
        let label = self.store.label();
        let runs = if label.is_recorded_by(greeting) {
            Runs::Current
        } else {
            Runs::All
        };
        self.greeting(&label, announced, runs)
    }

    /// Returns the id of a caller that may greet this member. The system need not list the caller,
    /// because a new member starts before it is added. But with node keys, clients have ids too.
    fn authorize(&self, ctx: &Context, disk_id: u64) -> Result<NodeId, Status> {
        let id = if self.system.has_node_keys() {
            ctx.peer()
        } else {
            ctx.claimed_id()
        };

        match id {
            Some(id) => Ok(id),
            // The caller may count the other refusal as an acceptance.
            None if self.store.label().awaits_view() => Err(refuse_without_view()),
            None => Err(refuse_unlisted(self.has_record_of_caller(ctx, disk_id))),
        }
    }

    /// Returns whether the file has a record of the ids that the caller claims. The claim needs no
    /// proof, because a host name cannot prove the id of a non-member.
    fn has_record_of_caller(&self, ctx: &Context, disk_id: u64) -> bool {
        let header = ctx.http_headers().get(NODE_ID_HEADER);
        let claimed_id = header.and_then(|value| value.to_str().ok()?.parse().ok());
        claimed_id.is_some_and(|id| self.store.label().has_record_of(id, disk_id))
    }
}
