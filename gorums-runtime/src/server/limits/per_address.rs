//! Tracks the resources used by each client IP address.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::StreamLimits;
use crate::observe::telemetry;
use crate::util::{ByteBudget, MemoryBudget, Mutex, WarningLimits};
use crate::wire::{AddressReplies, ReplyBudget};

/// Max running handlers of cancelled plain gRPC calls per address. HTTP/2's stream limit no longer
/// covers them.
const MAX_CANCELLED_HANDLERS: usize = 16_384;

/// The multiple of each stream limit that aged streams have to themselves. A lasting reply stream
/// keeps one open, so the default gives a client as many of those as one stream has handlers.
const AGED_STREAMS_FACTOR: usize = 16;

/// The resource usage of all active IP addresses. Clones share the table.
#[derive(Clone, Debug, Default)]
pub(crate) struct AddressQuotas {
    entries: Arc<Mutex<HashMap<IpAddr, AddressEntry>>>,
    /// The budget that the addresses share.
    pub(crate) memory: Arc<MemoryBudget>,
    warnings: Arc<WarningLimits>,
}

#[derive(Debug)]
struct AddressEntry {
    streams: Vec<Arc<OpenStream>>,
    cancelled_handlers: usize,
    unread: AddressReplies,
    /// Keyed by source port. The address is removed with its last connection.
    connections: HashMap<u16, ConnectionEntry>,
    backlog: Arc<ByteBudget>,
}

#[derive(Debug)]
struct OpenStream {
    client: Client,
    /// Cancelled when the server has sent GOAWAY on the stream's connection.
    goaway: Option<CancellationToken>,
}

/// A limit on streams that has been reached.
struct ReachedLimit {
    /// The subject and verb of the error message.
    owner: String,
    max_streams: usize,
    option: &'static str,
}

#[derive(Debug)]
struct ConnectionEntry {
    /// The part of the address's `unread` for the connection's plain gRPC calls.
    replies: Arc<ReplyBudget>,
    /// The number of live [`QuotaGuard`]s. The entry is removed when it reaches zero.
    guards: usize,
}

/// A guard that keeps an address's entry alive for the duration of a stream or call.
#[derive(Debug)]
pub(crate) struct QuotaGuard {
    quotas: AddressQuotas,
    peer: Option<SocketAddr>,
    usage: Usage,
    /// The address's budget for unread replies.
    pub(crate) unread: AddressReplies,
    /// The part of it for the connection's plain gRPC calls.
    pub(crate) replies: Arc<ReplyBudget>,
    /// The address's budget for queued requests.
    pub(crate) backlog: Arc<ByteBudget>,
}

/// The resource that a [`QuotaGuard`] counts.
#[derive(Debug)]
enum Usage {
    Call,
    Stream(Arc<OpenStream>),
    CancelledHandler,
}

/// Distinguishes the clients that share an IP address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Client {
    Named(u128),
    /// A client without a `gorums-client` header, identified by its source port.
    At(u16),
}

impl AddressQuotas {
    /// Admits a stream, or fails if the client or its address is at its stream limit. Clients
    /// without an IP address are not limited. The stream is aged once `goaway` is cancelled.
    pub(crate) fn admit(
        &self,
        address: Option<SocketAddr>,
        name: Option<u128>,
        goaway: Option<CancellationToken>,
        limits: &StreamLimits,
    ) -> Result<QuotaGuard, Status> {
        let mut quota = self.quota(address, limits);
        let Some(address) = address else {
            return Ok(quota);
        };

        let client = name.map_or(Client::At(address.port()), Client::Named);
        let stream = Arc::new(OpenStream { client, goaway });
        let added = match self.entries.lock().get_mut(&address.ip()) {
            Some(entry) => entry.add_stream(&stream, address.ip(), limits),
            None => Ok(()),
        };
        added.map_err(|limit| self.refuse(address, &limit))?;

        quota.usage = Usage::Stream(stream);
        Ok(quota)
    }

    /// Warns that a stream from `address` exceeds a `limit`, and returns the status for its client.
    fn refuse(&self, address: SocketAddr, limit: &ReachedLimit) -> Status {
        let ReachedLimit {
            owner,
            max_streams,
            option,
        } = limit;

        if let Some(count) = self.warnings.record(option) {
            telemetry::stream_limit_reached(address, option, *max_streams, count);
        }
        Status::resource_exhausted(format!(
            "{owner} {max_streams} streams open, which is the limit; close some, or raise StreamLimits::{option} at the server"
        ))
    }

    /// Returns the budgets of `address`. A client without an IP address gets new, unshared budgets.
    pub(crate) fn quota(&self, address: Option<SocketAddr>, limits: &StreamLimits) -> QuotaGuard {
        match address {
            Some(peer) => {
                let mut entries = self.entries.lock();
                let entry = entries
                    .entry(peer.ip())
                    .or_insert_with(|| AddressEntry::new(limits, &self.memory));
                self.guard(entry, address)
            }
            None => self.guard(&mut AddressEntry::new(limits, &self.memory), None),
        }
    }

    /// Creates a guard of `entry` for a call from `address`.
    fn guard(&self, entry: &mut AddressEntry, address: Option<SocketAddr>) -> QuotaGuard {
        let port = address.map_or(0, |address| address.port());
        let connection = entry
            .connections
            .entry(port)
            .or_insert_with(|| ConnectionEntry {
                replies: ReplyBudget::new(&entry.unread),
                guards: 0,
            });
        connection.guards += 1;

        QuotaGuard {
            quotas: self.clone(),
            peer: address,
            replies: Arc::clone(&connection.replies),
            usage: Usage::Call,
            unread: entry.unread.clone(),
            backlog: Arc::clone(&entry.backlog),
        }
    }

    /// Counts a handler that is still running after its call was cancelled.
    pub(crate) fn add_cancelled_handler(
        &self,
        address: SocketAddr,
        limits: &StreamLimits,
    ) -> QuotaGuard {
        let mut quota = self.quota(Some(address), limits);
        if let Some(entry) = self.entries.lock().get_mut(&address.ip()) {
            entry.cancelled_handlers += 1;
            quota.usage = Usage::CancelledHandler;
        }
        quota
    }

    /// Rejects a new call if too many handlers of cancelled calls from `address` are still running.
    pub(crate) fn check_cancelled_handlers(
        &self,
        address: Option<SocketAddr>,
    ) -> Result<(), Status> {
        let entries = self.entries.lock();
        let entry = address.and_then(|address| entries.get(&address.ip()));
        if entry.is_none_or(|entry| entry.cancelled_handlers < MAX_CANCELLED_HANDLERS) {
            return Ok(());
        }

        Err(Status::resource_exhausted(format!(
            "{MAX_CANCELLED_HANDLERS} handlers are still running for cancelled calls from this address; \
             let handlers end when their context is cancelled"
        )))
    }

    /// Returns the total size of all unread replies.
    #[cfg(feature = "metrics")]
    pub(crate) fn unread(&self) -> usize {
        self.entries
            .lock()
            .values()
            .map(|entry| entry.unread.bytes())
            .sum()
    }
}

impl AddressEntry {
    fn new(limits: &StreamLimits, memory: &Arc<MemoryBudget>) -> Self {
        Self {
            streams: Vec::new(),
            cancelled_handlers: 0,
            unread: AddressReplies::new(limits.peer_reply_bytes, memory),
            connections: HashMap::new(),
            backlog: Arc::new(ByteBudget::new(limits.peer_backlog_bytes)),
        }
    }

    /// Adds `stream`, unless its client or this `address` is at its limit.
    fn add_stream(
        &mut self,
        stream: &Arc<OpenStream>,
        address: IpAddr,
        limits: &StreamLimits,
    ) -> Result<(), ReachedLimit> {
        let of_client = self
            .streams
            .iter()
            .filter(|other| other.client == stream.client);
        if is_at_limit(of_client, limits.streams_per_peer) {
            return Err(ReachedLimit {
                owner: "this client has".to_owned(),
                max_streams: limits.streams_per_peer,
                option: "streams_per_peer",
            });
        }

        if is_at_limit(&self.streams, limits.streams_per_address) {
            return Err(ReachedLimit {
                owner: format!("the clients at {address} have"),
                max_streams: limits.streams_per_address,
                option: "streams_per_address",
            });
        }

        self.streams.push(Arc::clone(stream));
        Ok(())
    }
}

/// Returns whether `streams` have reached `limit`. Aged streams count only beyond their own bound.
fn is_at_limit<'a>(streams: impl IntoIterator<Item = &'a Arc<OpenStream>>, limit: usize) -> bool {
    let mut current: usize = 0;
    let mut aged: usize = 0;
    for stream in streams {
        match &stream.goaway {
            Some(goaway) if goaway.is_cancelled() => aged += 1,
            _ => current += 1,
        }
    }

    let max_aged = limit.saturating_mul(AGED_STREAMS_FACTOR);
    current + aged.saturating_sub(max_aged) >= limit
}

impl Drop for QuotaGuard {
    fn drop(&mut self) {
        let Some(peer) = self.peer else {
            return;
        };
        let mut entries = self.quotas.entries.lock();
        let Some(entry) = entries.get_mut(&peer.ip()) else {
            return;
        };

        match &self.usage {
            Usage::Call => {}
            Usage::Stream(stream) => entry.streams.retain(|other| !Arc::ptr_eq(other, stream)),
            Usage::CancelledHandler => entry.cancelled_handlers -= 1,
        }

        if let Some(connection) = entry.connections.get_mut(&peer.port()) {
            connection.guards -= 1;
            if connection.guards == 0 {
                entry.connections.remove(&peer.port());
            }
        }
        if entry.connections.is_empty() {
            entries.remove(&peer.ip());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const IP: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    const ADDRESS: SocketAddr = SocketAddr::new(IP, 1000);

    #[test]
    fn streams_are_limited_per_client() {
        let limits = StreamLimits::new().streams_per_peer(2);
        let quotas = AddressQuotas::default();
        for client in [None, Some(7)] {
            let admit = || quotas.admit(Some(ADDRESS), client, None, &limits);
            let first = admit().expect("below the limit");
            let second = admit().expect("below the limit");
            let refused = admit().expect_err("it has two");
            assert!(
                refused.message().contains("StreamLimits::streams_per_peer"),
                "{refused}"
            );

            let other = quotas.admit(Some(ADDRESS), Some(8), None, &limits);
            other.expect("another client's");
            let elsewhere = SocketAddr::from(([10, 0, 0, 2], 1000));
            let elsewhere = quotas.admit(Some(elsewhere), None, None, &limits);
            elsewhere.expect("another address");

            drop(first);
            admit().expect("one has ended");
            drop(second);
        }
        assert!(quotas.entries.lock().is_empty());
    }

    #[test]
    fn connection_is_forgotten_although_a_sink_outlives_its_call() {
        let limits = StreamLimits::new();
        let quotas = AddressQuotas::default();
        let _other_connection = quotas.quota(Some(SocketAddr::new(IP, 2000)), &limits);

        let first = quotas.quota(Some(ADDRESS), &limits);
        drop(quotas.quota(Some(ADDRESS), &limits));
        let held_by_sink = Arc::clone(&quotas.quota(Some(ADDRESS), &limits).replies);
        assert!(Arc::ptr_eq(&first.replies, &held_by_sink));

        drop(first);
        assert_eq!(quotas.entries.lock()[&IP].connections.len(), 1);
    }

    #[test]
    fn streams_are_limited_per_address_across_client_names() {
        let limits = StreamLimits::new().streams_per_address(10);
        let quotas = AddressQuotas::default();
        let admit = |name| quotas.admit(Some(ADDRESS), Some(name), None, &limits);
        let streams: Vec<_> = (0..10).map(admit).collect();
        assert!(streams.iter().all(Result::is_ok));

        let refused = admit(10).expect_err("it has ten");
        assert!(
            refused
                .message()
                .contains("StreamLimits::streams_per_address"),
            "{refused}"
        );
    }
}
