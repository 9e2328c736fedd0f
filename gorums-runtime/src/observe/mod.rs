//! Metrics, tracing, and the facts and the clock for the simulator.

pub(crate) mod clock;
pub mod facts;
#[cfg(feature = "metrics")]
pub mod metrics;
#[cfg(not(feature = "metrics"))]
pub(crate) mod noop_metrics;
pub mod telemetry;

#[cfg(not(feature = "metrics"))]
pub(crate) use noop_metrics as metrics;
