//! Ordered handlers that await a worker send their replies in batches, unless they are slow.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use gorums_runtime::testing;
use tests::MS;
use tests::closure_replica::{first_node, service};
use tests::numbered::Request;
use tokio::time::{Instant, advance, sleep};

const SLOW: Duration = Duration::from_millis(10);

/// The work of one handler.
#[derive(Clone, Copy, Debug)]
enum Job {
    /// Awaits a task that returns at once.
    Quick,
    /// Awaits a task for each step, which blocks the thread for [`SLOW`].
    Blocking {
        steps: u32,
    },
    Sleeping,
    /// Awaits a task that computes for this long.
    Computing(Duration),
}

impl Job {
    async fn run(self) {
        match self {
            Self::Quick => compute(Duration::ZERO).await,
            Self::Blocking { steps } => {
                for _ in 0..steps {
                    compute(SLOW).await;
                }
            }
            Self::Computing(time) => compute(time).await,
            Self::Sleeping => sleep(SLOW).await,
        }
    }
}

/// Awaits a task that blocks the thread for `time`.
async fn compute(time: Duration) {
    // The first poll moves the clock.
    let task = tokio::spawn(async move { advance(time).now_or_never() });
    task.await.expect("no panic");
}

/// The moment at which a reply reached its caller.
#[derive(Debug)]
struct Arrival {
    /// The time since the requests were sent.
    after: Duration,
    /// The number of handlers that had returned.
    handled: usize,
}

/// Sends a request for each job, all at once.
async fn pipeline(jobs: &[Job]) -> Vec<Arrival> {
    let handled = Arc::new(AtomicUsize::new(0));
    let replicas = testing::replicas(1, |_| {
        let jobs = jobs.to_vec();
        let handled = Arc::clone(&handled);
        service(move |_, request| {
            let job = jobs[request.number as usize];
            let handled = Arc::clone(&handled);
            async move {
                job.run().await;
                handled.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }
        })
    });
    let replicas = replicas.await.expect("a replica");
    let node = first_node(&replicas.configuration());
    sleep(MS).await;

    let start = Instant::now();
    let callers = (0..jobs.len() as u64).map(|number| {
        let reply = node
            .call(Request {
                number,
                ..Request::default()
            })
            .send();
        let handled = Arc::clone(&handled);
        let caller = tokio::spawn(async move {
            reply.await.expect("a reply");
            Arrival {
                after: start.elapsed(),
                handled: handled.load(Ordering::Relaxed),
            }
        });
        caller.map(|arrival| arrival.expect("no panic"))
    });
    join_all(callers).await
}

/// Returns the time until the last of `quick` jobs is answered, if `slow` jobs follow them.
async fn delay_before(quick: usize, slow: Job) -> Duration {
    let arrivals = pipeline(&[vec![Job::Quick; quick], vec![slow; 30]].concat()).await;
    arrivals[quick - 1].after
}

fn count_batches(arrivals: &[Arrival]) -> usize {
    arrivals.chunk_by(|a, b| a.handled == b.handled).count()
}

#[tokio::test(start_paused = true)]
async fn replies_of_quick_handlers_share_batches() {
    let batches = count_batches(&pipeline(&[Job::Quick; 100]).await);
    assert!(batches <= 10, "{batches} batches");
}

#[tokio::test(start_paused = true)]
async fn replies_of_slow_handlers_are_sent_alone() {
    for quick in [0, 20] {
        let jobs = [
            vec![Job::Quick; quick],
            vec![Job::Blocking { steps: 1 }; 40],
        ];
        let batches = count_batches(&pipeline(&jobs.concat()).await[quick..]);
        assert!(batches >= 30, "{batches} batches after {quick} quick jobs");
    }
}

#[tokio::test(start_paused = true)]
async fn reply_does_not_wait_for_a_sleeping_handler() {
    for quick in 1..=20 {
        assert_eq!(delay_before(quick, Job::Sleeping).await, Duration::ZERO);
    }
}

#[tokio::test(start_paused = true)]
async fn batch_waits_for_at_most_one_more_blocking_step_than_a_single_reply() {
    for steps in [1, 50] {
        // The client shares the thread, so even a single reply waits for a few steps.
        let single = delay_before(1, Job::Blocking { steps }).await;
        for quick in 2..=20 {
            let delay = delay_before(quick, Job::Blocking { steps }).await;
            assert!(delay <= single + SLOW, "{delay:?} after {quick} quick jobs");
        }
    }
}

/// A longer wait would leave the server without requests while a batch and its successors travel.
#[tokio::test(start_paused = true)]
async fn batch_gathers_replies_for_a_tenth_of_a_millisecond() {
    for micros in [10, 20, 50, 100, 300] {
        let job = Job::Computing(Duration::from_micros(micros));
        let batches = count_batches(&pipeline(&[job; 200]).await) as u64;
        let max_replies_per_batch = 100 / micros + 2;
        assert!(
            batches >= 200 / max_replies_per_batch,
            "{batches} batches of {job:?}"
        );
    }
}
