//! The description of a scenario.

use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;

use crate::error::Error;
use crate::links::cluster::{Setup, Tuning};

/// The time after which a case counts as failed.
const TIME_LIMIT: Duration = Duration::from_secs(300);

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
    pub(crate) measure: Box<dyn Fn(Setup) -> LocalBoxFuture<'static, Outcome>>,
}

impl Plan {
    pub(super) fn new(title: &'static str, tuning: Option<Tuning>) -> Self {
        Self {
            title,
            tuning,
            cases: Vec::new(),
        }
    }

    pub(super) fn add<F>(&mut self, name: impl Into<String>, measure: impl Fn(Setup) -> F + 'static)
    where
        F: Future<Output = Outcome> + 'static,
    {
        self.cases.push(Case {
            name: name.into(),
            measure: Box::new(move |setup| with_time_limit(measure(setup)).boxed_local()),
        });
    }
}

async fn with_time_limit(case: impl Future<Output = Outcome>) -> Outcome {
    tokio::time::timeout(TIME_LIMIT, case)
        .await
        .unwrap_or(Ok(None))
}
