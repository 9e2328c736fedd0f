//! The `members` subcommand: shows or changes the view.

use std::io::{self, Write};
use std::str::FromStr;

use clap::Subcommand;
use clap::error::ErrorKind;
use gorums_members::{ChangeError, Operator, View};
use gorums_runtime::Manager;

use super::{Example, progress};
use crate::output;
use crate::peer::{Peer, PeerList};

/// The arguments of `members`.
#[derive(Debug, clap::Args)]
pub(super) struct Members {
    /// Comma-separated ids and addresses of some replicas, or of all founders for `init`; required
    #[arg(long, value_name = "ID=HOST:PORT,...", global = true)]
    peers: Vec<PeerList>,

    /// Name of the deployment, as the replicas have it; required
    #[arg(long, value_name = "NAME", global = true)]
    cluster: Option<String>,

    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Make the first view from --peers, once all founders run
    ///
    /// Never let a supervisor run this: after the loss of all disks, it founds an empty cluster.
    Init,
    /// Add a running replica, and copy the data to it
    Add {
        /// The replica; its address defaults to the view's, and then to that in --peers
        #[arg(value_name = "ID[=ADDRESS]")]
        member: Named,
    },
    /// Remove a member; stop it afterwards
    Remove {
        /// The member's id
        #[arg(value_parser = clap::value_parser!(u32).range(1..))]
        id: u32,
    },
    /// Replace a member that runs on a new disk or at a new address, and copy the data to it
    Replace {
        /// The member; its address defaults to the view's, and then to that in --peers
        #[arg(value_name = "ID[=ADDRESS]")]
        member: Named,
    },
    /// Copy the data to a member that has been down
    Repair {
        /// The member's id
        #[arg(value_parser = clap::value_parser!(u32).range(1..))]
        id: u32,
    },
}

impl Members {
    /// Returns the seeds and the cluster's name.
    ///
    /// Both flags are global, so that they may precede or follow the command. clap cannot require
    /// a global flag.
    pub(super) fn target(&self) -> Result<(Vec<Peer>, &str), clap::Error> {
        match &self.cluster {
            Some(cluster) if !self.peers.is_empty() => {
                Ok((self.peers.iter().cloned().flatten().collect(), cluster))
            }
            _ => Err(clap::Error::raw(
                ErrorKind::MissingRequiredArgument,
                "`members` needs --peers <ID=HOST:PORT,...> and --cluster <NAME>\n",
            )),
        }
    }

    /// Runs the command, and returns the resulting view.
    pub(super) async fn run<E: Example>(&self, manager: &Manager) -> Result<View, ChangeError> {
        let replicas = E::connect(manager.clone());
        let operator = Operator::new(replicas.clone()).on_progress(progress::show(output::warn));

        match &self.command {
            None => Ok(replicas.view().await?),
            Some(Command::Init) => operator.init().await,
            Some(Command::Add { member }) => {
                operator.add(member.id, member.address.as_deref()).await
            }
            Some(Command::Remove { id }) => {
                // A mistyped id must not pass for a removal.
                let view = replicas.view().await?;
                if view.members().all(|(member, _)| member.get() != *id) {
                    let _ = writeln!(io::stderr(), "there was no member {id} in {view}");
                }
                operator.remove(*id).await
            }
            Some(Command::Replace { member }) => {
                operator.replace(member.id, member.address.as_deref()).await
            }
            Some(Command::Repair { id }) => operator.repair(*id).await,
        }
    }
}

/// A member as an operator names it: `ID` or `ID=ADDRESS`.
#[derive(Clone, Debug)]
struct Named {
    id: u32,
    address: Option<String>,
}

impl FromStr for Named {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.contains('=') {
            let peer: Peer = text.parse()?;
            return Ok(Self {
                id: peer.id,
                address: Some(peer.address),
            });
        }

        match text.parse() {
            Ok(id @ 1..) => Ok(Self { id, address: None }),
            _ => Err("expected ID or ID=HOST:PORT, with an id of at least 1".to_owned()),
        }
    }
}
