//! The rules for the system's resolver. The end-to-end tests cover the user's.

use std::future::pending;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::*;

const NAME: &str = "replica:4000";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The time of a lookup if the first name server is dead.
const SLOW: Duration = Duration::from_millis(5010);

#[derive(Clone, Copy)]
enum Reply {
    /// This port, after a delay.
    Port(u16, Duration),
    Failure(Duration),
    Silence,
}

/// Last answers, with a mock of the system's resolver.
struct Dns {
    last_answers: LastAnswers,
    reply: Arc<Mutex<Reply>>,
    lookups: Arc<AtomicUsize>,
}

impl Dns {
    fn new(reply: Reply, connect_timeout: Duration) -> Self {
        let reply = Arc::new(Mutex::new(reply));
        let lookups = Arc::new(AtomicUsize::new(0));

        let current = Arc::clone(&reply);
        let started = Arc::clone(&lookups);
        let mock = LookupFn::user(move |_| {
            started.fetch_add(1, Ordering::Relaxed);
            look_up(*current.lock())
        });

        let source = LookupFn::system_with(mock);
        Self {
            last_answers: LastAnswers::new(
                source,
                Tasks::new(),
                connect_timeout,
                Backoff::default(),
            ),
            reply,
            lookups,
        }
    }

    /// Resolves [`NAME`] as a connection attempt does, and returns the port.
    async fn attempt(&self) -> io::Result<u16> {
        let last_answers = &self.last_answers;
        let answer = within(last_answers.connect_timeout, last_answers.resolve(NAME)).await?;
        Ok(answer.addresses[0].port())
    }

    fn lookups(&self) -> usize {
        self.lookups.load(Ordering::Relaxed)
    }
}

async fn look_up(reply: Reply) -> io::Result<Vec<SocketAddr>> {
    match reply {
        Reply::Port(port, delay) => {
            sleep(delay).await;
            Ok(vec![([10, 0, 0, 1], port).into()])
        }
        Reply::Failure(delay) => {
            sleep(delay).await;
            Err(io::Error::new(io::ErrorKind::NotFound, "unknown name"))
        }
        Reply::Silence => pending().await,
    }
}

#[tokio::test(start_paused = true)]
async fn lookup_that_outlasts_the_connect_timeout_reveals_a_move() {
    let dns = Dns::new(Reply::Port(1, Duration::ZERO), CONNECT_TIMEOUT);
    assert_eq!(dns.attempt().await.unwrap(), 1);

    *dns.reply.lock() = Reply::Port(2, SLOW);
    assert_eq!(dns.attempt().await.unwrap(), 1);
    sleep(SLOW).await;
    assert_eq!(dns.attempt().await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn slow_first_lookup_fails_its_attempt_and_serves_the_next() {
    let dns = Dns::new(Reply::Port(1, SLOW), CONNECT_TIMEOUT);

    let start = Instant::now();
    let error = dns.attempt().await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    assert_eq!(start.elapsed(), CONNECT_TIMEOUT);

    sleep(CONNECT_TIMEOUT).await;
    assert_eq!(dns.attempt().await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn attempts_share_a_first_lookup_and_get_its_error() {
    let dns = Dns::new(Reply::Failure(CONNECT_TIMEOUT / 2), CONNECT_TIMEOUT);

    for outcome in join_all([dns.attempt(), dns.attempt()]).await {
        let error = outcome.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
        assert_eq!(error.to_string(), "unknown name");
    }
    assert_eq!(dns.lookups(), 1);

    *dns.reply.lock() = Reply::Port(1, Duration::ZERO);
    assert_eq!(dns.attempt().await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn silent_name_gets_one_lookup_in_two_minutes() {
    for has_last_answer in [false, true] {
        let dns = Dns::new(Reply::Port(1, Duration::ZERO), CONNECT_TIMEOUT);
        if has_last_answer {
            dns.attempt().await.unwrap();
        }
        let earlier = dns.lookups();

        *dns.reply.lock() = Reply::Silence;
        let start = Instant::now();
        while start.elapsed() < MAX_SYSTEM_LOOKUP_TIME - CONNECT_TIMEOUT {
            assert_eq!(dns.attempt().await.is_ok(), has_last_answer);
        }
        assert_eq!(dns.lookups() - earlier, 1, "{has_last_answer}");

        *dns.reply.lock() = Reply::Port(2, Duration::ZERO);
        sleep(2 * CONNECT_TIMEOUT).await;
        assert_eq!(dns.attempt().await.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn first_lookup_gets_all_of_a_long_connect_timeout() {
    let reply = Reply::Port(1, 2 * MAX_SYSTEM_LOOKUP_TIME);
    let dns = Dns::new(reply, Duration::MAX);
    assert_eq!(dns.attempt().await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn names_without_an_answer_do_not_accumulate() {
    let dns = Dns::new(Reply::Port(1, SLOW), CONNECT_TIMEOUT);
    dns.attempt().await.unwrap_err();

    *dns.reply.lock() = Reply::Failure(Duration::ZERO);
    for port in 0..100 {
        let name = format!("unknown:{port}");
        dns.last_answers.resolve(&name).await.unwrap_err();
    }
    assert_eq!(dns.last_answers.names.lock().len(), 2);

    // The running lookup was kept.
    sleep(SLOW).await;
    assert_eq!(dns.attempt().await.unwrap(), 1);
}
