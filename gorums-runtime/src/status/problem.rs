//! The problems that a member reports about itself.

use std::sync::{Arc, Weak};

use super::snapshot::printable;
#[cfg(feature = "metrics")]
use crate::observe::metrics::{SERVER_PROBLEMS, Samples, Source};
use crate::util::Mutex;

/// A reason why a member cannot serve, from
/// [`System::report_problem`](crate::System::report_problem).
#[derive(Debug)]
#[must_use = "dropping a problem withdraws it"]
pub struct Problem {
    _description: Arc<str>,
}

/// The current problems of a member, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Problems(Mutex<Vec<Weak<str>>>);

impl Problems {
    pub(crate) fn add(&self, description: &str) -> Problem {
        let description: Arc<str> = printable(description).into();

        let mut problems = self.0.lock();
        problems.retain(|problem| problem.strong_count() > 0);
        problems.push(Arc::downgrade(&description));

        Problem {
            _description: description,
        }
    }

    pub(super) fn descriptions(&self) -> Vec<String> {
        self.0
            .lock()
            .iter()
            .filter_map(Weak::upgrade)
            .map(|description| description.to_string())
            .collect()
    }
}

#[cfg(feature = "metrics")]
impl Source for Problems {
    fn sample(&self, samples: &mut Samples) {
        samples.gauge(&SERVER_PROBLEMS, Vec::new(), self.descriptions().len());
    }
}
