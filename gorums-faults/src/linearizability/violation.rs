//! The report of a history that is not linearizable.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use super::search::{Stuck, Verdict};
use crate::models::{EntryOf, Model};
use crate::timeline::{Bar, Timeline};

/// How many operations of the longest linearization are shown.
const SHOWN_OPERATIONS: usize = 4;

/// Evidence that a history is not linearizable. `Display` draws the relevant operations as bars
/// from invocation to return, and lists them with their times. A bar that ends with dots is a lost
/// operation.
#[derive(Debug)]
pub struct Violation {
    key: String,
    operation: usize,
    concurrent: Vec<usize>,
    linearization: Vec<usize>,
    state: String,
    /// How many lost operations are not drawn.
    lost: usize,
    pub(crate) timeline: Timeline,
}

/// Information for drawing operations as the clients saw them.
pub(super) struct Presentation<'a, M: Model> {
    /// The history before [`Model::settle`] gave returns to lost operations.
    pub(super) recorded: Option<&'a [EntryOf<M>]>,
    pub(super) times: &'a [Duration],
}

impl<M: Model> Presentation<'_, M> {
    /// Returns the bar of an operation as it was recorded.
    fn bar(&self, model: &M, entry: &EntryOf<M>) -> Bar {
        let original = self
            .recorded
            .unwrap_or_default()
            .iter()
            .find(|recorded| recorded.invoked == entry.invoked)
            .unwrap_or(entry);
        Bar::new(original, |operation, outcome| {
            model.show(operation, outcome)
        })
    }
}

impl Violation {
    /// `last` is the index of the operation whose return ends the smallest prefix, and `entries`
    /// are those of the key.
    pub(super) fn new<M: Model>(
        model: &M,
        key: &M::Key,
        history: &[EntryOf<M>],
        entries: &[(usize, &EntryOf<M>)],
        last: usize,
        stuck: Stuck<M::State>,
        presentation: &Presentation<'_, M>,
    ) -> Self {
        let until = returned_at::<M>(&history[last]);
        let invoked = history[last].invoked;
        let overlapping: Vec<_> = entries
            .iter()
            .filter(|(_, entry)| entry.invoked <= until && returned_at::<M>(entry) >= invoked)
            .map(|(index, _)| *index)
            .collect();

        let state = match stuck.linearization.last() {
            Some((_, state)) => state.clone(),
            None => model.initial(key),
        };
        let causes = Causes::find(model, key, &history[last], entries, &stuck.linearization);
        let linearization: Vec<usize> = stuck
            .linearization
            .into_iter()
            .map(|(index, _)| index)
            .collect();

        let before = &linearization[linearization.len().saturating_sub(SHOWN_OPERATIONS)..];
        // All earlier lost operations are concurrent, and there may be too many to draw.
        let (returned, lost): (Vec<usize>, Vec<usize>) = overlapping
            .iter()
            .copied()
            .partition(|&index| history[index].returned.is_some());
        let mut shown = [before, &returned].concat();
        shown.extend(causes.producer);
        shown.extend(causes.overwriter);
        shown.sort_unstable();
        shown.dedup();

        let bars = shown.iter().map(|&index| {
            let mut bar = presentation.bar(model, &history[index]);
            if index == last {
                bar.blame("no valid order explains this outcome");
            } else if Some(index) == causes.producer {
                bar.annotate("produced the observed state");
            } else if Some(index) == causes.overwriter {
                bar.annotate("replaced the observed state");
            }
            bar
        });

        Self {
            key: format!("{key:?}"),
            operation: last,
            concurrent: overlapping
                .into_iter()
                .filter(|index| *index != last)
                .collect(),
            linearization,
            state: format!("{state:?}"),
            lost: lost.iter().filter(|index| !shown.contains(index)).count(),
            timeline: Timeline::new(bars.collect(), presentation.times),
        }
    }

    /// Returns the `Debug` form of the key whose operations are not linearizable.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the offending operation, whose return ends the shortest non-linearizable prefix of
    /// the history. Operations are identified by their indices in
    /// [`History::entries`](crate::History::entries).
    ///
    /// The prefix may be longer than the smallest one if the checker could not decide shorter ones.
    pub fn operation(&self) -> usize {
        self.operation
    }

    /// Returns the operations on the same key that were concurrent with the offending one, in
    /// invocation order.
    pub fn concurrent(&self) -> &[usize] {
        &self.concurrent
    }

    /// Returns a linearization of the longest prefix of the history for which the checker found
    /// one.
    pub fn linearization(&self) -> &[usize] {
        &self.linearization
    }
}

impl Display for Violation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.key != "()" {
            write!(f, "key {}", self.key)?;
        }
        writeln!(f, "\n{}", self.timeline)?;

        if self.lost > 0 {
            writeln!(
                f,
                "Other lost operations, which do not explain it either: {}.",
                self.lost
            )?;
        }
        write!(
            f,
            "The longest valid order ends in the state {}.",
            self.state
        )
    }
}

/// The operations that explain where an offending outcome came from, as indices in the history.
#[derive(Default)]
struct Causes {
    /// Led to a state in which the outcome would have been correct.
    producer: Option<usize>,
    /// Ended that state.
    overwriter: Option<usize>,
}

impl Causes {
    fn find<M: Model>(
        model: &M,
        key: &M::Key,
        offending: &EntryOf<M>,
        entries: &[(usize, &EntryOf<M>)],
        linearization: &[(usize, M::State)],
    ) -> Self {
        let fits = |state: &M::State| {
            let (_, outcome) = model.apply(state, &offending.operation);
            offending
                .returned
                .as_ref()
                .is_some_and(|returned| returned.outcome == outcome)
        };

        let mut causes = Self::default();
        let initial = model.initial(key);
        let mut state = &initial;
        for (index, next) in linearization {
            match (fits(state), fits(next)) {
                (false, true) => {
                    causes = Self {
                        producer: Some(*index),
                        overwriter: None,
                    }
                }
                (true, false) => causes.overwriter = Some(*index),
                _ => {}
            }
            state = next;
        }

        if causes.overwriter.is_none() && !fits(state) {
            // The state never occurred, for example because its write failed or came later.
            let producer = entries.iter().find(|(_, entry)| {
                [state, &initial].into_iter().any(|before| {
                    let (after, _) = model.apply(before, &entry.operation);
                    fits(&after)
                })
            });
            causes.producer = producer.map(|(index, _)| *index);
        }
        causes
    }
}

fn returned_at<M: Model>(entry: &EntryOf<M>) -> u64 {
    let returned = entry.returned.as_ref();
    returned.map_or(u64::MAX, |returned| returned.at)
}

/// Returns the index of the operation that ends the shortest non-linearizable prefix, and the
/// failed search in that prefix.
///
/// The search in the whole history can get stuck earlier, because it knows outcomes that the prefix
/// does not have yet.
pub(super) fn smallest_prefix<M: Model>(
    entries: &[(usize, &EntryOf<M>)],
    mut stuck: Stuck<M::State>,
    mut search: impl FnMut(u64) -> Verdict<M::State>,
) -> (usize, Stuck<M::State>) {
    let mut returned: Vec<_> = entries
        .iter()
        .filter(|(_, entry)| entry.returned.is_some())
        .map(|(index, entry)| (returned_at::<M>(entry), *index))
        .collect();
    returned.sort_unstable();

    // A prefix of a linearizable history is linearizable, so bisection finds the border. It is
    // usually close to the low end.
    let mut low = stuck.frontier;
    let mut high = returned.len() - 1;
    let mut distance = 0;
    while low < high {
        let probe = low.midpoint(high).min(low + distance);
        let (until, _) = returned[probe];
        match search(until) {
            Verdict::Stuck(earlier) => {
                high = probe;
                stuck = earlier;
            }
            Verdict::Linearizable | Verdict::Undecided => {
                low = probe + 1;
                distance = 2 * distance + 1;
            }
        }
    }

    let (_, last) = returned[high];
    (last, stuck)
}
