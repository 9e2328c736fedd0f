//! The strategy's quorums in the report.

use gorums_quorums::{Kind, Strategy};
use serde::Serialize;

/// A quorum that the strategy uses, with its probability and latency.
#[derive(Debug, Serialize)]
pub(super) struct ChoiceReport {
    pub(super) probability: f64,
    pub(super) quorum: Vec<String>,
    pub(super) latency: f64,
}

impl ChoiceReport {
    /// Returns the read or write quorums, sorted by descending probability.
    pub(super) fn all(strategy: &Strategy<String>, kind: Kind) -> Vec<Self> {
        let mut choices: Vec<Self> = strategy
            .choices(kind)
            .iter()
            .map(|choice| Self {
                probability: choice.probability,
                quorum: strategy.universe().nodes(&choice.quorum).cloned().collect(),
                latency: choice.latency,
            })
            .collect();

        choices.sort_by(|one, other| {
            let order = other.millionths().total_cmp(&one.millionths());
            order.then_with(|| one.quorum.cmp(&other.quorum))
        });
        choices
    }

    /// Returns the probability in whole millionths, so that the solver's numerical error does not
    /// affect the order.
    fn millionths(&self) -> f64 {
        (self.probability * 1e6).round()
    }
}
