//! The command-line interface.

use std::cell::RefCell;
use std::error::Error;
use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use gorums_openraft::Encoding;
use gorums_runtime::errors::NodeError;
use gorums_runtime::server::Groups;
use gorums_runtime::{CallOptions, Manager};
use harness::cluster::Cluster;
use harness::member::attentive;
use harness::peer;
use harness::prompt::{self, Answering, Called, CommandError};
use openraft_kv::proto::store::store_gorums::{StoreConfiguration, StoreNode};
use openraft_kv::proto::store::{Key, Pair};
use tokio::runtime::Runtime;

/// openraft's key-value store on node streams.
///
/// Starts in-memory members on free ports. Reads commands from the terminal, or a script from
/// standard input, and sends each to a random member; `help` lists the commands. The exit code is 1
/// if a command in a script failed.
#[derive(Debug, Parser)]
#[command(name = "openraft-kv", version)]
struct Args {
    /// Number of members
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=64))]
    members: u32,
}

const GROUP: u64 = 1;

/// The commands and their help texts.
const COMMANDS: [(&str, &str); 3] = [
    ("get KEY", "print the value of a key"),
    (
        "put KEY VALUE",
        "set a key; quote arguments that contain spaces",
    ),
    ("help", "print this list"),
];

fn main() -> Result<ExitCode, Box<dyn Error + Send + Sync>> {
    let args = Args::parse();
    let runtime = Runtime::new()?;
    let (_cluster, manager) = runtime.block_on(start(args.members))?;
    let options = CallOptions::inherit()
        .group(GROUP)
        .with_timeout(Duration::from_secs(5));
    let store = StoreConfiguration::new(manager.configuration()).with_options(options);
    let members: Vec<StoreNode> = store.nodes().collect();
    let called = Called::new(&manager, "member");
    let welcome = format!("{} members", args.members);
    let exit = prompt::run(
        &runtime,
        &called,
        &welcome,
        &COMMANDS,
        async |words, out| {
            let member = &members[fastrand::usize(..members.len())];
            answer(member, words, out).await
        },
    )?;
    Ok(exit)
}

async fn start(members: u32) -> Result<(Cluster, Manager), Box<dyn Error + Send + Sync>> {
    let processes = RefCell::new(Vec::new());
    let cluster = Cluster::start(members, |system, _| {
        let groups = Groups::new();
        let services = openraft_kv::services(&groups);
        processes.borrow_mut().push((system.clone(), groups));
        Ok::<_, !>(services)
    });
    let cluster = cluster.await?;
    for (system, groups) in processes.into_inner() {
        groups.insert(
            GROUP,
            openraft_kv::found(&system, GROUP, Encoding::MessagePack).await?,
        );
    }
    let manager = attentive(peer::manager(cluster.peers(), Cluster::NAME)).keep_connected();
    let manager = manager.connect_lazy().await?;
    Ok((cluster, manager))
}

/// An error from a prompt command.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Command(#[from] CommandError),
    #[error(transparent)]
    Member(#[from] NodeError),
    #[error(transparent)]
    Output(#[from] io::Error),
}

impl prompt::Failure for Failure {
    fn answering(&self, _: &Called) -> Option<Answering> {
        // The contacted member itself reports a missing majority.
        None
    }
}

async fn answer(member: &StoreNode, words: &[&str], out: &mut impl Write) -> Result<(), Failure> {
    match *words {
        ["get", key] => {
            let key = key.to_owned();
            match member.get(Key { key }).await?.value {
                Some(value) => writeln!(out, "{value}")?,
                None => writeln!(out, "it has no value")?,
            }
        }
        ["put", key, value] => {
            let (key, value) = (key.to_owned(), value.to_owned());
            member.put(Pair { key, value }).await?;
        }
        ["help"] => prompt::help(&COMMANDS, out)?,
        _ => return Err(CommandError::of(words, &COMMANDS).into()),
    }
    Ok(())
}
