//! Deadlines, and their encoding in the `grpc-timeout` header.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::runtime::{Handle, Id};
use tokio::task::unconstrained;
use tokio::time::{Instant, Sleep, sleep_until};
use tonic::Status;

/// The time by which a call must have ended, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Deadline(Option<Instant>);

impl Deadline {
    /// `timeout` from now.
    pub(crate) fn after(timeout: Option<Duration>) -> Self {
        Self::since(Instant::now(), timeout)
    }

    /// `timeout` after `start`. A timeout beyond the clock's range is no deadline.
    pub(crate) fn since(start: Instant, timeout: Option<Duration>) -> Self {
        Self(timeout.and_then(|timeout| start.checked_add(timeout)))
    }

    /// At `instant`.
    pub(crate) fn at(instant: Instant) -> Self {
        Self(Some(instant))
    }

    /// No deadline.
    pub(crate) fn none() -> Self {
        Self(None)
    }

    /// The deadline that a caller sent, in the notation of the gRPC protocol, if its request arrived when the time was `came`. A
    /// malformed one counts as none.
    #[inline]
    pub(crate) fn received(came: Instant, timeout: Option<&str>) -> Self {
        Self::since(came, timeout.and_then(parse_grpc_timeout))
    }

    /// The same, or `timeout` from now if that is earlier.
    pub(crate) fn within(self, timeout: Duration) -> Self {
        self.or_earlier(Self::after(Some(timeout)))
    }

    /// The earlier of both.
    pub(crate) fn or_earlier(self, other: Self) -> Self {
        match (self.0, other.0) {
            (Some(this), Some(other)) => Self(Some(this.min(other))),
            (this, other) => Self(this.or(other)),
        }
    }

    pub(crate) fn instant(self) -> Option<Instant> {
        self.0
    }

    pub(crate) fn has_passed(self) -> bool {
        self.0.is_some_and(|at| at <= Instant::now())
    }

    /// Whether it had passed at `instant`.
    pub(crate) fn had_passed(self, instant: Instant) -> bool {
        self.0.is_some_and(|at| at <= instant)
    }

    /// The status of a call on a node that has not answered by the deadline.
    pub(crate) fn exceeded() -> Status {
        Status::deadline_exceeded("no reply before the deadline")
    }

    /// A future that is ready at the deadline. With a deadline it needs a tokio runtime.
    pub(crate) fn alarm(self) -> Alarm {
        match self.0 {
            Some(at) => Alarm::At(at),
            None => Alarm::Never,
        }
    }

    /// The time left: zero once the deadline has passed.
    pub(crate) fn remaining(self) -> Option<Duration> {
        self.0
            .map(|at| at.saturating_duration_since(Instant::now()))
    }

    /// The time that was left at `instant`, in the notation of the gRPC protocol.
    pub(crate) fn grpc_timeout(self, instant: Instant) -> Option<GrpcTimeout> {
        let left = self.0.map(|at| at.saturating_duration_since(instant));
        left.map(GrpcTimeout::new)
    }
}

/// A future that is ready once its deadline has passed.
///
/// Polling it again from the same task is cheap: the timer is set at the first poll only.
#[derive(Debug)]
pub(crate) enum Alarm {
    Never,
    At(Instant),
    Set(Timer),
}

#[derive(Debug)]
pub(crate) struct Timer {
    sleep: Pin<Box<Sleep>>,
    /// The runtime that keeps the time.
    runtime: Option<Id>,
    /// The task that it is going to wake.
    task: Option<Waker>,
}

impl Timer {
    fn new(at: Instant) -> Self {
        Self {
            sleep: Box::pin(sleep_until(at)),
            runtime: current_runtime(),
            task: None,
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if let Some(task) = &self.task
            && task.will_wake(cx.waker())
            && !self.sleep.is_elapsed()
        {
            return Poll::Pending;
        }
        if self.task.is_some() {
            let here = current_runtime();
            if here.is_some() && here != self.runtime {
                // The other runtime may have ended, and its timer would panic then.
                *self = Self::new(self.sleep.deadline());
            }
        }
        // A task that has used up its cooperative budget could not set the timer otherwise.
        let outcome = pin!(unconstrained(self.sleep.as_mut())).poll(cx);
        self.task = Some(cx.waker().clone());
        outcome
    }
}

/// The runtime of this thread, if it has one.
fn current_runtime() -> Option<Id> {
    Handle::try_current().ok().map(|runtime| runtime.id())
}

impl Future for Alarm {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if let Self::At(at) = *self {
            *self = Self::Set(Timer::new(at));
        }
        match &mut *self {
            Self::Set(timer) => timer.poll(cx),
            _ => Poll::Pending,
        }
    }
}

/// The header that carries the time until the caller's deadline.
pub(crate) const GRPC_TIMEOUT: &str = "grpc-timeout";

/// The largest number in a timeout: eight digits.
const LARGEST: u64 = 99_999_999;

/// A timeout as it is sent: up to eight digits, and a unit from hours to nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GrpcTimeout {
    bytes: [u8; 9],
    /// Where the text begins among them.
    begin: u8,
}

impl GrpcTimeout {
    /// `timeout`, rounded down to the finest unit in which it has eight digits at most.
    pub(crate) fn new(timeout: Duration) -> Self {
        let seconds = timeout.as_secs();
        let (value, unit) = if seconds <= LARGEST / 1_000 {
            // It is less than 2^64.
            match timeout.as_nanos() as u64 {
                nanoseconds @ ..=LARGEST => (nanoseconds, b'n'),
                nanoseconds if nanoseconds / 1_000 <= LARGEST => (nanoseconds / 1_000, b'u'),
                nanoseconds => (nanoseconds / 1_000_000, b'm'),
            }
        } else if seconds <= LARGEST {
            (seconds, b'S')
        } else if seconds / 60 <= LARGEST {
            (seconds / 60, b'M')
        } else {
            (LARGEST.min(seconds / 60 / 60), b'H')
        };
        let (mut bytes, mut begin, mut rest) = ([b'0'; 9], 8, value);
        bytes[begin] = unit;
        loop {
            begin -= 1;
            bytes[begin] = b'0' + (rest % 10) as u8;
            rest /= 10;
            if rest == 0 {
                break;
            }
        }
        Self {
            bytes,
            begin: begin as u8,
        }
    }

    /// What is sent.
    #[inline]
    pub(crate) fn as_str(&self) -> &str {
        // They are ASCII.
        std::str::from_utf8(&self.bytes[usize::from(self.begin)..]).unwrap_or_default()
    }
}

/// Reads a timeout.
pub(crate) fn parse_grpc_timeout(timeout: &str) -> Option<Duration> {
    let (unit, digits) = timeout.as_bytes().split_last()?;
    if digits.is_empty() || digits.len() > 8 || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let digits = digits.iter().map(|digit| u64::from(digit - b'0'));
    let value = digits.fold(0, |value, digit| 10 * value + digit);
    Some(match unit {
        b'H' => Duration::from_secs(value * 60 * 60),
        b'M' => Duration::from_secs(value * 60),
        b'S' => Duration::from_secs(value),
        b'm' => Duration::from_millis(value),
        b'u' => Duration::from_micros(value),
        b'n' => Duration::from_nanos(value),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_deadline_passes_at_its_instant() {
        let text = |it: Deadline| {
            it.grpc_timeout(Instant::now())
                .map(|it| it.as_str().to_string())
        };
        let deadline = Deadline::after(Some(Duration::from_secs(1)));
        assert!(!deadline.has_passed());
        assert_eq!(text(deadline).as_deref(), Some("1000000u"));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert!(deadline.has_passed());
        assert_eq!(text(deadline).as_deref(), Some("0n"));
    }

    #[test]
    fn a_timeout_beyond_the_clock_is_no_deadline() {
        assert_eq!(Deadline::after(Some(Duration::MAX)), Deadline::after(None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_deadline_within_a_timeout_is_the_earlier_of_both() {
        let [short, long] = [1, 2].map(Duration::from_secs);
        for (deadline, timeout) in [(short, long), (long, short)] {
            let deadline = Deadline::after(Some(deadline)).within(timeout);
            assert_eq!(deadline.remaining(), Some(short));
        }
        assert_eq!(Deadline::none().within(long).remaining(), Some(long));
        let deadline = Deadline::after(Some(short)).within(Duration::MAX);
        assert_eq!(deadline.remaining(), Some(short));
    }

    #[test]
    fn an_alarm_goes_off_on_another_runtime_when_that_where_it_was_set_has_ended() {
        let runtime = || tokio::runtime::Runtime::new().expect("a runtime");
        let (first, other) = (runtime(), runtime());
        let deadline = Deadline::after(Some(Duration::from_millis(20)));
        let mut alarm = deadline.alarm();
        first.block_on(async { assert!(futures::poll!(&mut alarm).is_pending()) });
        drop(first);
        other.block_on(alarm);
        assert!(deadline.has_passed());
    }

    #[test]
    fn a_timeout_is_read_in_the_notation_of_grpc() {
        for (text, timeout) in [
            ("2H", Duration::from_secs(7200)),
            ("3M", Duration::from_secs(180)),
            ("4S", Duration::from_secs(4)),
            ("50m", Duration::from_millis(50)),
            ("6u", Duration::from_micros(6)),
            ("99999999n", Duration::from_nanos(99_999_999)),
        ] {
            assert_eq!(parse_grpc_timeout(text), Some(timeout), "{text}");
        }
        for text in ["", "m", "50", "-5m", "5x", "123456789m", "5 m", "5\u{b5}"] {
            assert_eq!(parse_grpc_timeout(text), None, "{text}");
        }
    }

    #[test]
    fn a_timeout_of_a_million_years_fits_the_protocol() {
        let years = Duration::from_secs(1_000_000 * 365 * 24 * 60 * 60);
        assert_eq!(GrpcTimeout::new(years).as_str(), "99999999H");
        assert_eq!(GrpcTimeout::new(Duration::MAX).as_str(), "99999999H");
    }

    #[test]
    fn a_timeout_is_written_in_the_finest_unit_that_has_room_for_it() {
        for (timeout, text) in [
            (Duration::ZERO, "0n"),
            (Duration::from_nanos(99_999_999), "99999999n"),
            (Duration::from_nanos(100_000_001), "100000u"),
            (Duration::from_millis(50), "50000000n"),
            (Duration::from_secs(99_999), "99999000m"),
            (Duration::from_secs(100_000), "100000S"),
            (Duration::from_secs(100_000_000), "1666666M"),
            (Duration::from_secs(99_999_999 * 60 + 60), "1666666H"),
        ] {
            assert_eq!(GrpcTimeout::new(timeout).as_str(), text, "{timeout:?}");
            let read = parse_grpc_timeout(text).expect("it is well-formed");
            assert!(read <= timeout && timeout < read + read / 1000 + Duration::from_nanos(1));
        }
    }
}
