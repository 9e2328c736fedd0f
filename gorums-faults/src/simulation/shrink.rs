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
    // A run of the unchanged plan sets the deadline.
    shrinker.adopt(shrinker.plan.clone());
    shrinker.reduce_outage();

    loop {
        shrinker.remove_faults();
        if removes_clients {
            let has_removed = shrinker.remove_clients();
            if has_removed {
                continue;
            }
        }

        if shrinker.plan.episodes.len() <= FEW_FAULTS {
            break;
        }

        let has_varied = shrinker.adopt_variation(rng);
        if !has_varied {
            break;
        }
    }

    shrinker.remove_clock_faults(rng);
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
        if self.runs > MAX_RUNS {
            return false;
        }
        let Some(failure_time) = (self.run)(&candidate) else {
            return false;
        };

        // Most candidates pass, and would run to the end. Stop them soon after this time.
        let margin = failure_time / 4 + Duration::from_secs(1);
        candidate.deadline = candidate.deadline.min(failure_time + margin);
        *self.plan = candidate;
        true
    }

    /// Adopts the first [variation](vary) that fails, and returns whether there was one.
    fn adopt_variation(&mut self, rng: &mut Rng) -> bool {
        for _ in 0..MAX_VARIATIONS {
            let candidate = vary(self.plan, rng);
            if self.adopt(candidate) {
                return true;
            }
        }
        false
    }

    /// Reduces the number of replicas that stay down after the faults.
    fn reduce_outage(&mut self) {
        while let Some(tolerated @ 1..) = self.plan.settings.tolerated {
            let mut candidate = self.plan.clone();
            candidate.settings.tolerated = Some(tolerated - 1);
            if !self.adopt(candidate) {
                break;
            }
        }
    }

    fn remove_clock_faults(&mut self, rng: &mut Rng) {
        if self.plan.clock_faults().is_empty() {
            return;
        }

        let mut candidate = self.plan.clone().with_accurate_clocks();
        for _ in 0..MAX_CLOCK_VARIATIONS {
            if self.adopt(candidate.clone()) {
                self.remove_faults();
                return;
            }
            candidate.noise = rng.u64(..);
        }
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
            .filter(|client| !before.contains(client))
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

    // The last faults are the most likely to matter.
    let episodes = &mut varied.episodes;
    let len = episodes.len();
    let first = if rng.bool() { 0 } else { rng.usize(..len - 1) };
    let end = rng.usize(first + 1..len);
    episodes.drain(first..end);

    if episodes[0].aim != Aim::Chained {
        let shift = (episodes[0].start - START_SCALES).max(0.0);
        for episode in episodes {
            episode.start -= shift;
        }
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
                let has_cause = plan.episodes.iter().any(|episode| episode.seed == needed);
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
