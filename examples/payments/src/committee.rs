//! The validators of one epoch.

use ed25519_dalek::VerifyingKey;
use gorums_runtime::quorum::{QuorumError, Quorums, Share};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Credentials, CredentialsBuilder, NodeId};

use crate::proto::{Certificate, Order, Vote};

/// A validator's entry in a committee. A faulty validator may have chosen its address and keys.
#[derive(Clone, Debug)]
pub struct Member {
    /// The validator's id, which is the same in all epochs.
    pub id: NodeId,
    /// The weight of its vote.
    pub stake: u64,
    /// Its `host:port`.
    pub address: String,
    /// The key that signs its votes.
    pub vote_key: VerifyingKey,
    /// The public key of its TLS certificate.
    pub network_key: Vec<u8>,
}

/// The validators of one epoch. Less than a third of their stake may be faulty.
#[derive(Debug)]
pub struct Committee {
    pub(crate) epoch: u64,
    pub(crate) members: Vec<Member>,
    /// Any two of these quorums share an honest validator.
    pub(crate) two_thirds: Quorums<NodeId>,
    /// Each of these quorums has an honest validator.
    pub(crate) one_third: Quorums<NodeId>,
}

impl Committee {
    /// Creates the committee of `epoch`.
    ///
    /// # Errors
    ///
    /// If an id occurs twice, or there is no stake.
    pub fn new(epoch: u64, members: Vec<Member>) -> Result<Self, QuorumError> {
        let stakes = || members.iter().map(|member| (member.id, member.stake));
        let two_thirds = Quorums::weights(stakes(), Share::more_than(2, 3))?;
        let total: u128 = stakes().map(|(_, stake)| u128::from(stake)).sum();
        let one_third = Quorums::weights(stakes(), Share::at_least(total.div_ceil(3)))?;
        Ok(Self {
            epoch,
            members,
            two_thirds,
            one_third,
        })
    }

    /// Returns credentials that identify the validators by their keys.
    pub fn credentials(&self) -> CredentialsBuilder {
        let keys = self
            .members
            .iter()
            .map(|member| (member.id, &member.network_key));
        Credentials::builder().node_keys(keys)
    }

    /// Checks that the validator `id` has signed `vote` for `order` in this epoch.
    pub(crate) fn check_vote(&self, id: NodeId, order: &Order, vote: &Vote) -> Result<(), Status> {
        let member = self.members.iter().find(|member| member.id == id);
        let member = member.ok_or_else(|| Status::unauthenticated("the voter is not a member"))?;
        vote.check(&member.vote_key, self.epoch, order)
    }

    /// Returns the order of `certificate`, if its owner and two thirds of the stake have signed it.
    ///
    /// # Errors
    ///
    /// If the certificate names another epoch, a signature is not valid, or the votes are too few.
    pub fn check<'a>(&self, certificate: &'a Certificate) -> Result<&'a Order, Status> {
        let voters: Vec<_> = certificate
            .signatures
            .keys()
            .copied()
            .map(NodeId::new)
            .collect();
        let order = certificate
            .order
            .as_ref()
            .filter(|_| self.two_thirds.is_quorum_of(&voters));
        let order =
            order.ok_or_else(|| Status::invalid_argument("the certificate is incomplete"))?;

        if certificate.epoch != self.epoch {
            return Err(Status::unauthenticated(format!(
                "the certificate names epoch {}, not {}; check it with that epoch's committee",
                certificate.epoch, self.epoch
            )));
        }

        // The voters' keys may have leaked since their epoch, so votes do not prove consent.
        order.check()?;

        for (&id, signature) in &certificate.signatures {
            let (balance, signature) = (certificate.balance, signature.clone());
            self.check_vote(NodeId::new(id), order, &Vote { balance, signature })?;
        }
        Ok(order)
    }
}
