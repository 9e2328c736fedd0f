//! Heartbeats on a stream that stays open. A call for each would add headers, trailers and tasks.

use futures::channel::mpsc::{UnboundedSender, unbounded};
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use super::wire::{aborted, addressed};
use crate::tonic_raft::Body;
use crate::tonic_raft::tonic_raft_client::TonicRaftClient;

/// The stream of one group's heartbeats to one follower.
pub(super) struct Heartbeats {
    requests: UnboundedSender<Body>,
    replies: Streaming<Body>,
}

impl Heartbeats {
    pub(super) async fn open(
        mut client: TonicRaftClient<Channel>,
        group: Option<u64>,
    ) -> Result<Self, Status> {
        let (requests, bodies) = unbounded();
        let replies = client.append(addressed(group, bodies)).await?.into_inner();
        Ok(Self { requests, replies })
    }

    /// Sends a heartbeat, and returns its reply.
    pub(super) async fn exchange(&mut self, request: Body) -> Result<Body, Status> {
        self.requests.unbounded_send(request).map_err(aborted)?;
        let reply = self.replies.message().await?;
        reply.ok_or_else(|| Status::unavailable("no reply"))
    }
}
