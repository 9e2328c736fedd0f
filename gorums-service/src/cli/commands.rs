//! The commands and their flags.

use std::path::PathBuf;
use std::str::FromStr;

use clap::{ArgMatches, FromArgMatches};
use gorums_store::{Peer, RestoreOptions};

/// Defines a set of subcommands whose arguments are private.
macro_rules! opaque_subcommands {
    ($(#[$attribute:meta])* $name:ident($inner:ty)) => {
        $(#[$attribute])*
        #[derive(Clone, Debug)]
        pub struct $name {
            pub(super) subcommand: $inner,
        }

        impl FromArgMatches for $name {
            fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
                let subcommand = <$inner>::from_arg_matches(matches)?;
                Ok(Self { subcommand })
            }

            fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
                self.subcommand.update_from_arg_matches(matches)
            }
        }

        impl clap::Subcommand for $name {
            fn augment_subcommands(command: clap::Command) -> clap::Command {
                <$inner>::augment_subcommands(command)
            }

            fn augment_subcommands_for_update(command: clap::Command) -> clap::Command {
                <$inner>::augment_subcommands_for_update(command)
            }

            fn has_subcommand(name: &str) -> bool {
                <$inner>::has_subcommand(name)
            }
        }
    };
}

opaque_subcommands! {
    /// The commands `serve`, `status`, `members`, `backup` and `restore`. Add them to a program's subcommands
    /// with `#[command(flatten)]`.
    Command(Subcommand)
}

opaque_subcommands! {
    /// The commands `serve`, `status`, `backup` and `restore` of a service
    /// [without views](crate::Service::without_views). Add them to a program's subcommands with
    /// `#[command(flatten)]`.
    CommandWithoutViews(SubcommandWithoutViews)
}

// clap shows the doc comments below as help. It would show that of a type as the description of the
// command that includes the type, so the types have none.

#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Subcommand {
    /// Run one member, or all of them, until the process is interrupted
    ///
    /// A single member with a new file counts only after `members init`, `members add` or `members
    /// replace`. Give a founder the list of all founders, and a later member a list of itself and
    /// some members.
    Serve(Serve),
    /// Ask all members for their state, and exit with 1 if there is a problem
    Status(Status),
    /// Print the members, or change them while the clients keep running
    ///
    /// Each command prints the resulting view. If a command fails or is killed, repeat it.
    Members {
        #[command(subcommand)]
        change: Option<Change>,
    },
    /// Copy the files of a majority while the members serve, and verify the copies
    Backup {
        /// A new or empty directory on this machine
        dir: PathBuf,
    },
    /// Prepare the files of a majority for a start, at the addresses in --peers if that is given
    ///
    /// This changes the files, so run it on a copy of the backup. Before `members init`, it needs the
    /// files of all members. docs/backup.md in gorums-rs has the whole procedure.
    Restore {
        #[command(flatten)]
        restore: Restore,

        /// Make a cluster of the given files although they are no majority; this loses the writes
        /// that only the others had
        #[arg(long)]
        accept_lost_writes: bool,
    },
}

#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum SubcommandWithoutViews {
    /// Run one member, or all of them, until the process is interrupted
    ///
    /// A member serves once it has reached others, so start them together.
    Serve {
        #[command(flatten)]
        serve: Serve,

        #[command(flatten)]
        first_start: FirstStart,
    },
    /// Ask the members in --peers for their state, and exit with 1 if there is a problem
    Status(Status),
    /// Copy the files of all members in --peers while they serve, and verify the copies
    Backup {
        /// A new or empty directory on this machine
        dir: PathBuf,

        /// Leave out this removed or lost member; `restore` then needs the same flag
        #[arg(long, value_name = "ID")]
        without: Vec<u32>,
    },
    /// Verify the files of all members, and make them accept each other
    ///
    /// This changes the files, so run it on a copy of the backup. docs/backup.md in gorums-rs has
    /// the whole procedure.
    Restore(Restore),
}

#[derive(Clone, Debug, clap::Args)]
// A subcommand that flattens this has a group of the same name.
#[group(skip)]
pub(super) struct Serve {
    /// Run only the member with this id [default: all in --peers]
    #[arg(long, group = "member", requires = "dir", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) id: Option<u32>,

    /// Run only the member that --peers lists at this host; the domain may be left out
    #[arg(long, group = "member", requires = "dir", value_name = "NAME")]
    pub(super) host: Option<String>,

    /// Directory for the members' files; --id and --host need it [default: state]
    #[arg(long)]
    pub(super) dir: Option<PathBuf>,

    /// Listen on this address instead of the member's address in --peers
    #[arg(long, requires = "member", value_name = "HOST:PORT")]
    pub(super) listen: Option<String>,

    /// Serve other hosts without TLS, so that every caller can read, write and change the members;
    /// has no effect with --tls
    #[arg(long)]
    pub(super) insecure: bool,

    /// Serve gRPC health checks on this address, without TLS
    #[arg(long, requires = "member", value_name = "HOST:PORT")]
    pub(super) health: Option<String>,

    /// Serve Prometheus metrics at /metrics on this address
    #[cfg(feature = "metrics")]
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) metrics: Option<String>,

    /// At a later start, do not wait for another member; can serve an outdated file
    #[arg(long)]
    pub(super) start_alone: bool,

    /// Replace the stored cluster name with that of --cluster
    #[arg(long)]
    pub(super) rename_cluster: bool,
}

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(super) struct FirstStart {
    /// At the first start, do not wait for the other members; loses data if this member's file was
    /// lost
    #[arg(long, requires = "member")]
    pub(super) found_alone: bool,

    /// Start empty although other members remember this id; can lose data if a quorum ever included
    /// this member
    #[arg(long, requires = "member")]
    pub(super) new: bool,
}

#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct Status {
    /// Also print each member's version, latencies, queues and last errors
    #[arg(long)]
    pub(super) verbose: bool,
}

#[derive(Clone, Debug, clap::Subcommand)]
pub(super) enum Change {
    /// Found the cluster, once all members in --peers run
    ///
    /// Never let a supervisor run this: after the loss of all disks, it founds an empty cluster.
    Init,
    /// Add a running member, and copy the data to it
    Add {
        /// The member [default address: that in the view, or else in --peers]
        #[arg(value_name = "ID[=ADDRESS]")]
        member: Target,
    },
    /// Remove a member, which you can then stop
    Remove {
        /// The member's id
        #[arg(value_parser = clap::value_parser!(u32).range(1..))]
        id: u32,
    },
    /// Admit a member that runs on a new disk or at a new address, and copy the data to it
    Replace {
        /// The member [default address: that in the view, or else in --peers]
        #[arg(value_name = "ID[=ADDRESS]")]
        member: Target,
    },
    /// Copy the data to a member that has been down
    Repair {
        /// The member's id
        #[arg(value_parser = clap::value_parser!(u32).range(1..))]
        id: u32,
    },
}

/// A member as an operator names it: `ID` or `ID=ADDRESS`.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) id: u32,
    pub(super) address: Option<String>,
}

impl FromStr for Target {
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

#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub(super) struct Restore {
    /// The members' files
    #[arg(value_name = "FILE", required = true)]
    pub(super) files: Vec<PathBuf>,

    /// Restore files that have no view without that of this removed or lost member, which must never
    /// start again
    #[arg(long, value_name = "ID")]
    without: Vec<u32>,

    /// Accept copies that were made at different times; this can lose writes, even later ones
    #[arg(long)]
    accept_outdated: bool,

    /// Accept the files of running or killed members; safe if all were down together
    #[arg(long)]
    accept_unclosed: bool,
}

impl Restore {
    pub(super) fn options(&self) -> RestoreOptions {
        RestoreOptions {
            without: self.without.clone(),
            accept_outdated: self.accept_outdated,
            accept_unclosed: self.accept_unclosed,
        }
    }
}
