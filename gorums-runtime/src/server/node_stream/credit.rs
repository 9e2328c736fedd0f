//! Grants credit to a stream's client; see [`SendCredit`](crate::wire::SendCredit).

use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use crate::net::flow::{LinkInfo, WindowSizer};
use crate::rpc::DeadlineTimer;
use crate::util::{MemoryBudget, Purpose, Reservation};
use crate::wire::{
    Grant, INITIAL_CREDIT_BYTES, MAX_BATCH_BYTES, REPORT_STEP_BYTES, REQUEST_COST_BYTES, Usage,
    Waiting,
};

/// The bounds on the sizing period, which is the round trip. The lower one allows for a round trip
/// that grows, and the upper one applies if it is unknown.
const MIN_PERIOD: Duration = Duration::from_millis(200);
const MAX_PERIOD: Duration = Duration::from_secs(1);

/// The smallest increase of the limit that is worth a message.
const MIN_GRANT_BYTES: u64 = 64 * 1024;

/// The time between two checks for unused credit.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

/// A client may start a batch with its last byte of credit, so it may exceed its credit by the cost
/// of one batch. A batch of 12-byte requests costs almost 12 times its size, and one of large
/// requests less than twice.
const MAX_SMALL_BATCH_COST_BYTES: usize = 12 * MAX_BATCH_BYTES;
const MAX_LARGE_BATCH_COST_BYTES: usize = 2 * MAX_BATCH_BYTES;

/// The cost from which a request counts as large. Its fixed cost then adds little to its size.
const MIN_LARGE_REQUEST_COST_BYTES: usize = 16 * REQUEST_COST_BYTES;

/// The cost that a stream may send without credit, in total. A client ignores its credit while the
/// response headers are overdue, and a cancellation may follow the requests that it sends then.
const MAX_EARLY_COST_BYTES: usize = 64 * 1024;

/// The credit of one stream, at the end that handles its requests.
pub(super) struct Grantor {
    sizer: WindowSizer,
    max_window: usize,
    /// The limit on the requests beyond the backlog's limits.
    max_overflow: usize,
    usage: Usage,
    granted: u64,
    /// The cost that may still arrive. The server counts for itself, because a client can lie.
    expected: i64,
    /// The total cost of the requests that the client had no credit for.
    excess: usize,
    /// Whether the last request had no credit, and was beyond [`MAX_EARLY_COST_BYTES`].
    is_overrun: bool,
    /// Charges the unused credit beyond the smallest window.
    reservation: Reservation,
    idle_check: Option<IdleCheck>,
}

/// The next check for unused credit.
struct IdleCheck {
    timer: DeadlineTimer,
    /// The credit that the client had used when the timer started.
    used: u64,
}

impl Grantor {
    pub(super) fn new(memory: &Arc<MemoryBudget>, link: LinkInfo, max_overflow: usize) -> Self {
        let base = memory.base_window();
        let is_long = link.is_long();
        let period = link.round_trip.unwrap_or(MAX_PERIOD);

        Self {
            sizer: WindowSizer::new(base, period.clamp(MIN_PERIOD, MAX_PERIOD)),
            max_window: link.window.max(base),
            max_overflow: max_overflow.max(base),
            usage: Usage::default(),
            granted: INITIAL_CREDIT_BYTES,
            expected: INITIAL_CREDIT_BYTES as i64,
            excess: 0,
            is_overrun: false,
            reservation: Reservation::new(&memory.account(Purpose::Window { is_long }), 0),
            idle_check: None,
        }
    }

    /// Returns whether the client has kept to its credit, so that the stream must be read.
    #[inline]
    pub(super) fn is_honoured(&self) -> bool {
        !self.is_overrun
    }

    pub(super) fn max_window(&self) -> usize {
        self.max_window
    }

    /// Returns whether a message of a handler at the client is waiting for credit.
    #[inline]
    pub(super) fn has_nested(&self) -> bool {
        self.usage.waiting == Waiting::Nested
    }

    /// Records a request. Its `cost` must not exceed the one that the client counts.
    #[inline]
    pub(super) fn record_request(&mut self, cost: usize) {
        let max_batch_cost = if cost < MIN_LARGE_REQUEST_COST_BYTES {
            MAX_SMALL_BATCH_COST_BYTES
        } else {
            MAX_LARGE_BATCH_COST_BYTES
        };

        self.is_overrun = self.expected < -(max_batch_cost as i64);
        if self.is_overrun {
            self.excess = self.excess.saturating_add(cost);
            self.is_overrun = self.excess > MAX_EARLY_COST_BYTES;
        }

        self.expected = self.expected.saturating_sub_unsigned(cost as u64);
    }

    pub(super) fn record_usage(&mut self, usage: Usage) {
        let sent = usage.used.saturating_sub(self.usage.used);
        self.sizer.record(sent.min(self.max_window as u64) as usize);

        self.usage = usage;
        self.charge();
    }

    /// Returns whether [`grant`](Self::grant) might return a limit.
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        self.limit_for(self.sizer.window().min(self.max_window))
            .is_some()
    }

    /// Raises the limit if that is worth a message. The backlog holds `overflow` bytes beyond its
    /// own limits.
    pub(super) fn grant(&mut self, overflow: usize) -> Option<Grant> {
        let affordable = self.sizer.min_bytes() + self.reservation.budget().max_bytes();
        let room = match overflow {
            0 => self.max_window,
            _ => self.max_overflow.saturating_sub(overflow),
        };
        let window = self.sizer.window().min(affordable).min(room);

        self.granted = self.limit_for(window)?;
        self.expected = self.expected.max(window as i64);
        self.is_overrun = false;
        self.charge();
        Some(Grant(self.granted))
    }

    /// Returns the limit that gives the client `window`, if it is enough of an increase.
    #[inline]
    fn limit_for(&self, window: usize) -> Option<u64> {
        let limit = self.usage.used.saturating_add(window as u64);
        let increase = limit.saturating_sub(self.granted);
        (window as u64 >= MIN_GRANT_BYTES && increase >= MIN_GRANT_BYTES).then_some(limit)
    }

    /// Takes back the credit of an idle client, if others could not get a full window.
    #[inline]
    pub(super) fn poll_idle(&mut self, cx: &mut Context<'_>) -> Option<Grant> {
        let due_check = self.idle_check.take_if(|check| check.timer.has_fired());
        if self.idle_check.is_some() || self.reservation.bytes() == 0 {
            return None;
        }

        let is_memory_short = self.reservation.budget().max_bytes() < self.max_window;
        let is_idle = due_check
            .as_ref()
            .is_some_and(|check| check.used == self.usage.used);
        if is_memory_short && is_idle {
            self.sizer.reset();
            self.granted = self.usage.used.saturating_add(self.uncharged());
            self.expected = self.expected.min(self.uncharged() as i64);
            self.charge();
            return Some(Grant(self.granted));
        }

        self.idle_check = Some(IdleCheck {
            timer: DeadlineTimer::wake_after(IDLE_INTERVAL, cx),
            used: self.usage.used,
        });
        None
    }

    /// Returns the credit that every stream may have. The client may have used one step more than
    /// it has reported.
    fn uncharged(&self) -> u64 {
        self.sizer.min_bytes() as u64 + REPORT_STEP_BYTES
    }

    fn charge(&mut self) {
        let unused = self.granted.saturating_sub(self.usage.used);
        let grown = unused.saturating_sub(self.uncharged());
        self.reservation
            .set(grown.min(self.max_window as u64) as usize);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::future::poll_fn;
    use std::task::{Poll, Waker};

    use tokio::task::coop::{consume_budget, has_budget_remaining};
    use tokio::time::sleep;

    use super::*;
    use crate::wire::SendCredit;

    const MAX_WINDOW: usize = 4 << 20;
    const MAX_BACKLOG: usize = 1 << 20;
    const MAX_COST: usize = 2 << 20;

    /// Returns the task's waker. With `Waker::noop`, a poll can pass for an eager one, which starts
    /// no timer.
    async fn task_waker() -> Waker {
        poll_fn(|cx| Poll::Ready(cx.waker().clone())).await
    }

    enum Sent {
        Request(usize),
        Usage(Usage),
    }

    /// Both ends of a stream, the link between them, and the server's backlog.
    struct Model {
        client: SendCredit,
        server: Grantor,
        requests: VecDeque<Sent>,
        grants: VecDeque<Grant>,
        backlog: usize,
    }

    impl Model {
        fn new() -> Self {
            let mut client = SendCredit::default();
            client.enable(0);
            Self {
                client,
                server: Grantor::new(
                    &Arc::new(MemoryBudget::new(128 << 20)),
                    LinkInfo {
                        window: MAX_WINDOW,
                        round_trip: None,
                    },
                    MAX_WINDOW,
                ),
                requests: VecDeque::new(),
                grants: VecDeque::new(),
                backlog: 0,
            }
        }

        fn send(&mut self, cost: usize) {
            if self.client.allows() {
                self.client.spend(cost, 1, 0);
                self.requests.push_back(Sent::Request(cost));
            }
            self.requests
                .extend(self.client.take_usage(1).map(Sent::Usage));
        }

        fn read(&mut self) {
            match self.requests.pop_front() {
                Some(Sent::Request(cost)) => {
                    self.server.record_request(cost);
                    self.backlog += cost;
                }
                Some(Sent::Usage(usage)) => self.server.record_usage(usage),
                None => {}
            }

            if self.server.is_due() {
                let overflow = self.backlog.saturating_sub(MAX_BACKLOG);
                self.grants.extend(self.server.grant(overflow));
            }
        }

        fn receive_grant(&mut self) {
            if let Some(grant) = self.grants.pop_front() {
                self.client.grant(grant);
            }
            self.requests
                .extend(self.client.take_usage(1).map(Sent::Usage));
        }

        fn settle(&mut self) {
            self.read();
            while !self.requests.is_empty() || !self.grants.is_empty() {
                self.read();
                self.receive_grant();
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn honest_client_is_always_read_bounded_and_never_starved() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut model = Model::new();
            let max_cost = MAX_COST >> rng.u8(..8);
            let handles = rng.u8(..4);

            for _ in 0..2000 {
                match rng.u8(..10 + handles) {
                    0..4 => model.send(rng.usize(128..max_cost)),
                    4..8 => model.read(),
                    8..10 => model.receive_grant(),
                    _ => model.backlog = model.backlog.saturating_sub(rng.usize(..max_cost)),
                }
                assert!(model.server.is_honoured(), "seed {seed}");
                let max_backlog = MAX_BACKLOG + MAX_WINDOW + MAX_COST;
                assert!(model.backlog <= max_backlog, "seed {seed}");
            }

            model.settle();
            model.backlog = 0;
            model.settle();
            assert!(model.client.allows(), "seed {seed}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lying_client_cannot_grow_the_backlog_without_bound() {
        for seed in 0..200 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut model = Model::new();
            let mut used = 0_u64;

            for _ in 0..1000 {
                if !model.server.is_honoured() {
                    break;
                }
                used = rng
                    .choice([used.saturating_add(1 << 30), 0, u64::MAX])
                    .unwrap_or(0);
                let waiting = Waiting::Nothing;
                model.requests.push_back(match rng.bool() {
                    true => Sent::Usage(Usage { used, waiting }),
                    false => Sent::Request(rng.usize(..MAX_COST)),
                });
                model.read();
            }

            assert!(!model.server.is_honoured(), "seed {seed}");
            let max_backlog = MAX_BACKLOG + MAX_WINDOW + 3 * MAX_COST;
            assert!(model.backlog <= max_backlog, "seed {seed}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn idle_client_loses_its_grown_window_only_when_memory_is_short() {
        let mut model = Model::new();
        model.send(MAX_COST);
        model.settle();
        let waker = task_waker().await;
        let mut cx = Context::from_waker(&waker);
        assert_eq!(model.server.poll_idle(&mut cx), None);
        assert!(model.server.reservation.bytes() > 0);

        sleep(2 * IDLE_INTERVAL).await;
        assert_eq!(model.server.poll_idle(&mut cx), None, "memory is plentiful");

        let _others = Reservation::new(model.server.reservation.budget(), 30 << 20);
        sleep(2 * IDLE_INTERVAL).await;
        model.grants.extend(model.server.poll_idle(&mut cx));
        model.settle();
        assert_eq!(model.server.reservation.bytes(), 0);
        assert!(model.client.allows());
    }

    /// Reports that the client has used `used` bytes, and returns the window of the next grant.
    fn window_after(server: &mut Grantor, used: u64, overflow: usize) -> Option<usize> {
        let waiting = Waiting::Nothing;
        server.record_usage(Usage { used, waiting });
        server
            .grant(overflow)
            .map(|grant| (grant.0 - used) as usize)
    }

    #[tokio::test(start_paused = true)]
    async fn window_is_limited_by_the_link_the_backlog_and_memory() {
        let mut server = Model::new().server;
        server.max_overflow = 1 << 20;
        assert!(!server.is_due());

        assert_eq!(
            window_after(&mut server, 10 << 20, 0),
            Some(server.max_window())
        );
        assert_eq!(window_after(&mut server, (10 << 20) + 4096, 0), None);
        assert_eq!(window_after(&mut server, 20 << 20, 1 << 19), Some(1 << 19));

        let _others = Reservation::new(server.reservation.budget(), 128 << 20);
        assert_eq!(window_after(&mut server, 30 << 20, 0), Some(256 << 10));
    }

    #[tokio::test(start_paused = true)]
    async fn last_batch_may_exceed_the_credit_by_its_cost() {
        for (size, max_batches) in [(12, 2), (100, 6), (4096, 3)] {
            let mut server = Model::new().server;
            server.record_request(INITIAL_CREDIT_BYTES as usize - 1);
            let mut send_batches = |batches| {
                for _ in 0..batches * MAX_BATCH_BYTES / size {
                    server.record_request(size + REQUEST_COST_BYTES);
                }
                server.is_honoured()
            };

            assert!(send_batches(1), "{size}");
            assert!(!send_batches(max_batches - 1), "{size}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn latest_report_tells_whether_a_nested_message_waits() {
        let mut server = Model::new().server;
        for (waiting, has_nested) in [(Waiting::Nested, true), (Waiting::Requests, false)] {
            server.record_usage(Usage { used: 0, waiting });
            assert_eq!(server.has_nested(), has_nested);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn polls_do_not_postpone_the_check_for_unused_credit() {
        let mut server = Model::new().server;
        window_after(&mut server, 10 << 20, 0);
        let _others = Reservation::new(server.reservation.budget(), 30 << 20);

        let waker = task_waker().await;
        let mut cx = Context::from_waker(&waker);
        for _ in 0..2 {
            assert_eq!(server.poll_idle(&mut cx), None);
            sleep(IDLE_INTERVAL * 2 / 3).await;
        }
        assert!(server.poll_idle(&mut cx).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn busy_task_still_checks_for_unused_credit() {
        let mut server = Model::new().server;
        window_after(&mut server, 10 << 20, 0);
        let _others = Reservation::new(server.reservation.budget(), 30 << 20);
        while has_budget_remaining() {
            consume_budget().await;
        }

        let waker = task_waker().await;
        let mut cx = Context::from_waker(&waker);
        assert_eq!(server.poll_idle(&mut cx), None);
        sleep(2 * IDLE_INTERVAL).await;
        assert!(server.poll_idle(&mut cx).is_some());
    }
}
