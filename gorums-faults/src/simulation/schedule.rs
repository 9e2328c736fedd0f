//! Draws the faults of a run.
//!
//! Each seed enables a subset of the fault kinds, and gives each kind its own frequency, duration
//! and aim. Runs that differ this much find more bugs than runs with the same mix (Groce et al.,
//! "Swarm Testing", ISSTA 2012). All times in this module are multiples of the time scale.

use fastrand::Rng;

use crate::fault::Fault;

/// The duration of a fault that lasts for the whole fault phase.
const THROUGHOUT: f64 = f64::INFINITY;

/// The number of faults in a chain.
const CHAIN_LENGTH: usize = 24;

/// The duration of a chained fault that the next one should end.
const UNTIL_NEXT: f64 = 5.0;

/// The number of crashes per time scale in a crash loop.
const CRASHES_PER_SCALE: f64 = 3.0;

/// The choices for the number of lost disks per time scale. A protocol needs time to replace each.
const DISK_LOSSES_PER_SCALE: [f64; 3] = [0.2, 0.5, 1.0];

/// Repeated faults divide the fault phase into equal slots. Each starts within this first fraction
/// of its slot.
const SLOT_JITTER: f64 = 0.7;

/// The kind of an [`Action`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trigger {
    Request,
    Reply,
    CommitStart,
    CommitEnd,
    /// The replica sends a message while a commit is pending, so the message may reveal state that
    /// is not durable.
    SendDuringCommit,
    /// The replica is the first to state a fact.
    Fact,
    Note,
}

/// An action of a replica that a fault can wait for.
pub(super) struct Action {
    pub(super) trigger: Trigger,
    /// The method of a message, the name of a fact or the text of a note. Otherwise empty.
    pub(super) subject: String,
    /// The label of a message. Faults ignore it, so that adding labels does not change a run.
    pub(super) label: Option<String>,
}

impl From<Trigger> for Action {
    fn from(trigger: Trigger) -> Self {
        Self {
            trigger,
            subject: String::new(),
            label: None,
        }
    }
}

/// The moment at which a fault is injected, once its start has come.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Aim {
    AtOnce,
    After(Trigger),
    /// After one of the actions that the episode [samples](Episode::samples). Its start counts from
    /// the injection of the previous chained fault, which it ends.
    Chained,
}

/// The target of a fault.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    Replica(u32),
    /// The replica that has recently sent the most messages, which is usually the leader.
    Busiest,
    /// The first replica that meets the trigger.
    Any,
    /// About a third of all calls. For [`Fault::Reset`] and [`Fault::Delay`].
    Calls,
}

/// A fault together with its repair, so that shrinking can remove any episode on its own.
#[derive(Clone, Copy, Debug)]
pub(super) struct Episode {
    pub(super) fault: Fault,
    pub(super) start: f64,
    pub(super) duration: f64,
    pub(super) aim: Aim,
    pub(super) target: Target,
    /// Determines the details, such as the shape of a partition.
    pub(super) seed: u64,
}

impl Episode {
    /// Returns whether a chained fault waits for this action.
    ///
    /// Each episode waits for a random subset of the kinds of actions, such as "replies to
    /// RequestVote". A kind that occurs once per election is then hit about as often as one that
    /// occurs in every step.
    pub(super) fn samples(&self, action: &Action) -> bool {
        let percent = match action.trigger {
            Trigger::Note => 50,
            Trigger::Fact => 25,
            Trigger::Request | Trigger::Reply if action.subject.is_empty() => 0,
            _ => pick(&mut Rng::with_seed(!self.seed), &[2, 2, 20]),
        };

        // Notes that differ only in their numbers are of one kind.
        let kind = action.subject.bytes().filter(|byte| !byte.is_ascii_digit());
        let mut hash = self.seed;
        for byte in kind.chain([action.trigger as u8]) {
            hash = Rng::with_seed(hash ^ u64::from(byte)).u64(..);
        }
        hash % 100 < percent
    }
}

/// Draws a chain of faults, each of which takes one replica out until the next one hits.
///
/// A majority stays healthy, so it elects a leader or starts a recovery, and the next fault
/// interrupts that at a random step. Independent faults rarely do so several times in a row, as
/// figure 8 of the Raft paper requires.
///
/// Returns no episodes if none of the `allowed` faults takes a replica out.
pub(super) fn draw_chain(allowed: &[Fault], rng: &mut Rng) -> Vec<Episode> {
    use Fault::{Crash, Partition, Pause};
    let mixes: [&[_]; 4] = [
        &[(Partition, UNTIL_NEXT)],
        &[
            (Partition, UNTIL_NEXT),
            (Partition, UNTIL_NEXT),
            (Crash, 0.0),
        ],
        &[(Partition, UNTIL_NEXT), (Crash, UNTIL_NEXT)],
        &[
            (Partition, UNTIL_NEXT),
            (Partition, 0.3),
            (Pause, UNTIL_NEXT),
            (Crash, UNTIL_NEXT),
            (Crash, 0.0),
        ],
    ];
    let mut kinds = pick(rng, &mixes).to_vec();
    kinds.retain(|(fault, _)| allowed.contains(fault));

    let links = (0..CHAIN_LENGTH).filter_map(|_| {
        let (fault, duration) = *rng.choice(&kinds)?;
        Some(Episode {
            fault,
            // Now and then, the clients get time to see the damage.
            start: pick(rng, &[0.0, 0.0, 0.0, 0.0, 0.3, 1.5]),
            duration,
            aim: Aim::Chained,
            target: Target::Any,
            seed: rng.u64(..),
        })
    });
    links.collect()
}

/// Draws faults under which most calls reach a bare quorum, and many callers stall between two
/// phases.
///
/// Concurrent operations then see different parts of each other's work. Returns no episodes unless
/// both faults are `allowed`.
pub(super) fn draw_storm(
    allowed: &[Fault],
    replicas: u32,
    horizon: f64,
    rng: &mut Rng,
) -> Vec<Episode> {
    let faults = [Fault::Reset, Fault::Delay];
    if !faults.iter().all(|fault| allowed.contains(fault)) {
        return Vec::new();
    }

    let mut episodes = Vec::from(faults.map(|fault| Episode {
        fault,
        start: 0.0,
        duration: horizon,
        aim: Aim::AtOnce,
        target: Target::Calls,
        seed: rng.u64(..),
    }));

    if allowed.contains(&Fault::Crash) {
        let adds_crashes = rng.bool();
        if adds_crashes {
            episodes.extend(Profile::Races.draw(&[Fault::Crash], replicas, horizon, rng));
        }
    }
    episodes
}

/// Draws a crash loop: many crashes during or just after commits, each with an immediate restart.
pub(super) fn draw_crash_loop(allowed: &[Fault], horizon: f64, rng: &mut Rng) -> Vec<Episode> {
    use Fault::{Crash, PowerFailure};
    use Trigger::{CommitEnd, CommitStart, SendDuringCommit};
    let mut kinds = vec![
        (Crash, CommitStart),
        // Separates commits that should have been one.
        (Crash, CommitEnd),
        (Crash, CommitEnd),
        (Crash, SendDuringCommit),
        // After an early acknowledgement, the other replicas would make up for a single crash.
        (PowerFailure, SendDuringCommit),
        (PowerFailure, SendDuringCommit),
    ];
    kinds.retain(|(fault, _)| allowed.contains(fault));

    let count = (horizon * CRASHES_PER_SCALE).ceil();
    let crashes = (0..count as u32).filter_map(|slot| {
        let (fault, trigger) = *rng.choice(&kinds)?;
        Some(Episode {
            fault,
            start: horizon * (f64::from(slot) + SLOT_JITTER * rng.f64()) / count,
            duration: 0.0,
            aim: Aim::After(trigger),
            target: Target::Any,
            seed: rng.u64(..),
        })
    });
    crashes.collect()
}

/// Draws lost disks for a fault phase of length `horizon`, ordered by their start.
pub(super) fn draw_disk_losses(replicas: u32, horizon: f64, rng: &mut Rng) -> Vec<Episode> {
    let count = (horizon * pick(rng, &DISK_LOSSES_PER_SCALE)).ceil();
    let losses = (0..count as u32).map(|slot| {
        let victim = Target::Replica(rng.u32(1..=replicas));
        Episode {
            fault: Fault::DiskLoss,
            start: horizon * (f64::from(slot) + SLOT_JITTER * rng.f64()) / count,
            // After an immediate restart, the empty replica joins calls that are in flight.
            duration: pick(rng, &[0.0, 0.0, 0.1, 0.5, 2.0]),
            aim: draw_aim(rng),
            target: pick(rng, &[victim, Target::Busiest, Target::Any, Target::Any]),
            seed: rng.u64(..),
        }
    });
    losses.collect()
}

/// A bias towards faults that work well together. Independent choices would rarely combine them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Profile {
    /// Many brief faults, which interleave concurrent operations and leave them on bare quorums.
    Races,
    /// Faults that outlast timeouts, which cause elections and expire leases.
    Outages,
    Mixed,
}

impl Profile {
    /// Returns the probability that a seed enables `fault`, and the typical durations from which it
    /// picks one.
    fn odds(self, fault: Fault) -> (f64, &'static [f64]) {
        match (self, fault) {
            (Self::Races, Fault::Crash) => (0.7, &[0.0]),
            (Self::Races, Fault::Delay | Fault::Reset) => (0.75, &[THROUGHOUT]),
            (Self::Races, Fault::PowerFailure) => (0.2, &[0.0]),
            (Self::Races, _) => (0.2, &[0.1, 0.2]),
            (Self::Outages, Fault::Partition) => (0.75, &[1.5, 2.5, 3.0]),
            (Self::Outages, Fault::Pause) => (0.4, &[1.5, 2.5, 3.0]),
            (Self::Outages, Fault::Crash) => (0.4, &[0.0, 0.0, 2.0]),
            (Self::Outages, _) => (0.1, &[1.0]),
            (Self::Mixed, Fault::Crash) => (0.6, &[0.0, 0.1, 0.5, 2.0]),
            (Self::Mixed, Fault::PowerFailure) => (0.4, &[0.0, 0.1, 0.5]),
            (Self::Mixed, Fault::Reset) => (0.3, &[0.0, 1.0]),
            (Self::Mixed, Fault::Delay) => (0.5, &[0.5, THROUGHOUT]),
            (Self::Mixed, _) => (0.5, &[0.2, 0.7, 2.0]),
        }
    }

    /// Draws episodes of the `allowed` faults for a fault phase of length `horizon`, ordered by
    /// their start.
    pub(super) fn draw(
        self,
        allowed: &[Fault],
        replicas: u32,
        horizon: f64,
        rng: &mut Rng,
    ) -> Vec<Episode> {
        let mut faults = allowed.to_vec();
        faults.retain(|&fault| {
            let (probability, _) = self.odds(fault);
            rng.f64() < probability
        });
        if faults.is_empty() {
            faults.extend(rng.choice(allowed));
        }

        let mut kinds: Vec<_> = faults
            .into_iter()
            .map(|fault| {
                let (_, durations) = self.odds(fault);
                (fault, pick(rng, durations))
            })
            .collect();
        // Long faults come first, so that brief ones can be placed inside them.
        kinds.sort_by(|(_, a), (_, b)| b.total_cmp(a));

        let lasting = kinds
            .iter()
            .filter(|(_, duration)| *duration > 0.0 && duration.is_finite())
            .count();
        let mut schedule = Schedule {
            profile: self,
            replicas,
            horizon,
            share: (0.6 + 0.6 * rng.f64()) / lasting.max(1) as f64,
            early_bias: if self == Self::Outages {
                1
            } else {
                pick(rng, &[1, 1, 1, 3])
            },
            episodes: Vec::new(),
        };

        for (fault, duration) in kinds {
            schedule.add(fault, duration, rng);
        }
        schedule
            .episodes
            .sort_by(|a, b| a.start.total_cmp(&b.start));
        schedule.episodes
    }
}

struct Schedule {
    profile: Profile,
    replicas: u32,
    horizon: f64,
    /// The fraction of the run that each kind of fault covers. It leaves the system time to do
    /// work.
    share: f64,
    /// An exponent that moves faults towards the start, where some protocols make their only
    /// decision.
    early_bias: i32,
    episodes: Vec<Episode>,
}

impl Schedule {
    /// Adds all episodes of one kind of fault.
    fn add(&mut self, fault: Fault, typical_duration: f64, rng: &mut Rng) {
        if typical_duration == THROUGHOUT {
            self.episodes.push(Episode {
                fault,
                start: 0.0,
                duration: self.horizon,
                aim: Aim::AtOnce,
                target: Target::Any,
                seed: rng.u64(..),
            });
            return;
        }

        let max_per_scale = match (self.profile, fault) {
            (_, Fault::PowerFailure) => 0.5,
            (Profile::Races, _) => 4.0,
            (Profile::Outages, _) => 0.6,
            (Profile::Mixed, _) => 1.5,
        };
        let count = (self.horizon * (self.share / typical_duration).min(max_per_scale)).ceil();

        let aims = [draw_aim(rng), draw_aim(rng)];
        let victim = Target::Replica(rng.u32(1..=self.replicas));
        let usual_target = match self.profile {
            Profile::Outages if typical_duration > 0.0 => Target::Busiest,
            _ => pick(rng, &[victim, Target::Busiest, Target::Any, Target::Any]),
        };

        for slot in 0..count as u32 {
            let other_target = Target::Replica(rng.u32(1..=self.replicas));
            let position = (f64::from(slot) + SLOT_JITTER * rng.f64()) / count;
            let start = self
                .draw_follow_up(rng)
                .unwrap_or_else(|| self.horizon * position.powi(self.early_bias));
            self.episodes.push(Episode {
                fault,
                start,
                // Durations vary by up to 60% in either direction.
                duration: typical_duration * (0.4 + 1.2 * rng.f64()),
                aim: pick(rng, &aims),
                target: if one_in(4, rng) {
                    other_target
                } else {
                    usual_target
                },
                seed: rng.u64(..),
            });
        }
    }

    /// Draws a start close to another episode for one fault in four, and `None` for the others.
    ///
    /// Many bugs need a second fault while the system reacts to the first, or to its repair.
    fn draw_follow_up(&self, rng: &mut Rng) -> Option<f64> {
        let first = rng.choice(&self.episodes)?;
        if !one_in(4, rng) {
            return None;
        }

        // A quarter of these faults follow the injection of the first, and a quarter its repair.
        let progress = (2.0 * rng.f64() - 0.5).clamp(0.0, 1.0);

        const MAX_LAG_SCALES: f64 = 0.2;
        // Squaring favours short lags.
        let lag = MAX_LAG_SCALES * rng.f64().powi(2);
        Some(first.start + first.duration * progress + lag)
    }
}

fn draw_aim(rng: &mut Rng) -> Aim {
    use Trigger::{CommitEnd, CommitStart, Reply, Request, SendDuringCommit};
    let triggers = [
        Reply,
        Reply,
        Request,
        SendDuringCommit,
        SendDuringCommit,
        CommitStart,
        CommitEnd,
    ];
    let trigger = pick(rng, &triggers);

    if one_in(5, rng) {
        Aim::AtOnce
    } else {
        Aim::After(trigger)
    }
}

/// Returns `true` with a probability of `1 / count`.
fn one_in(count: u8, rng: &mut Rng) -> bool {
    rng.u8(..count) == 0
}

/// Draws one of `choices`. Listing a choice several times makes it more likely.
pub(super) fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.u32(..choices.len() as u32) as usize]
}
