//! Limits on the bytes that a server holds for its peers.
//!
//! A [`Reservation`] charges bytes to a [`ByteBudget`], which is the *account* of one stream,
//! connection or IP address. Accounts share the server's [`MemoryBudget`]. A charge always
//! succeeds: a full account only makes its owner wait before it takes on more.
//!
//! With the default budget of 1 GiB, of which requests leave 128 MiB to replies, an account is full
//! at these sizes in MiB, unless its own limit is lower:
//!
//! | [`Purpose`] | Threshold | As the only account | While 768 MiB are in use |
//! |---|---|---|---|
//! | `Requests` | 2 × (free − 128) | 597 | 256 |
//! | `Unread` | (free − 128) / 2 | 298 | 64 |
//! | `Replies` | free / 2 | 341 | 128 |
//! | `Window`, long link | like `Unread`, up to 256 − all windows | 128 | 64 |
//! | `Window`, short link | like `Unread`, up to 64 − all windows | 32 | 64 |
//! | `Grants` | like `Unread`, up to 128 − all grants | 64 | 64 |
//! | `Cache` | like `Unread`, up to 16 − all caches | 8 | 16 |
//!
//! The last column assumes no windows, grants or caches. No threshold makes an account full below
//! 256 KiB.
//! A waiter checks again when its own account shrinks, and with every 4 MiB that others free.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::task::{Context, Poll, ready};

use tokio::sync::Notify;
use tokio_util::sync::ReusableBoxFuture;

use super::panic::emit;
use super::{Mutex, WarningLimit};

const DEFAULT_MEMORY_BYTES: usize = 1 << 30;
const MIN_MEMORY_BYTES: usize = 1 << 20;

/// The bytes below which an account is never full, so that its owner can always make progress.
const MIN_THRESHOLD_BYTES: usize = 256 * 1024;

/// The change in size that [`Reservation::set_coarse`] ignores.
const COARSE_STEP_BYTES: usize = 64 * 1024;

/// Requests leave this fraction of the budget to replies, because handling a request must not fail
/// for lack of memory.
const REPLY_RESERVE_DIVISOR: usize = 8;

/// An account of requests may hold this multiple of the free memory, so that a single client can
/// use most of the budget.
const REQUESTS_FACTOR: usize = 2;

/// Any other account may hold this fraction of the free memory, so that it cannot crowd out the
/// requests that handlers need.
const OTHERS_DIVISOR: usize = 2;

/// The fractions of the budget for all windows, grants and caches. [`Purpose`] has the reasons.
const LONG_WINDOWS_DIVISOR: usize = 4;
const SHORT_WINDOWS_DIVISOR: usize = 16;
const GRANTS_DIVISOR: usize = 8;
const CACHES_DIVISOR: usize = 64;

/// A window starts at this fraction of the budget, within these bounds. Each connection gets that
/// much without a charge, so the fraction must be tiny.
const BASE_WINDOW_DIVISOR: usize = 512;
const MIN_BASE_WINDOW_BYTES: usize = 128 * 1024;
const MAX_BASE_WINDOW_BYTES: usize = 1024 * 1024;

/// Charges always succeed, so usage may exceed the limit. Once the excess is above this fraction of
/// the limit (at 125 % usage), the server drops large replies sooner, and closes connections that
/// overrun their windows sooner.
const TOLERATED_EXCESS_DIVISOR: usize = 4;

/// Unexpectedly large replies are dropped once their client holds this multiple of the free memory.
/// That is far above a full account, because handlers that have started cannot be slowed down.
const DROP_FACTOR: usize = 2;

/// The floor of that threshold, so that a modest client does not fail when others exhaust the
/// memory: a fraction of the budget, a smaller one far over the limit, and a size.
const DROP_FLOOR_DIVISOR: usize = 32;
const STRICT_DROP_FLOOR_DIVISOR: usize = 64;
const MIN_DROP_THRESHOLD_BYTES: usize = 1024 * 1024;

/// Memory is plentiful while less than this fraction is in use. Optional buffers stop growing
/// there, and leave the rest to calls that need it.
const PLENTY_DIVISOR: usize = 4;

/// All waiters wake when usage falls by this fraction of the limit, and not for each freed message.
const WAKE_STEP_DIVISOR: usize = 256;

/// The memory that all peers of a server share.
///
/// It is divided by dynamic thresholds, like the buffer of a network switch: an account may hold a
/// multiple of the memory that is still *free*. One peer can thus use much of the budget, but some
/// is always left for the next.
#[derive(Debug)]
pub(crate) struct MemoryBudget {
    limit: usize,
    used: AtomicUsize,
    /// The parts of `used` that are promised to senders, and not yet received.
    windows: AtomicUsize,
    grants: AtomicUsize,
    /// The part of `used` that only saves time.
    caches: AtomicUsize,
    /// Notified whenever usage has fallen by another step; see [`WAKE_STEP_DIVISOR`].
    freed: Notify,
    warnings: Mutex<WarningLimit>,
}

/// The kind of data that an account holds.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Purpose {
    Requests,
    /// Data that arrives before a handler asks for it.
    Unread,
    Replies,
    /// The growth of a window. Short links gain little from it, so they leave most of the room to
    /// long ones.
    Window {
        is_long: bool,
    },
    /// The windows of throttled streams. An idle stream keeps its own for ever, so they have a
    /// small part of the budget to themselves.
    Grants,
    /// Data that only saves time. An idle stream keeps its own for ever too.
    Cache,
}

impl MemoryBudget {
    pub(crate) fn new(limit: usize) -> Self {
        Self {
            limit: limit.max(MIN_MEMORY_BYTES),
            used: AtomicUsize::new(0),
            windows: AtomicUsize::new(0),
            grants: AtomicUsize::new(0),
            caches: AtomicUsize::new(0),
            freed: Notify::new(),
            warnings: Mutex::default(),
        }
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    #[cfg(feature = "metrics")]
    pub(crate) fn used(&self) -> usize {
        self.used.load(SeqCst)
    }

    /// Returns an account that only this budget limits.
    pub(crate) fn account(self: &Arc<Self>, purpose: Purpose) -> Arc<ByteBudget> {
        Arc::new(ByteBudget::new(usize::MAX).within(self, purpose))
    }

    /// Returns the size of a window that has not grown. It is not charged.
    pub(crate) fn base_window(&self) -> usize {
        (self.limit / BASE_WINDOW_DIVISOR).clamp(MIN_BASE_WINDOW_BYTES, MAX_BASE_WINDOW_BYTES)
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.free() == 0
    }

    pub(crate) fn is_far_over_limit(&self) -> bool {
        let excess = self.used.load(SeqCst).saturating_sub(self.limit);
        excess > self.limit / TOLERATED_EXCESS_DIVISOR
    }

    fn free(&self) -> usize {
        self.limit.saturating_sub(self.used.load(SeqCst))
    }

    /// Returns the size at which an account is full.
    fn threshold(&self, purpose: Purpose) -> usize {
        let free = self.free();
        let unreserved = free.saturating_sub(self.limit / REPLY_RESERVE_DIVISOR);
        let for_unread = unreserved / OTHERS_DIVISOR;

        match purpose {
            Purpose::Requests => unreserved
                .saturating_mul(REQUESTS_FACTOR)
                .max(MIN_THRESHOLD_BYTES),
            Purpose::Unread => for_unread.max(MIN_THRESHOLD_BYTES),
            Purpose::Replies => (free / OTHERS_DIVISOR).max(MIN_THRESHOLD_BYTES),
            Purpose::Window { is_long: true } => {
                for_unread.min(self.unpromised(&self.windows, LONG_WINDOWS_DIVISOR))
            }
            Purpose::Window { is_long: false } => {
                for_unread.min(self.unpromised(&self.windows, SHORT_WINDOWS_DIVISOR))
            }
            Purpose::Grants => for_unread.min(self.unpromised(&self.grants, GRANTS_DIVISOR)),
            Purpose::Cache => for_unread.min(self.unpromised(&self.caches, CACHES_DIVISOR)),
        }
    }

    /// Returns the bytes that the `promised` ones leave of a fraction of the budget.
    fn unpromised(&self, promised: &AtomicUsize, divisor: usize) -> usize {
        (self.limit / divisor).saturating_sub(promised.load(Relaxed))
    }

    /// Returns the size of an account at which unexpectedly large replies are dropped.
    fn drop_threshold(&self) -> usize {
        let floor = if self.is_far_over_limit() {
            self.limit / STRICT_DROP_FLOOR_DIVISOR
        } else {
            self.limit / DROP_FLOOR_DIVISOR
        };

        self.free()
            .saturating_mul(DROP_FACTOR)
            .max(floor)
            .max(MIN_DROP_THRESHOLD_BYTES)
    }

    fn promised(&self, purpose: Purpose) -> Option<&AtomicUsize> {
        match purpose {
            Purpose::Window { .. } => Some(&self.windows),
            Purpose::Grants => Some(&self.grants),
            Purpose::Cache => Some(&self.caches),
            Purpose::Requests | Purpose::Unread | Purpose::Replies => None,
        }
    }

    fn add(&self, purpose: Purpose, bytes: usize) {
        if let Some(promised) = self.promised(purpose) {
            promised.fetch_add(bytes, Relaxed);
        }
        self.used.fetch_add(bytes, SeqCst);
    }

    fn subtract(&self, purpose: Purpose, bytes: usize) {
        if let Some(promised) = self.promised(purpose) {
            promised.fetch_sub(bytes, Relaxed);
        }

        let before = self.used.fetch_sub(bytes, SeqCst);
        let step = self.limit / WAKE_STEP_DIVISOR;
        if before / step != (before - bytes) / step {
            self.freed.notify_waiters();
        }
    }
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self::new(DEFAULT_MEMORY_BYTES)
    }
}

/// An account of the bytes held for one stream, connection or IP address.
#[derive(Debug)]
pub(crate) struct ByteBudget {
    limit: usize,
    parent: Option<Arc<ByteBudget>>,
    memory: Option<(Arc<MemoryBudget>, Purpose)>,
    bytes: AtomicUsize,
    is_awaited: AtomicBool,
    freed: Notify,
}

impl ByteBudget {
    pub(crate) fn new(limit: usize) -> Self {
        Self {
            limit,
            parent: None,
            memory: None,
            bytes: AtomicUsize::new(0),
            is_awaited: AtomicBool::new(false),
            freed: Notify::new(),
        }
    }

    /// Creates an account whose bytes are charged to `parent` too.
    pub(crate) fn part_of(parent: &Arc<Self>, limit: usize) -> Self {
        Self {
            parent: Some(Arc::clone(parent)),
            ..Self::new(limit)
        }
    }

    /// Charges the bytes to `memory` too, which may then lower the limit.
    pub(crate) fn within(mut self, memory: &Arc<MemoryBudget>, purpose: Purpose) -> Self {
        self.memory = Some((Arc::clone(memory), purpose));
        self
    }

    /// Returns the bytes in use.
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(SeqCst)
    }

    /// Returns the current limit.
    pub(crate) fn max_bytes(&self) -> usize {
        match &self.memory {
            Some((memory, purpose)) => memory.threshold(*purpose).min(self.limit),
            None => self.limit,
        }
    }

    #[inline]
    pub(crate) fn is_full(&self) -> bool {
        let bytes = self.bytes();
        bytes >= self.limit || (bytes >= MIN_THRESHOLD_BYTES && bytes >= self.max_bytes())
    }

    /// Returns the limit of the shared budget, if a warning about it is due.
    pub(crate) fn limit_to_report(&self) -> Option<usize> {
        let (memory, _) = self.memory.as_ref()?;
        memory.warnings.lock().record().map(|_| memory.limit)
    }

    /// Returns whether the account holds less than `factor` times its own limit.
    pub(crate) fn is_within(&self, factor: usize) -> bool {
        self.bytes() < self.limit.saturating_mul(factor)
    }

    /// Returns whether a holder of `bytes` may add a reply that cannot wait, even if this account
    /// is full.
    pub(crate) fn is_below_drop_threshold(&self, bytes: usize) -> bool {
        match &self.memory {
            Some((memory, _)) => bytes < memory.drop_threshold(),
            None => true,
        }
    }

    /// Returns whether less than a quarter of this account and of the shared budget is in use.
    pub(crate) fn has_plenty(&self) -> bool {
        let Some((memory, _)) = &self.memory else {
            return false;
        };

        memory.used.load(SeqCst) < memory.limit / PLENTY_DIVISOR
            && self.bytes() < self.max_bytes() / PLENTY_DIVISOR
    }

    fn add(&self, bytes: usize) {
        self.bytes.fetch_add(bytes, SeqCst);
        if let Some(parent) = &self.parent {
            parent.add(bytes);
        }
        if let Some((memory, purpose)) = &self.memory {
            memory.add(*purpose, bytes);
        }
    }

    fn subtract(&self, bytes: usize) {
        let before = self.bytes.fetch_sub(bytes, SeqCst);
        debug_assert!(bytes <= before, "freed {bytes} of {before} charged bytes");

        if let Some(parent) = &self.parent {
            parent.subtract(bytes);
        }
        if let Some((memory, purpose)) = &self.memory {
            memory.subtract(*purpose, bytes);
        }

        self.wake_waiters();
    }

    /// Makes [`wait_until`](Self::wait_until) check its condition again.
    pub(crate) fn wake_waiters(&self) {
        // An account rarely has waiters, and a load is cheaper than a swap.
        if !self.is_awaited.load(SeqCst) {
            return;
        }

        let was_awaited = self.is_awaited.swap(false, SeqCst);
        if was_awaited {
            self.freed.notify_waiters();
        }
    }

    /// Waits until the budget is not full. Cancelling the future deregisters its waker.
    pub(crate) async fn wait_for_capacity(&self) {
        if self.is_full() {
            emit!(trace, bytes = self.bytes(), "waiting for a full account");
            self.wait_until(|| !self.is_full()).await;
        }
    }

    /// Waits until `condition` holds, and checks it whenever bytes have been freed.
    pub(crate) async fn wait_until(&self, mut condition: impl FnMut() -> bool) {
        loop {
            // Register before the check, so that no notification is missed.
            let own = self.freed.notified();
            let shared = self
                .memory
                .as_ref()
                .map(|(memory, _)| memory.freed.notified());
            self.is_awaited.store(true, SeqCst);
            if condition() {
                return;
            }

            match shared {
                Some(shared) => tokio::select! {
                    biased;
                    () = own => {}
                    () = shared => {}
                },
                None => own.await,
            }
        }
    }
}

/// An account without a limit.
impl Default for ByteBudget {
    fn default() -> Self {
        Self::new(usize::MAX)
    }
}

/// The state of [`ByteBudget::wait_for_capacity`], for poll functions.
#[derive(Debug, Default)]
pub(crate) struct CapacityWait(Option<ReusableBoxFuture<'static, ()>>);

impl CapacityWait {
    /// Polls for capacity in `budget`, which must be the same at each call.
    pub(crate) fn poll(&mut self, budget: &Arc<ByteBudget>, cx: &mut Context<'_>) -> Poll<()> {
        if budget.is_full() {
            let wait = self.0.get_or_insert_with(|| {
                let budget = Arc::clone(budget);
                ReusableBoxFuture::new(async move { budget.wait_for_capacity().await })
            });
            ready!(wait.poll(cx));
        }

        self.0 = None;
        Poll::Ready(())
    }
}

/// Bytes charged to a budget until this value is dropped. The default has an unlimited budget.
#[derive(Debug, Default)]
pub(crate) struct Reservation {
    budget: Arc<ByteBudget>,
    bytes: usize,
}

impl Reservation {
    pub(crate) fn new(budget: &Arc<ByteBudget>, bytes: usize) -> Self {
        let mut reservation = Self {
            budget: Arc::clone(budget),
            bytes: 0,
        };
        reservation.set(bytes);
        reservation
    }

    pub(crate) fn budget(&self) -> &Arc<ByteBudget> {
        &self.budget
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Resizes the reservation, even if that exceeds the budget.
    #[inline]
    pub(crate) fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        match bytes.checked_sub(before) {
            Some(0) => {}
            Some(more) => self.budget.add(more),
            None => self.budget.subtract(before - bytes),
        }
    }

    /// Resizes the reservation only in large steps, or to zero, which spares small messages the
    /// shared counters.
    #[inline]
    pub(crate) fn set_coarse(&mut self, bytes: usize) {
        if bytes == 0 || bytes.abs_diff(self.bytes) >= COARSE_STEP_BYTES {
            self.set(bytes);
        }
    }

    /// Returns whether the budget is exhausted.
    #[inline]
    pub(crate) fn is_full(&self) -> bool {
        self.budget.is_full()
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Wake, Waker};

    use futures::FutureExt;

    use super::*;

    const MIB: usize = 1 << 20;

    #[test]
    fn greedy_accounts_stay_within_the_budget_and_none_is_locked_out() {
        let purposes = [
            Purpose::Requests,
            Purpose::Unread,
            Purpose::Replies,
            Purpose::Window { is_long: true },
            Purpose::Window { is_long: false },
            Purpose::Grants,
        ];
        for seed in 0..50 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let memory = Arc::new(MemoryBudget::new(128 * MIB));
            let mut accounts: Vec<_> = (0..rng.usize(1..40))
                .map(|_| {
                    Reservation::new(&memory.account(purposes[rng.usize(..purposes.len())]), 0)
                })
                .collect();
            let max_used = 128 * MIB + accounts.len() * 2 * MIN_THRESHOLD_BYTES;

            for _ in 0..200 {
                let index = rng.usize(..accounts.len());
                let account = &mut accounts[index];
                if rng.u8(..8) == 0 {
                    account.set(0);
                    assert!(!account.is_full(), "seed {seed}");
                }
                while account.bytes() < account.budget().max_bytes() {
                    account.set(account.bytes() + rng.usize(1..=MIN_THRESHOLD_BYTES));
                }
                assert!(memory.used.load(SeqCst) <= max_used, "seed {seed}");
            }

            drop(accounts);
            assert_eq!(memory.free(), 128 * MIB);
            assert_eq!(memory.windows.load(SeqCst), 0);
            assert_eq!(memory.grants.load(SeqCst), 0);
        }
    }

    #[derive(Default)]
    struct Task(AtomicBool);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.store(true, SeqCst);
        }
    }

    #[test]
    fn waiter_wakes_when_its_own_or_another_account_frees_bytes() {
        for freed in 0..2 {
            let memory = Arc::new(MemoryBudget::new(128 * MIB));
            let mut accounts = [10 * MIB, 102 * MIB]
                .map(|bytes| Reservation::new(&memory.account(Purpose::Requests), bytes));
            let budget = Arc::clone(accounts[0].budget());

            let task = Arc::<Task>::default();
            let waker = Waker::from(Arc::clone(&task));
            let mut cx = Context::from_waker(&waker);
            let mut wait = CapacityWait::default();
            assert!(wait.poll(&budget, &mut cx).is_pending());

            accounts[freed].set(0);
            assert!(task.0.load(SeqCst));
            assert!(wait.poll(&budget, &mut cx).is_ready());
        }
    }

    #[test]
    fn cancelled_waiter_is_deregistered() {
        let budget = ByteBudget::new(100);
        budget.add(100);

        let task = Arc::<Task>::default();
        let waker = Waker::from(Arc::clone(&task));
        let mut wait = Box::pin(budget.wait_for_capacity());
        assert!(
            wait.poll_unpin(&mut Context::from_waker(&waker))
                .is_pending()
        );
        drop((wait, waker));
        assert_eq!(Arc::strong_count(&task), 1);
    }

    #[test]
    fn thresholds_are_those_of_the_documented_table() {
        for (purpose, alone, crowded) in [
            (Purpose::Requests, 597, 256),
            (Purpose::Unread, 298, 64),
            (Purpose::Replies, 341, 128),
            (Purpose::Window { is_long: true }, 128, 64),
            (Purpose::Window { is_long: false }, 32, 64),
            (Purpose::Grants, 64, 64),
        ] {
            let memory = Arc::<MemoryBudget>::default();
            let mut held = Reservation::new(&memory.account(purpose), alone * MIB - 1);
            assert!(!held.is_full(), "{purpose:?}");
            held.set((alone + 1) * MIB);
            assert!(held.is_full(), "{purpose:?}");

            held.set(0);
            let mut others = Reservation::new(&memory.account(Purpose::Replies), 768 * MIB);
            assert_eq!(held.budget().max_bytes(), crowded * MIB, "{purpose:?}");
            others.set(memory.limit());
            held.set(MIB / 4 - 1);
            assert!(!held.is_full(), "{purpose:?}");
        }
    }

    #[test]
    fn drop_threshold_shrinks_as_the_budget_is_exhausted_and_exceeded() {
        let memory = Arc::<MemoryBudget>::default();
        let account = memory.account(Purpose::Replies);
        for (used, is_exhausted, is_far_over_limit, threshold) in [
            (924, false, false, 200),
            (1024, true, false, 32),
            (1280, true, false, 32),
            (1281, true, true, 16),
        ] {
            let _held = Reservation::new(&account, used * MIB);
            assert_eq!(memory.is_exhausted(), is_exhausted, "{used}");
            assert_eq!(memory.is_far_over_limit(), is_far_over_limit, "{used}");
            assert!(
                account.is_below_drop_threshold(threshold * MIB - 1),
                "{used}"
            );
            assert!(!account.is_below_drop_threshold(threshold * MIB), "{used}");
        }
    }

    #[test]
    fn coarse_reservation_ignores_small_changes_but_returns_to_zero() {
        let mut held = Reservation::default();
        for (bytes, charged) in [(1, 0), (MIB, MIB), (MIB - 4096, MIB), (1, 1), (0, 0)] {
            held.set_coarse(bytes);
            assert_eq!(held.budget().bytes(), charged);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn accounts_share_one_warning() {
        let memory = Arc::new(MemoryBudget::new(0));
        let report = || memory.account(Purpose::Requests).limit_to_report();
        assert_eq!([report(), report()], [Some(MIB), None]);
    }

    #[test]
    fn base_window_and_drop_threshold_have_bounds() {
        for (limit, window) in [(MIB, MIB / 8), (128 * MIB, MIB / 4), (1024 * MIB, MIB)] {
            let memory = Arc::new(MemoryBudget::new(limit));
            assert_eq!(memory.base_window(), window);
            let all = Reservation::new(&memory.account(Purpose::Replies), limit);
            assert!(all.budget().is_below_drop_threshold(MIB - 1));
        }
    }

    #[test]
    fn waiters_wake_once_for_each_step_of_freed_memory() {
        let memory = Arc::<MemoryBudget>::default();
        let mut held = Reservation::new(&memory.account(Purpose::Requests), 21 * MIB);
        let mut wakes_at = |size: usize| {
            let freed = memory.freed.notified();
            held.set(size * MIB);
            freed.now_or_never().is_some()
        };
        let woken: Vec<_> = (10..21).rev().filter(|size| wakes_at(*size)).collect();
        assert_eq!(woken, [19, 15, 11]);
    }
}
