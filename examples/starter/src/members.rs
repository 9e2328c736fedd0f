//! The commands that show and change the members.

use std::error::Error;
use std::time::Duration;

use gorums_members::{CallError, Operator, View};

use crate::client::{self, Register};
use crate::connect;
use crate::options::{Change, Options, Target};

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
    let register = client::register(manager);
    let operator = Operator::new(register.clone(), copy);

    let view = match change {
        Change::Init => operator.init().await?,
        Change::Add { peer } => {
            let address = address_of(&peer, options, &register).await?;
            operator.add(peer.id, &address).await?
        }
        Change::Remove { id } => operator.remove(id).await?,
        Change::Replace { peer } => {
            let address = address_of(&peer, options, &register).await?;
            operator.replace(peer.id, &address).await?
        }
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

/// Returns the address of `peer`: that in the command, in `--peers`, or in the view.
async fn address_of(
    peer: &Target,
    options: &Options,
    register: &Register,
) -> Result<String, Box<dyn Error>> {
    if let Some(address) = &peer.address {
        return Ok(address.clone());
    }

    let id = peer.id;
    let mut listed = options.peers().into_iter();
    if let Some((_, address)) = listed.find(|(other, _)| *other == id) {
        return Ok(address);
    }

    let view = register.view().await?;
    match view.members().find(|(other, _)| other.get() == id) {
        Some((_, address)) => Ok(address.to_owned()),
        None => Err(format!("neither --peers nor the view lists {id}; write {id}=ADDRESS").into()),
    }
}
