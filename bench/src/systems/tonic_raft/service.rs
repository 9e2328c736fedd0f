//! The handlers of the calls from members and clients.

use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use gorums_runtime::Context;
use gorums_runtime::server::Groups;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use openraft::storage::Snapshot;
use openraft::{Raft, RaftMetrics};
use openraft_kv::{Put, StateMachine, Types};
use tokio::task::coop::unconstrained;
use tonic::{Request, Response, Status, Streaming};

use super::wire::{GROUP_HEADER, aborted, decode, encode};
use crate::tonic_raft::tonic_raft_server::TonicRaft;
use crate::tonic_raft::writes_gorums::WritesReplica;
use crate::tonic_raft::{Body, Pair};

/// The maximum number of requests that a follower appends at a time, as in `gorums-openraft`.
const MAX_APPENDS_IN_FLIGHT: usize = 16;

#[derive(Clone)]
pub(super) struct Replica(pub(super) Raft<Types, StateMachine>);

impl Replica {
    async fn append_one(self, body: Body) -> Result<Body, Status> {
        let request: AppendEntriesRequest<Types> = decode(&body)?;
        // A forced yield could reorder the requests.
        let appended = unconstrained(self.0.append_entries(request)).await;
        let appended: StreamAppendResult<Types> = appended.map_err(aborted)?.map_err(Into::into);
        encode(&appended)
    }

    async fn write(&self, pair: Pair) -> Result<(), Status> {
        let Self(raft) = self;
        let may_write = |metrics: &RaftMetrics<Types>| {
            metrics.state.is_leader() && metrics.last_quorum_acked.is_some()
        };
        if !may_write(&raft.metrics().borrow_watched()) {
            // The first writes arrive before the election. A leader accepts writes once a majority
            // has acknowledged it.
            let wait = raft.wait(None);
            wait.metrics(may_write, "a leader that may write")
                .await
                .map_err(aborted)?;
        }
        let Pair { key, value } = pair;
        let written = raft.client_write(Put { key, value }).await;
        written.map(drop).map_err(aborted)
    }
}

impl WritesReplica for Replica {
    async fn put(&self, ctx: &Context, pair: Pair) -> Result<(), Status> {
        ctx.release_while(self.write(pair)).await
    }
}

/// The tonic service of a process's members.
pub(super) enum Service {
    Single(Replica),
    Sharded(Groups<Replica>),
}

impl Service {
    fn replica<T>(&self, request: &Request<T>) -> Result<Replica, Status> {
        let groups = match self {
            Self::Single(replica) => return Ok(replica.clone()),
            Self::Sharded(groups) => groups,
        };

        let header = request.metadata().get(GROUP_HEADER);
        let group = header.and_then(|header| header.to_str().ok()?.parse().ok());
        match group.and_then(|group| groups.get(group)) {
            Some(replica) => Ok(Replica::clone(&replica)),
            None => Err(Status::not_found(format!("unknown group {header:?}"))),
        }
    }
}

#[tonic::async_trait]
impl TonicRaft for Service {
    type AppendStream = BoxStream<'static, Result<Body, Status>>;

    async fn append(
        &self,
        requests: Request<Streaming<Body>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let replica = self.replica(&requests)?;
        let replies = requests
            .into_inner()
            .map_ok(move |body| replica.clone().append_one(body));
        Ok(Response::new(
            replies.try_buffered(MAX_APPENDS_IN_FLIGHT).boxed(),
        ))
    }

    async fn vote(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        let Replica(raft) = self.replica(&request)?;
        let voted = raft.vote(decode(request.get_ref())?).await;
        Ok(Response::new(encode(&voted.map_err(aborted)?)?))
    }

    async fn install(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        let Replica(raft) = self.replica(&request)?;
        let (vote, meta, snapshot) = decode(request.get_ref())?;
        let snapshot = Snapshot { meta, snapshot };
        let installed = raft.install_full_snapshot(vote, snapshot).await;
        Ok(Response::new(encode(&installed.map_err(aborted)?)?))
    }

    async fn put(&self, request: Request<Pair>) -> Result<Response<()>, Status> {
        let replica = self.replica(&request)?;
        replica.write(request.into_inner()).await.map(Response::new)
    }
}
