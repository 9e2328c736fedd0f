//! The commands that show and change the members.

use std::error::Error;
use std::time::Duration;

use gorums_members::{CallError, Operator, View};

use crate::client::{self, Register};
use crate::connect;
use crate::options::{Change, Options};

/// The timeout of each step of a command. A step waits for the clients' calls in older views, and
/// for a restarted peer's check of its file.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the current view. Any client may ask for it.
pub async fn view(options: &Options) -> Result<View, Box<dyn Error>> {
    let manager = connect::as_client(options, client::TIMEOUT).await?;
    Ok(client::register(manager).view().await?)
}

/// Runs an operator's command, and returns the resulting view.
pub async fn change(change: Change, options: &Options) -> Result<View, Box<dyn Error>> {
    let manager = connect::as_operator(options, STEP_TIMEOUT).await?;
    let operator = Operator::new(client::register(manager), copy);

    let view = match change {
        Change::Init => operator.init().await?,
        Change::Add { peer } => operator.add(peer.id, peer.address.as_deref()).await?,
        Change::Remove { id } => operator.remove(id).await?,
        Change::Replace { peer } => operator.replace(peer.id, peer.address.as_deref()).await?,
        Change::Repair { id } => operator.repair(id).await?,
    };
    Ok(view)
}

/// Brings the newest state to a majority. A change of members loses the data that this leaves out,
/// so a service with several keys must list those of a majority, and copy each.
pub async fn copy(register: Register) -> Result<(), CallError> {
    client::read(&register).await?;
    Ok(())
}
