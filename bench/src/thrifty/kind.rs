//! The kinds of calls that are compared.

use std::time::Duration;

use gorums_runtime::{CallOptions, Thrifty};

use crate::args;
use crate::proto::reads_gorums::ReadsConfiguration;

/// The hedging delay until a node has enough latency samples. It far exceeds a loopback round trip.
const UNKNOWN: Duration = Duration::from_millis(10);

/// Which nodes a quorum call contacts.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    /// All nodes.
    All,
    /// Any majority.
    Thrifty,
    /// Any majority, with hedged requests to replace late nodes.
    Hedged,
    /// The fastest majority, with hedged requests to replace late nodes.
    FastestHedged,
}

impl Kind {
    /// All kinds, in the order of the table.
    pub(super) const ALL: [Self; 4] = [Self::All, Self::Thrifty, Self::Hedged, Self::FastestHedged];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::All => "all nodes",
            Self::Thrifty => "thrifty",
            Self::Hedged => "hedged",
            Self::FastestHedged => "fastest, hedged",
        }
    }

    /// Configures a stub for this kind of call. Its calls share their latency estimates.
    pub(super) fn of(
        self,
        service: &ReadsConfiguration,
        args: &args::Thrifty,
    ) -> ReadsConfiguration {
        let majority = service.configuration().majority();
        let hedged = |thrifty: Thrifty| {
            let thrifty = thrifty.hedge_at_percentile(args.hedge_at, UNKNOWN);
            thrifty.hedge_budget(args.hedge_budget, args.hedge_burst)
        };
        let thrifty = match self {
            Self::All => return service.clone(),
            Self::Thrifty => Thrifty::uniform(&majority),
            Self::Hedged => hedged(Thrifty::uniform(&majority)),
            Self::FastestHedged => hedged(Thrifty::fastest(&majority)),
        };
        service.with_options(CallOptions::inherit().with_thrifty(&thrifty))
    }
}
