//! Byte budgets and backpressure for queued messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures::task::AtomicWaker;
use tokio::sync::Notify;
use tokio_util::sync::ReusableBoxFuture;

use crate::util::Mutex;

/// The bytes that one peer has waiting, on all of its streams and calls: replies that it has not read, or requests.
#[derive(Debug)]
pub(crate) struct Account {
    limit: usize,
    /// The bytes that an otherwise empty stream may always have, however full the account is.
    share: usize,
    bytes: AtomicUsize,
    /// Notified when there is room again.
    room: Notify,
}

impl Account {
    /// An empty account with a limit of `limit` bytes, shared by up to `streams` streams.
    pub(crate) fn new(limit: usize, streams: usize) -> Self {
        Self {
            limit,
            share: limit / streams.max(1),
            bytes: AtomicUsize::new(0),
            room: Notify::new(),
        }
    }

    /// The bytes that wait.
    #[cfg(feature = "metrics")]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Whether the limit is reached.
    pub(crate) fn is_full(&self) -> bool {
        self.bytes.load(Ordering::Acquire) >= self.limit
    }

    /// Whether there is room for `bytes` more. `alone` means that nothing else waits on their stream.
    pub(crate) fn has_room(&self, bytes: usize, alone: bool) -> bool {
        let waiting = self.bytes.load(Ordering::Acquire);
        let fits = waiting.saturating_add(bytes) <= self.limit;
        fits || waiting == 0 || (alone && bytes <= self.share)
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.bytes.fetch_add(bytes, Ordering::AcqRel);
    }

    /// Removes bytes that were added.
    pub(crate) fn subtract(&self, bytes: usize) {
        let before = self.bytes.fetch_sub(bytes, Ordering::AcqRel);
        if before >= self.limit && before - bytes < self.limit {
            self.room.notify_waiters();
        }
    }

    /// Waits until the limit is not reached. Whoever stops waiting leaves nothing here.
    pub(crate) async fn until_room(&self) {
        loop {
            // Whoever makes room after this point notifies it.
            let room = self.room.notified();
            if !self.is_full() {
                return;
            }
            room.await;
        }
    }
}

/// The most bytes by which a queue may differ from the peer's account before the account is updated.
const GRAIN: usize = 64 * 1024;

/// Whether a stream has room for more replies: in its own queue, and in the account of its peer's unread replies.
#[derive(Debug)]
pub(super) struct Gate {
    capacity: Capacity,
    unread: Arc<Account>,
    /// Whether the queue is full.
    is_full: AtomicBool,
    /// Whether somebody waits for room.
    is_awaited: AtomicBool,
    waiting: AtomicWaker,
    /// Waits for room in the account.
    room: Mutex<Option<ReusableBoxFuture<'static, ()>>>,
}

/// Keeps a gate informed of its queue.
#[derive(Debug)]
pub(super) struct Meter {
    gate: Arc<Gate>,
    /// How many bytes of the queue the peer's account contains.
    reported: usize,
}

impl Gate {
    pub(super) fn new(capacity: Capacity, unread: Arc<Account>) -> Self {
        Self {
            capacity,
            unread,
            is_full: AtomicBool::new(false),
            is_awaited: AtomicBool::new(false),
            waiting: AtomicWaker::new(),
            room: Mutex::default(),
        }
    }

    /// Whether there is room.
    pub(super) fn is_open(&self) -> bool {
        !self.is_full.load(Ordering::Acquire) && !self.unread.is_full()
    }

    /// The account of the peer's unread replies on all of its streams.
    pub(super) fn unread(&self) -> &Account {
        &self.unread
    }

    /// Ready while the account has room.
    pub(super) fn poll_account(&self, cx: &mut Context<'_>) -> Poll<()> {
        if self.unread.is_full() {
            let mut room = self.room.lock();
            let until_room = room.get_or_insert_with(|| {
                let unread = Arc::clone(&self.unread);
                ReusableBoxFuture::new(async move { unread.until_room().await })
            });
            ready!(until_room.poll(cx));
            *room = None;
        }
        Poll::Ready(())
    }

    /// Wakes the task when the queue changes.
    pub(super) fn wait(&self, cx: &Context<'_>) {
        self.waiting.register(cx.waker());
        self.is_awaited.store(true, Ordering::Release);
    }
}

impl Meter {
    pub(super) fn new(gate: Arc<Gate>) -> Self {
        Self { gate, reported: 0 }
    }

    /// Whether the account of the peer is full.
    pub(super) fn is_peer_full(&self) -> bool {
        self.gate.unread.is_full()
    }

    /// Records how much is in the queue.
    #[inline]
    pub(super) fn note(&mut self, messages: usize, bytes: usize) {
        let Self { gate, reported } = self;
        let full = messages >= gate.capacity.messages || bytes >= gate.capacity.bytes;
        if full != gate.is_full.load(Ordering::Relaxed) {
            gate.is_full.store(full, Ordering::Release);
        }
        if bytes >= *reported + GRAIN {
            gate.unread.add(bytes - *reported);
            *reported = bytes;
        } else if bytes + GRAIN <= *reported || (bytes == 0 && *reported > 0) {
            gate.unread.subtract(*reported - bytes);
            *reported = bytes;
        }
        if gate.is_awaited.load(Ordering::Acquire) && gate.is_awaited.swap(false, Ordering::AcqRel)
        {
            gate.waiting.wake();
        }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.gate.unread.subtract(self.reported);
    }
}

/// How much a queue holds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    pub(crate) messages: usize,
    pub(crate) bytes: usize,
}

#[cfg(test)]
mod tests {
    use std::task::{Wake, Waker};

    use super::*;

    #[test]
    fn a_stream_on_which_nothing_waits_has_room_for_its_share_whatever_the_others_have() {
        let account = Account::new(100, 10);
        assert!(account.has_room(1000, false), "nothing waits anywhere");
        account.add(95);
        assert!(account.has_room(5, false) && !account.has_room(6, false));
        assert!(account.has_room(10, true) && !account.has_room(11, true));
    }

    #[tokio::test]
    async fn those_who_wait_for_room_go_on_when_there_is_some() {
        let account = Arc::new(Account::new(100, 10));
        account.add(110);
        let waiting = tokio::spawn({
            let account = Arc::clone(&account);
            async move { account.until_room().await }
        });
        tokio::task::yield_now().await;
        account.subtract(5);
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        account.subtract(6);
        waiting.await.expect("no panic");
    }

    struct Task;

    impl Wake for Task {
        fn wake(self: Arc<Self>) {}
    }

    #[test]
    fn an_account_that_stays_full_does_not_keep_those_who_wait_no_more() {
        let (account, task) = (Account::new(100, 10), Arc::new(Task));
        account.add(100);
        let waker = Waker::from(Arc::clone(&task));
        let mut room = Box::pin(account.until_room());
        let polled = room.as_mut().poll(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());
        drop((room, waker));
        assert_eq!(Arc::strong_count(&task), 1);
    }
}
