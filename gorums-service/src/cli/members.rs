//! The command that shows and changes the members.

use gorums_members::{Operator, View};

use super::commands::Change;
use super::{Failure, output, progress, status};
use crate::Settings;

/// Makes the change, if there is one, and returns the current view.
pub(super) async fn run(settings: &Settings, change: Option<Change>) -> Result<View, Failure> {
    let Some(change) = change else {
        // Any client may ask for the view.
        let (_, members) = status::connect(settings).await?;
        return Ok(members.view().await?);
    };

    let signers = signers(settings, &change).await?;
    let members = settings.operator_views(&signers).await?;
    let show = progress::show(output::warn);
    let operator = Operator::new(members.clone())
        .on_progress(move |copy| show(copy.to_string(), copy.copied_keys == copy.total_keys));

    // A mistyped id must not pass for a removal. The command still settles an earlier attempt.
    if let Change::Remove { id } = change {
        let view = members.view().await?;
        if view.members().all(|(member, _)| member.get() != id) {
            output::warn(format_args!("there was no member {id} in {view}"));
        }
    }

    let view = match change {
        Change::Init => operator.init().await?,
        Change::Add { member } => operator.add(member.id, member.address.as_deref()).await?,
        Change::Remove { id } => operator.remove(id).await?,
        Change::Replace { member } => {
            operator
                .replace(member.id, member.address.as_deref())
                .await?
        }
        Change::Repair { id } => operator.repair(id).await?,
    };
    Ok(view)
}

/// Returns the members whose certificates the operator of `change` may have, the best first.
async fn signers(settings: &Settings, change: &Change) -> Result<Vec<u32>, Failure> {
    let leaving = match change {
        Change::Init => return Ok(settings.ids()),
        Change::Remove { id } => Some(*id),
        Change::Replace { member } => Some(member.id),
        Change::Add { .. } | Change::Repair { .. } => None,
    };
    settings
        .signers(leaving)
        .await
        .map_err(|error| error as Failure)
}
