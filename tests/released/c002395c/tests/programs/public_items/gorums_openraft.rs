//! All public items, for any types that meet the released bounds. This is not the output of `public-items`, which skips the items that
//! name openraft's types, and implements no traits.

use std::fmt::Debug;
use std::io::{self, Cursor};
use std::net::SocketAddr;
use std::panic::{RefUnwindSafe, UnwindSafe};

use gorums_openraft::{Address, InMemory, Member, SnapshotCodec, TypeConfig};
use gorums_runtime::server::{Groups, ReplicaServer, Router};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, System};
use openraft::errors::RaftError;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use openraft::{BasicNode, Config, ConfigError, EmptyNode, NodeInfo, Raft, RaftTypeConfig};
use tokio::io::{AsyncRead, AsyncWrite};

fn yields<T>(_: impl Future<Output = T> + Send) {}

fn bounds_imply_type_config<C: RaftTypeConfig<NodeId: TryFrom<u32> + TryInto<u32>, Node: Address>>() {
    let _ = type_config_implies_bounds::<C>;
}

fn type_config_implies_bounds<C: TypeConfig>() {
    let _ = bounds_imply_type_config::<C>;
}

type Started<C, M> = Result<Member<C, M>, RaftError<C, ConfigError>>;

fn start<C: TypeConfig, M: RaftStateMachine<C>>(system: &System, group: u64, config: Config, log: impl RaftLogStorage<C>, machine: M)
where
    InMemory: SnapshotCodec<M::SnapshotData>,
{
    yields::<Started<C, M>>(Member::start(system, group, config, log, machine));
}

fn start_with_codec<C: TypeConfig, M: RaftStateMachine<C>>(
    system: &System,
    group: u64,
    config: Config,
    log: impl RaftLogStorage<C>,
    machine: M,
    codec: impl SnapshotCodec<M::SnapshotData>,
) {
    yields::<Started<C, M>>(Member::start_with_codec(system, group, config, log, machine, codec));
}

fn writes<C: TypeConfig<D: Clone>, M: RaftStateMachine<C>>(member: &Member<C, M>, ctx: &Context, data: C::D) {
    yields::<Result<C::R, Status>>(member.client_write(data.clone()));
    yields::<Result<C::R, Status>>(member.write(ctx, data));
}

fn reads<C: TypeConfig, M: RaftStateMachine<C>>(member: &Member<C, M>, ctx: &Context) {
    yields::<Result<(), Status>>(member.ensure_linearizable());
    yields::<Result<(), Status>>(member.catch_up(ctx));
}

fn raft<C: TypeConfig, M: RaftStateMachine<C>>(member: Member<C, M>) -> Raft<C, M> {
    member.raft
}

fn member_traits<C: TypeConfig, M: RaftStateMachine<C>>(member: Member<C, M>) -> impl Debug + Send + Sync + 'static {
    member
}

fn service<C: TypeConfig, M: RaftStateMachine<C>>(groups: &Groups<Member<C, M>>) -> Router {
    let server: ReplicaServer<_> = gorums_openraft::service::<C, M>(groups);
    Router::new().add_replica(server)
}

/// A user's type without any other traits.
struct Own;

impl Address for Own {
    fn address(&self) -> Option<String> {
        None
    }
}

fn addresses(nodes: &(BasicNode, EmptyNode, NodeInfo, SocketAddr, String, ())) -> [&dyn Address; 6] {
    [&nodes.0, &nodes.1, &nodes.2, &nodes.3, &nodes.4, &nodes.5]
}

impl SnapshotCodec<Own> for Own {
    async fn encode(&self, _: Own, _: impl AsyncWrite + Send + Unpin) -> io::Result<()> {
        Ok(())
    }

    async fn decode(&self, _: impl AsyncRead + Send + Unpin) -> io::Result<Own> {
        Ok(Own)
    }
}

fn codec<D>(codec: impl SnapshotCodec<D>, data: D, to: impl AsyncWrite + Send + Unpin, from: impl AsyncRead + Send + Unpin) -> Box<dyn Send + Sync> {
    yields::<io::Result<()>>(codec.encode(data, to));
    yields::<io::Result<D>>(codec.decode(from));
    Box::new(codec)
}

fn in_memory() -> impl SnapshotCodec<Vec<u8>> + SnapshotCodec<Cursor<Vec<u8>>> + Copy + Debug + Default + RefUnwindSafe + Unpin + UnwindSafe {
    InMemory
}
