//! The random choices of a run: speeds, clocks, the time scale and the faults.

use std::time::Duration;

use fastrand::Rng;

use super::network::MIN_LATENCY;
use super::schedule::{
    Aim, Episode, Profile, draw_chain, draw_crash_loop, draw_disk_losses, draw_storm, pick,
};
use crate::disk;
use crate::executor::Clock;
use crate::fault::Fault;
use crate::pacer::Pace;

/// The default length of the fault phase, in time scales.
const UNREST_SCALES: f64 = 10.0;

/// The default length of the fault phase for a chain, in time scales. A chain mostly waits for
/// timeouts.
const CHAIN_UNREST_SCALES: f64 = 25.0;

/// One in this many seeds runs a crash loop.
const SEEDS_PER_CRASH_LOOP: u8 = 10;

/// The bounds of a time scale that follows the clients' timeouts.
const MIN_SCALE: Duration = Duration::from_millis(200);
const MAX_SCALE: Duration = Duration::from_secs(5);

/// A fault phase of a fixed length must still have room for several faults, so the time scale
/// shrinks until the phase lasts this many scales, but not below [`MIN_SCALE`].
const MIN_UNREST_SCALES: u32 = 5;

/// The default time for recovery, as a multiple of the longest timeout, and its lower bound.
const RECOVERY_TIMEOUTS: u32 = 20;
const MIN_RECOVERY: Duration = Duration::from_secs(10);

/// The choices for [`Pace::max_pause`], in time scales.
const SHORT_PAUSE_SCALES: f64 = 0.15;
const MEDIUM_PAUSE_SCALES: f64 = 0.3;
const LONG_PAUSE_SCALES: f64 = 0.6;

/// Assumed if the clients' calls have no timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_millis(500);

/// The user's settings.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) replicas: u32,
    pub(super) clients: u32,
    pub(super) faults: Vec<Fault>,
    pub(super) time_scale: Option<Duration>,
    pub(super) unrest: Option<Duration>,
    pub(super) recovery: Option<Duration>,
    /// The number of replicas that stay down after the faults, if the test states it.
    pub(super) tolerated: Option<u32>,
    pub(super) max_drift: f64,
    pub(super) max_offset: Duration,
}

impl Settings {
    pub(super) fn new(replicas: u32, clients: u32) -> Self {
        use Fault::{Crash, Delay, DiskStall, Partition, Pause, PowerFailure, Reset};
        Self {
            replicas,
            clients,
            faults: vec![
                Crash,
                PowerFailure,
                Pause,
                Partition,
                Delay,
                Reset,
                DiskStall,
            ],
            time_scale: None,
            unrest: None,
            recovery: None,
            tolerated: None,
            max_drift: 0.0,
            max_offset: Duration::ZERO,
        }
    }
}

/// Everything that a seed chooses before the run starts.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) seed: u64,
    /// Determines the operations and the delays. It equals `seed` unless shrinking has changed it.
    pub(super) noise: u64,
    pub(super) settings: Settings,
    pub(super) max_latency: Duration,
    pub(super) max_commit_time: Duration,
    pub(super) clocks: Vec<Clock>,
    pub(super) pace: Pace,
    /// The time scale as a multiple of the protocol's timeout.
    pub(super) scale_factor: f64,
    /// The default length of the fault phase, in time scales.
    unrest_scales: f64,
    /// Whether the faults are a chain, a storm or a crash loop. These lose so many operations that
    /// a model may be unable to decide.
    pub(super) is_extreme: bool,
    /// The chain in its order, and then the other episodes by their start.
    pub(super) episodes: Vec<Episode>,
    /// The clients that shrinking has removed.
    pub(super) idle_clients: Vec<u32>,
    /// The time at which shrinking gives up on a run.
    pub(super) deadline: Duration,
}

impl Plan {
    pub(super) fn draw(settings: &Settings, seed: u64) -> Self {
        let rng = &mut Rng::with_seed(seed).fork();
        let profile = pick(rng, &[Profile::Races, Profile::Outages, Profile::Mixed]);
        // A call's timeout may be far longer than the protocol's own timeouts, so many seeds use
        // the minimum instead.
        let scale_factors: &[f64] = match profile {
            _ if settings.time_scale.is_some() => &[0.5, 1.0, 1.0, 2.0],
            Profile::Races => &[0.0],
            Profile::Outages => &[0.0, 0.25, 0.5, 1.0, 2.0, 4.0],
            Profile::Mixed => &[0.0, 0.0, 0.25, 1.0],
        };

        let max_latency = Duration::from_millis(pick(rng, &[1, 1, 3, 3, 8, 20]));
        let mut plan = Self {
            seed,
            noise: seed,
            settings: settings.clone(),
            max_latency,
            max_commit_time: disk::draw_max_commit_time(rng),
            clocks: (0..settings.replicas)
                .map(|_| draw_clock(settings, rng))
                .collect(),
            pace: Pace {
                max_pause: pick(
                    rng,
                    &[SHORT_PAUSE_SCALES, MEDIUM_PAUSE_SCALES, LONG_PAUSE_SCALES],
                ),
                jitter: 2 * max_latency,
                in_bursts: rng.bool(),
                reacts_to_faults: rng.u8(..4) > 0,
            },
            scale_factor: pick(rng, scale_factors),
            unrest_scales: UNREST_SCALES,
            is_extreme: false,
            episodes: Vec::new(),
            idle_clients: Vec::new(),
            deadline: Duration::MAX,
        };

        // Lost disks come last, so that every kind of seed has them.
        let mut faults = settings.faults.clone();
        faults.retain(|&fault| fault != Fault::DiskLoss);
        let horizon = plan.horizon();
        plan.episodes = profile.draw(&faults, settings.replicas, horizon, rng);

        // Some seeds replace those faults by a crash loop. Of the other seeds, two in six run a
        // chain and one in six runs a storm.
        let is_crash_loop = Rng::with_seed(!seed).u8(..SEEDS_PER_CRASH_LOOP) == 0;
        let roll = rng.u8(..6);
        // A short fault phase could end before the chain's first fault.
        let has_time_for_chain = horizon >= UNREST_SCALES / 2.0;
        if is_crash_loop && settings.faults.contains(&Fault::Crash) {
            plan.use_crash_loop(draw_crash_loop(&settings.faults, horizon, rng));
        } else if roll < 2 && has_time_for_chain {
            plan.use_chain(draw_chain(&settings.faults, rng));
        } else if roll == 2 {
            let storm = draw_storm(&settings.faults, settings.replicas, horizon, rng);
            plan.use_storm(storm);
        }

        if settings.faults.contains(&Fault::DiskLoss) {
            plan.add_disk_losses(rng);
        }
        plan
    }

    /// Returns the length of the fault phase, in time scales.
    ///
    /// The timeout is not known yet, so this assumes the smallest time scale. Episodes after the
    /// end never start.
    fn horizon(&self) -> f64 {
        let min_scale = self.time_scale(Some(Duration::ZERO));
        self.unrest(min_scale).div_duration_f64(min_scale)
    }

    fn add_disk_losses(&mut self, rng: &mut Rng) {
        let losses = draw_disk_losses(self.settings.replicas, self.horizon(), rng);
        self.episodes.extend(losses);

        // Shrinking relies on the order.
        let chain_len = self
            .episodes
            .partition_point(|episode| episode.aim == Aim::Chained);
        self.episodes[chain_len..].sort_by(|a, b| a.start.total_cmp(&b.start));
    }

    fn use_storm(&mut self, storm: Vec<Episode>) {
        if storm.is_empty() {
            return;
        }

        self.episodes = storm;
        self.is_extreme = true;

        // A fast system has time for the most races.
        self.max_latency = MIN_LATENCY;
        self.max_commit_time = 2 * MIN_LATENCY;
        self.pace.max_pause = SHORT_PAUSE_SCALES;
        self.pace.jitter = 2 * MIN_LATENCY;
        if self.settings.time_scale.is_none() {
            self.scale_factor = 0.0;
        }
    }

    fn use_crash_loop(&mut self, crashes: Vec<Episode>) {
        self.use_storm(crashes);

        // A whole operation must fit into one commit, and reads must follow each restart.
        self.max_commit_time = 15 * MIN_LATENCY;
        self.pace.reacts_to_faults = true;
    }

    fn use_chain(&mut self, chain: Vec<Episode>) {
        if chain.is_empty() {
            return;
        }

        self.episodes = chain;
        self.is_extreme = true;
        self.unrest_scales = CHAIN_UNREST_SCALES;

        // Each fault must outlast the protocol's timeout, and the clients need not fill the time.
        self.scale_factor = match self.settings.time_scale {
            Some(_) => 1.0,
            None => self.scale_factor.clamp(0.25, 1.0),
        };
        self.pace.max_pause = LONG_PAUSE_SCALES;
    }

    /// Returns the time scale, given the timeout of the clients' calls.
    pub(super) fn time_scale(&self, timeout: Option<Duration>) -> Duration {
        if let Some(scale) = self.settings.time_scale {
            return scale.mul_f64(self.scale_factor);
        }

        let timeout = timeout.unwrap_or(DEFAULT_TIMEOUT).min(MAX_SCALE);
        let max = match self.settings.unrest {
            Some(unrest) => MAX_SCALE.min(unrest / MIN_UNREST_SCALES),
            None => MAX_SCALE,
        };
        timeout.mul_f64(self.scale_factor).min(max).max(MIN_SCALE)
    }

    pub(super) fn unrest(&self, scale: Duration) -> Duration {
        self.settings
            .unrest
            .unwrap_or(scale.mul_f64(self.unrest_scales))
    }

    pub(super) fn recovery(&self, timeout: Option<Duration>) -> Duration {
        let timeout = timeout.unwrap_or_default().min(MAX_SCALE);
        let longest = timeout.max(self.settings.time_scale.unwrap_or_default());
        self.settings
            .recovery
            .unwrap_or(MIN_RECOVERY.max(longest * RECOVERY_TIMEOUTS))
    }

    pub(super) fn with_accurate_clocks(mut self) -> Self {
        self.settings.max_drift = 0.0;
        self.settings.max_offset = Duration::ZERO;
        self.clocks.fill(Clock::default());
        self
    }

    /// Describes the clocks that differ from the clients' clock.
    pub(super) fn clock_faults(&self) -> Vec<String> {
        let clients_offset = self.settings.max_offset.as_secs_f64() / 2.0;

        let mut faults = Vec::new();
        for (id, clock) in (1..).zip(&self.clocks) {
            let offset = clock.local(Duration::ZERO).as_secs_f64() - clients_offset;
            let millis = offset * 1e3;
            let percent = clock.drift * 1e2;
            if millis != 0.0 || percent != 0.0 {
                faults.push(format!(
                    "The clock of replica {id} starts with offset {millis:+.0} ms and drift {percent:+.1}%."
                ));
            }
        }
        faults
    }
}

/// Draws a clock, usually at one of the bounds, where bugs are most likely to show.
fn draw_clock(settings: &Settings, rng: &mut Rng) -> Clock {
    let offset = settings.max_offset.mul_f64(draw_extreme_fraction(rng));
    let drift = 2.0 * settings.max_drift * draw_extreme_fraction(rng) - settings.max_drift;
    Clock::new(offset, drift)
}

/// Draws 0 or 1, each with a probability of 40%, or else a number in between.
fn draw_extreme_fraction(rng: &mut Rng) -> f64 {
    (5.0 * rng.f64() - 2.0).clamp(0.0, 1.0)
}

#[cfg(test)]
mod tests {
    use super::super::schedule::Trigger;
    use super::*;

    #[test]
    fn many_seeds_cut_the_power_during_slow_commits() {
        let settings = Settings::new(3, 1);
        let plans = (0..1000).map(|seed| Plan::draw(&settings, seed));
        let is_aimed = |episode: &&Episode| {
            (episode.fault, episode.aim)
                == (Fault::PowerFailure, Aim::After(Trigger::SendDuringCommit))
        };
        let count = plans
            .filter(|plan| plan.max_commit_time >= 10 * plan.max_latency)
            .filter(|plan| plan.episodes.iter().filter(is_aimed).count() >= 5)
            .count();
        assert!(count >= 80, "{count} of 1000 seeds");
    }

    #[test]
    fn every_seed_adds_disk_losses_to_its_other_faults() {
        let plain = Settings::new(3, 1);
        let mut lossy = plain.clone();
        lossy.faults.push(Fault::DiskLoss);
        let is_loss = |episode: &Episode| episode.fault == Fault::DiskLoss;
        let seeds = |episodes: &[Episode]| Vec::from_iter(episodes.iter().map(|it| it.seed));

        let mut aims = Vec::new();
        for seed in 0..100 {
            let episodes = Plan::draw(&lossy, seed).episodes;
            let unchained = episodes.iter().skip_while(|it| it.aim == Aim::Chained);
            assert!(unchained.is_sorted_by_key(|it| it.start), "{seed}");

            let (losses, others): (Vec<_>, Vec<_>) = episodes.into_iter().partition(is_loss);
            assert!(losses.len() >= 2, "{seed}");
            assert_eq!(seeds(&others), seeds(&Plan::draw(&plain, seed).episodes));
            aims.extend(losses.iter().map(|loss| loss.aim));
        }

        assert!(aims.contains(&Aim::After(Trigger::CommitEnd)));
        assert!(aims.contains(&Aim::After(Trigger::Reply)));
    }

    #[test]
    fn no_seed_draws_a_disabled_fault() {
        for disabled in Settings::new(3, 1).faults {
            let mut settings = Settings::new(3, 1);
            settings.faults.retain(|fault| *fault != disabled);
            for seed in 0..100 {
                let episodes = Plan::draw(&settings, seed).episodes;
                assert!(
                    episodes.iter().all(|episode| episode.fault != disabled),
                    "{seed}"
                );
            }
        }
    }
}
