//! The command that asks the members for their state.

use std::error::Error;
use std::time::Duration;

use gorums_members::ViewError;
use gorums_runtime::status::ClusterStatus;

use crate::options::Options;
use crate::{client, connect};

/// The time that each peer gets to report its status.
const TIMEOUT: Duration = client::TIMEOUT.saturating_mul(2);

/// Asks each member which others it reaches. Without a view, asks the peers in `--peers`.
pub async fn query(options: &Options) -> Result<ClusterStatus, Box<dyn Error>> {
    let manager = connect::as_client(options, TIMEOUT).await?;

    // The status matters most when no majority answers, so an unconfirmed view is good enough.
    let register = client::register(manager.clone());
    let members = match register.view().await {
        Ok(view) | Err(ViewError::NoMajority { view, .. }) => register.nodes_of(&view)?,
        Err(_) => manager.configuration(),
    };

    Ok(ClusterStatus::query(&members, TIMEOUT).await)
}
