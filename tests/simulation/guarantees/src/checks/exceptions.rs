//! The exceptions in `docs/guarantees.md`. A check may overlook a broken guarantee only by naming
//! one of them.

use std::sync::LazyLock;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guarantee {
    Order = 2,
    CountsOnce = 3,
    NoSilentLoss = 5,
    Graceful = 6,
    Ends = 7,
}

/// Declares [`Exception`], with the first column of each one's row.
macro_rules! exceptions {
    ($($name:ident: $case:literal,)*) => {
        #[derive(Clone, Copy, Debug)]
        pub(crate) enum Exception { $($name,)* }

        const CASES: &[&str] = &[$($case,)*];
    };
}

exceptions! {
    SenderGone: "A client stops without `Manager::shutdown`",
    CancelledStraggler: "`cancel_rest`, a deadline, or a cancelled parent call",
    Limits: "A [limit](limits.md) is reached",
    Skipping: "A replica is [overloaded]",
    NodeRemoved: "A node is removed",
    NotAwaited: "A call has streamed replies, or starts during `Manager::shutdown`",
    SharedServer: "[Two nodes for one server], as with stale DNS",
    Retry: "[Retries]",
    RetryBudget: "[A retry budget][Retries]",
    Thrifty: "[Thrifty and hedged calls]",
    ConcurrentMethod: "[`concurrent` methods]",
    Shedding: "[Admission control]",
    StragglerLimits: "[`max_lag`] and [`straggler_limit`]",
    ReverseCall: "[Reverse calls]",
    PlainGrpc: "[Plain gRPC and uploads]",
    MessageStream: "[Multicast streams over plain gRPC]",
    AgedConnection: "[Connection ageing]",
    Legacy: "[Go peers and `legacy_protocol()`]",
    FullBacklog: "[Go, `legacy_protocol()` or releases up to 856d98c]",
}

/// The guarantees that the row of each exception lists.
static LISTED: LazyLock<[[bool; 8]; CASES.len()]> = LazyLock::new(|| {
    std::array::from_fn(|index| {
        let start = format!("| {} | ", CASES[index]);
        let mut rows = include_str!("../../../../../docs/guarantees.md").lines();
        let row = rows.find_map(|row| row.strip_prefix(&start)?.split_once(" | "));
        let (numbers, _) = row.unwrap_or_else(|| panic!("docs/guarantees.md has no row {start}"));
        std::array::from_fn(|number| numbers.split(", ").any(|it| it.parse() == Ok(number)))
    })
});

impl Exception {
    /// Returns `applies`.
    ///
    /// # Panics
    ///
    /// If the page does not list this exception for `guarantee`.
    pub(crate) fn waives(self, guarantee: Guarantee, applies: bool) -> bool {
        assert!(
            LISTED[self as usize][guarantee as usize],
            "docs/guarantees.md does not list {:?} as an exception to guarantee {}",
            CASES[self as usize], guarantee as usize
        );
        applies
    }
}

#[test]
fn each_exception_has_a_row_in_the_manual() {
    for (case, listed) in CASES.iter().zip(*LISTED) {
        assert!(listed.contains(&true), "{case} lists no guarantee");
    }
}

#[test]
#[should_panic(expected = "as an exception to guarantee 5")]
fn exception_cannot_waive_an_unlisted_guarantee() {
    Exception::Retry.waives(Guarantee::NoSilentLoss, true);
}
