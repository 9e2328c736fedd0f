//! The parser for quorum expressions.

use std::fmt;
use std::str::FromStr;

use crate::{Quorums, Share};

/// An error from parsing a quorum expression.
#[derive(Clone, PartialEq, Eq)]
pub struct ParseError {
    column: usize,
    message: String,
}

impl ParseError {
    /// Returns the column of the error, counted in characters from 1.
    pub fn column(&self) -> usize {
        self.column
    }

    /// Returns the error message without the column.
    pub fn message(&self) -> &str {
        &self.message
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "column {}: {}", self.column, self.message)
    }
}

/// Same as `Display`, so that returning the error from `main` prints a readable message.
impl fmt::Debug for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for ParseError {}

/// Parses a quorum expression.
///
/// | expression | quorums |
/// |---|---|
/// | `a` | the node |
/// | `a & b`, `a * b` | a quorum of both; binds more tightly than `\|` |
/// | `a \| b`, `a + b` | a quorum of either |
/// | `choose(2, [a, b & c, d])` | quorums of at least 2 list items |
/// | `majority([a, b, c])`, `all([a, b])`, `any([a, b])` | quorums of more than half, all, or one of the list items |
/// | `weights(4, [a: 3, b: 2, c: 1])` | nodes with a combined weight of at least 4 |
/// | `weights(2/3, [a: 3, b: 2, c: 1])` | nodes with more than 2/3 of the total weight |
///
/// A node name is any text without whitespace or the characters `()[],:&|*+/`.
///
/// ```
/// use gorums_quorum::Quorums;
///
/// let grid: Quorums<String> = "a & b & c | d & e & f".parse()?;
/// assert_eq!(grid.dual().to_string(), "(a | b | c) & (d | e | f)");
///
/// let error = "a & (b | )".parse::<Quorums<String>>().unwrap_err();
/// assert_eq!(error.to_string(), "column 10: expected a node, a function or `(`, found `)`");
/// # Ok::<(), gorums_quorum::ParseError>(())
/// ```
impl<N> FromStr for Quorums<N>
where
    N: FromStr<Err: fmt::Display> + Ord + Clone + fmt::Display,
{
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let mut parser = Parser::new(text);
        let quorums = parser.disjunction(0)?;
        match parser.next() {
            Token { text: "", .. } => Ok(quorums),
            token => Err(token.unexpected("`&`, `|` or end of input")),
        }
    }
}

/// The maximum nesting depth of parentheses and functions.
const MAX_DEPTH: usize = 64;

/// The characters other than whitespace that end a name.
const DELIMITERS: &str = "()[],:&|*+/";

/// A token. The empty token marks the end of the input.
#[derive(Clone, Copy)]
struct Token<'a> {
    text: &'a str,
    column: usize,
}

impl Token<'_> {
    fn error(self, message: impl fmt::Display) -> ParseError {
        ParseError {
            column: self.column,
            message: message.to_string(),
        }
    }

    fn unexpected(self, expected: &str) -> ParseError {
        self.error(match self.text {
            "" => format!("expected {expected}, found end of input"),
            text => format!("expected {expected}, found `{text}`"),
        })
    }

    fn is_name(self) -> bool {
        !self.text.is_empty() && !self.text.starts_with(|first| DELIMITERS.contains(first))
    }
}

struct Parser<'a> {
    rest: &'a str,
    column: usize,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str) -> Self {
        Self {
            rest: text,
            column: 1,
        }
    }

    fn peek(&mut self) -> Token<'a> {
        let whitespace_len = self.rest.len() - self.rest.trim_start().len();
        self.skip(whitespace_len);

        let name_end = self
            .rest
            .find(|char: char| char.is_whitespace() || DELIMITERS.contains(char));
        let length = match name_end {
            // A delimiter is a token by itself.
            Some(0) => self.rest.chars().next().map_or(0, char::len_utf8),
            Some(end) => end,
            None => self.rest.len(),
        };
        Token {
            text: &self.rest[..length],
            column: self.column,
        }
    }

    fn next(&mut self) -> Token<'a> {
        let token = self.peek();
        self.skip(token.text.len());
        token
    }

    fn skip(&mut self, bytes: usize) {
        let (skipped, rest) = self.rest.split_at(bytes);
        self.column += skipped.chars().count();
        self.rest = rest;
    }

    fn expect(&mut self, text: &str) -> Result<(), ParseError> {
        let token = self.next();
        if token.text == text {
            Ok(())
        } else {
            Err(token.unexpected(&format!("`{text}`")))
        }
    }

    /// Skips the next token if it is one of `texts`.
    fn skip_any(&mut self, texts: &[&str]) -> bool {
        let is_match = texts.contains(&self.peek().text);
        if is_match {
            self.next();
        }
        is_match
    }

    fn disjunction<N>(&mut self, depth: usize) -> Result<Quorums<N>, ParseError>
    where
        N: FromStr<Err: fmt::Display> + Ord + Clone + fmt::Display,
    {
        let mut operands = vec![self.conjunction(depth)?];
        while self.skip_any(&["|", "+"]) {
            operands.push(self.conjunction(depth)?);
        }
        Ok(Quorums::combined(1, operands))
    }

    fn conjunction<N>(&mut self, depth: usize) -> Result<Quorums<N>, ParseError>
    where
        N: FromStr<Err: fmt::Display> + Ord + Clone + fmt::Display,
    {
        let mut operands = vec![self.operand(depth)?];
        while self.skip_any(&["&", "*"]) {
            operands.push(self.operand(depth)?);
        }
        Ok(Quorums::combined(operands.len(), operands))
    }

    fn operand<N>(&mut self, depth: usize) -> Result<Quorums<N>, ParseError>
    where
        N: FromStr<Err: fmt::Display> + Ord + Clone + fmt::Display,
    {
        let token = self.next();
        if depth == MAX_DEPTH {
            return Err(token.error(format!("nested more than {MAX_DEPTH} times")));
        }

        if token.text == "(" {
            let quorums = self.disjunction(depth + 1)?;
            self.expect(")")?;
            return Ok(quorums);
        }

        if !token.is_name() {
            return Err(token.unexpected("a node, a function or `(`"));
        }
        if self.peek().text != "(" {
            return node(token).map(Quorums::node);
        }

        self.next();
        let quorums = self.function(token, depth + 1)?;
        self.expect(")")?;
        Ok(quorums)
    }

    fn function<N>(&mut self, name: Token<'a>, depth: usize) -> Result<Quorums<N>, ParseError>
    where
        N: FromStr<Err: fmt::Display> + Ord + Clone + fmt::Display,
    {
        let quorums = match name.text {
            "choose" => {
                let min = self.number("a threshold")?;
                self.expect(",")?;
                let list = self.list(|parser| parser.disjunction(depth))?;
                Quorums::choose(min, list)
            }
            "majority" | "all" | "any" => {
                let list = self.list(|parser| parser.disjunction(depth))?;
                let min = match name.text {
                    "majority" => list.len() / 2 + 1,
                    "all" => list.len(),
                    _ => 1,
                };
                Quorums::choose(min, list)
            }
            "weights" => {
                let min = self.share()?;
                self.expect(",")?;
                let weights = self.list(Self::weighted_node)?;
                Quorums::weights(weights, min)
            }
            unknown => {
                return Err(name.error(format!(
                    "unknown function `{unknown}`; expected choose, majority, all, any or weights"
                )));
            }
        };
        quorums.map_err(|error| name.error(error))
    }

    /// Parses the threshold of `weights`, such as `4` or `2/3`.
    fn share(&mut self) -> Result<Share, ParseError> {
        let token = self.peek();
        let number = self.number::<u128>("a weight or a share")?;
        if !self.skip_any(&["/"]) {
            return Ok(Share::at_least(number));
        }

        let numerator = u64::try_from(number).map_err(|error| token.error(error))?;
        let denominator = self.number("the share's denominator")?;
        Ok(Share::more_than(numerator, denominator))
    }

    /// Parses a list item of `weights`, such as `a: 3`.
    fn weighted_node<N: FromStr<Err: fmt::Display>>(&mut self) -> Result<(N, u64), ParseError> {
        let token = self.next();
        if !token.is_name() {
            return Err(token.unexpected("a node"));
        }
        let node = node(token)?;

        self.expect(":")?;
        let weight = self.number("a weight")?;
        Ok((node, weight))
    }

    fn list<T>(
        &mut self,
        mut element: impl FnMut(&mut Self) -> Result<T, ParseError>,
    ) -> Result<Vec<T>, ParseError> {
        self.expect("[")?;
        let mut list = vec![element(self)?];
        loop {
            let token = self.next();
            match token.text {
                "," => list.push(element(self)?),
                "]" => return Ok(list),
                _ => return Err(token.unexpected("`,` or `]`")),
            }
        }
    }

    fn number<T: FromStr<Err: fmt::Display>>(&mut self, expected: &str) -> Result<T, ParseError> {
        let token = self.next();
        if !token.text.starts_with(|first: char| first.is_ascii_digit()) {
            return Err(token.unexpected(&format!("{expected} (a number)")));
        }

        token.text.parse().map_err(|error| {
            token.error(format!("`{}` is not a valid number: {error}", token.text))
        })
    }
}

fn node<N: FromStr<Err: fmt::Display>>(token: Token<'_>) -> Result<N, ParseError> {
    let node = token.text.parse();
    node.map_err(|error| token.error(format!("`{}` is not a valid node: {error}", token.text)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str) -> String {
        match text.parse::<Quorums<String>>() {
            Ok(quorums) => format!("is {quorums}"),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn errors_point_at_the_column() {
        let nodes = "a node, a function or `(`";
        for (text, expected) in [
            ("", format!("column 1: expected {nodes}, found end of input")),
            ("a &", format!("column 4: expected {nodes}, found end of input")),
            ("ä & & b", format!("column 5: expected {nodes}, found `&`")),
            ("a b", "column 3: expected `&`, `|` or end of input, found `b`".into()),
            ("(a | b", "column 7: expected `)`, found end of input".into()),
            ("choose(a, [b])", "column 8: expected a threshold (a number), found `a`".into()),
            ("a | choose(3, [b, c])", "column 5: no quorum can form: the threshold is 3 systems, but the total is 2".into()),
            ("choose(0, [b, c])", "column 1: a quorum of 0 systems is not allowed: the threshold must be at least 1".into()),
            ("choose(2, [b, c, b])", "column 1: duplicate node b: it would be counted twice".into()),
            ("some(2, [a])", "column 1: unknown function `some`; expected choose, majority, all, any or weights".into()),
            ("weights(2, [a: x])", "column 16: expected a weight (a number), found `x`".into()),
            ("weights(2, [a])", "column 14: expected `:`, found `]`".into()),
            ("weights(2, [a: 99999999999999999999])", "column 16: `99999999999999999999` is not a valid number: number too large to fit in target type".into()),
        ] {
            assert_eq!(error(text), expected, "{text}");
        }
    }

    #[test]
    fn node_parse_errors_are_reported() {
        let error = "1 & x".parse::<Quorums<u32>>().unwrap_err();
        assert_eq!(
            (error.column(), error.message()),
            (5, "`x` is not a valid node: invalid digit found in string")
        );
    }

    #[test]
    fn deep_nesting_is_rejected() {
        let deep = |depth| format!("{}a{}", "(".repeat(depth), ")".repeat(depth));
        assert_eq!(error(&deep(63)), "is a");
        assert_eq!(error(&deep(64)), "column 65: nested more than 64 times");
        assert_eq!(
            error(&"(".repeat(1_000_000)),
            "column 65: nested more than 64 times"
        );
    }

    #[test]
    fn equivalent_notations_parse_to_equal_systems() {
        let parsed = |text: &str| text.parse::<Quorums<String>>();
        assert_eq!(parsed("a*b + c*d"), parsed("a & b | c & d"));
        assert_eq!(parsed("(a & (b & c))"), parsed("a&b&c"));
        assert_eq!(parsed("a & a | a"), parsed("a"));
        assert_eq!(
            parsed("majority([a, b & c, d])"),
            parsed("choose(2, [a, b&c, d])")
        );
    }
}
