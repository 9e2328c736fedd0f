//! A member's system and its address.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use gorums_runtime::{System, SystemBuilder, service};
use gorums_store::{Peer, Store};

use crate::service::Parts;
use crate::variables::Variables;
use crate::{Error, MemberOptions, Settings};

/// Returns the builder of a system whose members are the stored founders, or else the peers.
pub(super) fn builder(
    service: &Parts,
    settings: &Settings,
    options: &MemberOptions,
    store: &Store,
) -> SystemBuilder {
    let mut members = store.founders();
    if members.is_empty() {
        members = settings.peers.clone();
    } else {
        update_addresses(&mut members, &settings.peers);
    }

    // Stale addresses bridge an outage of DNS. The name keeps them from leading to another
    // deployment.
    let members = members.into_iter().map(|peer| (peer.id, peer.address));
    let builder = System::builder(options.id, members)
        .cluster(&settings.cluster)
        .manager(|manager| service.manager_hooks.apply(manager.use_stale_addresses()));

    match &options.listen {
        Some(address) => builder.listen(address),
        None => builder,
    }
}

/// Gives each of the `founders` its address in `peers`.
fn update_addresses(founders: &mut [Peer], peers: &[Peer]) {
    let ids = |peers: &[Peer]| BTreeSet::from_iter(peers.iter().map(|peer| peer.id));
    if ids(founders) != ids(peers) {
        let founder_ids = Vec::from_iter(ids(founders).iter().map(u32::to_string));
        tracing::warn!(
            "keeping the initial members {}: after the first start, --peers only updates their addresses",
            founder_ids.join(",")
        );
    }

    for founder in founders {
        if let Some(peer) = peers.iter().find(|peer| peer.id == founder.id) {
            founder.address = peer.address.clone();
        }
    }
}

/// Returns the address that `system` has bound. Fails if other hosts can connect to it without TLS,
/// unless the options allow that.
pub(super) fn checked_address(
    system: &System,
    settings: &Settings,
    options: &MemberOptions,
) -> Result<String, Error> {
    let Some(address) = system.address() else {
        // This is a Unix socket.
        let own_node = system.manager().node(system.id());
        let listed = own_node.map(|node| node.address()).unwrap_or_default();
        return Ok(options.listen.clone().unwrap_or(listed));
    };

    if !service::has_tls(system) && !options.insecure {
        require_loopback(address, &settings.variables)?;
    }
    Ok(address.to_string())
}

fn require_loopback(address: SocketAddr, variables: &Variables) -> Result<(), Error> {
    if address.ip().to_canonical().is_loopback() {
        return Ok(());
    }

    let build = if cfg!(feature = "tls") {
        ""
    } else {
        "build with the feature `tls`, and "
    };
    let tls = variables.hint("TLS");
    let insecure = variables.hint("INSECURE");
    Err(Error::Plaintext(format!(
        "without TLS, every host that reaches {address} could read, write and change the members; \
         {build}pass --tls DIR{tls}. On a trusted network, pass --insecure{insecure} instead"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_needs_no_tls() {
        let check =
            |address: &str| require_loopback(address.parse().unwrap(), &Variables::default());

        for address in [
            "127.0.0.1:1",
            "127.1.2.3:1",
            "[::1]:1",
            "[::ffff:127.0.0.1]:1",
        ] {
            check(address).unwrap();
        }
        for address in ["0.0.0.0:1", "[::]:1", "192.0.2.1:1", "[::ffff:192.0.2.1]:1"] {
            let error = check(address).unwrap_err().to_string();
            assert!(error.contains("--insecure"), "{error}");
        }
    }
}
