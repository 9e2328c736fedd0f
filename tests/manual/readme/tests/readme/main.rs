//! Checks that the README quotes this crate, and runs its example. The plugin's tests run its
//! protoc commands.

mod example;
mod table;

use std::sync::Mutex;

use example::register::register_gorums::{RegisterReplica, RegisterReplicaServer};
use example::register::{ReadRequest, State, WriteResponse};
use example::write_and_read;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, Server};
use tokio::net::TcpSocket;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const README: &str = include_str!("../../../../../README.md");

/// Returns the README's blocks of code in `language`.
fn blocks(language: &str) -> Vec<&'static str> {
    let start = format!("```{language}\n");
    let blocks = README.split(&start).skip(1);
    blocks.map(|block| block.split_once("```").expect("a block ends").0).collect()
}

struct Replica(Mutex<State>);

impl RegisterReplica for Replica {
    async fn read(&self, _: &Context, _: ReadRequest) -> std::result::Result<State, Status> {
        Ok(self.0.lock().unwrap().clone())
    }

    async fn write(&self, _: &Context, state: State) -> std::result::Result<WriteResponse, Status> {
        let mut current = self.0.lock().unwrap();
        if state.timestamp > current.timestamp {
            *current = state;
        }
        Ok(WriteResponse {})
    }
}

/// Runs the example with `up` replicas that have an earlier value, and `down` that were never
/// started.
async fn run_example(up: usize, down: usize) -> Result<State> {
    let mut addresses = Vec::new();

    // A socket that does not listen keeps other tests from taking its port.
    let mut sockets = Vec::new();
    for _ in 0..down {
        let socket = TcpSocket::new_v4()?;
        socket.bind("127.0.0.1:0".parse()?)?;
        addresses.push(socket.local_addr()?.to_string());
        sockets.push(socket);
    }

    let mut servers = Vec::new();
    for _ in 0..up {
        let earlier = State { value: "earlier".into(), timestamp: 41 };
        let service = RegisterReplicaServer::new(Replica(Mutex::new(earlier)));
        let server = Server::new(service).bind("127.0.0.1:0").await?.start();
        addresses.push(server.address().to_string());
        servers.push(server);
    }

    tokio::spawn(write_and_read(addresses, "hello".into())).await?
}

#[tokio::test(flavor = "multi_thread")]
async fn example_needs_only_two_of_three_replicas() -> Result {
    let state = State { value: "hello".into(), timestamp: 42 };
    assert_eq!(run_example(3, 0).await?, state);
    assert_eq!(run_example(2, 1).await?, state);

    let error = run_example(1, 2).await.expect_err("no majority is up");
    assert!(error.to_string().starts_with("register.Register/Read: "), "{error}");
    Ok(())
}

#[test]
fn code_blocks_are_the_compiled_files() {
    assert_eq!(blocks("proto"), [include_str!("../../../tour/proto/register.proto")]);

    let build_script = include_str!("../../../tour/build.rs");
    assert_eq!(blocks("rust,ignore"), [include_str!("example.rs"), build_script]);
}

#[test]
fn table_of_options_shows_the_compiled_calls() {
    let mut names = Vec::new();
    for row in README.lines().filter(|line| line.starts_with("| `(gorums.")) {
        let cells: Vec<&str> = row.split(" | ").collect();
        let name = cells[0].trim_start_matches("| `(gorums.").trim_end_matches(")`");
        names.push(name);

        let option = format!("option (gorums.{name}) = true;");
        assert!(include_str!("../../proto/table.proto").contains(&option), "{option}");

        let signature = format!("fn {name}(");
        let mut functions = include_str!("table.rs").split("\n\n");
        let function = functions.find(|function| function.contains(&signature)).expect(name);
        for call in cells[2].split('`').skip(1).step_by(2) {
            assert!(function.contains(&call.replace("\\|", "|")), "{call}");
        }
    }
    assert_eq!(
        names,
        ["quorumcall", "qc", "per_node_arg", "qc_future", "correctable", "multicast"]
    );
}
