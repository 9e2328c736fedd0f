//! The new error of gorums-quorums.
#![allow(clippy::all, deprecated)]

use gorums_quorum::{Quorums, ReadWrite};
use gorums_quorums::{Bounds, Error, Metric, Node, Question, ReadFractions, System};

/// Returns the error for a load that no majority of five nodes achieves.
fn error(max_quorums: usize) -> Error {
    let system = System::new(ReadWrite::of_reads(Quorums::majority(0..5)), |_| Node::default(), max_quorums);
    let mut question = Question::new(ReadFractions::always(0.5).unwrap());
    question.bounds = question.bounds.with(Metric::Load, 1e-9).unwrap();
    question.best(&system).unwrap_err()
}

#[test]
fn missed_bound_is_inconclusive_only_if_quorums_were_omitted() {
    assert!(matches!(error(100), Error::Unattainable { .. }));

    let Error::Inconclusive { metric, most, least, given } = error(2) else {
        panic!("{}", error(2));
    };
    let fields: (Metric, f64, f64, Bounds) = (metric, most, least, given);
    assert!(matches!(fields, (Metric::Load, 1e-9, 1e-8.., _)), "{fields:?}");
}
