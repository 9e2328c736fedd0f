use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use gorums_runtime::prost::Message;
use gorums_runtime::server::Semaphore;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, Server};
#[cfg(unix)]
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::spawn_blocking;

mod register {
    gorums_runtime::include_proto!("register");
}
use register::register_gorums::{RegisterReplica, RegisterReplicaServer};
use register::{ReadRequest, State, WriteResponse};

/// Keeps the newest state in memory, and in a file in the given directory.
struct Replica {
    dir: PathBuf,
    state: Mutex<State>,
    disk: Semaphore,
}

impl Replica {
    fn open(dir: PathBuf) -> io::Result<Self> {
        let state = match fs::read(dir.join("state")) {
            Ok(bytes) => State::decode(&*bytes)?,
            // The first start.
            Err(error) if error.kind() == ErrorKind::NotFound => State::default(),
            Err(error) => return Err(error),
        };
        Ok(Self { dir, state: Mutex::new(state), disk: Semaphore::new(1) })
    }
}

/// Replaces the state file atomically and durably.
fn save(dir: &Path, state: &State) -> io::Result<()> {
    let mut file = File::create(dir.join("new"))?;
    file.write_all(&state.encode_to_vec())?;
    file.sync_all()?;
    fs::rename(dir.join("new"), dir.join("state"))?;
    #[cfg(unix)]
    File::open(dir)?.sync_all()?;
    Ok(())
}

impl RegisterReplica for Replica {
    async fn read(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        Ok(self.state.lock().unwrap().clone())
    }

    async fn write(&self, ctx: &Context, written: State) -> Result<WriteResponse, Status> {
        let _permit = self.disk.acquire(ctx).await?;
        if written.timestamp > self.state.lock().unwrap().timestamp {
            // Make the write durable before acknowledging it. Always await `save` to its end,
            // because it must not outlive the permit.
            let dir = self.dir.clone();
            let state = written.clone();
            let saving = spawn_blocking(move || save(&dir, &state));
            let saved = saving.await.map_err(|_| Status::internal("the write was interrupted"))?;
            saved.map_err(|error| Status::internal(error.to_string()))?;

            *self.state.lock().unwrap() = written;
        }
        Ok(WriteResponse {})
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(address), Some(dir)) = (arguments.next(), arguments.next()) else {
        return Err("usage: replica HOST:PORT DIRECTORY".into());
    };
    #[cfg(unix)]
    let mut terminated = signal(SignalKind::terminate())?;
    #[cfg(windows)]
    let mut terminated = tokio::signal::windows::ctrl_c()?;
    let replica = RegisterReplicaServer::new(Replica::open(dir.into())?);
    let server = Server::new(replica).bind(&address).await?;
    println!("serving on {}", server.address());
    let stop = async {
        terminated.recv().await;
    };
    server.serve_until(stop).await?;
    Ok(())
}
