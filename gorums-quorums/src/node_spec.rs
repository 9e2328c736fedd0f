//! The `NAMES[:CAPACITY][@LATENCY]` syntax for nodes.

use std::str::FromStr;

use gorums_quorum::Quorums;

use crate::expression::{is_name_character, snippet_with_caret, without_byte_order_mark};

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

/// Parses `a`, `a:1000`, `a:10000/1000`, `a@0.003`, or a combination: `a,b:10000/1000@0.003`.
impl FromStr for NodeSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let spec = without_byte_order_mark(text);
        let (rest, latency) = split_suffix(spec, '@');
        let (names, capacities) = split_suffix(rest, ':');

        let mut column = 1;
        for name in names.split(',') {
            if let Some((offset, message)) = name_error(name) {
                let snippet = snippet_with_caret(text, column + offset);
                return Err(format!("{message}\n{snippet}"));
            }
            column += name.chars().count() + 1;
        }

        Ok(Self {
            names: names.split(',').map(str::to_string).collect(),
            capacities: capacities.map(str::parse).transpose()?,
            latency: latency.map(number).transpose()?,
        })
    }
}

/// Splits `text` at the first `separator`, if there is one.
fn split_suffix(text: &str, separator: char) -> (&str, Option<&str>) {
    match text.split_once(separator) {
        Some((rest, suffix)) => (rest, Some(suffix)),
        None => (text, None),
    }
}

/// Returns the first error in a name, with its offset in characters.
fn name_error(name: &str) -> Option<(usize, String)> {
    if name.is_empty() {
        let message = "expected a node name; write NAME,NAME:CAPACITY@LATENCY";
        return Some((0, message.into()));
    }

    let mut characters = name.chars().enumerate();
    let Some((offset, char)) = characters.find(|&(_, char)| !is_name_character(char)) else {
        let error = name.parse::<Quorums<String>>().err()?;
        return Some((0, error.message().to_owned()));
    };

    let code_point = u32::from(char);
    let message = format!(
        "unexpected character {char:?} (U+{code_point:04X}); a name consists of letters, marks, \
         digits, `_`, `-` and `.`; write NAME,NAME:CAPACITY@LATENCY"
    );
    Some((offset, message))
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
            "", "a,", "a b", "a:", "a:x", "a@", "a:1/2/3", "(a)", "a:1@2@3", "a/b", "a,...,e",
        ] {
            assert!(text.parse::<NodeSpec>().is_err(), "{text}");
        }
    }
}
