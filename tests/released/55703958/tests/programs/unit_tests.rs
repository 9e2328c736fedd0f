//! A user's unit tests of quorum functions, which need no call.

use std::time::Duration;

use gorums_runtime::testing::node_error;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{NodeId, Replies};

use crate::{SECOND, majority_of};

/// Returns the votes of the first of three nodes.
fn votes(votes: &[bool]) -> Replies<bool> {
    let mut replies = Replies::of(3);
    replies.extend((1..).map(NodeId::new).zip(votes.iter().copied()));
    replies
}

fn can_win(mut votes: Replies<bool>) -> bool {
    votes.can_form(&majority_of(3), |vote| *vote)
}

#[test]
fn errors_mark_their_nodes_as_failed() {
    let mut replies = votes(&[false]).with_errors([node_error(NodeId::new(3), Status::aborted("as planned"))]);
    let errors: Vec<_> = replies.errors().iter().map(|error| (error.node_id(), error.code())).collect();
    assert_eq!(errors, [(NodeId::new(3), Code::Aborted)]);
    assert_eq!(replies.failed(), [NodeId::new(3)]);
    assert!(!can_win(replies));

    assert!(can_win(votes(&[false])));
    assert!(votes(&[]).with_failed([3]).errors().is_empty());
}

#[test]
fn open_streams_may_still_form_a_quorum_until_they_fail() {
    assert!(!can_win(votes(&[false, false])));
    assert!(can_win(votes(&[false, false]).with_open_streams()));
    assert!(!can_win(votes(&[false, false]).with_open_streams().with_failed([1, 2])));
    assert!(can_win(votes(&[true, true]).with_open_streams().with_failed([1, 2])));
}

#[test]
fn waiting_is_done_once_the_limit_has_elapsed() {
    assert!(!votes(&[]).done_waiting(SECOND));
    assert!(votes(&[]).done_waiting(Duration::ZERO));
    assert!(votes(&[]).with_elapsed(SECOND).done_waiting(SECOND));
    assert!(!votes(&[]).with_elapsed(SECOND).done_waiting(2 * SECOND));
    assert!(votes(&[]).with_elapsed(Duration::MAX).done_waiting(Duration::MAX));
}

#[test]
fn giving_up_is_recorded() {
    let mut replies = votes(&[true]);
    assert!(!replies.has_given_up());
    assert_eq!(replies.give_up::<u32>(), None);
    assert!(replies.has_given_up());
}

#[test]
fn agreement_considers_only_the_key_of_the_latest_reply() {
    assert_eq!(votes(&[true, true, false]).agree(&majority_of(3), |vote| *vote), None);
    assert_eq!(votes(&[true, false, true]).agree(&majority_of(3), |vote| *vote), Some(true));
}
