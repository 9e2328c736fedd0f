//! etcd, with its default settings, as a point of comparison for Raft.

use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use gorums_runtime::Manager;
use harness::peer::Peer;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use super::candidate::{Baseline, CALL_TIMEOUT, Candidate, Client, Role};
use super::raft;
use super::rounds::Rounds;
use super::tonic_raft::channel;
use crate::args::{Serves, State};
use proto::Pair;
use proto::kv_client::KvClient;
use proto::maintenance_client::MaintenanceClient;

#[allow(
    unreachable_pub,
    reason = "generated code does not know how private its module is"
)]
mod proto {
    gorums_runtime::include_proto!("etcdserverpb");
}

const ELECTION_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the command of the member that serves clients as `own`. The members reach each other at
/// the addresses of `peers`.
pub(super) fn command(own: &Peer, peers: &[Peer], dir: &Path) -> Command {
    let url = |peer: &Peer| format!("http://{}", peer.address);
    let cluster: Vec<_> = peers
        .iter()
        .map(|it| format!("{}={}", it.id, url(it)))
        .collect();
    let (name, for_peers) = (own.id.to_string(), url(&peers[own.id as usize - 1]));
    let mut command = Command::new("etcd");
    command
        .args(["--name", &name])
        .args(["--listen-client-urls", &url(own)])
        .args(["--advertise-client-urls", &url(own)])
        .args(["--listen-peer-urls", &for_peers])
        .args(["--initial-advertise-peer-urls", &for_peers])
        .args(["--initial-cluster", &cluster.join(",")])
        .arg("--data-dir")
        .arg(dir.join(name))
        .stderr(Stdio::null());
    command
}

/// Waits for an election, and returns the leader.
#[tokio::main(flavor = "current_thread")]
pub(super) async fn leader(members: &[Peer]) -> io::Result<Peer> {
    let elected = async {
        loop {
            for member in members {
                let status = MaintenanceClient::new(channel(&member.address))
                    .status(())
                    .await;
                if let Ok(status) = status.map(tonic::Response::into_inner)
                    && status
                        .header
                        .is_some_and(|it| it.member_id == status.leader)
                {
                    return member.clone();
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    let elected = timeout(ELECTION_TIMEOUT, elected).await;
    elected.map_err(|_| io::Error::other("etcd did not elect a leader"))
}

/// A workload of writes at the leader.
pub(super) struct Puts {
    version: String,
    /// The connection that the clients of the current measurement share.
    channel: RefCell<Option<Channel>>,
}

impl Puts {
    pub(super) fn new() -> io::Result<Self> {
        let output = Command::new("etcd").arg("--version").output();
        let output =
            output.map_err(|error| io::Error::other(format!("etcd must be in PATH: {error}")))?;
        let output = String::from_utf8_lossy(&output.stdout);
        let version = output.split_whitespace().nth(2).unwrap_or_default();
        Ok(Self {
            version: version.to_owned(),
            channel: RefCell::default(),
        })
    }
}

impl Candidate for Puts {
    fn name(&self) -> String {
        format!("etcd {}", self.version)
    }

    fn serves(&self) -> Serves {
        Serves::Etcd
    }

    fn states(&self) -> &[State] {
        &[State::Disk]
    }

    fn role(&self) -> Role {
        Role::Baseline(Baseline::Etcd)
    }

    fn rounds(&self, n: usize) -> Rounds {
        raft::Puts.rounds(n)
    }

    fn client(&self, id: u64, manager: &Manager) -> Box<dyn Client> {
        let leader = manager.configuration();
        let mut shared = self.channel.borrow_mut();
        if id == 1 {
            *shared = leader.nodes().next().map(|it| channel(&it.address()));
        }
        let shared = shared
            .clone()
            .unwrap_or_else(|| unreachable!("ids start at 1"));
        Box::new(KvClient::new(shared))
    }
}

impl Client for KvClient<Channel> {
    fn execute<'a>(&'a self, key: &'a str, value: &'a str) -> BoxFuture<'a, Result<(), String>> {
        let (key, value) = (key.into(), value.into());
        let put = async move {
            let put = timeout(CALL_TIMEOUT, self.clone().put(Pair { key, value })).await;
            let put = put.map_err(|error| error.to_string())?;
            put.map(drop).map_err(|error| error.to_string())
        };
        put.boxed()
    }
}
