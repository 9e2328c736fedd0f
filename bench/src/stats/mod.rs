//! Records calls, and summarizes measurements.

mod figure;
mod measured;
mod summary;
mod tally;

pub(crate) use figure::{Figure, Spread};
pub(crate) use measured::{Measured, Used, Waiting};
pub(crate) use summary::Summary;
#[cfg(test)]
pub(crate) use summary::tests::summary;
pub(crate) use tally::{Tally, histogram};
