//! Names and their lookups.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::world::World;

#[derive(Default)]
pub(crate) struct Dns {
    pub(crate) records: BTreeMap<String, SocketAddr>,
    pub(crate) outage: Option<Outage>,
    /// The last answer that each process has got for each name of its nodes.
    pub(crate) answers: BTreeMap<(usize, String), SocketAddr>,
}

#[derive(Clone)]
pub(crate) enum Outage {
    Failure,
    /// Lookups wait until the token is cancelled.
    Silence(CancellationToken),
}

/// Looks up `name` for `process`.
pub(crate) async fn look_up(
    world: Arc<World>,
    process: usize,
    name: String,
) -> io::Result<Vec<SocketAddr>> {
    let outage = world.network().dns.outage.clone();
    match outage {
        Some(Outage::Failure) => return Err(io::Error::other("DNS is down")),
        Some(Outage::Silence(ended)) => ended.cancelled().await,
        None => {}
    }

    let dns = &mut world.network().dns;
    let address = *dns.records.get(&name).ok_or(io::ErrorKind::NotFound)?;
    dns.answers.insert((process, name), address);
    Ok(vec![address])
}
