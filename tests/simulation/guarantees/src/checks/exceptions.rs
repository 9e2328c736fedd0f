//! The documented exceptions to the guarantees. A check may overlook a broken guarantee only by
//! naming one of them.

use std::sync::LazyLock;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guarantee {
    Order,
    SingleCounting,
    LossReporting,
    Delivery,
    Termination,
}

impl Guarantee {
    const ALL: [Self; 5] = [
        Self::Order,
        Self::SingleCounting,
        Self::LossReporting,
        Self::Delivery,
        Self::Termination,
    ];

    /// Returns the name that the manual uses.
    fn name(self) -> &'static str {
        match self {
            Self::Order => "order",
            Self::SingleCounting => "single counting",
            Self::LossReporting => "loss reporting",
            Self::Delivery => "delivery",
            Self::Termination => "termination",
        }
    }
}

/// Declares [`Exception`], each with the file that states it, and the text that precedes the
/// names of its guarantees there.
macro_rules! exceptions {
    ($($name:ident: $file:literal $case:literal,)*) => {
        #[derive(Clone, Copy, Debug)]
        pub(crate) enum Exception { $($name,)* }

        const CASES: &[&str] = &[$($case,)*];
        const PAGES: &[&str] = &[$(include_str!(concat!("../../../../../", $file)),)*];
    };
}

exceptions! {
    SenderGone: "gorums-runtime/guide/guarantees.md" "A client stops without `Manager::shutdown`",
    CancelledStraggler: "gorums-runtime/guide/guarantees.md" "`cancel_rest`, a deadline, or a cancelled parent call",
    Limits: "gorums-runtime/guide/guarantees.md" "A [limit][docs/limits.md] is reached",
    Skipping: "gorums-runtime/guide/guarantees.md" "[overloaded][wide_area#overload]",
    NodeRemoved: "gorums-runtime/guide/guarantees.md" "A node is removed",
    NotAwaited: "gorums-runtime/guide/guarantees.md" "streamed replies, or starts during `Manager::shutdown`",
    SharedServer: "gorums-runtime/guide/guarantees.md" "as with stale DNS",
    Retry: "gorums-runtime/guide/calls.md" "Retries can repeat and reorder writes**",
    RetryBudget: "gorums-runtime/src/client/manager/builder.rs" "the node's failure is final",
    Thrifty: "gorums-runtime/guide/quorum_systems.md" "skip nodes and can reorder writes**",
    ConcurrentMethod: "docs/options.md" "do not wait for this method's handler",
    Each: "gorums-runtime/src/client/call/each.rs" "can overtake even the first",
    Shedding: "gorums-runtime/src/client/manager/builder.rs" "wait or fail unsent",
    StragglerLimits: "gorums-runtime/guide/wide_area.md" "may miss a cancelled write**",
    ReverseCall: "gorums-runtime/src/server/peer/clients.rs" "its calls end with their connection",
    PlainGrpc: "gorums-runtime/guide/nodes.md" "does not notice a vanished host",
    MessageStream: "gorums-runtime/guide/streaming_multicasts.md" "last its whole grace period",
    AgedConnection: "gorums-runtime/src/server/builder.rs" "its client does not move in time",
    Legacy: "docs/porting-from-go.md" "reply streams do not end",
    FullBacklog: "gorums-runtime/src/server/limits/mod.rs" "its cancellations and replies wait too",
}

/// The guarantees that the statement of each exception lists.
static LISTED: LazyLock<[Vec<Guarantee>; CASES.len()]> =
    LazyLock::new(|| std::array::from_fn(|index| listed(PAGES[index], CASES[index])));

/// Returns the guarantees that follow `case`, in the next cell of a table or in the same sentence.
fn listed(page: &str, case: &str) -> Vec<Guarantee> {
    let words = page.split_whitespace().filter(|word| *word != "///");
    let page = Vec::from_iter(words).join(" ");

    let in_table = page.split_once(&format!("{case} | "));
    let in_sentence = page
        .split_once(&format!("{case}, as an exception to the [guarantee"))
        .and_then(|(_, link)| link.split_once(" of "));
    let Some((_, rest)) = in_table.or(in_sentence) else {
        panic!("{case:?} is not a stated exception");
    };

    let names = rest.split(['.', '|']).next().unwrap_or_default();
    Guarantee::ALL
        .into_iter()
        .filter(|guarantee| names.contains(guarantee.name()))
        .collect()
}

impl Exception {
    /// Returns `applies`.
    ///
    /// # Panics
    ///
    /// If the manual does not list this exception for `guarantee`.
    pub(crate) fn waives(self, guarantee: Guarantee, applies: bool) -> bool {
        assert!(
            LISTED[self as usize].contains(&guarantee),
            "the manual does not list {:?} as an exception to {}",
            CASES[self as usize],
            guarantee.name()
        );
        applies
    }
}

#[test]
fn each_exception_is_stated_in_the_manual() {
    for (case, listed) in CASES.iter().zip(&*LISTED) {
        assert!(!listed.is_empty(), "{case} lists no guarantee");
    }
}

#[test]
#[should_panic(expected = "as an exception to loss reporting")]
fn exception_cannot_waive_an_unlisted_guarantee() {
    Exception::Retry.waives(Guarantee::LossReporting, true);
}
