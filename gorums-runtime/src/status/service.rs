//! The service by which a member returns its snapshot. `proto/status.proto` defines it, and a
//! test of the generator checks the messages below and `proto/status.binpb` against that file.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tonic::{Code, Status};

use super::problem::Problems;
use super::snapshot::{NodeState, NodeStatus, RUNTIME_VERSION, Snapshot, age, printable};
use crate::client::call::{NodeCall, NodeCaller};
use crate::client::manager::Manager;
use crate::client::node::Node;
use crate::client::node_state::{LastError, NodeError};
use crate::observe::telemetry::micros;
use crate::rpc::{self, Method, MethodDescriptor, NodeId};
use crate::server::handler::Context;
use crate::server::service::{Handlers, ReplicaServer, Serve, ServiceName};

/// The limits on a reply. They bound its decoded size, and the report of a cluster.
const MAX_REPLY_BYTES: u32 = 512 * 1024;
const MAX_NODES: usize = 1024;
const MAX_PROBLEMS: usize = 16;

/// The marker type of the service `gorums.status.Member`; see
/// [`System::status_service`](crate::System::status_service).
#[derive(Clone, Copy, Debug)]
pub struct StatusService;

impl ServiceName for StatusService {
    const NAME: &'static str = "gorums.status.Member";
}

struct GetStatus;

impl Method for GetStatus {
    type Request = ();
    type Reply = Reply;
    const PATH: &'static str = "/gorums.status.Member/GetStatus";
    const DESCRIPTOR: MethodDescriptor =
        MethodDescriptor::new(Self::PATH).with_max_reply_bytes(MAX_REPLY_BYTES);
}

#[derive(Clone, prost::Message)]
struct Reply {
    #[prost(uint32, tag = "1")]
    member: u32,
    #[prost(message, repeated, tag = "2")]
    nodes: Vec<NodeMessage>,
    #[prost(string, repeated, tag = "3")]
    problems: Vec<String>,
    #[prost(string, tag = "4")]
    runtime_version: String,
}

#[derive(Clone, prost::Message)]
struct NodeMessage {
    #[prost(uint32, tag = "1")]
    id: u32,
    #[prost(string, tag = "2")]
    address: String,
    #[prost(bool, tag = "3")]
    connected: bool,
    #[prost(uint64, tag = "4")]
    age_us: u64,
    #[prost(uint64, tag = "5")]
    latency_us: u64,
    #[prost(uint64, tag = "6")]
    queued: u64,
    #[prost(uint64, tag = "7")]
    lost_messages: u64,
    #[prost(message, optional, tag = "8")]
    failure: Option<ErrorMessage>,
    #[prost(message, optional, tag = "9")]
    last_error: Option<ErrorMessage>,
    #[prost(message, optional, tag = "10")]
    delivery_failure: Option<ErrorMessage>,
    #[prost(enumeration = "Carrier", tag = "11")]
    carrier: i32,
}

#[derive(Clone, Copy, Debug, prost::Enumeration)]
enum Carrier {
    Unspecified = 0,
    Direct = 1,
    Http2 = 2,
}

#[derive(Clone, prost::Message)]
struct ErrorMessage {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(uint64, tag = "3")]
    age_us: u64,
}

struct Member {
    id: NodeId,
    manager: Manager,
    problems: Arc<Problems>,
}

impl Member {
    async fn get_status(&self, _: &Context, (): ()) -> Result<Reply, Status> {
        let nodes = self.manager.status().nodes.into_iter();
        let problems = self.problems.descriptions().into_iter();
        Ok(Reply {
            member: self.id.get(),
            nodes: nodes.map(NodeMessage::from).collect(),
            problems: problems.take(MAX_PROBLEMS).collect(),
            runtime_version: RUNTIME_VERSION.to_owned(),
        })
    }
}

impl Serve<Member> for StatusService {
    fn add_handlers(handlers: &mut Handlers<Member>) {
        handlers.unary(GetStatus, Member::get_status);
    }
}

/// Creates the service of the member `id`.
pub(crate) fn service(
    id: NodeId,
    manager: Manager,
    problems: Arc<Problems>,
) -> ReplicaServer<StatusService> {
    let service = ReplicaServer::new(Member {
        id,
        manager,
        problems,
    });
    let service = service.accept_any_encoding().stateless();
    #[cfg(feature = "reflection")]
    let service = service.descriptor_set(include_bytes!("../../proto/status.binpb"));
    service
}

/// Asks `node` for its snapshot.
pub(super) async fn ask(node: &Node, timeout: Duration) -> Result<Snapshot, NodeError> {
    let call = NodeCall::<GetStatus>::new(&NodeCaller::new(node.clone()), ());
    let Reply {
        member,
        nodes,
        problems,
        runtime_version,
    } = call.with_timeout(timeout).await?;

    if nodes.len() > MAX_NODES {
        let text = format!(
            "the status lists {} members; the limit is {MAX_NODES}",
            nodes.len()
        );
        return Err(node.info().error(Status::out_of_range(text)));
    }

    Ok(Snapshot {
        member: Some(NodeId::new(member)),
        nodes: nodes.into_iter().map(NodeStatus::from).collect(),
        problems: problems.into_iter().take(MAX_PROBLEMS).collect(),
        runtime_version: Some(runtime_version).filter(|version| !version.is_empty()),
    })
}

impl From<NodeStatus> for NodeMessage {
    fn from(node: NodeStatus) -> Self {
        let at = node.since;
        let carrier = match node.carrier {
            None => Carrier::Unspecified,
            Some(rpc::Carrier::Direct) => Carrier::Direct,
            Some(rpc::Carrier::Http2) => Carrier::Http2,
        };

        Self {
            id: node.node_id.get(),
            address: printable(&node.address),
            connected: node.state == NodeState::Up,
            age_us: micros(age(at)),
            carrier: carrier.into(),
            // Zero means that the latency is unknown.
            latency_us: node.latency.map_or(0, |latency| micros(latency).max(1)),
            queued: node.queued as u64,
            lost_messages: node.lost_messages,
            failure: node.failure.map(|status| LastError { status, at }.into()),
            last_error: node.last_error.map(Into::into),
            delivery_failure: node.delivery_failure.map(Into::into),
        }
    }
}

impl From<NodeMessage> for NodeStatus {
    fn from(node: NodeMessage) -> Self {
        let carrier = match node.carrier() {
            Carrier::Unspecified => None,
            Carrier::Direct => Some(rpc::Carrier::Direct),
            Carrier::Http2 => Some(rpc::Carrier::Http2),
        };

        Self {
            node_id: NodeId::new(node.id),
            address: node.address,
            state: if node.connected {
                NodeState::Up
            } else {
                NodeState::Down
            },
            since: ago(node.age_us),
            carrier,
            failure: node.failure.map(|error| LastError::from(error).status),
            latency: (node.latency_us > 0).then(|| Duration::from_micros(node.latency_us)),
            queued: node.queued.try_into().unwrap_or(usize::MAX),
            lost_messages: node.lost_messages,
            last_error: node.last_error.map(Into::into),
            delivery_failure: node.delivery_failure.map(Into::into),
        }
    }
}

impl From<LastError> for ErrorMessage {
    fn from(error: LastError) -> Self {
        Self {
            code: error.status.code().into(),
            message: printable(error.status.message()),
            age_us: micros(age(error.at)),
        }
    }
}

impl From<ErrorMessage> for LastError {
    fn from(error: ErrorMessage) -> Self {
        Self {
            status: Status::new(Code::from_i32(error.code), error.message),
            at: ago(error.age_us),
        }
    }
}

fn ago(age_us: u64) -> SystemTime {
    SystemTime::now()
        .checked_sub(Duration::from_micros(age_us))
        .unwrap_or(SystemTime::UNIX_EPOCH)
}
