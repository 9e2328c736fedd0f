//! The parser for quorum expressions.

use std::fmt;
use std::str::FromStr;

use unicode_properties::{GeneralCategory, GeneralCategoryGroup, UnicodeGeneralCategory};

use crate::{Quorums, Share};

/// An error from parsing a quorum expression.
#[derive(Clone, PartialEq, Eq)]
pub struct ParseError {
    column: usize,
    message: String,
}

impl ParseError {
    /// Returns the column of the error, counted in characters from 1. A leading byte-order mark
    /// does not count.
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
/// A node name consists of letters, marks and digits of any script, and `_`, `-` and `.`. Names are
/// not normalized, so a precomposed `é` differs from `e` with a combining accent.
///
/// Whitespace between tokens and a leading byte-order mark are ignored. Any other character is an
/// error. This includes the invisible letters and marks, such as variation selectors. A name with
/// `..` is an error too, because it looks like a range.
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
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        check_characters(text)?;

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

/// Rejects the first character that is not whitespace, a delimiter or part of a name.
fn check_characters(text: &str) -> Result<(), ParseError> {
    let mut columns = text.chars().zip(1..);
    let unknown = columns.find(|&(char, _)| !ends_name(char) && !is_name_character(char));
    let Some((char, column)) = unknown else {
        return Ok(());
    };

    let code_point = u32::from(char);
    let message = format!(
        "unexpected character {char:?} (U+{code_point:04X}); a name consists of letters, marks, \
         digits, `_`, `-` and `.`"
    );
    Err(ParseError { column, message })
}

fn ends_name(char: char) -> bool {
    char.is_whitespace() || DELIMITERS.contains(char)
}

/// Returns whether a name may contain `char`. Unicode's identifier classes would admit `·`, which
/// reads as a product.
fn is_name_character(char: char) -> bool {
    match char.general_category_group() {
        GeneralCategoryGroup::Letter | GeneralCategoryGroup::Mark => !is_invisible(char),
        GeneralCategoryGroup::Number => char.general_category() != GeneralCategory::OtherNumber,
        _ => matches!(char, '_' | '-' | '.'),
    }
}

/// Returns whether a letter or mark is a `Default_Ignorable_Code_Point`. Such a character would
/// make two different names look the same.
fn is_invisible(char: char) -> bool {
    matches!(
        char,
        '\u{34f}'
            | '\u{115f}'..='\u{1160}'
            | '\u{17b4}'..='\u{17b5}'
            | '\u{180b}'..='\u{180f}'
            | '\u{3164}'
            | '\u{fe00}'..='\u{fe0f}'
            | '\u{ffa0}'
            | '\u{e0100}'..='\u{e01ef}'
    )
}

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

        let length = match self.rest.find(ends_name) {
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
    if token.text.contains("..") {
        let message = format!("`{}` looks like a range; list each node", token.text);
        return Err(token.error(message));
    }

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
    fn unknown_characters_are_rejected_at_their_column() {
        let rule = "a name consists of letters, marks, digits, `_`, `-` and `.`";
        for (text, column, character) in [
            ("majority([a;b;c])", 12, "';' (U+003B)"),
            ("a & b | a;", 10, "';' (U+003B)"),
            ("a×b", 2, "'×' (U+00D7)"),
            ("a·b", 2, "'·' (U+00B7)"),
            ("a²", 2, "'²' (U+00B2)"),
            ("\"a | b\"", 1, "'\"' (U+0022)"),
            ("“a | b”", 1, "'“' (U+201C)"),
            ("any([東，西])", 7, "'，' (U+FF0C)"),
            ("weights(1, [a=2: 1])", 14, "'=' (U+003D)"),
            ("a\u{200b} | a", 2, r"'\u{200b}' (U+200B)"),
            ("a | \u{feff}a", 5, r"'\u{feff}' (U+FEFF)"),
            ("a\u{fe0f} | a", 2, r"'\u{fe0f}' (U+FE0F)"),
            ("a\u{1b}", 2, r"'\u{1b}' (U+001B)"),
        ] {
            let expected = format!("column {column}: unexpected character {character}; {rule}");
            assert_eq!(error(text), expected, "{text}");
        }
    }

    #[test]
    fn ranges_and_ellipses_are_not_names() {
        let remedy = "looks like a range; list each node";
        for name in ["...", "n1..n5"] {
            let message = error(&format!("majority([a, {name}])"));
            assert_eq!(message, format!("column 14: `{name}` {remedy}"));
        }
    }

    #[test]
    fn blank_letters_are_rejected() {
        for letter in ['\u{115f}', '\u{1160}', '\u{3164}', '\u{ffa0}'] {
            let message = error(&format!("a{letter}b"));
            assert!(message.starts_with("column 2: unexpected"), "{message}");
        }
    }

    #[test]
    fn names_of_any_script_are_parsed_and_displayed() {
        for name in ["eu-west_1.a", "e\u{301}", "東京", "दिल्ली", "٣", "Ⅳ", "〇"]
        {
            assert_eq!(error(name), format!("is {name}"));
        }
    }

    #[test]
    fn whitespace_of_any_script_separates_tokens() {
        assert_eq!(error("a\u{a0}&\u{3000}b\r\n"), "is a & b");
    }

    #[test]
    fn a_leading_byte_order_mark_is_ignored() {
        assert_eq!(error("\u{feff}a | a"), "is a");
        assert_eq!(error("\u{feff}a b"), error("a b"));
        assert_eq!(error("\u{feff}a;"), error("a;"));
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
