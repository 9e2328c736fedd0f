//! The description of a scenario.

use std::time::Duration;

use fastrand::Rng;
use futures::FutureExt;
use futures::future::LocalBoxFuture;

use crate::error::Error;
use crate::links::cluster::{Setup, Tuning};

/// The time after which a case counts as failed.
const TIME_LIMIT: Duration = Duration::from_secs(300);

/// The number of runs, each with its own seed, of a case with random input.
const SEEDS: u64 = 5;

/// A measured value, `None` if the system did not complete the case, or an error in setting it up.
pub(crate) type Outcome = Result<Option<f64>, Error>;

pub(crate) struct Plan {
    /// The measured quantity and its unit.
    pub(crate) title: &'static str,
    pub(crate) tuning: Option<Tuning>,
    pub(crate) cases: Vec<Case>,
}

/// One row of a scenario's table.
pub(crate) struct Case {
    pub(crate) name: String,
    seeds: u64,
    run: Box<dyn Fn(Setup, Rng) -> LocalBoxFuture<'static, Outcome>>,
}

impl Case {
    /// Returns the mean over the seeds, or `None` if any run fails. Each run has a new runtime.
    pub(crate) fn measure(&self, setup: Setup) -> Outcome {
        let mut sum = 0.0;
        for seed in 1..=self.seeds {
            let run = with_time_limit((self.run)(setup, Rng::with_seed(seed)));
            match setup.network.runtime()?.block_on(run)? {
                Some(value) => sum += value,
                None => return Ok(None),
            }
        }
        Ok(Some(sum / self.seeds as f64))
    }
}

impl Plan {
    pub(super) fn new(title: &'static str, tuning: Option<Tuning>) -> Self {
        Self {
            title,
            tuning,
            cases: Vec::new(),
        }
    }

    /// Adds a case that runs once.
    pub(super) fn add<F>(&mut self, name: impl Into<String>, run: impl Fn(Setup) -> F + 'static)
    where
        F: Future<Output = Outcome> + 'static,
    {
        self.cases.push(Case {
            name: name.into(),
            seeds: 1,
            run: Box::new(move |setup, _| run(setup).boxed_local()),
        });
    }

    /// Adds a case with random input, which runs once for each seed.
    pub(super) fn add_seeded<F>(&mut self, name: String, run: impl Fn(Setup, Rng) -> F + 'static)
    where
        F: Future<Output = Outcome> + 'static,
    {
        self.cases.push(Case {
            name: format!("{name} (mean of {SEEDS})"),
            seeds: SEEDS,
            run: Box::new(move |setup, rng| run(setup, rng).boxed_local()),
        });
    }
}

async fn with_time_limit(case: impl Future<Output = Outcome>) -> Outcome {
    tokio::time::timeout(TIME_LIMIT, case)
        .await
        .unwrap_or(Ok(None))
}
