//! The ways into a server, and a probe for each.

use gorums_runtime::codegen::NodeCaller;
use gorums_runtime::tonic::Code;
use gorums_runtime::{CallOptions, ManagerBuilder, Method, NodeCall, Transport};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::request;
use tests::{SECOND, settle};
use tokio::time::sleep;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;

use crate::host::{GROUP, Host, SERVER};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    Call,
    /// A message of a streaming multicast, on the connection of the previous one.
    LaterMessage,
    CallToClient,
    AddedService,
    Health,
    Reflection,
    Status,
    Store,
    Raft,
}

/// Defines methods whose replies are ignored.
macro_rules! methods {
    ($($name:ident($request:ty) = $path:literal;)*) => {$(
        struct $name;

        impl Method for $name {
            type Request = $request;
            type Reply = ();
            const PATH: &'static str = $path;
        }
    )*};
}

methods! {
    Call(()) = "/numbered.Numbered/Call";
    Write(()) = "/register.Register/Write";
    Check(()) = "/grpc.health.v1.Health/Check";
    Reflect(ServerReflectionRequest) = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
    GetStatus(()) = "/gorums.status.Member/GetStatus";
    Meet(()) = "/store.Members/Meet";
    Ask(()) = "/raft.Raft/Ask";
}

impl Way {
    /// Returns whether the caller gets through.
    pub(crate) async fn is_open(self, host: &mut Host) -> bool {
        let member = host.member();
        let plain = host.member().transport(Transport::Grpc);

        let code = match self {
            Self::LaterMessage => return is_message_handled(host).await,
            Self::CallToClient => return is_client_called(host).await,
            Self::Call => call::<Call>(member, ()).await,
            Self::AddedService => call::<Write>(plain, ()).await,
            Self::Health => call::<Check>(plain, ()).await,
            Self::Reflection => call::<Reflect>(plain, list_services()).await,
            Self::Status => call::<GetStatus>(member, ()).await,
            Self::Store => call::<Meet>(member, ()).await,
            Self::Raft => call::<Ask>(member, ()).await,
        };

        match (self, code) {
            // The Raft service has admitted the caller, and then found the request empty.
            (_, Code::Ok) | (Self::Raft, Code::InvalidArgument) => true,
            // A failed handshake is `Unavailable`.
            (_, Code::PermissionDenied | Code::Unavailable) => false,
            _ => panic!("{self:?} failed with {code:?}"),
        }
    }
}

/// Calls `M` on a new connection.
async fn call<M: Method>(builder: ManagerBuilder, request: M::Request) -> Code {
    let manager = builder.connect_lazy().await.unwrap();
    let caller = NodeCaller::new(manager.node(SERVER).unwrap());
    let caller = caller.with_options(CallOptions::inherit().group(GROUP));

    let reply = NodeCall::<M>::new(&caller, request).await;
    reply.map_or_else(|error| error.code(), |_| Code::Ok)
}

fn list_services() -> ServerReflectionRequest {
    ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    }
}

async fn is_message_handled(host: &mut Host) -> bool {
    let sender = match host.sender.take() {
        Some(sender) => sender,
        None => host.member().connect_lazy().await.unwrap(),
    };
    sleep(SECOND).await;
    host.cluster.past_events();

    let server = NumberedConfiguration::new(sender.configuration());
    server.multicast_stream(request(1)).detach();
    settle().await;

    host.sender = Some(sender);
    host.cluster.began_at(1) == [1]
}

async fn is_client_called(host: &mut Host) -> bool {
    let builder = host.client().serve(host.cluster.router(2));
    let client = builder.connect_lazy().await.unwrap();
    settle().await;

    let clients = NumberedConfiguration::new(host.system().clients().configuration());
    clients.multicast(request(1)).detach();
    settle().await;

    client.close();
    host.cluster.began_at(2) == [1]
}
