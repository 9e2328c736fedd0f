//! Constraints on a strategy.

use std::fmt;

use crate::{Error, Metric, Rounded};

/// Upper bounds on the metrics of a strategy. By default, there are none.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Bounds {
    load: Option<f64>,
    latency: Option<f64>,
    network: Option<f64>,
}

impl Bounds {
    /// Limits `metric` to `max`, given in the metric's [unit](Metric::unit).
    ///
    /// # Errors
    ///
    /// Returns [`Error::Bound`] if `max` is negative, infinite or NaN.
    pub fn with(mut self, metric: Metric, max: f64) -> Result<Self, Error> {
        if !max.is_finite() || max < 0.0 {
            return Err(Error::Bound { metric, most: max });
        }
        self.set(metric, max);
        Ok(self)
    }

    /// Returns the upper bound on `metric`, if there is one.
    pub fn most(&self, metric: Metric) -> Option<f64> {
        match metric {
            Metric::Load => self.load,
            Metric::Latency => self.latency,
            Metric::Network => self.network,
        }
    }

    /// Sets a bound without validating it.
    pub(crate) fn set(&mut self, metric: Metric, max: f64) {
        let bound = match metric {
            Metric::Load => &mut self.load,
            Metric::Latency => &mut self.latency,
            Metric::Network => &mut self.network,
        };
        *bound = Some(max);
    }
}

/// Formats the bounds as in `a load of at most 0.5 s per command and a latency of at most 4 s`. The
/// text is empty if there are no bounds.
impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for metric in Metric::ALL {
            if let Some(max) = self.most(metric) {
                let max = Rounded(max);
                let unit = metric.unit();
                write!(f, "{separator}a {metric} of at most {max} {unit}")?;
                separator = " and ";
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn negative_and_non_finite_bounds_are_rejected() {
        for max in [f64::NAN, f64::INFINITY, -1.0] {
            let error = Bounds::default().with(Metric::Latency, max);
            assert!(matches!(error, Err(Error::Bound { .. })), "{max}");
        }
    }
}
