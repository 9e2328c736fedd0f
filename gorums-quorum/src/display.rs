//! Formatting of quorum expressions.

use std::fmt;

use crate::Quorums;
use crate::rule::Rule;

/// Formats the system as an expression, such as `a & b | choose(2, [c, d, e])`.
///
/// [`FromStr`](std::str::FromStr) can parse the expression if each node prints as a valid name. Names
/// are not quoted or escaped.
impl<N: fmt::Display> fmt::Display for Quorums<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        DisplayRule {
            nodes: self.nodes(),
            rule: self.rule(),
            parentheses: false,
        }
        .fmt(f)
    }
}

struct DisplayRule<'a, N> {
    nodes: &'a [N],
    rule: &'a Rule,
    /// Whether this is an operand of `&`, which binds more tightly than `|`.
    parentheses: bool,
}

impl<N: fmt::Display> fmt::Display for DisplayRule<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.rule {
            Rule::Nodes { min, of } => {
                let nodes = of.iter().map(|position| &self.nodes[position]);
                self.threshold(f, *min, nodes.collect(), |f, node, _| node.fmt(f))
            }
            Rule::Rules { min, of } => {
                self.threshold(f, *min, of.iter().collect(), |f, rule, parentheses| {
                    DisplayRule {
                        nodes: self.nodes,
                        rule,
                        parentheses,
                    }
                    .fmt(f)
                })
            }
            Rule::Weights { min, of } => {
                write!(f, "weights({min}, [")?;
                for (index, node) in of.iter().enumerate() {
                    let comma = if index == 0 { "" } else { ", " };
                    write!(f, "{comma}{}: {}", self.nodes[node.position], node.weight)?;
                }
                f.write_str("])")
            }
        }
    }
}

impl<N> DisplayRule<'_, N> {
    /// Formats a threshold of `min` operands. The last argument of `print` says whether an `|`
    /// expression needs parentheses.
    fn threshold<T>(
        &self,
        f: &mut fmt::Formatter<'_>,
        min: usize,
        operands: Vec<T>,
        print: impl Fn(&mut fmt::Formatter<'_>, T, bool) -> fmt::Result,
    ) -> fmt::Result {
        let count = operands.len();
        let is_conjunction = count != 1 && min == count;
        let is_disjunction = count > 1 && min == 1;

        let (separator, closing) = if count == 1 {
            ("", "")
        } else if is_conjunction {
            (" & ", "")
        } else if is_disjunction && self.parentheses {
            f.write_str("(")?;
            (" | ", ")")
        } else if is_disjunction {
            (" | ", "")
        } else {
            write!(f, "choose({min}, [")?;
            (", ", "])")
        };

        for (index, operand) in operands.into_iter().enumerate() {
            if index > 0 {
                f.write_str(separator)?;
            }
            print(f, operand, is_conjunction)?;
        }
        f.write_str(closing)
    }
}
