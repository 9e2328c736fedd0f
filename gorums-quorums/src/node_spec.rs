//! The `NAMES[:CAPACITY][@LATENCY]` syntax for nodes.

use std::str::FromStr;

/// A node's capacity in reads and writes per second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Capacities {
    pub(crate) reads: f64,
    pub(crate) writes: f64,
}

/// Parses `1000`, or `10000/1000` for separate read and write capacities.
impl FromStr for Capacities {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (reads, writes) = text.split_once('/').unwrap_or((text, text));
        Ok(Self {
            reads: number(reads)?,
            writes: number(writes)?,
        })
    }
}

/// Node names with an optional capacity and latency.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NodeSpec {
    pub(crate) names: Vec<String>,
    pub(crate) capacities: Option<Capacities>,
    /// In seconds.
    pub(crate) latency: Option<f64>,
}

/// Characters that have a meaning in expressions and cannot be part of a name.
const DELIMITERS: &str = "()[],:&|*+/";

/// Parses `a`, `a:1000`, `a:10000/1000`, `a@0.003`, or a combination: `a,b:10000/1000@0.003`.
impl FromStr for NodeSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (rest, latency) = match text.rsplit_once('@') {
            Some((rest, latency)) => (rest, Some(number(latency)?)),
            None => (text, None),
        };
        let (names, capacities) = match rest.split_once(':') {
            Some((names, capacities)) => (names, Some(capacities.parse()?)),
            None => (rest, None),
        };

        let names: Vec<String> = names.split(',').map(str::to_string).collect();
        if let Some(name) = names.iter().find(|name| !is_valid_name(name)) {
            return Err(format!(
                "`{name}` is not a valid node name; write NAME,NAME:CAPACITY@LATENCY"
            ));
        }

        Ok(Self {
            names,
            capacities,
            latency,
        })
    }
}

fn is_valid_name(name: &str) -> bool {
    !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || DELIMITERS.contains(c))
}

fn number(text: &str) -> Result<f64, String> {
    let number = text.trim().parse::<f64>();
    number.map_err(|_| {
        format!(
            "`{text}` is not a number; write NAME,NAME:CAPACITY@LATENCY, as in a,b:10000/1000@0.003"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_specs_are_parsed() -> Result<(), String> {
        let spec: NodeSpec = "a,b:10000/1e3@0.003".parse()?;
        assert_eq!(spec.names, ["a", "b"]);
        let capacities = Capacities {
            reads: 10_000.0,
            writes: 1_000.0,
        };
        assert_eq!(spec.capacities, Some(capacities));
        assert_eq!(spec.latency, Some(0.003));

        let spec: NodeSpec = "a".parse()?;
        assert_eq!((spec.capacities, spec.latency), (None, None));
        Ok(())
    }

    #[test]
    fn malformed_node_specs_are_rejected() {
        for text in [
            "", "a,", "a b", "a:", "a:x", "a@", "a:1/2/3", "(a)", "a:1@2@3", "a/b",
        ] {
            assert!(text.parse::<NodeSpec>().is_err(), "{text}");
        }
    }
}
