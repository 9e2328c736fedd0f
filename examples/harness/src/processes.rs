//! Members in child processes that tests can kill and pause.

use std::env;
use std::io;
use std::net::TcpListener;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use gorums_faults::processes::{Process, start_all, unrest};
use gorums_faults::{Client, Clients, Failure};
use gorums_runtime::errors::ManagerError;
use gorums_runtime::{Backoff, Manager};

use crate::peer::{self, Peer};
use crate::run::run_in;
use crate::watched::Watched;

/// The time within which the members must serve all clients again after the last fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// The default cluster name of the members.
pub const CLUSTER: &str = "test";

/// The members of one system, each running `BINARY serve`. Dropping the value kills them.
#[derive(Debug)]
pub struct Processes {
    binary: PathBuf,
    dir: PathBuf,
    cluster: String,
    peers: Vec<Peer>,
    /// In the order of `peers`.
    processes: Vec<Process>,
}

impl Processes {
    /// Starts the members 1 to `n` on free ports, with their state in `dir`, and waits until they
    /// serve.
    ///
    /// # Errors
    ///
    /// Fails if a process cannot be spawned, or exits before it serves.
    pub fn start(binary: impl Into<PathBuf>, dir: &Path, n: u32) -> io::Result<Self> {
        let mut processes = Self::new(binary, dir, n)?;
        processes.restart_all()?;
        Ok(processes)
    }

    /// Assigns free ports to members 1 to `n`, without starting them.
    ///
    /// # Errors
    ///
    /// Fails if there are no free ports.
    pub fn new(binary: impl Into<PathBuf>, dir: &Path, n: u32) -> io::Result<Self> {
        // Hold all listeners at once, so that their ports differ.
        let listeners = (1..=n).map(|_| TcpListener::bind("127.0.0.1:0"));
        let listeners = listeners.collect::<io::Result<Vec<_>>>()?;
        let peers = (1..).zip(&listeners).map(|(id, listener)| {
            let address = listener.local_addr()?.to_string();
            Ok(Peer { id, address })
        });
        let peers: Vec<_> = peers.collect::<io::Result<_>>()?;
        Ok(Self::of(peers, CLUSTER, binary.into(), dir))
    }

    /// Assigns Unix sockets in `dir` to members 1 to `n`, without starting them. Clients must also
    /// run in `dir`.
    pub fn on_sockets(binary: impl Into<PathBuf>, dir: &Path, n: u32) -> Self {
        let peers = (1..=n).map(|id| {
            let address = format!("unix:{id}.sock");
            Peer { id, address }
        });
        Self::of(peers.collect(), CLUSTER, binary.into(), dir)
    }

    fn of(peers: Vec<Peer>, cluster: &str, binary: PathBuf, dir: &Path) -> Self {
        let mut processes = Self {
            binary,
            dir: dir.to_owned(),
            cluster: cluster.to_owned(),
            processes: Vec::new(),
            peers,
        };
        let commands = (0..processes.peers.len()).map(|at| processes.command(at, &[]));
        processes.processes = commands.map(Process::new).collect();
        processes
    }

    /// Returns the first `n` members with the same files, but with a `--peers` list that omits the
    /// rest.
    pub fn first(&self, n: usize) -> Self {
        Self::of(
            self.peers[..n].to_vec(),
            &self.cluster,
            self.binary.clone(),
            &self.dir,
        )
    }

    /// Returns the same members with the same files, but with another cluster name.
    pub fn named(&self, cluster: &str) -> Self {
        Self::of(self.peers.clone(), cluster, self.binary.clone(), &self.dir)
    }

    /// Returns the members' cluster name.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Starts an additional member on a free port with extra `arguments`, and waits until it
    /// serves. Returns its index in [`peers`](Self::peers). The other members' lists do not change.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be spawned, or exits before it serves.
    pub fn add(&mut self, arguments: &[&str]) -> io::Result<usize> {
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
        let at = self.peers.len();
        let id = self.peers.iter().map(|peer| peer.id).max().unwrap_or(0) + 1;
        self.peers.push(Peer { id, address });
        self.processes
            .push(Process::new(self.command(at, arguments)));
        self.restart(at)?;
        Ok(at)
    }

    /// Returns the members' ids and addresses.
    pub fn peers(&self) -> &[Peer] {
        &self.peers
    }

    /// Sends SIGKILL to the member at index `at` of [`peers`](Self::peers).
    ///
    /// # Errors
    ///
    /// Fails if the signal cannot be sent.
    pub fn kill(&mut self, at: usize) -> io::Result<()> {
        self.processes[at].kill()
    }

    /// Starts a member unless it is running, and waits until it serves.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be spawned, or exits before it serves.
    pub fn restart(&mut self, at: usize) -> io::Result<()> {
        self.processes[at].start()?;
        Ok(())
    }

    /// Starts the members at these indices together, unless they are running, and waits until they
    /// serve.
    ///
    /// # Errors
    ///
    /// Fails if a process cannot be spawned, or exits before it serves.
    pub fn restart_together(&mut self, indices: Range<usize>) -> io::Result<()> {
        start_all(&mut self.processes[indices])
    }

    /// Starts a process of a member with extra `arguments`, and waits until it serves. The member
    /// must be down.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be spawned, or exits before it serves.
    pub fn start_with(&self, at: usize, arguments: &[&str]) -> io::Result<Process> {
        let mut process = Process::new(self.command(at, arguments));
        process.start()?;
        Ok(process)
    }

    /// Starts a process of a member, without waiting until it serves. The member must be down.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be spawned.
    pub fn watch(&self, at: usize) -> io::Result<Watched> {
        Watched::spawn(self.command(at, &[]))
    }

    /// Starts a member that is expected to exit at startup, and returns its standard error.
    ///
    /// # Errors
    ///
    /// Fails if the process cannot be spawned, or if it serves.
    pub fn refusal(&self, at: usize) -> io::Result<String> {
        self.watch(at)?.refusal()
    }

    /// Runs the program with `arguments` and the members' `--peers` and `--cluster`, and waits for
    /// it to exit.
    ///
    /// # Errors
    ///
    /// See [`run_in`].
    pub fn run(&self, arguments: &[&str], script: &str) -> io::Result<Output> {
        let peers = peer::argument(&self.peers);
        let target = [
            "--peers",
            &peers,
            "--cluster",
            &self.cluster,
            "--timeout",
            "10000",
        ];
        run_in(
            &self.dir,
            &self.binary,
            &[arguments, &target].concat(),
            script,
        )
    }

    /// Makes the first view of a program with views. All members must run.
    ///
    /// # Errors
    ///
    /// Fails with the command's standard error.
    pub fn init(&self) -> io::Result<()> {
        let output = self.run(&["members", "init"], "")?;
        if !output.status.success() {
            return Err(io::Error::other(String::from_utf8_lossy(&output.stderr)));
        }
        Ok(())
    }

    pub(crate) fn command(&self, at: usize, arguments: &[&str]) -> Command {
        self.command_in(&self.dir, at, arguments)
    }

    /// Returns the command of a member that keeps its file in `state`.
    pub(crate) fn command_in(&self, state: &Path, at: usize, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command
            .args(["serve", "--id", &self.peers[at].id.to_string()])
            .args(["--peers", &peer::argument(&self.peers)])
            .args(["--cluster", &self.cluster])
            .arg("--dir")
            .arg(state)
            .current_dir(&self.dir)
            .args(arguments);
        command
    }

    /// Runs `clients` for `seconds` while processes are killed and paused, and then checks that the
    /// system recovers. The environment variable `SECONDS` overrides the duration.
    ///
    /// # Errors
    ///
    /// Fails if a member exits by itself. See also [`Clients::run`].
    pub async fn trial<C: Client>(
        &mut self,
        seconds: u64,
        clients: Clients<C>,
    ) -> Result<(), Failure> {
        let seconds = match env::var("SECONDS") {
            Ok(text) => text.parse()?,
            Err(_) => seconds,
        };
        let peers = self.peers.clone();
        let manager = async |_| client(&peers).await;
        let faults = unrest(&mut self.processes, Duration::from_secs(seconds));
        let seed = fastrand::u64(..);
        let outcome = clients.run(seed, manager, faults, RECOVERY_TIMEOUT).await;

        // A crash explains any other failure, and may also come after the faults have ended.
        self.check_exits()?;
        let history = outcome?;

        let entries = history.entries();
        let returned = entries
            .iter()
            .filter(|entry| entry.returned.is_some())
            .count();
        println!(
            "{seconds} s: {} operations, {returned} returned",
            entries.len()
        );
        Ok(())
    }

    /// Fails if a member has exited by itself.
    fn check_exits(&mut self) -> Result<(), Failure> {
        for (peer, process) in self.peers.iter().zip(&mut self.processes) {
            if let Some(status) = process.unexpected_exit() {
                return Err(format!("member {} exited by itself ({status})", peer.id).into());
            }
        }
        Ok(())
    }

    /// Starts all members that are not running, and waits until they serve.
    ///
    /// # Errors
    ///
    /// Fails if a process cannot be spawned, or exits before it serves.
    pub fn restart_all(&mut self) -> io::Result<()> {
        start_all(&mut self.processes)
    }
}

/// Creates a manager that reconnects quickly to restarted members.
async fn client(peers: &[Peer]) -> Result<Manager, ManagerError> {
    let backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(200));
    peer::manager(peers, CLUSTER)
        .backoff(backoff)
        .connect_lazy()
        .await
}
