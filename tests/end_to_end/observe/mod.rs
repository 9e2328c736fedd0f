//! Metrics. Spans need a global subscriber, so their tests are in `process/`.

mod connections;
mod metrics;
mod series_lifetime;
