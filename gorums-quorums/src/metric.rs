//! Metrics for comparing strategies.

use std::fmt;

/// A metric for comparing strategies. Lower is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Metric {
    /// The seconds that the busiest node spends per command. Its inverse is the capacity.
    Load,
    /// The mean time in seconds until a quorum has replied.
    Latency,
    /// The mean number of nodes contacted per command.
    Network,
}

impl Metric {
    /// All metrics, in the order in which ties are broken.
    pub const ALL: [Self; 3] = [Self::Load, Self::Latency, Self::Network];

    /// Returns the name of the metric's unit.
    pub fn unit(self) -> &'static str {
        match self {
            Self::Load => "s per command",
            Self::Latency => "s",
            Self::Network => "nodes per command",
        }
    }
}

/// Formats the metric as `load`, `latency` or `network load`.
impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Load => "load",
            Self::Latency => "latency",
            Self::Network => "network load",
        })
    }
}
