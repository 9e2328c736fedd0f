//! The command that runs one member, or all of them in one process.

use std::future::pending;
use std::path::Path;
use std::sync::Arc;

use clap::builder::{BoolishValueParser, TypedValueParser};
use futures::FutureExt;
use futures::future::join_all;
use gorums_members::Member;
use tokio::sync::SetOnce;

use super::commands::{Change, FirstStart, Serve};
use super::process::Process;
use super::{Failure, host, members, output};
use crate::service::Parts;
use crate::variables::Variables;
use crate::{Error, MemberOptions, RunningService, Settings, Stage, member};

const DEFAULT_DIR: &str = "state";

/// Runs the members until the process is interrupted or a member fails.
pub(super) async fn run(
    service: &Parts,
    settings: Settings,
    flags: &Serve,
    first_start: FirstStart,
    process: &Process,
) -> Result<(), Failure> {
    let stop = process.stop_signal()?;
    let all_options = member_options(&settings, flags, first_start)?;

    let mut service = service.clone();
    service.announce.get_or_insert(Arc::new(announce));
    #[cfg(feature = "metrics")]
    if let Some(address) = &flags.metrics {
        let bound = super::metrics::serve(&mut service, address).await;
        let bound = bound.map_err(|error| format!("cannot serve metrics on {address}: {error}"))?;
        output::warn(format_args!("metrics on http://{bound}/metrics"));
    }

    let mut members = Vec::new();
    for options in &all_options {
        members.push(member::start(&service, &settings, options, &process.files).await?);
    }

    // A single member cannot tell a new cluster from one that has lost its disks.
    let may_found = service.has_views() && flags.id.is_none() && flags.host.is_none();
    let founders = members.iter().filter_map(|running| running.member.clone());
    let founders: Vec<Member> = founders.collect();
    let found = async {
        if may_found {
            found_if_new(&founders, &settings).await?;
        }
        Ok(())
    };
    run_all(members, found, stop).await
}

/// Returns the options of each member that the flags select.
fn member_options(
    settings: &Settings,
    flags: &Serve,
    first_start: FirstStart,
) -> Result<Vec<MemberOptions>, Failure> {
    let dir = flags.dir.as_deref().unwrap_or(Path::new(DEFAULT_DIR));
    let insecure = flags.insecure || has_insecure_variable(&settings.variables)?;

    let ids = match (flags.id, &flags.host) {
        (Some(id), _) => vec![id],
        (None, Some(host)) => {
            let id = host::id_at(&settings.peers, host)?;
            host::check_directory(dir, id)?;
            vec![id]
        }
        (None, None) => settings.ids(),
    };

    let options = ids.into_iter().map(|id| MemberOptions {
        id,
        dir: dir.to_owned(),
        listen: flags.listen.clone(),
        insecure,
        health: flags.health.clone(),
        rename_cluster: flags.rename_cluster,
        start_alone: flags.start_alone,
        found_alone: first_start.found_alone,
        new: first_start.new,
    });
    Ok(options.collect())
}

fn has_insecure_variable(variables: &Variables) -> Result<bool, Error> {
    let Some(value) = variables.get("INSECURE")? else {
        return Ok(false);
    };

    let parsed = BoolishValueParser::new().parse(&clap::Command::default(), None, value);
    parsed.map_err(|_| variables.invalid("INSECURE", "set it to 1 or 0"))
}

fn announce(id: u32, address: &str, stage: Stage) {
    match stage {
        Stage::Listening => output::warn(format_args!("peer {id} listens on {address}")),
        Stage::Serving => output::inform(format_args!("peer {id} serves")),
        // The warning `member_unlisted` has the reason and the remedy.
        Stage::Unlisted => {}
    }
}

/// Runs `init` if none of the `founders` has a view.
async fn found_if_new(founders: &[Member], settings: &Settings) -> Result<(), Failure> {
    let has_view = || founders.iter().any(|member| member.view().is_some());
    if has_view() {
        return Ok(());
    }

    match members::run(settings, Some(Change::Init)).await {
        Ok(view) => output::warn(format_args!("founded the cluster in {view}")),
        // `init` also fails if a member needs `replace`, and that command needs the members to run.
        Err(error) if has_view() => output::warn(error),
        Err(error) => return Err(format!("cannot found the cluster: {error}").into()),
    }
    Ok(())
}

/// Runs `members` until `stop` completes. They are not ready before `found` has succeeded.
///
/// A failure stops all members, instead of ending the process while they need it.
async fn run_all(
    members: Vec<RunningService>,
    found: impl Future<Output = Result<(), Failure>>,
    stop: impl Future<Output = ()>,
) -> Result<(), Failure> {
    let is_founded = SetOnce::new();
    let first_failure = SetOnce::<Failure>::new();

    let found = async {
        match found.await {
            Ok(()) => _ = is_founded.set(()),
            Err(error) => _ = first_failure.set(error),
        }
        pending::<!>().await
    };
    let stop = async {
        tokio::select! {
            () = stop => {}
            _ = first_failure.wait() => {}
            never = found => never,
        }
    };
    let stop = stop.shared();

    let runs = members.into_iter().map(async |member| {
        let founded = is_founded.wait().map(drop);
        if let Err(error) = member.run_between(founded, stop.clone()).await {
            let _ = first_failure.set(error.into());
        }
    });
    join_all(runs).await;

    drop(stop);
    first_failure.into_inner().map_or(Ok(()), Err)
}
