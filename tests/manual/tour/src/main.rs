use std::sync::Mutex;
use std::time::Duration;

use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, Manager, Replies, Server};

mod register {
    gorums_runtime::include_proto!("register");
}
use register::register_gorums::{
    RegisterConfiguration, RegisterQuorumSpec, RegisterReplica, RegisterReplicaServer,
};
use register::{ReadRequest, State, WriteResponse};

/// Keeps the newest state.
#[derive(Default)]
struct Replica(Mutex<State>);

impl RegisterReplica for Replica {
    async fn read(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        Ok(self.0.lock().unwrap().clone())
    }

    async fn write(&self, _: &Context, written: State) -> Result<WriteResponse, Status> {
        let mut current = self.0.lock().unwrap();
        if written.timestamp > current.timestamp {
            *current = written;
        }
        Ok(WriteResponse {})
    }
}

/// The client's quorum functions.
struct Newest;

impl RegisterQuorumSpec for Newest {
    /// Waits for a majority of the replicas, and returns the newest of their states.
    fn read_qf(&self, replies: &mut Replies<State>) -> Option<State> {
        if !replies.is_majority() {
            return None;
        }
        replies.take_max_by_key(|state| state.timestamp)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Three replicas in this process, on free ports.
    let mut servers = Vec::new();
    for _ in 0..3 {
        let server = Server::new(RegisterReplicaServer::new(Replica::default()));
        servers.push(server.bind("127.0.0.1:0").await?.start());
    }
    let addresses = servers.iter().map(|server| server.address().to_string());

    let builder = Manager::builder().addresses(addresses).default_timeout(Duration::from_secs(1));
    let manager = builder.connect_lazy().await?;
    let register = RegisterConfiguration::new(manager.configuration()).with_spec(Newest);

    // Replicas drop a write unless its timestamp is above theirs.
    let current = register.read(ReadRequest {}).await?;
    let hello = State { value: "hello".into(), timestamp: current.timestamp + 1 };
    register.write(hello).majority().await?;

    let newest = register.read(ReadRequest {}).await?;
    println!("{}", newest.value);
    Ok(())
}
