//! The traits of `Replies`, and a user's own traits and impls for the types of quorum functions.

use std::fmt::Debug;
use std::ops::Index;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

// The methods of these traits must not compete with the user's.
use futures::{FutureExt, StreamExt, TryFutureExt};
use gorums_runtime::calls::{Decide, Tally};
use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::tonic::Code;
use gorums_runtime::{Correctable, Correction, Replies, Transport};

use crate::FIRST;
use crate::replica::{Act, connect};
use crate::roster::Entry;
use crate::roster::roster_gorums::RosterQuorumSpec;
use crate::roster::roster_gorums::methods::Collect;

/// Declares a function that compiles only if `Replies<T>` has a trait whenever `T` has it.
macro_rules! inherits {
    ($($function:ident: $bound:path),*) => {$(
        fn $function<T: $bound>(replies: Replies<T>) -> impl $bound {
            replies
        }
    )*};
}

inherits!(send: Send, sync: Sync, unpin: Unpin, unwind_safe: UnwindSafe, ref_unwind_safe: RefUnwindSafe);

fn covariant<'a>(replies: Replies<&'static str>) -> Replies<&'a str> {
    replies
}

/// A user's type whose derives need those of `Replies`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Round(Replies<Entry>);

#[tokio::test(start_paused = true)]
async fn equality_ignores_the_call_and_its_failures() {
    let nodes = connect(Transport::NodeStream, &[Act::Reply, Act::Fail(Code::Aborted), Act::Reply]).await;
    let round = Round(nodes.collect(Entry::default()).majority().await.unwrap());
    let rebuilt = Round(round.0.clone().into_iter().collect());

    assert_eq!(round, rebuilt);
    assert_ne!(round, Round::default());
    assert!(format!("{round:?}").contains("number: 3"));
}

// A blanket impl in the runtime or in the generated code would conflict with these.

struct Vote(u32);

impl From<Replies<Entry>> for Vote {
    fn from(replies: Replies<Entry>) -> Self {
        Self(replies.len() as u32)
    }
}

impl From<Vote> for Replies<Entry> {
    fn from(vote: Vote) -> Self {
        Self::from_iter([vote])
    }
}

impl FromIterator<Vote> for Replies<Entry> {
    fn from_iter<I: IntoIterator<Item = Vote>>(votes: I) -> Self {
        let mut replies = Self::default();
        replies.extend(votes);
        replies
    }
}

impl Extend<Vote> for Replies<Entry> {
    fn extend<I: IntoIterator<Item = Vote>>(&mut self, votes: I) {
        self.extend(votes.into_iter().map(|vote| (FIRST, Entry { number: vote.0 })));
    }
}

impl Index<Vote> for Replies<Entry> {
    type Output = Entry;

    fn index(&self, vote: Vote) -> &Entry {
        self.messages().find(|entry| entry.number == vote.0).unwrap()
    }
}

impl From<Correctable<Entry>> for Vote {
    fn from(correctable: Correctable<Entry>) -> Self {
        Self(correctable.latest().map_or(0, |(entry, _)| entry.number))
    }
}

impl Decide<Vote> for Collect {
    type Output = u32;

    fn decide(tally: Tally<'_, Self, Vote>) -> Option<u32> {
        let Tally { spec, request, replies, .. } = tally;
        let replies: &mut Replies<Entry> = replies;
        replies.is_majority().then_some(spec.0 + request.number)
    }
}

/// A quorum spec that is chosen at run time.
impl RosterQuorumSpec for Arc<dyn RosterQuorumSpec> {
    fn read_qf(&self, replies: &mut Replies<Entry>) -> Option<Entry> {
        (**self).read_qf(replies)
    }

    fn read_future_qf(&self, replies: &mut Replies<Entry>) -> Option<Entry> {
        (**self).read_future_qf(replies)
    }

    fn improve_qf(&self, replies: &mut Replies<Entry>) -> Option<Correction<Entry>> {
        (**self).improve_qf(replies)
    }
}

// The names of these methods would be ambiguous if their types became iterators or futures.

trait RepliesExt<T> {
    fn last(self) -> Option<T>;
    fn count(&self, counts: impl Fn(&T) -> bool) -> usize;
}

impl<T> RepliesExt<T> for Replies<T> {
    fn last(mut self) -> Option<T> {
        self.take_latest()
    }

    fn count(&self, counts: impl Fn(&T) -> bool) -> usize {
        self.messages().filter(|reply| counts(reply)).count()
    }
}

trait CorrectableExt<T> {
    async fn into_future(self) -> Result<Arc<T>, QuorumCallError>;
    async fn map<U>(self, convert: impl FnOnce(&T) -> U) -> Option<U>;
}

impl<T> CorrectableExt<T> for Correctable<T> {
    async fn into_future(self) -> Result<Arc<T>, QuorumCallError> {
        Ok(self.done().await?.0)
    }

    async fn map<U>(self, convert: impl FnOnce(&T) -> U) -> Option<U> {
        self.into_future().await.ok().map(|value| convert(&value))
    }
}

#[tokio::test(start_paused = true)]
async fn extension_methods_resolve_to_the_users_traits() {
    let nodes = connect(Transport::NodeStream, &[Act::Reply; 3]).await;

    let replies = nodes.collect(Entry::default()).all().await.unwrap();
    assert_eq!(replies.count(|entry| entry.number > 1), 2);
    assert_eq!(replies.last(), Some(Entry { number: 3 }));

    let correctable = nodes.collect(Entry::default()).correctable(2);
    assert_eq!(correctable.map(|entry| entry.number).await, Some(2));
}
