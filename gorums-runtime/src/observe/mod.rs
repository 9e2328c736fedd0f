//! Metrics, tracing, and facts for the simulator.

pub mod facts;
#[cfg(feature = "metrics")]
pub mod metrics;
#[cfg(not(feature = "metrics"))]
pub(crate) mod noop_metrics;
pub mod telemetry;

#[cfg(not(feature = "metrics"))]
pub(crate) use noop_metrics as metrics;
