//! Agreements, and quorums of some replies.

use gorums_runtime::{NodeId, Replies};

use crate::majority_of;

fn replies(replies: &[(u32, u32)]) -> Replies<u32> {
    replies.iter().map(|&(node, reply)| (NodeId::new(node), reply)).collect()
}

#[test]
fn agreement_is_found_whichever_node_replied_last() {
    assert_eq!(replies(&[(1, 7), (2, 7), (3, 6)]).find_agreed(&majority_of(3), |reply| reply), Some(&7));
    assert_eq!(replies(&[(1, 7), (2, 9)]).find_agreed(&majority_of(3), |reply| reply % 2), Some(1));
}

#[test]
fn only_the_latest_reply_of_a_member_counts() {
    for replies in [replies(&[(1, 7), (1, 7)]), replies(&[(1, 7), (2, 7), (1, 8)]), replies(&[(1, 7), (4, 7)])] {
        assert_eq!(replies.find_agreed(&majority_of(3), |reply| reply), None);
        assert!(!replies.form_with(&majority_of(3), |reply| *reply == 7));
    }
    assert!(replies(&[(1, 7), (2, 6), (3, 7)]).form_with(&majority_of(3), |reply| *reply == 7));
}
