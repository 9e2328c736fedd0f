//! The search for a linearization of the operations on one key.

use std::collections::HashMap;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use crate::models::{EntryOf, Model};

/// A depth-first search. Operations are numbered: first the returned operations by return time,
/// then the lost operations by invocation time.
pub(super) struct Search<'a, M: Model> {
    model: &'a M,
    initial: M::State,
    operations: Vec<Numbered<'a, M>>,
    /// The number of returned operations.
    returned: usize,
    /// For each returned operation, the earliest invocation of it and all later returned
    /// operations.
    earliest: Vec<u64>,
    steps: u64,
    max_steps: u64,
    path: Vec<Step<M::State>>,
    /// The visited positions, each with the minimal sets of lost operations that lead to it.
    seen: HashMap<Rc<Position<M::State>>, Vec<LostSet>>,
}

/// The set of linearized lost operations, as a bitmap.
type LostSet = Rc<[u64]>;

const WORD_BITS: usize = u64::BITS as usize;

/// Copying or comparing this many words of a [`LostSet`] costs one step, so that steps bound both
/// time and memory.
const WORDS_PER_STEP: usize = 8;

/// Storing this many bytes of a model's state costs one step.
const STATE_BYTES_PER_STEP: u64 = 256;

struct Numbered<'a, M: Model> {
    /// The index in the history.
    index: usize,
    entry: &'a EntryOf<M>,
}

/// A model state and the set of returned operations that were linearized to reach it.
#[derive(PartialEq, Eq, Hash)]
struct Position<T> {
    /// The first operation that is not linearized. All operations that returned before it are.
    frontier: usize,
    /// The operations that returned later and are linearized, in ascending order.
    ahead: Vec<usize>,
    state: T,
}

/// The linearization of one more operation.
struct Step<T> {
    /// The previous step and the operation, or `None` at the start.
    last: Option<(usize, usize)>,
    position: Rc<Position<T>>,
    lost: LostSet,
}

/// The candidates to try after a step, in order of preference.
enum Next {
    Returned,
    /// The lost operations after which the outcome of the frontier fits.
    Fitting,
    /// The other lost operations.
    Lost,
}

/// The effect of a returned operation that can come next, in order of preference.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    KeepsState,
    IsFrontier,
    /// The outcome of the frontier fits after it.
    EnablesFrontier,
    Other,
}

/// The result of a search.
pub(super) enum Verdict<T> {
    Linearizable,
    Stuck(Stuck<T>),
    Undecided,
}

/// The furthest point that a failed search reached.
pub(super) struct Stuck<T> {
    /// The number of operations that returned before the one that could not be linearized.
    pub(super) frontier: usize,
    /// A linearization up to that point: indices in the history, each with the resulting state.
    pub(super) linearization: Vec<(usize, T)>,
}

impl<'a, M: Model> Search<'a, M> {
    /// Creates a search in the history up to the time `until`. Operations that return later count
    /// as lost.
    pub(super) fn new(
        model: &'a M,
        key: &M::Key,
        entries: &[(usize, &'a EntryOf<M>)],
        until: u64,
    ) -> Self {
        let numbered = entries
            .iter()
            .map(|&(index, entry)| Numbered::<M> { index, entry });
        let (mut operations, lost): (Vec<_>, Vec<_>) = numbered
            .partition(|operation| operation.returned_at() <= until && !operation.is_lost());
        operations.sort_by_key(Numbered::returned_at);
        let returned = operations.len();

        let mut earliest: Vec<_> = operations
            .iter()
            .map(|operation| operation.entry.invoked)
            .collect();
        for index in (1..returned).rev() {
            earliest[index - 1] = earliest[index - 1].min(earliest[index]);
        }

        operations.extend(lost);
        Self {
            model,
            initial: model.initial(key),
            operations,
            returned,
            earliest,
            steps: 0,
            max_steps: 0,
            path: Vec::new(),
            seen: HashMap::new(),
        }
    }

    /// Runs the search, and subtracts the steps that it takes from `budget`.
    pub(super) fn run(mut self, budget: &mut u64) -> Verdict<M::State> {
        self.max_steps = *budget;
        let verdict = self.search();
        *budget = budget.saturating_sub(self.steps);
        verdict
    }

    fn search(&mut self) -> Verdict<M::State> {
        let start = Position {
            frontier: 0,
            ahead: Vec::new(),
            state: self.initial.clone(),
        };
        let lost_count = self.operations.len() - self.returned;
        let no_lost = vec![0; lost_count.div_ceil(WORD_BITS)];
        let mut stack = Vec::new();
        if let Some(step) = self.visit(None, start, no_lost.into()) {
            stack.push((step, Next::Returned));
        }

        let mut furthest = 0;
        while let Some((step, next)) = stack.pop() {
            let frontier = self.path[step].position.frontier;
            if frontier == self.returned {
                return Verdict::Linearizable;
            }
            if frontier > self.path[furthest].position.frontier {
                furthest = step;
            }
            if self.steps > self.max_steps {
                return Verdict::Undecided;
            }

            let children = match next {
                Next::Returned => {
                    let (children, skips_lost) = self.after_returned(step);
                    if !skips_lost {
                        stack.extend([(step, Next::Lost), (step, Next::Fitting)]);
                    }
                    children
                }
                Next::Fitting | Next::Lost => self.after_lost(step, next),
            };

            // The best one is popped first.
            let children = children.into_iter().rev();
            stack.extend(children.map(|child| (child, Next::Returned)));
        }

        Verdict::Stuck(Stuck {
            frontier: self.path[furthest].position.frontier,
            linearization: self.linearization(furthest),
        })
    }

    /// Tries each returned operation that can come next. Also returns whether the lost operations
    /// can be skipped.
    fn after_returned(&mut self, step: usize) -> (Vec<usize>, bool) {
        let position = Rc::clone(&self.path[step].position);
        let lost = Rc::clone(&self.path[step].lost);
        let frontier = position.frontier;
        let limit = self.operations[frontier].returned_at();

        let mut candidates = Vec::new();
        for number in frontier..self.returned {
            if self.earliest[number] > limit {
                break;
            }
            self.steps += 1;

            let entry = self.operations[number].entry;
            if entry.invoked > limit || position.ahead.binary_search(&number).is_ok() {
                continue;
            }
            let Some(state) = self.apply(&position.state, number) else {
                continue;
            };

            if self.changes_nothing(entry) {
                let child = self.visit(Some((step, number)), position.with(number, state), lost);
                return (child.into_iter().collect(), true);
            }
            candidates.push((self.rank(&position, number, &state), number, state));
        }

        candidates.sort_by_key(|(rank, ..)| *rank);
        let children = candidates.into_iter().filter_map(|(_, number, state)| {
            let lost = Rc::clone(&lost);
            self.visit(Some((step, number)), position.with(number, state), lost)
        });
        (children.collect(), false)
    }

    /// Tries the lost operations that can come next: those that make the frontier's outcome fit if
    /// `next` is [`Next::Fitting`], or else the others.
    fn after_lost(&mut self, step: usize, next: Next) -> Vec<usize> {
        let wants_fitting = matches!(next, Next::Fitting);
        let position = Rc::clone(&self.path[step].position);
        let lost = Rc::clone(&self.path[step].lost);
        let limit = self.operations[position.frontier].returned_at();

        let mut children = Vec::new();
        for (index, number) in (self.returned..self.operations.len()).enumerate() {
            if self.operations[number].entry.invoked > limit {
                break;
            }
            self.steps += 1;

            let word = index / WORD_BITS;
            let bit = 1 << (index % WORD_BITS);
            if lost[word] & bit != 0 {
                continue;
            }
            let Some(state) = self.apply(&position.state, number) else {
                continue;
            };
            let is_fitting = self.apply(&state, position.frontier).is_some();
            if is_fitting != wants_fitting {
                continue;
            }

            let next_position = Position {
                frontier: position.frontier,
                ahead: position.ahead.clone(),
                state,
            };
            let mut next_lost = lost.to_vec();
            next_lost[word] |= bit;
            self.steps += (next_lost.len() / WORDS_PER_STEP) as u64;
            children.extend(self.visit(Some((step, number)), next_position, next_lost.into()));
        }
        children
    }

    /// Returns the state after an operation, or `None` if the model's outcome differs from the
    /// recorded one.
    fn apply(&self, state: &M::State, number: usize) -> Option<M::State> {
        let entry = self.operations[number].entry;
        let (state, outcome) = self.model.apply(state, &entry.operation);

        let is_lost = number >= self.returned;
        let fits = is_lost
            || entry
                .returned
                .as_ref()
                .is_some_and(|returned| returned.outcome == outcome);
        fits.then_some(state)
    }

    fn changes_nothing(&self, entry: &EntryOf<M>) -> bool {
        entry.returned.as_ref().is_some_and(|returned| {
            self.model
                .changes_nothing(&entry.operation, &returned.outcome)
        })
    }

    /// Ranks a candidate. Lower ranks are tried first.
    fn rank(&self, position: &Position<M::State>, number: usize, state: &M::State) -> Rank {
        if *state == position.state {
            Rank::KeepsState
        } else if number == position.frontier {
            Rank::IsFrontier
        } else if self.apply(state, position.frontier).is_some() {
            Rank::EnablesFrontier
        } else {
            Rank::Other
        }
    }

    /// Adds a step, unless its position was already reached with a subset of these lost operations.
    fn visit(
        &mut self,
        last: Option<(usize, usize)>,
        position: Position<M::State>,
        lost: LostSet,
    ) -> Option<usize> {
        let mut size = ByteCount(0);
        position.state.hash(&mut size);
        self.steps += size.finish() / STATE_BYTES_PER_STEP;

        let position = Rc::new(position);
        let sets = self.seen.entry(Rc::clone(&position)).or_default();
        // With n interchangeable lost operations, there can be n choose n/2 minimal sets.
        let subset = sets.iter().rev().position(|set| is_subset(set, &lost));
        // Without a subset, each set is compared twice: above, and in `retain` below.
        let compared = subset.unwrap_or(2 * sets.len());
        self.steps += (compared * lost.len() / WORDS_PER_STEP) as u64;
        if subset.is_some() {
            return None;
        }

        sets.retain(|set| !is_subset(&lost, set));
        sets.push(Rc::clone(&lost));
        self.path.push(Step {
            last,
            position,
            lost,
        });
        Some(self.path.len() - 1)
    }

    fn linearization(&self, step: usize) -> Vec<(usize, M::State)> {
        let mut step = &self.path[step];
        let mut linearization = Vec::new();
        while let Some((previous, number)) = step.last {
            let index = self.operations[number].index;
            linearization.push((index, step.position.state.clone()));
            step = &self.path[previous];
        }
        linearization.reverse();
        linearization
    }
}

impl<M: Model> Numbered<'_, M> {
    fn is_lost(&self) -> bool {
        self.entry.returned.is_none()
    }

    fn returned_at(&self) -> u64 {
        let returned = self.entry.returned.as_ref();
        returned.map_or(u64::MAX, |returned| returned.at)
    }
}

impl<T> Position<T> {
    /// Returns the position after linearizing the returned operation `number`.
    fn with(&self, number: usize, state: T) -> Self {
        let mut frontier = self.frontier;
        let mut ahead = self.ahead.clone();
        if number == frontier {
            // The frontier also passes the operations right after it that are already linearized.
            frontier += 1;
            let passed = ahead
                .iter()
                .zip(frontier..)
                .take_while(|&(&linearized, next)| linearized == next)
                .count();
            ahead.drain(..passed);
            frontier += passed;
        } else {
            ahead.insert(ahead.partition_point(|other| *other < number), number);
        }

        Self {
            frontier,
            ahead,
            state,
        }
    }
}

fn is_subset(some: &[u64], all: &[u64]) -> bool {
    let mut words = some.iter().zip(all);
    words.all(|(some, all)| some & !all == 0)
}

/// Estimates the size of a value from the bytes that it hashes.
struct ByteCount(u64);

impl Hasher for ByteCount {
    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len() as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
