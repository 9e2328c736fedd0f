//! The performance model of a node.

use crate::{Error, Kind};

/// The read capacity, write capacity and latency of a node.
///
/// The default node serves one read or write per second and has a latency of one second.
///
/// ```
/// use gorums_quorums::Node;
///
/// let node = Node::with_capacities(10_000.0, 1_000.0)?.with_latency(0.003)?;
/// assert_eq!(node.write_capacity(), 1_000.0);
/// # Ok::<(), gorums_quorums::Error>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub struct Node {
    read_capacity: f64,
    write_capacity: f64,
    latency: f64,
}

/// The allowed capacities, chosen so that loads neither overflow nor underflow.
const CAPACITY_RANGE: std::ops::RangeInclusive<f64> = 1e-9..=1e15;

const MAX_LATENCY_SECS: f64 = 1e9;

impl Node {
    /// Creates a node that serves `capacity` reads or writes per second.
    ///
    /// # Errors
    ///
    /// See [`with_capacities`](Self::with_capacities).
    pub fn with_capacity(capacity: f64) -> Result<Self, Error> {
        Self::with_capacities(capacity, capacity)
    }

    /// Creates a node that serves `reads` commands per second in a read-only workload and `writes`
    /// in a write-only workload.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Capacity`] if either value is below 1e-9, above 1e15 or NaN.
    pub fn with_capacities(reads: f64, writes: f64) -> Result<Self, Error> {
        for (kind, value) in [(Kind::Read, reads), (Kind::Write, writes)] {
            if !CAPACITY_RANGE.contains(&value) {
                return Err(Error::Capacity {
                    kind,
                    value,
                    least: *CAPACITY_RANGE.start(),
                    most: *CAPACITY_RANGE.end(),
                });
            }
        }

        Ok(Self {
            read_capacity: reads,
            write_capacity: writes,
            latency: 1.0,
        })
    }

    /// Sets the node's latency.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Latency`] if `seconds` is negative, above 1e9 or NaN.
    pub fn with_latency(self, seconds: f64) -> Result<Self, Error> {
        if !(0.0..=MAX_LATENCY_SECS).contains(&seconds) {
            return Err(Error::Latency {
                value: seconds,
                most: MAX_LATENCY_SECS,
            });
        }

        Ok(Self {
            latency: seconds,
            ..self
        })
    }

    /// Returns the reads per second that the node serves in a read-only workload.
    pub fn read_capacity(&self) -> f64 {
        self.read_capacity
    }

    /// Returns the writes per second that the node serves in a write-only workload.
    pub fn write_capacity(&self) -> f64 {
        self.write_capacity
    }

    /// Returns the latency in seconds.
    pub fn latency(&self) -> f64 {
        self.latency
    }

    /// Returns the seconds spent per command if the node receives the fraction `reads` of all reads
    /// and the fraction `writes` of all writes.
    pub(crate) fn load(&self, read_fraction: f64, reads: f64, writes: f64) -> f64 {
        read_fraction * reads / self.read_capacity
            + (1.0 - read_fraction) * writes / self.write_capacity
    }
}

impl Default for Node {
    fn default() -> Self {
        Self {
            read_capacity: 1.0,
            write_capacity: 1.0,
            latency: 1.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn out_of_range_capacities_are_rejected() {
        for value in [0.0, -1.0, f64::NAN, f64::INFINITY, 1e-300] {
            assert!(Node::with_capacity(value).is_err(), "{value}");
            assert!(Node::with_capacities(1.0, value).is_err(), "{value}");
        }

        let error = Node::with_capacities(1.0, -2.0).map_err(|error| error.to_string());
        let expected = "invalid write capacity -2: expected 1e-9 to 1e15 commands per second";
        assert_eq!(error, Err(expected.to_string()));
    }

    #[test]
    fn out_of_range_latencies_are_rejected() {
        for value in [-1.0, f64::NAN, f64::INFINITY] {
            let error = Node::default().with_latency(value);
            assert!(matches!(error, Err(Error::Latency { .. })), "{value}");
        }
        assert!(Node::default().with_latency(0.0).is_ok());
    }
}
