//! The check of an address that is about to enter a view.

use std::net::{IpAddr, Ipv4Addr};

use crate::View;

/// Fails if other hosts cannot reach the member `id` at `address`, unless the `current` view has
/// that address already.
pub(crate) fn check_new_address(
    id: u32,
    address: &str,
    current: Option<&View>,
) -> Result<(), String> {
    let listed = current.and_then(|view| view.entry(id));
    if !is_wildcard(address) || listed.is_some_and(|entry| entry.address == address) {
        return Ok(());
    }

    Err(format!(
        "{address:?} is no address at which others can reach member {id}; list that member at its \
         host's name or address, and bind the wildcard with --listen (SystemBuilder::listen)"
    ))
}

fn is_wildcard(address: &str) -> bool {
    let Some((host, _port)) = address.trim().rsplit_once(':') else {
        return false;
    };

    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().is_unspecified(),
        // Resolvers take this as a short form.
        Err(_) => host.parse::<u32>() == Ok(Ipv4Addr::UNSPECIFIED.to_bits()),
    }
}
