//! Draws a run as a space-time diagram in SVG.
//!
//! Time runs from left to right, with one column for each millisecond in which something happens.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter, Write};
use std::time::Duration;

use super::event::{Event, line};
use crate::fault::Fault;
use crate::host::Host;

// Lengths are in pixels.
const LEFT: usize = 100;
const RIGHT: usize = 90;
const TOP: usize = 115;
const MIN_WIDTH: usize = 960;
const MIN_COLUMN_WIDTH: usize = 14;
const LANE_HEIGHT: usize = 64;
const OPERATION_HEIGHT: usize = 18;
const LINE_HEIGHT: usize = 18;
const CHAR_WIDTH: usize = 7;

const MAX_COLUMNS: usize = 400;

/// The columns that are shown before the first highlighted operation.
const CONTEXT_COLUMNS: usize = 8;

const LEGEND: &str = "Boxes are operations (red: offending, blue: related, dashed: lost). Arrows are requests and dashed \
    replies (×: never arrived). Green dots are commits. Hover for details.";

const MARKERS: &str = r##"<defs>
<marker id="arrow" markerUnits="userSpaceOnUse" markerWidth="7" markerHeight="6" refX="7" refY="3" orient="auto"><path d="M0 0L7 3L0 6z" fill="#7b8794"/></marker>
<marker id="cross" markerUnits="userSpaceOnUse" markerWidth="8" markerHeight="8" refX="4" refY="4"><path d="M0 0L8 8M8 0L0 8" stroke="#1f2933"/></marker>
</defs>"##;

struct Operation<'a> {
    host: Host,
    start: Duration,
    end: Duration,
    is_lost: bool,
    text: &'a str,
    /// The CSS class of a highlighted operation.
    highlight: Option<&'static str>,
}

pub(super) struct Diagram<'a> {
    events: &'a [(Duration, Event)],
    title: &'a str,
    hosts: Vec<Host>,
    operations: Vec<Operation<'a>>,
    /// Arrival times, by the index of the `Send` event.
    arrivals: BTreeMap<usize, Duration>,
    columns: Vec<Duration>,
    /// Whether columns are omitted in the middle.
    has_gap: bool,
}

impl<'a> Diagram<'a> {
    pub(super) fn new(
        events: &'a [(Duration, Event)],
        title: &'a str,
        highlighted: &[u64],
    ) -> Self {
        let last_time = events.last().map_or(Duration::ZERO, |(time, _)| *time);
        let mut hosts = BTreeSet::new();
        let mut operations: Vec<Operation<'_>> = Vec::new();
        let mut arrivals = BTreeMap::new();
        for &(time, ref event) in events {
            match event {
                Event::Invoke {
                    host,
                    invoked,
                    text,
                } => {
                    hosts.insert(*host);
                    // A cancelled operation has no `Return` event.
                    if let Some(previous) = operations.iter_mut().rfind(|other| other.host == *host)
                    {
                        previous.end = previous.end.min(time);
                    }
                    let class = if highlighted.last() == Some(invoked) {
                        "offending"
                    } else {
                        "related"
                    };
                    let highlight = highlighted.contains(invoked).then_some(class);
                    operations.push(Operation {
                        host: *host,
                        start: time,
                        end: last_time,
                        is_lost: true,
                        text,
                        highlight,
                    });
                }
                Event::Return {
                    host,
                    is_lost,
                    text,
                } => {
                    if let Some(operation) =
                        operations.iter_mut().rfind(|other| other.host == *host)
                    {
                        (operation.end, operation.is_lost, operation.text) = (time, *is_lost, text);
                    }
                }
                Event::Send { from, to, .. } => hosts.extend([from, to]),
                Event::Arrive { send } => arrivals.extend([(*send, time)]),
                Event::Commit { host, .. } => hosts.extend([host]),
                Event::Fault {
                    hosts: affected, ..
                } => hosts.extend(affected.iter().filter(|host| host.is_replica())),
                Event::Note(_) => {}
            }
        }
        let (columns, has_gap) = select_columns(events, &operations);
        Self {
            events,
            title,
            hosts: hosts.into_iter().collect(),
            operations,
            arrivals,
            columns,
            has_gap,
        }
    }

    fn column_width(&self) -> usize {
        MIN_COLUMN_WIDTH.max((MIN_WIDTH - LEFT - RIGHT) / self.columns.len().max(1))
    }

    fn x(&self, time: Duration) -> usize {
        LEFT + self.column_width() * self.columns.partition_point(|column| *column < time)
    }

    fn y(&self, host: Host) -> usize {
        TOP + LANE_HEIGHT * self.hosts.partition_point(|other| *other < host)
    }

    fn bottom(&self) -> usize {
        TOP + LANE_HEIGHT * self.hosts.len() - LANE_HEIGHT / 2
    }

    /// Returns whether any column lies between the two times, inclusive.
    fn is_visible(&self, start: Duration, end: Duration) -> bool {
        let first = self.columns.partition_point(|column| *column < start);
        self.columns.get(first).is_some_and(|column| *column <= end)
    }

    fn draw_axes(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (right, bottom) = (self.x(Duration::MAX), self.bottom());
        for time in self
            .columns
            .iter()
            .step_by(70_usize.div_ceil(self.column_width()))
        {
            let x = self.x(*time);
            writeln!(f, r#"<path class="grid" d="M{x} 74V{bottom}"/>"#)?;
            text(
                f,
                "small",
                (x - 12, 70),
                &format!("{} ms", time.as_millis()),
            )?;
        }
        for &host in &self.hosts {
            let y = self.y(host);
            writeln!(f, r#"<path class="lane" d="M{} {y}H{right}"/>"#, LEFT - 10)?;
            text(f, "host", (16, y + 4), &host.to_string())?;
            text(f, "host", (right + 12, y + 4), &host.to_string())?;
        }
        if self.has_gap {
            let x = self.x(self.columns[MAX_COLUMNS / 2]) - MIN_COLUMN_WIDTH / 2;
            writeln!(f, r#"<path class="gap" d="M{x} 74V{bottom}"/>"#)?;
            text(f, "small", (x - 35, bottom + 10), "events omitted")?;
        }
        Ok(())
    }

    fn draw_faults(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (index, (time, event)) in self.events.iter().enumerate() {
            if let Event::Fault {
                fault,
                hosts,
                until,
                ..
            } = event
                && self.is_visible(*time, *until)
            {
                let class = match fault {
                    Fault::Crash | Fault::PowerFailure => "down",
                    Fault::Pause | Fault::DiskStall | Fault::DiskError => "fault stalled",
                    _ => "fault",
                };
                for host in hosts.iter().filter(|host| self.hosts.contains(host)) {
                    self.draw_box(
                        f,
                        class,
                        *host,
                        (*time, *until),
                        26,
                        &line(self.events, index),
                    )?;
                    text(
                        f,
                        "host halo",
                        (self.x(*time), self.y(*host) - 17),
                        &fault.to_string(),
                    )?;
                }
            }
        }
        Ok(())
    }

    fn draw_messages(&self, f: &mut Formatter<'_>) -> fmt::Result {
        // The right edge of the latest label on each lane.
        let mut labelled = BTreeMap::new();
        for (index, &(sent, ref event)) in self.events.iter().enumerate() {
            let Event::Send { from, to, message } = event else {
                continue;
            };
            let arrival = self.arrivals.get(&index).copied();
            if !self.is_visible(sent, arrival.unwrap_or(sent)) {
                continue;
            }
            let (x, y) = (self.x(sent), self.y(*from));
            let (end_x, end_y) = match arrival {
                Some(arrival) if to.is_replica() => (self.x(arrival), self.y(*to)),
                Some(arrival) => (self.x(arrival), self.y(*to) - OPERATION_HEIGHT / 2),
                None => (
                    x + MIN_COLUMN_WIDTH,
                    if from < to {
                        self.y(*to) - 24
                    } else {
                        self.y(*to) + 24
                    },
                ),
            };
            let caller = if message.is_reply { to } else { from };
            let mut operations = self.operations.iter().filter(|operation| {
                operation.host == *caller && (operation.start..=operation.end).contains(&sent)
            });
            let classes = [
                Some("message"),
                message.is_reply.then_some("reply"),
                arrival.is_none().then_some("dropped"),
                operations.find_map(|operation| operation.highlight),
            ];
            let class = classes.into_iter().flatten().collect::<Vec<_>>().join(" ");
            let tooltip = line(self.events, index);
            writeln!(
                f,
                r#"<path class="{class}" d="M{x} {y}L{end_x} {end_y}"><title>{}</title></path>"#,
                Escaped(&tooltip)
            )?;
            if !message.is_reply
                && self.is_visible(sent, sent)
                && labelled.get(from).is_none_or(|edge| *edge <= x)
            {
                labelled.insert(from, x + CHAR_WIDTH * message.method.len());
                text(f, "small halo", (x, y + 22), &message.method)?;
            }
        }
        Ok(())
    }

    fn draw_commits(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (index, &(time, ref event)) in self.events.iter().enumerate() {
            if let Event::Commit { host, .. } = event
                && self.is_visible(time, time)
            {
                let (x, y, tooltip) = (self.x(time), self.y(*host), line(self.events, index));
                writeln!(
                    f,
                    r#"<circle class="commit" cx="{x}" cy="{y}" r="4"><title>{}</title></circle>"#,
                    Escaped(&tooltip)
                )?;
            }
        }
        Ok(())
    }

    fn draw_operations(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for operation in &self.operations {
            let Operation {
                host, start, end, ..
            } = *operation;
            if !self.is_visible(start, end) {
                continue;
            }
            let lost = if operation.is_lost { " lost" } else { "" };
            let class = format!("{}{lost}", operation.highlight.unwrap_or("operation"));
            let tooltip = format!(
                "{} ({} to {} ms){lost}",
                operation.text,
                start.as_millis(),
                end.as_millis()
            );
            self.draw_box(f, &class, host, (start, end), OPERATION_HEIGHT, &tooltip)?;
            let max_chars = (self.x(end) - self.x(start)) / CHAR_WIDTH;
            if operation.highlight.is_some() && operation.text.chars().count() > max_chars {
                text(
                    f,
                    "halo",
                    (self.x(start), self.y(host) - 13),
                    &shorten(operation.text, 40),
                )?;
            } else {
                text(
                    f,
                    "label",
                    (self.x(start) + 3, self.y(host) + 4),
                    &shorten(operation.text, max_chars),
                )?;
            }
        }
        Ok(())
    }

    fn draw_box(
        &self,
        f: &mut Formatter<'_>,
        class: &str,
        host: Host,
        (start, end): (Duration, Duration),
        height: usize,
        tooltip: &str,
    ) -> fmt::Result {
        let (x, y) = (self.x(start), self.y(host) - height / 2);
        let width = (self.x(end) - x).max(4);
        writeln!(
            f,
            r#"<rect class="{class}" x="{x}" y="{y}" width="{width}" height="{height}" rx="3"><title>{}</title></rect>"#,
            Escaped(tooltip)
        )
    }
}

impl Display for Diagram<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let faults = (0..self.events.len())
            .filter(|index| matches!(self.events[*index].1, Event::Fault { .. }));
        let faults: Vec<_> = faults.map(|index| line(self.events, index)).collect();
        let width = MIN_WIDTH.max(self.x(Duration::MAX) + RIGHT);
        let height = self.bottom() + LINE_HEIGHT * (faults.len() + 2);
        writeln!(
            f,
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">"#
        )?;
        writeln!(
            f,
            "<style>\n{}</style>\n{MARKERS}",
            include_str!("diagram.css")
        )?;
        writeln!(f, r#"<rect width="100%" height="100%" fill="white"/>"#)?;
        text(f, "title", (16, 26), &shorten(self.title, width / 10))?;
        text(f, "small", (16, 45), LEGEND)?;
        self.draw_axes(f)?;
        self.draw_messages(f)?;
        self.draw_faults(f)?;
        self.draw_commits(f)?;
        self.draw_operations(f)?;
        for (row, fault) in (1..).zip(&faults) {
            text(
                f,
                "label",
                (16, self.bottom() + 8 + LINE_HEIGHT * row),
                fault,
            )?;
        }
        writeln!(f, "</svg>")
    }
}

/// Returns the times around the highlighted operations, or else at the end of the run, and whether there is a gap.
fn select_columns(
    events: &[(Duration, Event)],
    operations: &[Operation<'_>],
) -> (Vec<Duration>, bool) {
    let mut columns: Vec<_> = events.iter().map(|(time, _)| *time).collect();
    columns.dedup();
    if let Some(offending) = operations
        .iter()
        .find(|operation| operation.highlight == Some("offending"))
    {
        columns.retain(|time| *time <= offending.end);
    }
    let highlighted: Vec<_> = operations
        .iter()
        .filter(|operation| operation.highlight.is_some())
        .collect();
    let first = match highlighted[..] {
        [first, _, ..] => columns
            .partition_point(|time| *time < first.start)
            .saturating_sub(CONTEXT_COLUMNS),
        _ => columns.len().saturating_sub(MAX_COLUMNS / 2),
    };
    columns.drain(..first);
    let has_gap = columns.len() > MAX_COLUMNS;
    if has_gap {
        columns.drain(MAX_COLUMNS / 2..columns.len() - MAX_COLUMNS / 2);
    }
    (columns, has_gap)
}

fn text(f: &mut Formatter<'_>, class: &str, (x, y): (usize, usize), text: &str) -> fmt::Result {
    writeln!(
        f,
        r#"<text class="{class}" x="{x}" y="{y}">{}</text>"#,
        Escaped(text)
    )
}

fn shorten(text: &str, max_chars: usize) -> String {
    if text.chars().count() <= max_chars {
        return text.to_owned();
    }
    text.chars()
        .take(max_chars.saturating_sub(1))
        .chain(['…'])
        .take(max_chars)
        .collect()
}

/// Text as the content of an XML element.
struct Escaped<'a>(&'a str);

impl Display for Escaped<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.trim().chars().try_for_each(|c| match c {
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '&' => f.write_str("&amp;"),
            // XML forbids most of these even as character references.
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => write!(f, "{}", c.escape_default()),
            _ => f.write_char(c),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::Message;
    use super::*;

    /// Returns operations that each send a message and cause a commit, with `text` wherever user text can appear.
    fn events(operations: u64, text: &str) -> Vec<(Duration, Event)> {
        let (host, to, text) = (Host::Client(1), Host::Replica(1), || text.to_owned());
        let events = (0..operations).flat_map(|invoked| {
            let message = Message {
                is_reply: false,
                method: text(),
                name: text(),
                content: text(),
            };
            [
                Event::Invoke {
                    host,
                    invoked,
                    text: text(),
                },
                Event::Send {
                    from: host,
                    to,
                    message,
                },
                Event::Commit {
                    host: to,
                    text: text(),
                },
                Event::Return {
                    host,
                    is_lost: false,
                    text: text(),
                },
            ]
        });
        (0..).map(Duration::from_millis).zip(events).collect()
    }

    #[test]
    fn user_text_is_escaped() {
        let text = "<script>&\0";
        let svg = Diagram::new(&events(2, text), text, &[1]).to_string();
        assert!(svg.contains(r"&lt;script&gt;&amp;\u{0}"));
        assert!(!svg.contains("<scr") && !svg.contains('\0'), "{svg}");
    }

    #[test]
    fn long_runs_keep_the_highlighted_operations_and_omit_the_middle() {
        let svg = Diagram::new(&events(2000, "op"), "", &[10, 1500]).to_string();
        for part in [
            r#"<rect class="related""#,
            r#"<rect class="offending""#,
            "events omitted",
        ] {
            assert!(svg.contains(part), "{part}");
        }
        assert!(svg.len() < 100_000, "{} bytes", svg.len());
    }

    #[test]
    fn a_run_without_events_can_be_drawn() {
        assert!(Diagram::new(&[], "", &[]).to_string().ends_with("</svg>\n"));
    }
}
