//! The `serve` subcommand: one member with its state on disk.

use std::fs::DirBuilder;
use std::future::pending;
use std::io;
use std::path::{Path, PathBuf};

use gorums_members::Member;
use gorums_runtime::System;
use gorums_runtime::errors::SystemError;
use gorums_runtime::server::Router;
use gorums_store::{Disk, Owner, Store, StoreError};
use tracing_subscriber::filter::{LevelFilter, filter_fn};
use tracing_subscriber::prelude::*;

use crate::member::builder;
use crate::output;
use crate::peer::{self, Peer, PeerList};

/// The arguments of `serve`.
#[derive(Debug, clap::Args)]
// The subcommand that flattens this has a group of the same name.
#[group(skip)]
pub(crate) struct Serve {
    /// This member's id, at least 1
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u32).range(1..))]
    id: u32,

    /// Comma-separated ids and addresses of all members, including this one; a member serves once
    /// it has reached others, so start them together
    #[arg(long, value_name = "ID=HOST:PORT,...", required = true)]
    peers: Vec<PeerList>,

    /// Name of the deployment; the member refuses processes without this name
    #[arg(long, value_name = "NAME")]
    cluster: String,

    /// Directory for this member's state; created if it does not exist
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,

    /// Listen on this address instead of the member's address in --peers
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,

    /// At a later start, do not wait for another member; can serve an outdated file
    #[arg(long)]
    start_alone: bool,

    /// Replace the stored cluster name with that of --cluster
    #[arg(long)]
    rename_cluster: bool,
}

/// The arguments of `serve` for a new file. With views, a new file needs neither.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct FirstStart {
    /// At the first start, do not wait for the other members; loses data if this member's file was
    /// lost
    #[arg(long)]
    found_alone: bool,

    /// Start empty although other members remember this id; can lose data if a quorum ever included
    /// this member
    #[arg(long)]
    new: bool,
}

/// A replica that has loaded its state.
#[derive(Debug)]
pub struct Loaded {
    /// The replica's services.
    pub router: Router,
    /// Whether the state shows that this member is the only voter. It then waits for no other.
    pub is_only_voter: bool,
    /// The guard of the services, if the replica has views.
    pub member: Option<Member>,
}

impl<S: Into<Router>> From<S> for Loaded {
    fn from(services: S) -> Self {
        Self {
            router: services.into(),
            is_only_voter: false,
            member: None,
        }
    }
}

/// The properties of a protocol that the store needs.
#[derive(Clone, Copy, Debug)]
pub struct Protocol {
    /// The protocol's name, which is stored in each file.
    pub name: &'static str,
    /// Whether quorums depend on the initial members. If so, the first `--peers` list is stored,
    /// and later lists only update addresses.
    pub has_founders: bool,
    /// Instructions for replacing a member that has lost its state.
    pub replacement: &'static str,
}

/// The way in which a member entered its system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The member is one of the initial members.
    Founder,
    /// The member joined later, or the protocol has no founders.
    Joiner,
}

/// An error that stops a member.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The directory cannot be created.
    #[error("cannot create the directory {}: {source}", path.display())]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The state on disk cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The replica rejected the stored state.
    #[error("cannot load the state in {}: {reason}; check that no other program uses this directory", path.display())]
    State {
        /// The file.
        path: PathBuf,
        /// The replica's error message.
        reason: String,
    },
    /// The member cannot listen or serve.
    #[error(transparent)]
    System(#[from] SystemError),
    /// The signal handlers cannot be installed.
    #[error("cannot install signal handlers: {0}")]
    Signals(io::Error),
}

impl Serve {
    pub(crate) fn peers(&self) -> Vec<Peer> {
        self.peers.iter().cloned().flatten().collect()
    }

    /// Serves until `stop` completes or the member fails. `load` restores the member's replica.
    pub(crate) async fn run<S: Into<Loaded>, E: std::fmt::Display>(
        self,
        protocol: Protocol,
        first_start: FirstStart,
        stop: impl Future<Output = ()>,
        load: impl FnOnce(&System, Disk, Origin) -> Result<S, E>,
    ) -> Result<(), ServeError> {
        log_warnings();
        let path = self.dir.join(format!("{}.redb", self.id));
        let store = self.open(&path, protocol, first_start)?;
        let (system, origin) = self.bind(&store).await?;

        let replica = load(&system, store.disk(), origin).map_err(|reason| ServeError::State {
            path,
            reason: reason.to_string(),
        })?;
        let replica: Loaded = replica.into();
        if self.start_alone || replica.is_only_voter {
            store.start_alone();
        }

        let services = replica.router.add_replica(system.status_service());
        let member = store.serve(&system, services)?;
        let serving = async {
            member.ready().await?;
            let address = self.address(&system);
            if let Some(guard) = &replica.member {
                self.wait_until_listed(guard, &address).await;
            }

            output::inform(format_args!("member {} is serving on {address}", self.id));
            pending().await
        };
        tokio::select! {
            () = stop => {}
            error = member.failed() => return Err(error.into()),
            Err::<!, StoreError>(error) = serving => return Err(error.into()),
        }

        Ok(member.stop().await?)
    }

    /// Waits until `member` counts in quorums, and says so if it has to wait.
    async fn wait_until_listed(&self, member: &Member, address: &str) {
        tokio::select! {
            () = member.listed() => return,
            () = member.unlisted() => {}
        }

        let id = self.id;
        output::inform(format_args!(
            "member {id} listens on {address}, but does not count yet"
        ));
        member.listed().await;
    }

    /// Opens or creates the member's file, and applies the operator's requests.
    fn open(
        &self,
        path: &Path,
        protocol: Protocol,
        first_start: FirstStart,
    ) -> Result<Store, ServeError> {
        create_private_directory(&self.dir).map_err(|source| ServeError::Directory {
            path: self.dir.clone(),
            source,
        })?;

        let owner = Owner {
            system: protocol.name,
            member: self.id,
            founders: if protocol.has_founders {
                self.peers()
            } else {
                Vec::new()
            },
            replacement: protocol.replacement,
        };
        let store = Store::open(path, owner)?;

        if first_start.new {
            store.declare_new()?;
        }
        if first_start.found_alone {
            store.found_alone()?;
        }
        if self.rename_cluster {
            store.forget_cluster();
        }
        Ok(store)
    }

    /// Binds a system whose members are the stored founders, or else those of `--peers`.
    async fn bind(&self, store: &Store) -> Result<(System, Origin), SystemError> {
        let founders = store.founders();
        let (members, origin) = if founders.is_empty() {
            (self.peers(), Origin::Joiner)
        } else {
            (
                with_current_addresses(founders, &self.peers()),
                Origin::Founder,
            )
        };

        let members = members.into_iter().map(|peer| (peer.id, peer.address));
        let mut system = builder(self.id, members).cluster(&self.cluster);
        if let Some(address) = &self.listen {
            system = system.listen(address);
        }
        Ok((system.bind().await?, origin))
    }

    /// Returns the address that `system` has bound, or for a Unix socket the one in `--peers`.
    fn address(&self, system: &System) -> String {
        if let Some(bound) = system.address() {
            return bound.to_string();
        }

        let own = self.peers().into_iter().find(|peer| peer.id == self.id);
        own.map(|peer| peer.address).unwrap_or_default()
    }
}

/// Creates `dir` and its parents, if they are missing, so that only this user can enter them.
fn create_private_directory(dir: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(dir)
}

/// Updates the founders' addresses from the `--peers` list.
fn with_current_addresses(mut founders: Vec<Peer>, given: &[Peer]) -> Vec<Peer> {
    let ids = peer::ids(&founders);
    if ids != peer::ids(given) {
        output::warn(format_args!(
            "keeping the initial members {ids}: after the first start, --peers only updates their addresses"
        ));
    }
    for founder in &mut founders {
        if let Some(given) = given.iter().find(|peer| peer.id == founder.id) {
            *founder = given.clone();
        }
    }
    founders
}

/// Prints warnings, the recoveries from them and the creation of a file to standard error, unless
/// the program has its own subscriber.
fn log_warnings() {
    let filter = filter_fn(|event| {
        let name = event.name();
        *event.level() <= LevelFilter::WARN
            || name.ends_with("_recovered")
            || name == "file_created"
    });
    let printer = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        // Otherwise, logging panics if stderr is a full disk or a closed pipe.
        .log_internal_errors(false);
    let _ = tracing_subscriber::registry()
        .with(filter)
        .with(printer)
        .try_init();
}
