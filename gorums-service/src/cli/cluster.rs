//! The flags with which each command finds its cluster.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{StringValueParser, TypedValueParser};
use gorums_store::PeerList;

use crate::settings::Flags;

/// The global flags `--peers`, `--cluster`, `--tls` and `--timeout`. Add them to a program's
/// arguments with `#[command(flatten)]`, and give its own flags other names.
#[derive(Clone, Debug, Default, clap::Args)]
// Without this, clap would take the comment above as the description of the program.
#[command(about = None, long_about = None, next_help_heading = None)]
pub struct ClusterArgs {
    // clap shares the values of global arguments by id, so these ids must differ from a program's.
    /// Comma-separated ids and addresses of the members; needs --cluster [default: 1, 2 and 3 at the
    /// ports 4001 to 4003 of 127.0.0.1]
    #[arg(id = "gorums-peers", long = "peers", global = true, value_name = "ID=HOST:PORT,...", value_parser = PeersParser)]
    peers: Vec<PeerList>,

    /// Name of this deployment; members refuse processes without this name [default without --peers:
    /// local]
    #[arg(
        id = "gorums-cluster",
        long = "cluster",
        global = true,
        value_name = "NAME"
    )]
    cluster: Option<String>,

    /// Use TLS with the certificates in this directory
    #[arg(id = "gorums-tls", long = "tls", global = true, value_name = "DIR", hide = cfg!(not(feature = "tls")))]
    tls: Option<PathBuf>,

    /// Timeout of each call of a client or an operator, in milliseconds
    #[arg(id = "gorums-timeout", long = "timeout", global = true, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    timeout: Option<u64>,
}

impl ClusterArgs {
    /// Returns whether `--peers`, `--cluster` or `--tls` is given.
    pub fn names_cluster(&self) -> bool {
        !self.peers.is_empty() || self.cluster.is_some() || self.tls.is_some()
    }

    pub(super) fn flags(&self) -> Flags {
        Flags {
            peers: self.peers.iter().cloned().flatten().collect(),
            cluster: self.cluster.clone(),
            tls: self.tls.clone(),
        }
    }

    pub(super) fn timeout(&self) -> Option<Duration> {
        self.timeout.map(Duration::from_millis)
    }
}

/// Parses a list of peers. After `--peers 1=a:1,2=b:1, 3=c:1`, the shell passes the last entry as an
/// argument of its own. So the parser refuses a trailing comma if the command could take that entry
/// as a value.
#[derive(Clone)]
struct PeersParser;

impl TypedValueParser for PeersParser {
    type Value = PeerList;

    fn parse_ref(
        &self,
        command: &clap::Command,
        flag: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<PeerList, clap::Error> {
        let takes_value = command.get_positionals().next().is_some();
        let parse = move |list: String| {
            if takes_value && list.trim_end().ends_with(',') {
                return Err(
                    "the list ends in a comma, so its next entry could pass for this \
                     command's value; remove the comma, or the space after it"
                        .to_owned(),
                );
            }
            list.parse()
        };

        let parser = StringValueParser::new().try_map(parse);
        parser.parse_ref(command, flag, value)
    }
}
