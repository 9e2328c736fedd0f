//! An honest validator.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ed25519_dalek::SigningKey;
use gorums_runtime::server::Semaphore;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, NodeId, facts};

use crate::committee::Committee;
use crate::overlap::OverlapError;
use crate::proto::validator_gorums::ValidatorReplica;
use crate::proto::{Certificate, Order, Vote};

/// The balance with which every account starts.
pub const INITIAL_BALANCE: u64 = 1_000_000;

/// A validator that keeps its accounts in memory.
#[derive(Debug)]
pub struct Validator {
    key: SigningKey,
    state: Mutex<State>,
    /// `None` if the handlers check signatures themselves.
    threads: Option<Semaphore>,
}

#[derive(Clone, Debug)]
struct State {
    epoch: u64,
    /// The committee of each epoch so far. A wallet may present an old certificate.
    committees: BTreeMap<u64, Arc<Committee>>,
    accounts: HashMap<Vec<u8>, Account>,
}

#[derive(Clone, Debug)]
struct Account {
    /// The sequence number of the next payment.
    sequence: u64,
    balance: u64,
    /// The order with that number for which the validator has voted.
    locked: Option<Order>,
    /// The amount of the latest payment.
    paid: Option<u64>,
}

impl Default for Account {
    fn default() -> Self {
        Self {
            sequence: 0,
            balance: INITIAL_BALANCE,
            locked: None,
            paid: None,
        }
    }
}

impl Validator {
    /// Creates a member of the first `committee`.
    pub fn new(key: SigningKey, committee: Arc<Committee>) -> Self {
        let state = Mutex::new(State {
            epoch: committee.epoch,
            committees: BTreeMap::from([(committee.epoch, committee)]),
            accounts: HashMap::new(),
        });
        Self {
            key,
            state,
            threads: None,
        }
    }

    /// Checks signatures on this many blocking threads, so that the validator keeps serving under
    /// overload. Use one for each core, except in a simulation, which threads make irreproducible.
    #[must_use]
    pub fn with_threads(mut self, threads: usize) -> Self {
        self.threads = Some(Semaphore::new(threads));
        self
    }

    /// Creates a validator that takes over the accounts and locks of this one, which must no longer
    /// vote.
    pub fn successor(&self, key: SigningKey) -> Self {
        let state = Mutex::new(self.state().clone());
        Self {
            key,
            state,
            threads: self.threads.clone(),
        }
    }

    /// Starts the epoch of `committee`, if it passes [`Committee::check_overlap`] with every
    /// earlier committee. `successors` lists all replacements since the first epoch.
    ///
    /// # Errors
    ///
    /// See [`OverlapError`]. The validator then stays in its epoch.
    pub fn try_enter(
        &self,
        committee: Arc<Committee>,
        successors: &[(NodeId, NodeId)],
    ) -> Result<(), OverlapError> {
        let epoch = self.state().epoch;
        if committee.epoch <= epoch {
            return Err(OverlapError::Outdated { epoch });
        }

        // Certificates never expire, and a series of safe changes can add up to an unsafe one.
        let committees = self.state().committees.clone();
        for earlier in committees.values() {
            committee.check_overlap(earlier, successors)?;
        }

        self.enter(committee);
        Ok(())
    }

    /// Starts the epoch of `committee` without the check of [`try_enter`](Self::try_enter). If that
    /// check would fail, two epochs may certify conflicting orders.
    pub fn enter(&self, committee: Arc<Committee>) {
        let mut state = self.state();
        state.epoch = committee.epoch;
        state.committees.insert(committee.epoch, committee);
    }

    /// Runs a costly `check`, unless the call would be late.
    async fn verify<T: Send + 'static>(
        &self,
        ctx: &Context,
        check: impl FnOnce() -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        let Some(threads) = &self.threads else {
            return check();
        };
        let _permit = threads.acquire(ctx).await?;
        let checked = tokio::task::spawn_blocking(check).await;
        checked.map_err(|_| Status::internal("the check was interrupted"))?
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ValidatorReplica for Validator {
    async fn sign(&self, ctx: &Context, order: Order) -> Result<Vote, Status> {
        let order = self.verify(ctx, || order.check().map(|()| order)).await?;
        let mut state = self.state();
        let epoch = state.epoch;
        let account = state.accounts.entry(order.account.clone()).or_default();
        if order.sequence > account.sequence {
            return Err(Status::failed_precondition("the validator is behind"));
        }
        // Anyone who has seen an order can certify it, and its owner still needs the certificate.
        if account.sequence - order.sequence == 1 && account.paid == Some(order.amount) {
            return Ok(Vote::new(&self.key, epoch, &order, account.balance));
        }
        let locked = account.locked.as_ref();
        if order.sequence < account.sequence || locked.is_some_and(|locked| *locked != order) {
            return Err(Status::already_exists("another order has this number"));
        }
        let balance = account.balance.checked_sub(order.amount);
        let balance = balance.ok_or_else(|| Status::invalid_argument("the balance is too low"))?;
        let order = account.locked.insert(order);
        Ok(Vote::new(&self.key, epoch, order, balance))
    }

    async fn confirm(&self, ctx: &Context, certificate: Certificate) -> Result<(), Status> {
        let committee = self.state().committees.get(&certificate.epoch).cloned();
        let committee =
            committee.ok_or_else(|| Status::unavailable("the epoch is not known yet"))?;
        let balance = certificate.balance;
        let check = move || committee.check(&certificate).cloned();
        let order = self.verify(ctx, check).await?;
        let Some(sequence) = order.sequence.checked_add(1) else {
            return Err(Status::invalid_argument(
                "the sequence number has reached the maximum; use a new account",
            ));
        };

        facts::agree("payment", (&order.account, order.sequence), order.amount);
        let mut state = self.state();
        let account = state.accounts.entry(order.account.clone()).or_default();
        // A certificate has the whole state of its account, so it also makes up for earlier ones.
        if order.sequence >= account.sequence {
            *account = Account {
                sequence,
                balance,
                locked: None,
                paid: Some(order.amount),
            };
        }
        Ok(())
    }
}
