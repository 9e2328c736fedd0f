//! Random delays of tasks. Without them, one thread runs tasks in the order in which they were woken, which hides races.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use fastrand::Rng;
use gorums_runtime::simulation::{Gate, set_gates};
use tokio::time::{Instant, Sleep, sleep};

use crate::scenario::{Feature, Mode, Scenario, log_uniform};

/// The most turns that a task gives to other tasks before one poll.
const MAX_YIELDS: usize = 64;

/// The stall time that may be spent at once. In the long run, stalls take at most a quarter of the time.
const MAX_STALL_BURST: Duration = Duration::from_millis(500);

/// The delays of one run. A delayed task either yields, which takes no time, or stalls like a preempted thread.
#[derive(Clone)]
pub(crate) struct Delays(Arc<Mutex<State>>);

struct State {
    rng: Rng,
    is_on: bool,
    max_stall_millis: usize,
    /// One in this many wake-ups yields.
    yield_rarity: u32,
    /// One in this many new tasks stalls.
    spawn_stall_rarity: u32,
    /// One in this many wake-ups stalls.
    wake_stall_rarity: u32,
    /// The time by which the stalls so far are paid for.
    paid_until: Option<Instant>,
    stalls: Vec<(Instant, Duration)>,
}

enum Delay {
    Yields(usize),
    Stall(Pin<Box<Sleep>>),
}

impl Delays {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        let mut rng = Rng::with_seed(!scenario.seed);
        Self(Arc::new(Mutex::new(State {
            is_on: scenario.has(Feature::TaskDelays),
            max_stall_millis: match scenario.mode {
                Mode::Simulated => [0, 8, 200, 200][rng.usize(..4)],
                Mode::Real => 8,
            },
            yield_rarity: 2 << rng.u32(..5),
            spawn_stall_rarity: 2 << rng.u32(..4),
            wake_stall_rarity: 32 << rng.u32(..6),
            paid_until: None,
            stalls: Vec::new(),
            rng,
        })))
    }

    /// Delays the tasks that the current thread spawns.
    pub(crate) fn install(&self) {
        let delays = self.clone();
        set_gates(move || delays.gate());
    }

    /// Returns the start and length of each stall, in order.
    pub(crate) fn stalls(&self) -> Vec<(Instant, Duration)> {
        self.0.lock().unwrap().stalls.clone()
    }

    pub(crate) fn gate(&self) -> Gate {
        let state = Arc::clone(&self.0);
        let (mut delay, mut is_new) = (None, true);
        Box::new(move |cx| {
            if delay.is_none() {
                delay = state.lock().unwrap().draw(std::mem::take(&mut is_new));
            }
            if let Some(delay) = &mut delay {
                ready!(delay.poll(cx));
            }
            delay = None;
            Poll::Ready(())
        })
    }
}

impl State {
    fn draw(&mut self, is_new: bool) -> Option<Delay> {
        if !self.is_on {
            return None;
        }
        let (stall_rarity, yield_rarity) = if is_new {
            (self.spawn_stall_rarity, 2)
        } else {
            (self.wake_stall_rarity, self.yield_rarity)
        };
        if self.max_stall_millis > 0 && self.rng.u32(..stall_rarity) == 0 {
            let now = Instant::now();
            let paid_until = self.paid_until.map_or(now, |until| until.max(now));
            if paid_until - now < 4 * MAX_STALL_BURST {
                let millis = log_uniform(self.max_stall_millis, &mut self.rng).max(1);
                let length = Duration::from_millis(millis as u64);
                self.paid_until = Some(paid_until + 4 * length);
                self.stalls.push((now, length));
                return Some(Delay::Stall(Box::pin(sleep(length))));
            }
        }
        let yields = self.rng.u32(..yield_rarity) == 0;
        yields.then(|| Delay::Yields(log_uniform(MAX_YIELDS, &mut self.rng)))
    }
}

impl Delay {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match self {
            Self::Yields(0) => Poll::Ready(()),
            Self::Yields(left) => {
                *left -= 1;
                cx.waker().wake_by_ref();
                Poll::Pending
            }
            Self::Stall(timer) => timer.as_mut().poll(cx),
        }
    }
}
