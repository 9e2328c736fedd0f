//! The command line.

use std::path::{Path, PathBuf};
use std::str::FromStr;

use clap::builder::BoolishValueParser;
use clap::{Parser, Subcommand};
use gorums_store::{Peer, PeerList};

/// The peers of a cluster on this machine, which needs no options.
const LOCAL_PEERS: [(u32, &str); 3] = [
    (1, "127.0.0.1:4001"),
    (2, "127.0.0.1:4002"),
    (3, "127.0.0.1:4003"),
];

const LOCAL_CLUSTER: &str = "local";

/// A replicated register.
#[derive(Parser)]
pub struct Arguments {
    #[command(flatten)]
    pub options: Options,
    #[command(subcommand)]
    pub command: Command,
}

/// The options of both peers and clients.
#[derive(clap::Args)]
pub struct Options {
    /// Comma-separated ids and addresses of peers, from which a client learns the members; needs
    /// --cluster [default: 1, 2 and 3 at the ports 4001 to 4003 of 127.0.0.1]
    #[arg(
        long,
        global = true,
        env = "STARTER_PEERS",
        value_name = "ID=HOST:PORT,..."
    )]
    peers: Vec<PeerList>,

    /// Name of this deployment; peers refuse processes without this name [default without --peers:
    /// local]
    #[arg(long, global = true, env = "STARTER_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,

    /// Use TLS with the certificates in this directory
    #[cfg(feature = "tls")]
    #[arg(long, global = true, env = "STARTER_TLS", value_name = "DIR")]
    pub tls: Option<PathBuf>,
}

impl Options {
    /// Returns the id and address of each peer.
    pub fn peers(&self) -> Vec<(u32, String)> {
        if self.peers.is_empty() {
            return LOCAL_PEERS.map(|(id, address)| (id, address.into())).into();
        }

        let peers = self.given_peers();
        peers.map(|peer| (peer.id, peer.address)).collect()
    }

    /// Returns the peers in `--peers`, without a default.
    pub fn given_peers(&self) -> impl Iterator<Item = Peer> {
        self.peers.iter().cloned().flatten()
    }

    /// Returns the cluster's name. A list of peers has no default name, because two deployments with
    /// one name could mix.
    pub fn cluster(&self) -> Result<&str, &'static str> {
        match &self.cluster {
            Some(name) => Ok(name),
            None if self.peers.is_empty() => Ok(LOCAL_CLUSTER),
            None => Err(
                "--peers needs --cluster NAME or STARTER_CLUSTER; give each deployment a name of its own",
            ),
        }
    }

    pub fn uses_tls(&self) -> bool {
        cfg_select! {
            feature = "tls" => self.tls.is_some(),
            _ => false,
        }
    }

    /// Returns the id of the peer at `host`. The peer's address may add a domain to that name.
    pub fn id_at(&self, host: &str) -> Result<u32, String> {
        let wanted = host.to_ascii_lowercase();
        let mut exact = Vec::new();
        let mut with_domain = Vec::new();
        for (id, address) in self.peers() {
            let (listed, _port) = address.rsplit_once(':').unwrap_or_default();
            let listed = listed.trim_matches(['[', ']']).to_ascii_lowercase();
            if listed == wanted {
                exact.push(id);
            } else if listed.starts_with(&format!("{wanted}.")) {
                with_domain.push(id);
            }
        }

        let ids = if exact.is_empty() { with_domain } else { exact };
        match ids[..] {
            [id] => Ok(id),
            _ => Err(format!(
                "--peers lists {} peers at the host {host:?}; correct the list, or use --id",
                ids.len()
            )),
        }
    }
}

/// The options of peers.
#[derive(clap::Args)]
pub struct ServeOptions {
    /// Run only the peer with this id [default: all peers]
    #[arg(long, group = "peer", requires = "dir")]
    pub id: Option<u32>,

    /// Run only the peer that --peers lists at this host; the domain may be left out
    #[arg(long, group = "peer", requires = "dir", value_name = "NAME")]
    pub host: Option<String>,

    /// At a later start, do not wait for another peer; can serve an outdated file
    #[arg(long)]
    pub start_alone: bool,

    /// Listen on this address instead of the peer's address in --peers
    #[arg(long, requires = "peer", value_name = "HOST:PORT")]
    pub listen: Option<String>,

    /// Serve other hosts without TLS, so that every caller can read, write and change the members;
    /// has no effect with --tls
    #[arg(long, env = "STARTER_INSECURE", value_parser = BoolishValueParser::new())]
    pub insecure: bool,

    /// Serve gRPC health checks on this address, without TLS
    #[arg(long, requires = "peer", value_name = "HOST:PORT")]
    pub health: Option<String>,

    /// Replace the stored cluster name with that of --cluster
    #[arg(long)]
    pub rename_cluster: bool,

    /// Directory for the peers' state; --id and --host need it [default: state]
    #[arg(long)]
    dir: Option<PathBuf>,

    /// Serve Prometheus metrics at /metrics on this address
    #[cfg(feature = "metrics")]
    #[arg(long, value_name = "HOST:PORT")]
    pub metrics: Option<String>,
}

impl ServeOptions {
    pub fn runs_all_peers(&self) -> bool {
        self.id.is_none() && self.host.is_none()
    }

    pub fn dir(&self) -> &Path {
        self.dir.as_deref().unwrap_or(Path::new("state"))
    }
}

#[derive(Subcommand)]
pub enum Command {
    /// Run peers until the process is interrupted
    Serve(ServeOptions),
    /// Print the value
    Read,
    /// Replace the value
    Write { value: String },
    /// Ask all members for their state, and exit with 1 if there is a problem
    Status {
        /// Also print each peer's version, latencies, queues and last errors
        #[arg(long)]
        verbose: bool,
    },
    /// Print the members, or change them
    Members {
        #[command(subcommand)]
        change: Option<Change>,
    },
    /// Prepare the files of a backup for a start, at the addresses in --peers if that is given;
    /// this changes them, so run it on a copy of the backup
    Restore(RestoreOptions),
}

/// An operator's command. If it fails or is killed, repeat it.
#[derive(Subcommand)]
pub enum Change {
    /// Found the cluster, once all peers in --peers run; never let a supervisor run this
    Init,
    /// Add a running peer, and copy the value to it
    Add {
        /// The peer [default address: that in the view, or else in --peers]
        #[arg(value_name = "ID[=ADDRESS]")]
        peer: Target,
    },
    /// Remove a member, which you can then stop
    Remove { id: u32 },
    /// Admit a member that runs on a new disk or at a new address, and copy the value to it
    Replace {
        /// The member [default address: that in the view, or else in --peers]
        #[arg(value_name = "ID[=ADDRESS]")]
        peer: Target,
    },
    /// Copy the value to a member that has been down
    Repair { id: u32 },
}

/// The peer that a command names.
#[derive(Clone)]
pub struct Target {
    pub id: u32,
    pub address: Option<String>,
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(id @ 1..) = text.parse() {
            return Ok(Self { id, address: None });
        }

        let peer: Peer = text.parse()?;
        Ok(Self {
            id: peer.id,
            address: Some(peer.address),
        })
    }
}

/// The options of a restore.
#[derive(clap::Args)]
pub struct RestoreOptions {
    /// The files of a majority of the members; before `members init`, those of all peers
    #[arg(value_name = "FILE", required = true)]
    pub files: Vec<PathBuf>,

    /// Make a cluster of the given files although they are no majority; this loses the writes that
    /// only the others had
    #[arg(long)]
    pub accept_lost_writes: bool,

    /// Restore files from before `members init` without that of this removed or lost peer, which
    /// must never start again
    #[arg(long, value_name = "ID")]
    pub without: Vec<u32>,

    /// Accept copies that were made at different times; this can lose writes, even later ones
    #[arg(long)]
    pub accept_outdated: bool,

    /// Accept the files of running or killed peers; safe if all were down together
    #[arg(long)]
    pub accept_unclosed: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_must_name_exactly_one_peer() {
        let peers = "--peers=1=a:1,2=a.x:1,3=b-1.x:1,4=b-10.x:1,5=c.x:1,6=c.y:1,7=[::1]:1";
        let options = Arguments::parse_from(["starter", "read", peers]).options;

        for (host, id) in [("a", 1), ("a.x", 2), ("B-1", 3), ("c.y", 6), ("::1", 7)] {
            assert_eq!(options.id_at(host), Ok(id), "{host}");
        }
        for host in ["", "b", "c", "x"] {
            assert!(options.id_at(host).is_err(), "{host}");
        }
    }
}
