//! The mix of reads and writes in a workload.

use std::fmt;
use std::str::FromStr;

use crate::Error;

/// The fraction of commands that are reads, as a constant or a probability distribution.
///
/// ```
/// use gorums_quorums::ReadFractions;
///
/// let mostly: ReadFractions = "0.75".parse()?;
/// assert_eq!(mostly, ReadFractions::always(0.75)?);
///
/// // 10% reads half of the time, and 75% reads the other half.
/// let varying: ReadFractions = "0.1=1, 0.75=1".parse()?;
/// assert_eq!(varying.to_string(), "10% reads (50% of the time), 75% reads (50% of the time)");
/// # Ok::<(), gorums_quorums::Error>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct ReadFractions(Vec<(f64, f64)>);

/// The linear program grows with the number of fractions, so that number is limited.
const MAX_FRACTIONS: usize = 100;

impl ReadFractions {
    /// Creates a constant read fraction: 0 for writes only, 1 for reads only.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Fraction`] if `fraction` is not between 0 and 1.
    pub fn always(fraction: f64) -> Result<Self, Error> {
        Self::weighted([(fraction, 1.0)])
    }

    /// Creates a distribution from `(fraction, weight)` pairs. The weights are normalized to
    /// probabilities.
    ///
    /// # Errors
    ///
    /// * [`Error::Fraction`] if a fraction is not between 0 and 1.
    /// * [`Error::Weight`] if a weight is negative or not finite.
    /// * [`Error::NoWeight`] if no weight is positive.
    /// * [`Error::TooManyFractions`] if there are more than 100 fractions.
    pub fn weighted(fractions: impl IntoIterator<Item = (f64, f64)>) -> Result<Self, Error> {
        let mut weighted = Vec::new();
        for (value, weight) in fractions {
            if !(0.0..=1.0).contains(&value) {
                return Err(Error::Fraction { value });
            }
            weighted.push((value, weight));
            if weighted.len() > MAX_FRACTIONS {
                return Err(Error::TooManyFractions {
                    most: MAX_FRACTIONS,
                });
            }
        }

        Ok(Self(normalized(weighted, "read fraction")?))
    }

    /// Iterates over `(fraction, probability)` pairs. The probabilities are positive and sum to 1.
    pub fn iter(&self) -> impl Iterator<Item = (f64, f64)> + '_ {
        self.0.iter().copied()
    }

    /// Returns the mean read fraction.
    pub fn mean(&self) -> f64 {
        self.iter()
            .map(|(fraction, weight)| fraction * weight)
            .sum()
    }

    /// Returns the expected value of `of(fraction)`.
    pub(crate) fn expected(&self, mut of: impl FnMut(f64) -> f64) -> f64 {
        self.iter()
            .map(|(fraction, probability)| probability * of(fraction))
            .sum()
    }
}

/// Normalizes weights to probabilities and drops entries with probability 0.
pub(crate) fn normalized<T>(
    weighted: Vec<(T, f64)>,
    of: &'static str,
) -> Result<Vec<(T, f64)>, Error> {
    for (_, value) in &weighted {
        if !value.is_finite() || *value < 0.0 {
            return Err(Error::Weight { value: *value });
        }
    }

    // Divide by the maximum first so that the sum cannot overflow.
    let max = weighted
        .iter()
        .map(|(_, weight)| *weight)
        .fold(0.0, f64::max);
    if max == 0.0 {
        return Err(Error::NoWeight { of });
    }

    let total: f64 = weighted.iter().map(|(_, weight)| weight / max).sum();
    let probabilities = weighted
        .into_iter()
        .map(|(value, weight)| (value, weight / max / total))
        .filter(|(_, probability)| *probability > 0.0);
    Ok(probabilities.collect())
}

/// Parses `0.75`, or weighted fractions such as `0.1=1,0.75=1`.
impl FromStr for ReadFractions {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        if !text.contains(['=', ',']) {
            return Self::always(number(text)?);
        }

        let mut weighted = Vec::new();
        for part in text.split(',') {
            let Some((fraction, weight)) = part.split_once('=') else {
                return Err(Error::Fractions { text: part.into() });
            };
            weighted.push((number(fraction)?, number(weight)?));
        }
        Self::weighted(weighted)
    }
}

fn number(text: &str) -> Result<f64, Error> {
    text.trim()
        .parse()
        .map_err(|_| Error::Fractions { text: text.into() })
}

/// Formats a constant as in `75% reads`, and a distribution as a list with probabilities.
impl fmt::Display for ReadFractions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (fraction, probability)) in self.iter().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            write!(f, "{comma}{}% reads", percent(fraction))?;
            if self.0.len() > 1 {
                write!(f, " ({}% of the time)", percent(probability))?;
            }
        }
        Ok(())
    }
}

/// Converts a fraction to a percentage, rounded to two decimal places.
fn percent(fraction: f64) -> f64 {
    (fraction * 1e4).round() / 1e2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn out_of_range_fractions_are_rejected() {
        for value in ["-0.1", "1.1", "NaN", "inf", "2=1,0.5=1"] {
            let error = value.parse::<ReadFractions>();
            assert!(matches!(error, Err(Error::Fraction { .. })), "{value}");
        }
    }

    #[test]
    fn negative_infinite_and_all_zero_weights_are_rejected() {
        for value in ["0.5=-1", "0.5=NaN", "0.5=inf", "0.5=0,0.1=0"] {
            let error = value.parse::<ReadFractions>();
            assert!(
                matches!(error, Err(Error::Weight { .. } | Error::NoWeight { .. })),
                "{value}"
            );
        }
    }

    #[test]
    fn huge_weights_do_not_overflow() -> Result<(), Error> {
        let fractions = ReadFractions::weighted([(0.0, f64::MAX), (1.0, f64::MAX), (0.5, 0.0)])?;
        assert_eq!(
            fractions.iter().collect::<Vec<_>>(),
            [(0.0, 0.5), (1.0, 0.5)]
        );
        assert_eq!(fractions.mean(), 0.5);
        Ok(())
    }

    #[test]
    fn too_many_fractions_are_rejected() {
        let fractions = |count| ReadFractions::weighted(vec![(0.5, 1.0); count]);
        assert!(fractions(MAX_FRACTIONS).is_ok());
        let error = fractions(MAX_FRACTIONS + 1);
        assert_eq!(
            error,
            Err(Error::TooManyFractions {
                most: MAX_FRACTIONS
            })
        );
    }

    #[test]
    fn malformed_fractions_are_rejected() {
        for value in ["", "a", "0.1,0.2", "0.1=1,", "0.1=x"] {
            let error = value.parse::<ReadFractions>();
            assert!(matches!(error, Err(Error::Fractions { .. })), "{value}");
        }
    }
}
