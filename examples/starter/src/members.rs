//! The commands that show and change the members.

use std::error::Error;
use std::io::{self, Write};
use std::time::Duration;

use gorums_members::{Operator, View};

use crate::options::{Change, Options};
use crate::{client, connect};

/// The timeout of each step of a command. A step waits for a restarted peer's check of its file.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the current view. Any client may ask for it.
pub async fn view(options: &Options) -> Result<View, Box<dyn Error>> {
    let manager = connect::as_client(options, client::TIMEOUT).await?;
    Ok(client::register(manager).view().await?)
}

/// Runs an operator's command, and returns the resulting view.
pub async fn change(change: Change, options: &Options) -> Result<View, Box<dyn Error>> {
    let signers = signers(&change, options).await?;
    let manager = connect::as_operator(options, &signers, STEP_TIMEOUT).await?;
    let register = client::register(manager);
    let operator = Operator::new(register.clone());

    // A mistyped id must not pass for a removal. The command still settles an earlier attempt.
    if let Change::Remove { id } = change {
        let view = register.view().await?;
        if view.members().all(|(member, _)| member.get() != id) {
            let _ = writeln!(io::stderr(), "there was no member {id} in {view}");
        }
    }

    let view = match change {
        Change::Init => operator.init().await?,
        Change::Add { peer } => operator.add(peer.id, peer.address.as_deref()).await?,
        Change::Remove { id } => operator.remove(id).await?,
        Change::Replace { peer } => operator.replace(peer.id, peer.address.as_deref()).await?,
        Change::Repair { id } => operator.repair(id).await?,
    };
    Ok(view)
}

/// Returns the peers whose certificates an operator may have, the best first. The members admit only
/// those of their view, and the leaving member's cannot finish its command.
async fn signers(change: &Change, options: &Options) -> Result<Vec<u32>, Box<dyn Error>> {
    let listed: Vec<u32> = options.peers().into_iter().map(|(id, _)| id).collect();
    let leaving = match change {
        Change::Init => return Ok(listed),
        _ if !options.uses_tls() => return Ok(listed),
        Change::Remove { id } => Some(*id),
        Change::Replace { peer } => Some(peer.id),
        Change::Add { .. } | Change::Repair { .. } => None,
    };

    let manager = connect::as_operator(options, &listed, STEP_TIMEOUT).await?;
    let view = client::register(manager).view().await?;
    let members = view.members().map(|(id, _)| id.get());
    let staying = members.filter(|id| Some(*id) != leaving);
    Ok(staying.chain(listed).collect())
}
