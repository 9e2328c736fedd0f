//! The events that a test's thread logs.

use std::fs;
use std::sync::Arc;

use tempfile::{NamedTempFile, TempPath};
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, set_default};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;

pub(in crate::store) struct Log {
    path: TempPath,
    _logging: DefaultGuard,
    /// With a single subscriber, a thread that has none could disable an event for all threads.
    _second: Dispatch,
}

impl Log {
    /// Records the events with these `names`, on which the manual and log queries rely.
    pub(in crate::store) fn of(names: &'static [&str]) -> Self {
        let (log, path) = NamedTempFile::new().unwrap().into_parts();
        let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(log));
        let filter = filter_fn(|event| names.contains(&event.name()));

        Self {
            path,
            _second: Dispatch::new(tracing_subscriber::registry()),
            _logging: set_default(subscriber.finish().with(filter)),
        }
    }

    pub(in crate::store) fn text(&self) -> String {
        fs::read_to_string(&self.path).unwrap()
    }

    pub(in crate::store) fn count(&self, text: &str) -> usize {
        self.text().matches(text).count()
    }
}
