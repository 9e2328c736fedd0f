//! The statistics on which systems are compared.

use serde::Serialize;

use super::measured::Measured;
use super::summary::{Summary, median};

/// A statistic on which systems are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Figure {
    PerSecond,
    P50,
    P99,
    ClientCpu,
    ServerCpu,
}

impl Figure {
    /// The statistics that tables show.
    pub(crate) const SHOWN: [Self; 5] = [
        Self::PerSecond,
        Self::P50,
        Self::P99,
        Self::ClientCpu,
        Self::ServerCpu,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::PerSecond => "calls/s",
            Self::P50 => "p50",
            Self::P99 => "p99",
            Self::ClientCpu => "client CPU",
            Self::ServerCpu => "server CPU",
        }
    }

    pub(crate) fn of(self, measured: &Measured) -> Option<f64> {
        match self {
            Self::PerSecond => Some(measured.per_second),
            Self::P50 => Some(measured.p50),
            Self::P99 => Some(measured.p99),
            Self::ClientCpu => measured.client_cpu,
            Self::ServerCpu => measured.server_cpu,
        }
    }
}

/// The median, minimum and maximum of a sample.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Spread {
    pub(crate) median: f64,
    pub(crate) min: f64,
    pub(crate) max: f64,
}

impl Spread {
    /// Returns `None` for an empty sample.
    pub(crate) fn of(figures: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut figures: Vec<_> = figures.into_iter().collect();
        figures.sort_by(f64::total_cmp);
        Some(Self {
            median: median(&figures)?,
            min: *figures.first()?,
            max: *figures.last()?,
        })
    }

    /// Computes the spread of the per-round ratios. Each ratio compares two measurements of one
    /// round, so that background load affects both alike.
    pub(crate) fn of_ratio(of: &Summary, to: &Summary, figure: Figure) -> Option<Self> {
        let rounds = of.rounds.iter().zip(&to.rounds);
        let ratios = rounds.filter_map(|(of, to)| {
            let ratio = figure.of(of)? / figure.of(to)?;
            ratio.is_finite().then_some(ratio)
        });
        Self::of(ratios)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stats::summary;

    #[test]
    fn the_median_is_in_the_middle() {
        let spread = Spread::of([3.0, 1.0, 2.0]).expect("there are figures");
        assert_eq!((spread.median, spread.min, spread.max), (2.0, 1.0, 3.0));
        let spread = Spread::of([4.0, 1.0, 2.0, 3.0]).expect("there are figures");
        assert_eq!((spread.median, spread.min, spread.max), (2.5, 1.0, 4.0));
        assert_eq!(Spread::of([]), None);
    }

    #[test]
    fn ratios_are_computed_per_round() {
        let of = summary(&[10.0, 200.0, 30.0]);
        let to = summary(&[5.0, 100.0, 10.0]);
        let ratio = Spread::of_ratio(&of, &to, Figure::PerSecond).expect("there are rounds");
        assert_eq!((ratio.median, ratio.min, ratio.max), (2.0, 2.0, 3.0));
    }

    #[test]
    fn division_by_zero_has_no_ratio() {
        let (of, to) = (summary(&[1.0]), summary(&[0.0]));
        assert_eq!(Spread::of_ratio(&of, &to, Figure::PerSecond), None);
    }
}
