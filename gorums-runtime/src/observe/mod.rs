//! Metrics and tracing.

#[cfg(feature = "metrics")]
pub mod metrics;
#[cfg(not(feature = "metrics"))]
pub(crate) mod noop_metrics;
pub mod telemetry;

#[cfg(not(feature = "metrics"))]
pub(crate) use noop_metrics as metrics;
