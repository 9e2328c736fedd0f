//! The results, and their ratios to the floors and the baselines.

use std::path::PathBuf;

use serde::Serialize;

use super::idle::IdleFigures;
use super::measure::{Measurement, Setting};
use super::rounds::Rounds;
use crate::args::State;
use crate::stats::{Figure, Spread, Summary};

/// The results for all systems, with a description of the machine.
#[derive(Debug, Serialize)]
pub(super) struct Results {
    pub(super) machine: String,
    pub(super) client_threads: u16,
    pub(super) rounds: u16,
    /// How long each measurement took, in milliseconds.
    pub(super) duration: u64,
    /// The directory for on-disk state.
    pub(super) dir: PathBuf,
    pub(super) cells: Vec<Cell>,
}

/// The systems in one setting.
#[derive(Debug, Serialize)]
pub(super) struct Cell {
    pub(super) setting: Setting,
    pub(super) rows: Vec<Row>,
    pub(super) comparisons: Vec<Comparison>,
}

/// The ratio of each shown statistic, by name.
pub(super) type Ratios = Vec<(&'static str, Option<Spread>)>;

/// The ratios of a system to a baseline, in one storage mode.
#[derive(Debug, Serialize)]
pub(super) struct Comparison {
    pub(super) system: String,
    pub(super) baseline: String,
    pub(super) state: State,
    pub(super) ratios: Ratios,
}

/// A system and its floor.
#[derive(Debug, Serialize)]
pub(super) struct Row {
    pub(super) system: String,
    pub(super) variants: Vec<Variant>,
    pub(super) rounds: Rounds,
    pub(super) floor: Figures,
}

/// The results for a system in one storage mode.
#[derive(Debug, Serialize)]
pub(super) struct Variant {
    pub(super) state: State,
    pub(super) figures: Figures,
    /// The ratios to the floor.
    pub(super) ratios: Ratios,
}

/// The statistics of several rounds.
#[derive(Debug, Serialize)]
pub(super) struct Figures {
    pub(super) summary: Summary,
    /// Requests received by the replicas per command, if counted.
    pub(super) messages: Option<Spread>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) idle: Option<IdleFigures>,
}

impl Figures {
    /// Returns `None` if there are no rounds.
    pub(super) fn of(rounds: Vec<Measurement>) -> Option<Self> {
        let messages = Spread::of(rounds.iter().filter_map(|round| round.messages));
        let idle: Vec<_> = rounds.iter().filter_map(|round| round.idle).collect();
        let rounds = rounds.into_iter().map(|round| round.measured);
        Some(Self {
            summary: Summary::of(rounds.collect())?,
            messages,
            idle: IdleFigures::of(&idle),
        })
    }

    fn ratios_to(&self, other: &Self) -> Ratios {
        let ratio = |figure: Figure| {
            let ratio = Spread::of_ratio(&self.summary, &other.summary, figure);
            (figure.name(), ratio)
        };
        Figure::SHOWN.map(ratio).into()
    }
}

impl Row {
    /// Returns `None` if there are no rounds.
    pub(super) fn of(
        system: String,
        variants: Vec<(State, Vec<Measurement>)>,
        rounds: Rounds,
        floor: Vec<Measurement>,
    ) -> Option<Self> {
        let floor = Figures::of(floor)?;
        let variants = variants.into_iter().map(|(state, rounds)| {
            let figures = Figures::of(rounds)?;
            Some(Variant {
                state,
                ratios: figures.ratios_to(&floor),
                figures,
            })
        });
        Some(Self {
            system,
            variants: variants.collect::<Option<_>>()?,
            rounds,
            floor,
        })
    }

    /// Compares the systems in each storage mode that both have.
    pub(super) fn compare(&self, baseline: &Self) -> impl Iterator<Item = Comparison> {
        self.variants.iter().filter_map(|ours| {
            let mut variants = baseline.variants.iter();
            let theirs = variants.find(|variant| variant.state == ours.state)?;
            Some(Comparison {
                system: self.system.clone(),
                baseline: baseline.system.clone(),
                state: ours.state,
                ratios: ours.figures.ratios_to(&theirs.figures),
            })
        })
    }
}
