//! The answers of the other members, and the rules for how many a start needs.

use std::collections::HashMap;

use gorums_runtime::NodeId;
use gorums_runtime::errors::NodeError;

use super::refusals;

/// A member's answer to a greeting. A later variant satisfies the wait for an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Answer {
    /// The member does not list this one, but has a record of its id.
    Removed,
    /// The member has no record that the file contradicts.
    Accepted,
    /// The member has durably recorded the current run.
    Recorded,
    /// The member does not list this one, and reports no record of its id. It records nothing, but
    /// a replacement must be able to start before the others list it.
    Unlisted,
}

/// The answers that a start waits for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Requirement {
    /// More than half of the other members have given this answer.
    ///
    /// A new file is accepted by so many, and then recorded by as many. Two such sets intersect, so
    /// the next new file with this id asks a member that has the record.
    Majority(Answer),
    /// One other member has accepted the file.
    AnyAcceptance,
    /// The same, for a file that a view can list. Clients would believe the view of a lone member's
    /// copy from before the cluster grew, so that member waits too.
    AcceptanceEvenAlone,
}

/// The outcomes of the greetings in the current run.
#[derive(Debug, Default)]
pub(super) struct Witnesses {
    /// The latest answer of each member.
    answers: HashMap<NodeId, Answer>,
    /// The error of the latest greeting to each member, if that has failed.
    errors: HashMap<NodeId, NodeError>,
    /// Whether the file has passed the check against the records of any member, listed or not.
    is_accepted: bool,
}

impl Witnesses {
    /// Counts a greeting or a reply whose records agree with the file.
    pub(super) fn count_acceptance(&mut self) {
        self.is_accepted = true;
    }

    /// Counts the `outcome` of a greeting to `member`.
    pub(super) fn count(&mut self, member: NodeId, outcome: Result<Answer, NodeError>) {
        match outcome {
            Ok(answer) => {
                self.answers.insert(member, answer);
                self.errors.remove(&member);
            }
            Err(error) => {
                if let Some(answer) = refusals::answer_in(&error) {
                    self.answers.insert(member, answer);
                }
                self.errors.insert(member, error);
            }
        }
    }

    /// Returns whether a greeting to `member` has ended.
    pub(super) fn has_tried(&self, member: NodeId) -> bool {
        self.answers.contains_key(&member) || self.errors.contains_key(&member)
    }

    /// Returns `false` if `member` answers, and has yet to record the current run.
    pub(super) fn is_settled(&self, member: NodeId) -> bool {
        self.answers.get(&member) != Some(&Answer::Accepted) || self.errors.contains_key(&member)
    }

    pub(super) fn has_any_record(&self) -> bool {
        self.answers
            .values()
            .any(|answer| *answer == Answer::Recorded)
    }

    /// Describes the answers that the file lacks from the `others`, as the rest of a sentence about
    /// the file. Returns `None` if `requirement` is met.
    pub(super) fn missing(&self, requirement: Requirement, others: &[NodeId]) -> Option<String> {
        if others.is_empty() {
            // Without views, a lone member has no witness to wait for.
            let waits =
                matches!(requirement, Requirement::AcceptanceEvenAlone) && !self.is_accepted;
            return waits
                .then(|| "may be outdated, and has no other member to accept it".to_owned());
        }

        let needed = match requirement {
            Requirement::Majority(answer) => answer,
            Requirement::AnyAcceptance | Requirement::AcceptanceEvenAlone => Answer::Unlisted,
        };
        let missing: Vec<String> = others
            .iter()
            .filter(|member| {
                self.answers
                    .get(member)
                    .is_none_or(|answer| *answer < needed)
            })
            .map(|member| self.describe(*member))
            .collect();
        let answered = others.len() - missing.len();
        let missing = missing.join(", ");

        match requirement {
            Requirement::Majority(_) => {
                let required = others.len() / 2 + 1;
                (answered < required).then(|| {
                    format!("is new, and has {answered} of {required} required witnesses; missing members: {missing}")
                })
            }
            Requirement::AnyAcceptance | Requirement::AcceptanceEvenAlone => {
                (answered == 0 && !self.is_accepted).then(|| {
                    format!(
                        "may be outdated, until one of these members has accepted it: {missing}"
                    )
                })
            }
        }
    }

    /// Returns the id of `member`, with the reason why its answer is missing.
    fn describe(&self, member: NodeId) -> String {
        if self.answers.get(&member) == Some(&Answer::Removed) {
            return format!("{member} (which remembers this id but does not list it)");
        }

        match self.errors.get(&member) {
            Some(error) => format!(
                "{member} ({:?}: {})",
                error.code(),
                error.status().message()
            ),
            None => member.to_string(),
        }
    }
}
