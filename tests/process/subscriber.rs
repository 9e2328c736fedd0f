//! Subscribers for tests that run side by side.

use std::sync::OnceLock;

use tracing::level_filters::LevelFilter;
use tracing::subscriber::DefaultGuard;
use tracing::{Dispatch, Subscriber};
use tracing_subscriber::layer::SubscriberExt;

/// Makes `subscriber` the default of this thread.
///
/// While only one subscriber exists, tracing lets the first thread that reaches a span decide for
/// all whether it is enabled. That thread may have no subscriber, so this keeps a second one alive.
pub(crate) fn set_default(subscriber: impl Subscriber + Send + Sync) -> DefaultGuard {
    static IDLE: OnceLock<Dispatch> = OnceLock::new();
    IDLE.get_or_init(|| Dispatch::new(tracing_subscriber::registry().with(LevelFilter::OFF)));
    tracing::subscriber::set_default(subscriber)
}
