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
    let operator = Operator::new(members.clone()).on_progress(progress::show(output::warn));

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

/// Returns the members whose certificates an operator may have, the best first. The members admit
/// only those of their view, and the leaving member's cannot finish its command.
async fn signers(settings: &Settings, change: &Change) -> Result<Vec<u32>, Failure> {
    let listed = settings.ids();
    let leaving = match change {
        Change::Init => return Ok(listed),
        _ if settings.tls.is_none() => return Ok(listed),
        Change::Remove { id } => Some(*id),
        Change::Replace { member } => Some(member.id),
        Change::Add { .. } | Change::Repair { .. } => None,
    };

    let view = settings.operator_views(&listed).await?.view().await?;
    let members = view.members().map(|(id, _)| id.get());
    let staying = members.filter(|id| Some(*id) != leaving);
    Ok(staying.chain(listed).collect())
}
