//! The rules by which two states of a key combine.

use std::cmp::Ordering;

use gorums_runtime::prost::Message;

/// A state that a [`Table`](crate::Table) can hold, with the rule by which two states of one key
/// combine.
///
/// Most protocols implement [`Versioned`] or [`PaxosSlot`], and get this trait from that. The
/// parameter `Rule` only keeps those implementations apart.
///
/// A rule of your own must be commutative, associative and idempotent, because a copy merges states
/// in any order, and repeatedly. The default message is the state of a key that was never written,
/// so merging it must change nothing.
///
/// ```
/// use gorums_members::Merge;
/// # use gorums_runtime::prost;
///
/// /// A set that only grows.
/// #[derive(Clone, PartialEq, prost::Message)]
/// # #[prost(prost_path = "gorums_runtime::prost")]
/// struct Tags {
///     #[prost(string, repeated, tag = "1")]
///     names: Vec<String>,
/// }
///
/// impl Merge for Tags {
///     fn merge_with(&mut self, other: &Self) {
///         self.names.extend_from_slice(&other.names);
///         self.names.sort();
///         self.names.dedup();
///     }
/// }
/// ```
///
/// A handler then adds names with `table.update(ctx, key, |tags| tags.merge_with(&added))`, which
/// keeps them sorted.
///
/// # A merged state is no vote
///
/// A copy gives a member states that the member has never agreed to. So a protocol must not count a
/// state as its member's vote: "the first vote wins" is wrong on a table, and no check can find
/// that.
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not say how two of its states combine",
    note = "implement `Versioned`, `PaxosSlot` or `Merge` of gorums-members for `{Self}`"
)]
pub trait Merge<Rule = ()>: Message + Clone + Default + PartialEq + 'static {
    /// Changes this state to the least one that includes both this state and `other`.
    fn merge_with(&mut self, other: &Self);

    /// Merges a state from a copy. The library's rules break a tie only here, so that an update
    /// cannot pass for a newer state by its bytes.
    #[doc(hidden)]
    fn merge_copy(&mut self, other: &Self) {
        self.merge_with(other);
    }
}

/// A state of which the greatest version wins, as in ABD.
///
/// ```
/// use gorums_members::{Merge, Versioned};
/// # use gorums_runtime::prost;
///
/// #[derive(Clone, PartialEq, prost::Message)]
/// # #[prost(prost_path = "gorums_runtime::prost")]
/// struct Entry {
///     #[prost(string, tag = "1")]
///     value: String,
///     #[prost(uint64, tag = "2")]
///     number: u64,
///     #[prost(uint64, tag = "3")]
///     writer: u64,
/// }
///
/// impl Versioned for Entry {
///     type Version = (u64, u64);
///
///     fn version(&self) -> Self::Version {
///         (self.number, self.writer)
///     }
/// }
///
/// let mut stored = Entry { value: "new".into(), number: 2, writer: 7 };
/// stored.merge_with(&Entry { value: "old".into(), number: 1, writer: 9 });
/// assert_eq!(stored.value, "new");
/// ```
///
/// A handler stores a state with `table.update(ctx, key, |stored| stored.merge_with(&written))`.
///
/// No two writes may share a version, and an update must raise it. If two members still differ at
/// one version, a copy chooses the longer encoding, and then the greater bytes.
pub trait Versioned: Message + Clone + Default + PartialEq + 'static {
    /// A sort key that is greater for newer states. Each write's must exceed the default message's.
    type Version: Ord;

    /// Returns the version of this state.
    fn version(&self) -> Self::Version;
}

/// The state of a Paxos acceptor for one key: a promise, and the proposal that it has accepted.
///
/// All fields apart from the promise belong to the accepted proposal. Two slots merge to the greater
/// promise, and to the proposal with the greater ballot, even if that ballot is below the promise.
///
/// So **equal accepted ballots at a majority do not prove that a proposal was chosen**. Judge each
/// reply with [`has_promised`](Self::has_promised) or [`has_accepted`](Self::has_accepted). A read
/// needs a full round, unless each reply of a majority counts as a vote for one ballot. The
/// repository's `examples/kv` has both sides of CASPaxos.
pub trait PaxosSlot: Message + Clone + Default + PartialEq + 'static {
    /// A sort key that is greater for higher ballots. Each proposer's must exceed the default
    /// message's.
    type Ballot: Ord + Clone;

    /// Returns the promised ballot.
    fn promised_ballot(&self) -> Self::Ballot;

    /// Returns the ballot of the accepted proposal.
    fn accepted_ballot(&self) -> Self::Ballot;

    /// Sets the promised ballot, and no other field.
    fn set_promised_ballot(&mut self, ballot: Self::Ballot);

    /// Promises `ballot`, unless the slot has promised a higher one.
    fn prepare(&mut self, ballot: Self::Ballot) {
        if ballot > self.promised_ballot() {
            self.set_promised_ballot(ballot);
        }
    }

    /// Accepts `proposal` at its [accepted ballot](Self::accepted_ballot), unless the slot has
    /// promised a higher one. The promise in `proposal` is ignored.
    ///
    /// An [update](crate::Table::update) fails if this changes the proposal of a ballot.
    fn accept(&mut self, mut proposal: Self) {
        let ballot = proposal.accepted_ballot();
        if ballot >= self.promised_ballot() {
            if proposal.promised_ballot() != ballot {
                proposal.set_promised_ballot(ballot);
            }
            *self = proposal;
        }
    }

    /// Returns whether this reply to a prepare counts as a promise of `ballot`.
    fn has_promised(&self, ballot: &Self::Ballot) -> bool {
        self.promised_ballot() == *ballot
    }

    /// Returns whether this reply to an accept counts as a vote for `ballot`. A slot with a higher
    /// promise does not count, because it may have got the proposal from a copy.
    fn has_accepted(&self, ballot: &Self::Ballot) -> bool {
        self.has_promised(ballot) && self.accepted_ballot() == *ballot
    }
}

/// The rule of a [`Versioned`] state.
#[derive(Debug)]
pub struct ByVersion;

/// The rule of a [`PaxosSlot`].
#[derive(Debug)]
pub struct ByBallots;

#[diagnostic::do_not_recommend]
impl<T: Versioned> Merge<ByVersion> for T {
    fn merge_with(&mut self, other: &Self) {
        if other.version() > self.version() {
            self.clone_from(other);
        }
    }

    fn merge_copy(&mut self, other: &Self) {
        let by_version = other.version().cmp(&self.version());
        if by_version.then_with(|| break_tie(other, self)).is_gt() {
            self.clone_from(other);
        }
    }
}

#[diagnostic::do_not_recommend]
impl<T: PaxosSlot> Merge<ByBallots> for T {
    fn merge_with(&mut self, other: &Self) {
        self.prepare(other.promised_ballot());
        if other.accepted_ballot() > self.accepted_ballot() {
            *self = with_promise_of(other, self);
        }
    }

    fn merge_copy(&mut self, other: &Self) {
        <Self as Merge<ByBallots>>::merge_with(self, other);

        if other.accepted_ballot() == self.accepted_ballot() {
            let rival = with_promise_of(other, self);
            if break_tie(&rival, self).is_gt() {
                *self = rival;
            }
        }
    }
}

/// Returns the proposal of `slot` with the promise of `merged`, which is not lower than its own.
fn with_promise_of<T: PaxosSlot>(slot: &T, merged: &T) -> T {
    let mut slot = slot.clone();
    slot.prepare(merged.promised_ballot());
    slot
}

/// Orders two states by their encodings. The length comes first, so that a state wins against its
/// copy from a member that has dropped an unknown field.
fn break_tie<T: Message + PartialEq>(left: &T, right: &T) -> Ordering {
    if left == right {
        return Ordering::Equal;
    }

    let by_length = left.encoded_len().cmp(&right.encoded_len());
    by_length.then_with(|| left.encode_to_vec().cmp(&right.encode_to_vec()))
}

/// Returns whether two states are equal, also if they hold a NaN.
pub(super) fn are_equal<T: Message + PartialEq>(left: &T, right: &T) -> bool {
    break_tie(left, right).is_eq()
}

/// Returns whether a copy keeps the change from `old` to `new`, whichever of the two it meets.
pub(super) fn survives_merges<T: Merge<Rule>, Rule>(mut old: T, new: &T) -> bool {
    let mut merged = new.clone();
    merged.merge_with(&old);
    if !are_equal(&merged, new) {
        return false;
    }

    merged.merge_with(new);
    old.merge_with(new);
    are_equal(&merged, new) && are_equal(&old, new)
}
