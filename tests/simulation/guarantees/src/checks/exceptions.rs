//! The documented exceptions to the guarantees. A check may overlook a broken guarantee only by
//! naming one of them.

use std::sync::LazyLock;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guarantee {
    Order = 2,
    CountsOnce = 3,
    NoSilentLoss = 5,
    Graceful = 6,
    Ends = 7,
}

/// Declares [`Exception`], each with the file that states it, and the text that precedes the
/// numbers of its guarantees there.
macro_rules! exceptions {
    ($($name:ident: $file:literal $case:literal,)*) => {
        #[derive(Clone, Copy, Debug)]
        pub(crate) enum Exception { $($name,)* }

        const CASES: &[&str] = &[$($case,)*];
        const PAGES: &[&str] = &[$(include_str!(concat!("../../../../../", $file)),)*];
    };
}

exceptions! {
    SenderGone: "docs/guarantees.md" "A client stops without `Manager::shutdown`",
    CancelledStraggler: "docs/guarantees.md" "`cancel_rest`, a deadline, or a cancelled parent call",
    Limits: "docs/guarantees.md" "A [limit](limits.md) is reached",
    Skipping: "docs/guarantees.md" "wide_area.md#overload)",
    NodeRemoved: "docs/guarantees.md" "A node is removed",
    NotAwaited: "docs/guarantees.md" "streamed replies, or starts during `Manager::shutdown`",
    SharedServer: "docs/guarantees.md" "as with stale DNS",
    Retry: "gorums-runtime/guide/calls.md" "Retries can repeat and reorder writes**",
    RetryBudget: "gorums-runtime/src/client/manager/builder.rs" "the node's failure is final",
    Thrifty: "gorums-runtime/guide/quorum_systems.md" "skip nodes and can reorder writes**",
    ConcurrentMethod: "docs/options.md" "do not wait for this method's handler",
    Shedding: "gorums-runtime/src/client/manager/builder.rs" "wait or fail unsent",
    StragglerLimits: "gorums-runtime/guide/wide_area.md" "may miss a cancelled write**",
    ReverseCall: "gorums-runtime/src/server/peer/clients.rs" "its calls end with their connection",
    PlainGrpc: "gorums-runtime/guide/nodes.md" "does not notice a vanished host",
    MessageStream: "gorums-runtime/src/client/call/one_way.rs" "last its whole grace period",
    AgedConnection: "gorums-runtime/src/server/builder.rs" "its client does not move in time",
    Legacy: "docs/porting-from-go.md" "reply streams do not end",
    FullBacklog: "gorums-runtime/src/server/limits/mod.rs" "its cancellations and replies wait too",
}

/// The guarantees that the statement of each exception lists.
static LISTED: LazyLock<[[bool; 8]; CASES.len()]> = LazyLock::new(|| {
    std::array::from_fn(|index| {
        let words = PAGES[index].split_whitespace().filter(|it| *it != "///");
        let (page, case) = (Vec::from_iter(words).join(" "), CASES[index]);
        let stated = |marker| page.split_once(&format!("{case}{marker}"));
        let stated = stated(" | ").or_else(|| stated(", as an exception to guarantee"));
        let (_, rest) = stated.unwrap_or_else(|| panic!("{case:?} is not a stated exception"));
        let numbers = rest.split(['.', '|']).next().unwrap_or_default();
        std::array::from_fn(|number| numbers.contains(&number.to_string()))
    })
});

impl Exception {
    /// Returns `applies`.
    ///
    /// # Panics
    ///
    /// If the manual does not list this exception for `guarantee`.
    pub(crate) fn waives(self, guarantee: Guarantee, applies: bool) -> bool {
        assert!(
            LISTED[self as usize][guarantee as usize],
            "the manual does not list {:?} as an exception to guarantee {}",
            CASES[self as usize], guarantee as usize
        );
        applies
    }
}

#[test]
fn each_exception_is_stated_in_the_manual() {
    for (case, listed) in CASES.iter().zip(*LISTED) {
        assert!(listed.contains(&true), "{case} lists no guarantee");
    }
}

#[test]
#[should_panic(expected = "as an exception to guarantee 5")]
fn exception_cannot_waive_an_unlisted_guarantee() {
    Exception::Retry.waives(Guarantee::NoSilentLoss, true);
}
