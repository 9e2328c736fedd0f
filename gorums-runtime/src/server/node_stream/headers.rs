//! Parses the request headers of a node stream.

use std::time::Duration;

use tonic::Status;
use tonic::metadata::MetadataMap;

use super::keepalive;
use super::ordering::{ClientName, StreamName};
use crate::rpc::{ANONYMOUS_NODE_ID, claimed_id};
use crate::util::parse_decimal;
use crate::wire::{
    CLIENT, CREDIT, FOLLOWS, KEEP_ALIVE, LANE_OF, PROXIED, RECEIPTS, STREAM, Support,
};

/// The length of a [`ClientName`], whose 128 bits are written in hex.
const CLIENT_NAME_DIGITS: usize = 32;

/// The part of a malformed header that its error repeats. The size of a status is limited.
const MAX_SHOWN_VALUE_CHARS: usize = 64;

/// The parsed request headers of a node stream.
pub(super) struct StreamHeaders {
    /// Whether the client accepts calls from the server.
    pub(super) accepts_calls: bool,
    pub(super) support: Support,
    /// Whether the client supports the signals for streams that pass through a proxy.
    pub(super) may_be_proxied: bool,
    /// The stream's name, if the client gave one.
    pub(super) name: Option<StreamName>,
    /// The client name of the process's default lane, if this stream is another lane.
    pub(super) lane_of: Option<ClientName>,
    /// Whether the client's previous stream is draining, and must not be aborted.
    pub(super) follows: bool,
    /// The keepalive interval that the client requests.
    pub(super) keep_alive: Option<Duration>,
}

impl StreamHeaders {
    /// Parses the headers, and removes the client's secret name so that a handler cannot leak it by
    /// forwarding metadata.
    pub(super) fn take(headers: &mut MetadataMap) -> Result<Self, Status> {
        let node_id = claimed_id(headers.as_ref())?;
        let client = header(headers, CLIENT, "32 lower-case hex digits", client_name)?;
        // A stream's number has a meaning only among the streams of a named client.
        let stream = match client {
            Some(_) => header(
                headers,
                STREAM,
                "a decimal number of 64 bits",
                parse_decimal,
            )?,
            None => None,
        };
        let keep_alive = header(
            headers,
            KEEP_ALIVE,
            "a time in gRPC's notation, such as 5000m",
            keepalive::interval,
        )?;
        let lane_of = header(headers, LANE_OF, "32 lower-case hex digits", client_name)?;
        let support = Support::of(headers.as_ref());

        headers.remove(CREDIT);
        headers.remove(RECEIPTS);
        headers.remove(LANE_OF);
        headers.remove(CLIENT);
        headers.remove(STREAM);

        Ok(Self {
            accepts_calls: node_id == Some(ANONYMOUS_NODE_ID),
            support,
            may_be_proxied: support.is_extended() && headers.contains_key(PROXIED),
            name: client
                .zip(stream)
                .map(|(client, number)| StreamName { client, number }),
            lane_of,
            follows: headers.contains_key(FOLLOWS),
            keep_alive,
        })
    }

    /// Returns the name that all lanes of the client's process have in common, if it gave one.
    pub(super) fn process_name(&self) -> Option<u128> {
        let own_name = self.name.map(|name| name.client);
        self.lane_of.or(own_name).map(|ClientName(name)| name)
    }
}

/// Parses an optional header with `read`. `expected` describes the format for the error message.
fn header<T>(
    headers: &MetadataMap,
    name: &'static str,
    expected: &str,
    read: impl FnOnce(&str) -> Option<T>,
) -> Result<Option<T>, Status> {
    let Some(value) = headers.get(name) else {
        return Ok(None);
    };

    let value = value.to_str().unwrap_or("not ASCII");
    read(value).map(Some).ok_or_else(|| {
        let beginning: String = value.chars().take(MAX_SHOWN_VALUE_CHARS).collect();
        Status::invalid_argument(format!(
            "the header {name} is {beginning:?}; give {expected}, or leave it out"
        ))
    })
}

fn client_name(name: &str) -> Option<ClientName> {
    let is_well_formed = name.len() == CLIENT_NAME_DIGITS
        && name
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    if !is_well_formed {
        return None;
    }

    u128::from_str_radix(name, 16).ok().map(ClientName)
}
