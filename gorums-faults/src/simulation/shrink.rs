//! Reduces a failing plan to the faults and clients that the failure needs.

use std::time::Duration;

use fastrand::Rng;

use super::plan::Plan;
use super::schedule::Aim;

const MAX_RUNS: usize = 400;

/// Shrinking ends after this many variations in a row have not failed.
const MAX_VARIATIONS: usize = 80;

/// The number of attempts to repeat a failure with accurate clocks.
const MAX_CLOCK_VARIATIONS: usize = 20;

/// A plan with no more faults than this is not worth the time for variations.
const FEW_FAULTS: usize = 4;

/// The time that a variation leaves the system to start, in time scales.
const START_SCALES: f64 = 2.5;

/// Runs a plan, and returns the time of its failure.
type Run<'a> = dyn FnMut(&Plan) -> Option<Duration> + 'a;

/// Makes `plan` smaller as long as it still fails.
pub(super) fn shrink(plan: &mut Plan, removes_clients: bool, run: &mut Run<'_>) {
    let rng = &mut Rng::with_seed(plan.seed);
    let mut shrinker = Shrinker { plan, run, runs: 0 };
    shrinker.adopt(shrinker.plan.clone());
    while let Some(tolerated @ 1..) = shrinker.plan.settings.tolerated {
        let mut candidate = shrinker.plan.clone();
        candidate.settings.tolerated = Some(tolerated - 1);
        if !shrinker.adopt(candidate) {
            break;
        }
    }
    loop {
        shrinker.remove_faults();
        if removes_clients && shrinker.remove_clients() {
            continue;
        }
        if shrinker.plan.episodes.len() <= FEW_FAULTS
            || !(0..MAX_VARIATIONS).any(|_| shrinker.adopt(vary(shrinker.plan, rng)))
        {
            break;
        }
    }
    if !shrinker.plan.clock_faults().is_empty() {
        let mut candidate = shrinker.plan.clone().with_accurate_clocks();
        for _ in 0..MAX_CLOCK_VARIATIONS {
            if shrinker.adopt(candidate.clone()) {
                return shrinker.remove_faults();
            }
            candidate.noise = rng.u64(..);
        }
    }
}

struct Shrinker<'a, 'b> {
    plan: &'a mut Plan,
    run: &'a mut Run<'b>,
    runs: usize,
}

impl Shrinker<'_, '_> {
    /// Replaces the plan by `candidate` if that fails.
    fn adopt(&mut self, mut candidate: Plan) -> bool {
        self.runs += 1;
        let Some(time) = (self.runs <= MAX_RUNS)
            .then(|| (self.run)(&candidate))
            .flatten()
        else {
            return false;
        };
        // Most candidates pass, and would run to the end.
        candidate.deadline = candidate
            .deadline
            .min(time + time / 4 + Duration::from_secs(1));
        *self.plan = candidate;
        true
    }

    fn remove_faults(&mut self) {
        minimize(self.plan.episodes.clone(), |episodes| {
            let mut candidate = self.plan.clone();
            candidate.episodes = episodes.to_vec();
            self.adopt(candidate)
        });
    }

    /// Returns whether it removed a client.
    fn remove_clients(&mut self) -> bool {
        let before = self.plan.idle_clients.clone();
        for client in (1..=self.plan.settings.clients)
            .rev()
            .filter(|it| !before.contains(it))
        {
            let mut candidate = self.plan.clone();
            candidate.idle_clients.push(client);
            self.adopt(candidate);
        }
        self.plan.idle_clients != before
    }
}

/// Returns a plan with fewer faults, and with other operations and delays.
///
/// Removing a fault changes the timing of everything after it, so many faults seem to be needed
/// although they only lead to a lucky moment. Another seed may reach such a moment without them.
fn vary(plan: &Plan, rng: &mut Rng) -> Plan {
    let mut varied = plan.clone();
    varied.noise = rng.u64(..);
    let (episodes, len) = (&mut varied.episodes, plan.episodes.len());
    // The last faults are the most likely to matter.
    let first = if rng.bool() { 0 } else { rng.usize(..len - 1) };
    episodes.drain(first..rng.usize(first + 1..len));
    if episodes[0].aim != Aim::Chained {
        let shift = (episodes[0].start - START_SCALES).max(0.0);
        episodes
            .iter_mut()
            .for_each(|episode| episode.start -= shift);
    }
    varied
}

/// Removes items as long as the rest still fails. No single item can be removed from the result.
///
/// This is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing
/// Input", 2002).
fn minimize<T: Clone>(mut items: Vec<T>, mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut size = items.len();
    while size > 0 {
        let before = items.len();
        // From the back, because removing a late fault leaves the run before it unchanged.
        let mut end = items.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let rest = [&items[..start], &items[end..]].concat();
            if fails(&rest) {
                items = rest;
            }
            end = start;
        }
        // A removal can make other items unnecessary.
        if size > 1 || items.len() == before {
            size /= 2;
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use super::super::plan::Settings;
    use super::*;

    #[test]
    fn faults_that_only_change_the_timing_are_removed() {
        let settings = Settings::new(3, 1);
        let plans = (0..20).map(|seed| Plan::draw(&settings, seed));
        for original in plans.filter(|plan| plan.episodes.len() > 2 * FEW_FAULTS) {
            let needed = original.episodes.last().unwrap().seed;
            let mut plan = original.clone();
            shrink(&mut plan, false, &mut |plan| {
                // Removing any fault spoils the timing of the original run. One other seed in four
                // has a lucky timing.
                let is_lucky = match plan.noise == original.noise {
                    true => plan.episodes.len() == original.episodes.len(),
                    false => plan.noise % 4 == 0,
                };
                let has_cause = plan.episodes.iter().any(|it| it.seed == needed);
                (is_lucky && has_cause).then_some(Duration::ZERO)
            });
            assert_eq!(plan.episodes.len(), 1, "seed {}", plan.seed);
        }
    }

    #[test]
    fn only_the_needed_items_remain() {
        for needed in [vec![], vec![7], vec![0, 49], vec![3, 4, 31]] {
            let mut runs = 0;
            let left = minimize((0..50).collect(), |items| {
                runs += 1;
                needed.iter().all(|item| items.contains(item))
            });
            assert_eq!(left, needed);
            assert!(runs < 60, "{runs} runs");
        }
    }

    #[test]
    fn removal_repeats_until_no_item_can_be_removed() {
        // Only the first item can be removed at any time.
        let left = minimize((0..10).collect(), |items: &[usize]| {
            !items.is_empty() && items.iter().copied().eq(10 - items.len()..10)
        });
        assert_eq!(left, [9]);
    }
}
