//! Handlers for peer and client RPCs.

use futures::FutureExt;
use gorums_runtime::tonic::{Status, Streaming};
use gorums_runtime::{Context, NodeId};
use tokio::sync::oneshot;

use crate::chunks;
use crate::proto::clients_gorums::ClientsReplica;
use crate::proto::raft_gorums::RaftReplica;
use crate::proto::{
    AppendEntriesRequest, AppendEntriesResponse, ClientRequest, ClientResponse, Inspection,
    InstallSnapshotRequest, InstallSnapshotResponse, RequestVoteRequest, RequestVoteResponse,
};
use crate::raft::Violation;
use crate::replica::{Replica, State};
use crate::state_machine::StateMachine;
use crate::writer::is_large;

/// Returns the calling server's id. The caller need not be a known member: a server that missed a
/// membership change must follow leaders and vote for candidates outside its configuration (section
/// 6).
fn caller(ctx: &Context) -> Result<NodeId, Status> {
    let refused = || Status::permission_denied("only servers of the cluster may call this");
    ctx.claimed_id().ok_or_else(refused)
}

impl From<Violation> for Status {
    fn from(violation: Violation) -> Self {
        Self::invalid_argument(violation.to_string())
    }
}

impl RaftReplica for Replica {
    async fn request_vote(
        &self,
        ctx: &Context,
        request: RequestVoteRequest,
    ) -> Result<RequestVoteResponse, Status> {
        let from = caller(ctx)?;
        let (reply, written) = self.step(|state| state.raft.on_request_vote(from, request));
        ctx.release();
        written.durable().await?;
        Ok(reply)
    }

    async fn append_entries(
        &self,
        ctx: &Context,
        request: AppendEntriesRequest,
    ) -> Result<AppendEntriesResponse, Status> {
        let from = caller(ctx)?;
        let (reply, written) = self.step(|state| state.raft.on_append_entries(from, request));
        // Let later requests share a disk commit with this one.
        ctx.release();
        let reply = reply?;
        let covers = |(term, index)| reply.success && reply.term == term && reply.index <= index;
        if self.state().acknowledged.is_some_and(covers) {
            // The reply promises nothing new, so a heartbeat need not wait behind a large snapshot.
            written.durable().now_or_never().transpose()?;
            return Ok(reply);
        }
        written.durable().await?;
        if reply.success {
            let mut state = self.state();
            state.acknowledged = state.acknowledged.max(Some((reply.term, reply.index)));
        }
        Ok(reply)
    }

    async fn install_snapshot(
        &self,
        ctx: &Context,
        requests: Streaming<InstallSnapshotRequest>,
    ) -> Result<InstallSnapshotResponse, Status> {
        let from = caller(ctx)?;
        let (term, snapshot) = chunks::join(requests).await?;
        let (restored, snapshot) = if is_large(&snapshot) {
            let restore = move || (StateMachine::restore(&snapshot.data).ok(), snapshot);
            let restored = tokio::task::spawn_blocking(restore).await;
            restored.map_err(|_| Status::unavailable("restoring the snapshot was interrupted"))?
        } else {
            (None, snapshot)
        };
        let install = |state: &mut State| {
            let raft = &mut state.raft;
            raft.install_snapshot(from, term, snapshot, restored)
        };
        let (reply, written) = self.step(install);
        written.durable().await?;
        Ok(reply?)
    }
}

impl ClientsReplica for Replica {
    async fn serve(&self, _: &Context, request: ClientRequest) -> Result<ClientResponse, Status> {
        let (answer, answered) = oneshot::channel();
        let _ = self.step(|state| {
            state.next_ticket += 1;
            let ticket = state.next_ticket;
            state.waiting.insert(ticket, answer);
            state.raft.on_client(ticket, request.request);
        });
        let outcome = answered.await.map_err(|_| {
            let reason = "the disk of this server has failed";
            Status::unavailable(reason)
        })?;
        Ok(ClientResponse {
            outcome: Some(outcome),
        })
    }

    async fn inspect(&self, _: &Context, (): ()) -> Result<Inspection, Status> {
        Ok(self.state().raft.inspect())
    }
}
