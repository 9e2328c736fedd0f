//! The signatures of orders and votes. Each kind has its own prefix, so that one cannot pass for
//! the other.

use ed25519_dalek::{Signature, Signer, SigningKey, VerifyingKey};
use gorums_runtime::tonic::Status;

use crate::proto::{Order, Vote};

impl Order {
    /// Creates a signed order for the account of `owner`.
    pub fn new(owner: &SigningKey, sequence: u64, amount: u64) -> Self {
        let mut order = Self {
            account: owner.verifying_key().to_bytes().into(),
            sequence,
            amount,
            signature: Vec::new(),
        };
        order.signature = owner.sign(&order.content()).to_bytes().to_vec();
        order
    }

    /// Checks that the account's owner has signed the order.
    pub(crate) fn check(&self) -> Result<(), Status> {
        let owner = VerifyingKey::try_from(&*self.account);
        let owner = owner.map_err(|_| Status::invalid_argument("the account is not a key"))?;
        verify(&owner, &self.content(), &self.signature)
    }

    fn content(&self) -> Vec<u8> {
        let [sequence, amount] = [self.sequence, self.amount].map(u64::to_be_bytes);
        [b"order".as_slice(), &sequence, &amount, &self.account].concat()
    }
}

impl Vote {
    /// Creates the vote of `validator` for an order that leaves `balance`.
    pub fn new(validator: &SigningKey, epoch: u64, order: &Order, balance: u64) -> Self {
        let signature = validator
            .sign(&vote_content(epoch, order, balance))
            .to_bytes()
            .to_vec();
        Self { balance, signature }
    }

    /// Checks that `validator` has signed this vote for `order`.
    pub(crate) fn check(
        &self,
        validator: &VerifyingKey,
        epoch: u64,
        order: &Order,
    ) -> Result<(), Status> {
        verify(
            validator,
            &vote_content(epoch, order, self.balance),
            &self.signature,
        )
    }
}

fn vote_content(epoch: u64, order: &Order, balance: u64) -> Vec<u8> {
    let [epoch, balance] = [epoch, balance].map(u64::to_be_bytes);
    [b"vote".as_slice(), &epoch, &balance, &order.content()].concat()
}

fn verify(key: &VerifyingKey, content: &[u8], signature: &[u8]) -> Result<(), Status> {
    Signature::from_slice(signature)
        .and_then(|signature| key.verify_strict(content, &signature))
        .map_err(|_| Status::unauthenticated("the signature is not valid"))
}
