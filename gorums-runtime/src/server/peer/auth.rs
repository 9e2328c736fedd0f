//! Who of a server's clients is a member of its system.

use std::sync::Arc;

use http::{Extensions, HeaderMap};
use tokio_util::sync::CancellationToken;
use tonic::Status;

#[cfg(feature = "_tls-any")]
use super::address;
use super::id_registry::{Claim, Claims, Process};
use crate::client::configuration::Membership;
#[cfg(feature = "_tls-any")]
use crate::net::io::InProcess;
#[cfg(feature = "_tls-any")]
use crate::net::tls::{Claimed, PeerCertificates, Proof};
#[cfg(feature = "_tls-any")]
use crate::observe::telemetry;
#[cfg(feature = "_tls-any")]
use crate::rpc::NodeAddress;
use crate::rpc::{Introduction, NodeId, claimed_id};

/// The members of the system that a server belongs to. A server of its own has none. Clones share the members.
#[derive(Clone, Debug, Default)]
pub(crate) struct Members(Option<Arc<SystemMembers>>);

#[derive(Debug)]
struct SystemMembers {
    introduction: Introduction,
    /// The members as nodes, this process included.
    membership: Membership,
    claims: Claims,
    /// How the certificates of members prove their ids. Without TLS, what a client claims is believed.
    #[cfg(feature = "_tls-any")]
    proof: Option<Proof>,
}

/// The member that a request or a stream comes from, among the request's extensions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member(pub(crate) NodeId);

/// The id of a process that is no member, but says what its id is, among the request's extensions. If members have to
/// prove their ids, it has proved this one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stranger(pub(crate) NodeId);

/// Who a request or a stream comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Identity {
    Member(NodeId),
    /// It says this id, which is no member's. It may become one.
    Stranger(NodeId),
    Client,
}

impl Members {
    /// The members of a system, of whom the server itself is one.
    pub(crate) fn of_system(
        introduction: Introduction,
        membership: Membership,
        #[cfg(feature = "_tls-any")] proof: Option<Proof>,
    ) -> Self {
        Self(Some(Arc::new(SystemMembers {
            introduction,
            membership,
            claims: Claims::default(),
            #[cfg(feature = "_tls-any")]
            proof,
        })))
    }

    /// Ends the streams that a node opened before it was added or removed. It opens the next ones as what it is now.
    pub(crate) fn review(&self, id: NodeId) {
        if let Some(system) = &self.0 {
            let is_member = || system.membership.now().contains(id);
            system.claims.review(id, is_member);
        }
    }

    /// Finds out who sends a request with these headers. Notes the client, if it has an id, and the members among the
    /// request's extensions.
    ///
    /// # Errors
    ///
    /// If the client belongs to another cluster, its id is malformed, or it claims to be a member and its certificate does
    /// not prove it.
    pub(crate) fn identify(
        &self,
        headers: &HeaderMap,
        extensions: &mut Extensions,
    ) -> Result<Identity, Status> {
        let Some(system) = &self.0 else {
            return Ok(Identity::Client);
        };
        system.introduction.check_cluster(headers)?;
        extensions.insert(system.membership.clone());
        let claimed = match claimed_id(headers)? {
            None | Some(0) => return Ok(Identity::Client),
            Some(claimed) => NodeId::new(claimed),
        };
        let Ok(node) = system.membership.now().node(claimed) else {
            if system.believes(claimed, extensions) {
                extensions.insert(Stranger(claimed));
            }
            return Ok(Identity::Stranger(claimed));
        };
        #[cfg(feature = "_tls-any")]
        system.verify(&node.info().address(), extensions)?;
        #[cfg(not(feature = "_tls-any"))]
        let _ = node;
        extensions.insert(Member(claimed));
        Ok(Identity::Member(claimed))
    }

    /// Registers a stream of somebody who says an id, which the server may end through `end`.
    ///
    /// A member's stream ends the one of an older process that claims the same id. A stranger's stream ends when it
    /// becomes a member, so that its next one is the member's.
    ///
    /// # Errors
    ///
    /// If a newer process has the member's id.
    pub(crate) fn claim(
        &self,
        identity: Identity,
        process: Process,
        end: &CancellationToken,
    ) -> Result<Option<Claim>, Status> {
        let Some(system) = &self.0 else {
            return Ok(None);
        };
        let (id, claim) = match identity {
            Identity::Member(member) => {
                let claim = system.claims.enter(member, process, end)?;
                // It has started, or can be reached again.
                if let Ok(node) = system.membership.now().node(member) {
                    node.stream().hurry();
                }
                (member, claim)
            }
            Identity::Stranger(stranger) => (stranger, system.claims.enter_stranger(stranger, end)),
            Identity::Client => return Ok(None),
        };
        // It may have been added or removed since it was identified.
        self.review(id);
        Ok(Some(claim))
    }

    /// Adds the headers by which the server introduces itself in its responses.
    pub(crate) fn introduce(&self, headers: &mut HeaderMap) {
        if let Some(system) = &self.0 {
            system.introduction.add_to(headers);
        }
    }
}

impl SystemMembers {
    /// Whether a client that is no member is believed to be `claimed`.
    fn believes(&self, claimed: NodeId, extensions: &Extensions) -> bool {
        #[cfg(feature = "_tls-any")]
        if let Some(proof) = &self.proof {
            let presented: Option<&PeerCertificates> = extensions.get();
            let certificate = presented.and_then(|presented| presented.0.first());
            return certificate.is_some_and(|certificate| proof.proves(certificate, claimed));
        }
        #[cfg(not(feature = "_tls-any"))]
        let _ = (claimed, extensions);
        true
    }
}

#[cfg(feature = "_tls-any")]
impl SystemMembers {
    /// Checks that the certificate of a request with these extensions proves that the client is `member`, if members have to
    /// prove their ids. The process itself needs no proof.
    fn verify(&self, member: &NodeAddress, extensions: &Extensions) -> Result<(), Status> {
        let Some(proof) = &self.proof else {
            return Ok(());
        };
        let (id, host) = (member.id, member.host());
        if extensions.get::<InProcess>().is_some() && id == self.introduction.id() {
            return Ok(());
        }
        let presented: Option<&PeerCertificates> = extensions.get();
        let outcome = match presented.and_then(|presented| presented.0.first()) {
            Some(certificate) => proof.check(certificate, Claimed { id, host }),
            None => Err("it has no certificate".to_owned()),
        };
        outcome.map_err(|why| {
            telemetry::claim_refused(id, &why, address(extensions));
            Status::permission_denied(format!("the client claims to be node {id}: {why}"))
        })
    }
}
