//! The replicas of a system, as processes.

use std::io::{self, BufRead, BufReader, Lines, Write};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use harness::peer::Peer;
use tempfile::TempDir;
use tokio::net::TcpSocket;

use super::etcd;
use super::groups::Sharding;
use super::replica::READY;
use crate::args::{Serves, name};
use crate::error::Error;
use crate::usage;

/// Replicas 1 to `n`, which run until this is dropped.
pub(super) struct Replicas {
    serves: Serves,
    processes: Vec<Process>,
    /// The replicas that clients call.
    peers: Vec<Peer>,
    /// Removed after the processes have ended.
    files: Option<TempDir>,
}

struct Process {
    child: Child,
    answers: Lines<BufReader<ChildStdout>>,
}

impl Replicas {
    /// Starts empty replicas and waits until they are connected. They keep their state in a new
    /// directory under `dir`, or else in memory.
    pub(super) fn start(
        serves: Serves,
        n: u16,
        sharding: Option<Sharding>,
        dir: Option<&Path>,
    ) -> Result<Self, Error> {
        let files = dir.map(|dir| {
            let made = tempfile::Builder::new()
                .prefix("gorums-bench-")
                .tempdir_in(dir);
            made.map_err(|source| Error::Directory {
                path: dir.to_path_buf(),
                source,
            })
        });
        let files = files.transpose()?;
        let (peers, _reserved) = reserve_peers(n).map_err(Error::Listen)?;
        let mut replicas = Self {
            serves,
            processes: Vec::new(),
            peers,
            files,
        };
        let started = match serves {
            Serves::Etcd => replicas.start_etcd(n),
            _ => replicas.start_all(n, sharding),
        };
        started.map_err(Error::Process)?;
        Ok(replicas)
    }

    fn start_etcd(&mut self, n: u16) -> io::Result<()> {
        let (internal, _reserved) = reserve_peers(n)?;
        let dir = self.files.as_ref().ok_or(io::ErrorKind::NotFound)?.path();
        for own in &self.peers {
            let command = etcd::command(own, &internal, dir);
            self.processes.push(Process::start(command)?);
        }
        self.peers = vec![etcd::leader(&self.peers)?];
        Ok(())
    }

    fn start_all(&mut self, n: u16, sharding: Option<Sharding>) -> io::Result<()> {
        let (tonic_peers, _reserved) = reserve_peers(n)?;
        for peer in &self.peers {
            let mut command = Command::new(std::env::current_exe()?);
            command
                .args(["replica", "--serves", &name(self.serves)])
                .args(["--id", &peer.id.to_string()])
                .args(["--peers", &peer_list(&self.peers)]);
            if let Some(sharding) = sharding {
                command
                    .args(["--groups", &sharding.groups.to_string()])
                    .args(["--tonic-peers", &peer_list(&tonic_peers)]);
            }
            if let Some(files) = &self.files {
                let file = files.path().join(format!("{}.redb", peer.id));
                command.arg("--file").arg(file);
            }
            self.processes.push(Process::start(command)?);
        }
        for process in &mut self.processes {
            if process.line()? != READY {
                return Err(io::Error::other("a replica did not become ready"));
            }
        }
        Ok(())
    }

    pub(super) fn serves(&self) -> Serves {
        self.serves
    }

    pub(super) fn peers(&self) -> &[Peer] {
        &self.peers
    }

    pub(super) fn is_durable(&self) -> bool {
        self.files.is_some()
    }

    /// Returns the replicas' total CPU time, if available.
    pub(super) fn cpu(&self) -> Option<Duration> {
        let processes = self.processes.iter();
        processes
            .map(|process| usage::cpu_of(process.child.id()))
            .sum()
    }

    /// Returns the replicas' total anonymous resident memory in bytes, if available.
    pub(super) fn memory(&self) -> Option<u64> {
        let processes = self.processes.iter();
        processes
            .map(|process| usage::anonymous_memory_of(process.child.id()))
            .sum()
    }

    /// Returns the total number of requests received, if the replicas count them.
    pub(super) fn requests(&mut self) -> Result<Option<u64>, Error> {
        if self.serves == Serves::Etcd {
            return Ok(None);
        }
        let counts = self.processes.iter_mut().map(Process::requests);
        counts
            .sum::<io::Result<Option<u64>>>()
            .map_err(Error::Process)
    }
}

impl Process {
    fn start(mut command: Command) -> io::Result<Self> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let answers = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
        let answers = BufReader::new(answers).lines();
        Ok(Self { child, answers })
    }

    fn requests(&mut self) -> io::Result<Option<u64>> {
        let input = self.child.stdin.as_mut();
        writeln!(input.ok_or(io::ErrorKind::BrokenPipe)?)?;
        Ok(self.line()?.parse().ok())
    }

    fn line(&mut self) -> io::Result<String> {
        let line = self.answers.next();
        line.unwrap_or_else(|| Err(io::Error::other("a replica has ended")))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Formats peers as a command-line argument.
fn peer_list(peers: &[Peer]) -> String {
    let entry = |peer: &Peer| format!("{}={}", peer.id, peer.address);
    peers.iter().map(entry).collect::<Vec<_>>().join(",")
}

/// Returns `n` peers on free ports, and the sockets to keep until those peers listen.
fn reserve_peers(n: u16) -> io::Result<(Vec<Peer>, Vec<TcpSocket>)> {
    let (mut peers, mut sockets) = (Vec::new(), Vec::new());
    for id in 1..=n.into() {
        let socket = reserve()?;
        let address = socket.local_addr()?.to_string();
        peers.push(Peer { id, address });
        sockets.push(socket);
    }
    // Only Linux lets a replica bind a port that is still reserved.
    if !cfg!(target_os = "linux") {
        sockets.clear();
    }
    Ok((peers, sockets))
}

/// Reserves a free port with a socket that still lets a replica listen on it.
fn reserve() -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    Ok(socket)
}
