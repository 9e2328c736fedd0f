//! Draws operations as text: a row of bars for each client, and a list with times.

use std::fmt::{self, Formatter};
use std::time::Duration;

use crate::history::Entry;
use crate::text::escape;

/// An operation to draw.
#[derive(Debug)]
pub(crate) struct Bar {
    client: u64,
    invoked: u64,
    returned: Option<u64>,
    label: String,
    note: Option<&'static str>,
    is_offending: bool,
}

impl Bar {
    pub(crate) fn new<O, R>(entry: &Entry<O, R>, show: impl Fn(&O, Option<&R>) -> String) -> Self {
        let returned = entry.returned.as_ref();
        let outcome = returned.map(|returned| &returned.outcome);
        Self {
            client: entry.client,
            invoked: entry.invoked,
            returned: returned.map(|returned| returned.at),
            label: escape(&show(&entry.operation, outcome)),
            note: None,
            is_offending: false,
        }
    }

    /// Marks the operation as part of the explanation.
    pub(crate) fn annotate(&mut self, note: &'static str) {
        self.note = Some(note);
    }

    /// Marks the operation as the one that revealed the failure.
    pub(crate) fn blame(&mut self, note: &'static str) {
        self.annotate(note);
        self.is_offending = true;
    }
}

/// A text picture of some operations.
#[derive(Debug)]
pub(crate) struct Timeline {
    text: String,
    highlighted: Vec<u64>,
    /// The clock time at which the offending operation returned, if known.
    pub(crate) end: Option<Duration>,
}

impl Timeline {
    /// Draws `bars`. `times` maps logical times to clock times; if it is empty, logical times are
    /// shown.
    pub(crate) fn new(mut bars: Vec<Bar>, times: &[Duration]) -> Self {
        bars.sort_by_key(|bar| bar.invoked);
        let text = format!("{}\n\n{}", picture(&bars), list(&bars, times));

        bars.retain(|bar| bar.note.is_some());
        bars.sort_by_key(|bar| bar.is_offending);
        let offending = bars.last().and_then(|bar| bar.returned);
        Self {
            text,
            end: offending.and_then(|at| times.get(at as usize).copied()),
            highlighted: bars.iter().map(|bar| bar.invoked).collect(),
        }
    }

    /// Returns the logical invocation times of the marked operations. The offending operation is
    /// last.
    pub(crate) fn highlighted(&self) -> &[u64] {
        &self.highlighted
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// One end of a bar. At equal times, invocations are drawn first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Edge {
    Invocation,
    Return,
}

#[derive(Default)]
struct Row {
    client: u64,
    text: String,
    /// The index and the first column of the bar that is being drawn.
    open: Option<(usize, usize)>,
    underline: Option<String>,
}

impl Row {
    /// Returns whether the row can take an edge of the bar at `index`.
    fn accepts(&self, edge: Edge, index: usize) -> bool {
        match edge {
            Edge::Invocation => self.open.is_none(),
            Edge::Return => self.open.is_some_and(|(open, _)| open == index),
        }
    }

    /// Draws the edge of a bar at `column` or as soon after it as possible, and returns its column.
    fn draw_edge(&mut self, column: usize, fill: char) -> usize {
        let width = self.text.chars().count();
        self.text
            .extend(std::iter::repeat_n(fill, column.saturating_sub(width)));
        self.text.push('|');
        column.max(width)
    }
}

/// Draws the bars into rows. A client has several rows if its operations overlap.
fn draw_rows(bars: &[Bar]) -> Vec<Row> {
    let mut edges = Vec::new();
    for (index, bar) in bars.iter().enumerate() {
        edges.push((bar.invoked, Edge::Invocation, index));
        if let Some(returned) = bar.returned {
            edges.push((returned, Edge::Return, index));
        }
    }
    edges.sort_unstable();

    let mut rows: Vec<Row> = Vec::new();
    let mut column = 0;
    for (_, edge, index) in edges {
        let bar = &bars[index];
        let existing = rows
            .iter()
            .position(|row| row.client == bar.client && row.accepts(edge, index));
        let position = match existing {
            Some(position) => position,
            None => {
                rows.push(Row {
                    client: bar.client,
                    ..Row::default()
                });
                rows.len() - 1
            }
        };

        let row = &mut rows[position];
        if let Some((_, start)) = row.open.take() {
            column = row.draw_edge(column, '-');
            row.text.push(' ');
            if bar.is_offending {
                row.underline = Some(" ".repeat(start) + &"^".repeat(column - start + 1));
            }
        } else {
            column = row.draw_edge(column, ' ');
            row.text.push_str(&bar.label);
            match bar.returned {
                Some(_) => row.open = Some((index, column)),
                None => row.text.push_str(" ... "),
            }
        }
        column += 1;
    }
    rows
}

fn picture(bars: &[Bar]) -> String {
    let mut rows = draw_rows(bars);
    rows.sort_by_key(|row| row.client);
    let digits = rows.last().map_or(0, |row| row.client.to_string().len());

    let mut lines = Vec::new();
    for row in rows {
        let name = format!("client {:>digits$}  ", row.client);
        lines.push(format!("{name}{}", row.text.trim_end()));
        if let Some(underline) = row.underline {
            lines.push(" ".repeat(name.len()) + &underline);
        }
    }
    lines.join("\n")
}

fn list(bars: &[Bar], times: &[Duration]) -> String {
    let mut lines = vec!["  invoked  returned".to_owned()];
    for bar in bars {
        let invoked = show_time(bar.invoked, times);
        let returned = match bar.returned {
            Some(time) => show_time(time, times),
            None => "lost".to_owned(),
        };
        let note = match bar.note {
            Some(note) => format!("  <- {note}"),
            None => String::new(),
        };
        lines.push(format!(
            "{invoked:>9} {returned:>9}  client {}: {}{note}",
            bar.client, bar.label
        ));
    }
    lines.join("\n")
}

fn show_time(logical: u64, times: &[Duration]) -> String {
    match times.get(logical as usize) {
        Some(time) => format!("{} ms", time.as_millis()),
        None => logical.to_string(),
    }
}
