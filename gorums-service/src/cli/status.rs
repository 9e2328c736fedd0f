//! The command that asks the members for their state.

use std::process::ExitCode;
use std::time::Duration;

use gorums_members::{ViewError, Views};
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::{Configuration, Manager};

use super::commands::Status;
use super::{Failure, output};
use crate::settings::Role;
use crate::{Error, Settings};

/// The default time that each member gets to answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks each member of the view which others it reaches. Without a view, asks the peers.
pub(super) async fn with_views(settings: &Settings, flags: Status) -> Result<ExitCode, Failure> {
    let (manager, views) = connect(settings).await?;

    // The status matters most when no majority answers, so an unconfirmed view is good enough.
    let members = match views.view().await {
        Ok(view) | Err(ViewError::NoMajority { view, .. }) => views.nodes_of(&view)?,
        Err(_) => manager.configuration(),
    };
    report(settings, &members, flags).await
}

/// Asks each of the peers which others it reaches.
pub(super) async fn without_views(settings: &Settings, flags: Status) -> Result<ExitCode, Failure> {
    let manager = settings.connect().await?;
    report(settings, &manager.configuration(), flags).await
}

/// Returns the manager and the client of a command that only asks a question.
pub(super) async fn connect(settings: &Settings) -> Result<(Manager, Views<()>), Error> {
    let timeout = settings.timeout.unwrap_or(TIMEOUT);
    let manager = settings.connect_as(Role::Client, Some(timeout)).await?;
    Ok((manager.clone(), Views::new(manager, |_, _| ())))
}

async fn report(
    settings: &Settings,
    members: &Configuration,
    flags: Status,
) -> Result<ExitCode, Failure> {
    let status = ClusterStatus::query(members, settings.timeout.unwrap_or(TIMEOUT)).await;

    let text = if flags.verbose {
        format!("{status:#}")
    } else {
        format!("{status}")
    };
    output::print(text.trim_suffix('\n'))?;

    if status.is_healthy() {
        Ok(ExitCode::SUCCESS)
    } else {
        Ok(ExitCode::FAILURE)
    }
}
