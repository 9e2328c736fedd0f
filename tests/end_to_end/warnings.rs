//! Records the runtime's warnings, whose names operators use in log queries.

use std::fmt;
use std::sync::{Arc, Mutex};

use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::DefaultGuard;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::{Context, SubscriberExt};

use crate::subscriber::set_default;

/// The names of the warnings that this thread has logged.
pub(crate) struct Warnings {
    names: Names,
    _subscriber: DefaultGuard,
}

impl Warnings {
    /// Records warnings until the result is dropped.
    pub(crate) fn record() -> Self {
        let names = Names::default();
        let subscriber = tracing_subscriber::registry().with(names.clone());
        Self {
            names,
            _subscriber: set_default(subscriber.with(LevelFilter::WARN)),
        }
    }

    pub(crate) fn count(&self, name: &str) -> usize {
        let names = self.names.0.lock().expect("no panic");
        names.iter().filter(|logged| *logged == name).count()
    }
}

#[derive(Clone, Default)]
struct Names(Arc<Mutex<Vec<String>>>);

impl<S: Subscriber> Layer<S> for Names {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            if field.name() == "message" {
                self.0.lock().expect("no panic").push(format!("{value:?}"));
            }
        });
    }
}
