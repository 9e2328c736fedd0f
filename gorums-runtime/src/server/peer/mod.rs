//! The identity of the client that a call comes from.

mod auth;
mod clients;
mod fence;
mod gate;
mod hop;
mod id_registry;
mod metadata;

pub(crate) use auth::{Identity, Member, Members};
pub use clients::Clients;
pub(crate) use clients::ConnectedClient;
pub use fence::{Fence, FencedStream, TICKET, UnguardedReplica, ViewWaiters, WeakStream};
pub(crate) use fence::{FencedServices, refuse_unguarded};
pub use gate::Gate;
pub(crate) use hop::Hop;
pub(crate) use id_registry::{Process, Registration};
pub(crate) use metadata::{MergedMetadata, MetadataCache};

use std::net::SocketAddr;
use std::sync::Arc;
#[cfg(feature = "_tls-any")]
use std::sync::OnceLock;

use http::Extensions;
use tonic::Request;
use tonic::metadata::MetadataMap;
use tonic::transport::server::TcpConnectInfo;
#[cfg(feature = "_tls-any")]
use tonic::transport::server::TlsConnectInfo;

use self::auth::Claim;
use crate::client::node::Node;
#[cfg(feature = "_tls-any")]
use crate::net::tls::{PeerCertificate, PeerCertificates};
use crate::rpc::NodeId;
use crate::wire::{RawMetadata, Receipt, Receipts};

/// Request extension with the node for calling the client back.
#[derive(Clone)]
pub(crate) enum CallbackNode {
    /// The node of this stream.
    Own(Node),
    /// The name of a client whose default lane carries the calls. Its node changes when that lane
    /// reconnects, so it is looked up for each call.
    OfLane(Clients, u128),
}

/// A client's headers, address and identity, taken from the HTTP request of a call or node stream.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(super) metadata: MetadataMap,
    pub(crate) merged: MetadataCache,
    pub(super) extensions: Extensions,
    /// The client's id, if it was a member of the server's system when the request arrived.
    pub(super) member: Option<NodeId>,
    claim: Option<Claim>,
    /// The gate of the server, if it has one.
    pub(super) gate: Option<Gate>,
    pub(super) fence: Option<Arc<FencedServices>>,
    /// Whether the headers name a view.
    pub(super) names_view: bool,
    pub(crate) address: Option<SocketAddr>,
    /// The totals of the client's node stream, if it has asked for receipts.
    pub(crate) receipts: Option<Arc<Receipts>>,
    /// The client's certificate chain, parsed on first use.
    #[cfg(feature = "_tls-any")]
    certificates: OnceLock<Arc<[PeerCertificate]>>,
}

impl Peer {
    /// Splits `request` into the client's details and the message.
    pub(crate) fn of<T>(request: Request<T>) -> (Self, T) {
        let address = address(request.extensions());
        let (metadata, mut extensions, message) = request.into_parts();
        let member = extensions.get().map(|&Member(id)| id);
        let claim = extensions.remove();
        let gate = extensions.remove();
        let fence = extensions.remove();

        let peer = Self {
            names_view: metadata.contains_key(TICKET),
            metadata,
            merged: MetadataCache::default(),
            extensions,
            member,
            claim,
            gate,
            fence,
            address,
            receipts: None,
            #[cfg(feature = "_tls-any")]
            certificates: OnceLock::new(),
        };
        (peer, message)
    }

    /// Returns the stream's headers, overridden by the `entries` of one of its calls.
    pub(super) fn metadata_with(&self, entries: &RawMetadata) -> Arc<MergedMetadata> {
        self.merged.merge(&self.metadata, entries)
    }

    /// Returns the client's id, if it is a member of the server's system now.
    #[inline]
    pub(super) fn current_member(&self) -> Option<NodeId> {
        match &self.claim {
            Some(claim) => claim.member(&self.extensions),
            None => self.member,
        }
    }

    /// Returns the id that the client claims, if a non-member may claim it.
    pub(super) fn non_member_id(&self) -> Option<NodeId> {
        self.claim.as_ref()?.non_member(&self.extensions)
    }

    /// Returns whether the client claims to be a node.
    #[cfg(feature = "_tls-any")]
    pub(super) fn claims_id(&self) -> bool {
        self.claim.is_some()
    }

    pub(crate) fn add_receipt(&self, receipt: Receipt) {
        if let Some(receipts) = &self.receipts {
            receipts.add(receipt);
        }
    }

    /// Returns whether the client was a member when the request arrived.
    pub(crate) fn is_member(&self) -> bool {
        self.member.is_some()
    }

    /// Returns the client's certificate chain, leaf first. It is empty if absent or malformed.
    #[cfg(feature = "_tls-any")]
    pub(super) fn certificates(&self) -> &[PeerCertificate] {
        self.certificates.get_or_init(|| {
            if let Some(PeerCertificates(certificates)) = self.extensions.get() {
                return Arc::clone(certificates);
            }

            // TLS was terminated by the user's own tonic server.
            let tls: Option<&TlsConnectInfo<TcpConnectInfo>> = self.extensions.get();
            let chain = tls.and_then(TlsConnectInfo::peer_certs);
            let parsed = chain.map(|chain| PeerCertificate::parse_all(&chain));
            parsed.and_then(Result::ok).unwrap_or_default().into()
        })
    }
}

/// Returns the remote address of a request, if it arrived over TCP.
pub(crate) fn address(extensions: &Extensions) -> Option<SocketAddr> {
    let tcp = extensions.get::<TcpConnectInfo>();
    #[cfg(feature = "_tls-any")]
    let tcp = tcp.or_else(|| {
        let tls = extensions.get::<TlsConnectInfo<TcpConnectInfo>>();
        tls.map(TlsConnectInfo::get_ref)
    });
    tcp.and_then(TcpConnectInfo::remote_addr)
}
