//! Draws an [`Excerpt`] as a space-time diagram in SVG.
//!
//! Time runs from left to right, with one column for each millisecond in which a shown event
//! happens. The landmarks are numbered, and listed below the lanes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use super::event::{Event, Message, line};
use super::excerpt::Excerpt;
use crate::disk::DiskEvent;
use crate::fault::Fault;
use crate::host::Host;
use crate::text::{escape, shorten};

// Lengths are in pixels.
const WIDTH: usize = 1280;
const LEFT: usize = 100;
const RIGHT: usize = 180;
const AXIS: usize = 74;
const TOP: usize = 120;
const LANE_HEIGHT: usize = 66;
const OPERATION_HEIGHT: usize = 18;
const FAULT_HEIGHT: usize = 22;
const LINE_HEIGHT: usize = 17;
const CHAR_WIDTH: usize = 7;
const BADGE_WIDTH: usize = 18;
const MIN_BAR_WIDTH: usize = 4;
const TIME_LABEL_WIDTH: usize = 60;
/// The arrow of a lost message has this width, and ends this far from its receiver's lane.
const LOST_ARROW_WIDTH: usize = 12;
const LOST_ARROW_GAP: usize = 24;

const MAX_LABEL_CHARS: usize = 32;
/// The part of a fact's label that comes before the first difference between its values.
const FACT_CONTEXT_CHARS: usize = MAX_LABEL_CHARS / 3;
/// The characters that fit on a line, at 10 pixels each in the title and 6.5 in a description.
const MAX_TITLE_CHARS: usize = WIDTH / 10;
const MAX_DESCRIPTION_CHARS: usize = (WIDTH - 40) * 2 / 13;

const LEGEND: &str = "Red: where the failure shows. Blue: what it conflicts with. Arrows: requests and dashed replies (×: \
    never arrived). Green dots: commits (hollow: lost). Diamonds: facts. Triangles: restarts. Grey stripes: folded \
    events. Hover for details.";

const MARKERS: &str = r##"<defs>
<marker id="arrow" markerUnits="userSpaceOnUse" markerWidth="7" markerHeight="6" refX="7" refY="3" orient="auto"><path d="M0 0L7 3L0 6z" fill="#7b8794"/></marker>
<marker id="cross" markerUnits="userSpaceOnUse" markerWidth="8" markerHeight="8" refX="4" refY="4"><path d="M0 0L8 8M8 0L0 8" stroke="#1f2933"/></marker>
</defs>"##;

pub(super) struct Diagram<'a> {
    excerpt: &'a Excerpt<'a>,
    title: &'a str,
    hosts: Vec<Host>,
}

impl<'a> Diagram<'a> {
    pub(super) fn new(excerpt: &'a Excerpt<'a>, title: &'a str) -> Self {
        let mut hosts = BTreeSet::new();
        for (index, (_, event)) in excerpt.events.iter().enumerate() {
            let is_shown = excerpt.shown.contains(&index);
            hosts.extend(event.host().filter(|host| is_shown || host.is_replica()));
            if let Event::Send { to, .. } = event
                && is_shown
            {
                hosts.insert(*to);
            }
        }

        Self {
            excerpt,
            title,
            hosts: hosts.into_iter().collect(),
        }
    }

    fn shown(&self) -> impl Iterator<Item = (usize, Duration, &'a Event)> + use<'a> {
        let events = self.excerpt.events;
        self.excerpt
            .shown
            .iter()
            .map(|&index| (index, events[index].0, &events[index].1))
    }

    fn x(&self, time: Duration) -> usize {
        let columns = &self.excerpt.columns;
        LEFT + (WIDTH - LEFT - RIGHT) * columns.range(..time).count() / columns.len().max(1)
    }

    fn y(&self, host: Host) -> usize {
        TOP + LANE_HEIGHT * self.hosts.partition_point(|other| *other < host)
    }

    fn bottom(&self) -> usize {
        TOP + LANE_HEIGHT * self.hosts.len() - LANE_HEIGHT / 2
    }

    /// Returns the CSS class of a culprit.
    fn highlight(&self, index: usize) -> Option<&'static str> {
        let culprits = &self.excerpt.culprits;
        if culprits.last() == Some(&index) {
            return Some("offending");
        }
        culprits.contains(&index).then_some("related")
    }

    /// Returns the label of a conflicting fact, which starts shortly before the two values differ.
    fn distinguish(&self, value: &str) -> String {
        let culprits = self.excerpt.culprits.iter();
        let differences = culprits.filter_map(|index| match &self.excerpt.events[*index].1 {
            Event::Fact { value: other, .. } => {
                value.chars().zip(other.chars()).position(|(a, b)| a != b)
            }
            _ => None,
        });
        let first_difference = differences.min().unwrap_or(0);

        match first_difference.saturating_sub(FACT_CONTEXT_CHARS) {
            0 => format!("states {value}"),
            skipped => format!("states …{}", String::from_iter(value.chars().skip(skipped))),
        }
    }

    /// Draws an SVG element whose tooltip describes an event.
    fn shape(
        &self,
        f: &mut Formatter<'_>,
        index: usize,
        tag: &str,
        class: &str,
        geometry: impl Display,
    ) -> fmt::Result {
        let tooltip = xml(&line(self.excerpt.events, index));
        writeln!(
            f,
            r#"<{tag} class="{class}" {geometry}><title>{tooltip}</title></{tag}>"#
        )
    }

    fn bar(
        &self,
        f: &mut Formatter<'_>,
        index: usize,
        class: &str,
        host: Host,
        [start, end]: [Duration; 2],
        height: usize,
    ) -> fmt::Result {
        let x = self.x(start);
        let y = self.y(host) - height / 2;
        let width = (self.x(end) - x).max(MIN_BAR_WIDTH);
        let geometry = format!(r#"x="{x}" y="{y}" width="{width}" height="{height}" rx="3""#);
        self.shape(f, index, "rect", class, geometry)
    }

    /// Draws the times of the columns, and a stripe wherever events between them are folded.
    fn draw_time_axis(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let events = self.excerpt.events;
        let height = self.bottom() - AXIS;

        let mut label_edge = 0;
        let mut previous = None;
        for &time in &self.excerpt.columns {
            let x = self.x(time);
            let since = events.partition_point(|(other, _)| Some(*other) <= previous);
            let folded = events.partition_point(|(other, _)| *other < time) - since;
            if folded > 0 {
                let middle = previous.map_or(x - 8, |previous| self.x(previous).midpoint(x));
                let title = format!("<title>{folded} events are folded</title>");
                writeln!(
                    f,
                    r#"<path class="fold" d="M{middle} {AXIS}v{height}">{title}</path>"#
                )?;
            }

            if x >= label_edge {
                label_edge = x + TIME_LABEL_WIDTH;
                writeln!(f, r#"<path class="lane" d="M{x} {AXIS}v5"/>"#)?;
                let label = format!("{} ms", time.as_millis());
                text(f, "small", (x - 12, AXIS - 4), &label)?;
            }
            previous = Some(time);
        }
        Ok(())
    }

    fn draw_lanes(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for &host in &self.hosts {
            let y = self.y(host);
            writeln!(
                f,
                r#"<path class="lane" d="M{} {y}H{}"/>"#,
                LEFT - 10,
                WIDTH - RIGHT
            )?;
            text(f, "host", (16, y + 4), &host.to_string())?;
        }
        Ok(())
    }

    fn draw_faults(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (index, time, event) in self.shown() {
            let Event::Fault {
                fault,
                hosts,
                until,
                ..
            } = event
            else {
                continue;
            };

            let class = match fault {
                Fault::Crash | Fault::PowerFailure | Fault::DiskLoss => "down",
                Fault::Pause | Fault::DiskStall | Fault::DiskError => "fault stalled",
                _ => "fault",
            };
            let times = [time, until.unwrap_or(Duration::MAX)];
            for &host in hosts.iter().filter(|host| self.hosts.contains(host)) {
                self.bar(f, index, class, host, times, FAULT_HEIGHT)?;
            }
        }
        Ok(())
    }

    fn draw_messages(&self, f: &mut Formatter<'_>) -> fmt::Result {
        // The right edge of the latest label on each lane.
        let mut labelled = BTreeMap::new();
        for (index, sent, event) in self.shown() {
            let Event::Send { from, to, message } = event else {
                continue;
            };

            let x = self.x(sent);
            let y = self.y(*from);
            let target = self.y(*to);
            let (end_x, end_y, lost) = match self.excerpt.causes.end(index) {
                Some(arrival) => (self.x(self.excerpt.events[arrival].0), target, ""),
                None if from < to => (x + LOST_ARROW_WIDTH, target - LOST_ARROW_GAP, " dropped"),
                None => (x + LOST_ARROW_WIDTH, target + LOST_ARROW_GAP, " dropped"),
            };
            let reply = if message.is_reply { " reply" } else { "" };
            let class = format!("message{reply}{lost}");
            let geometry = format!(r#"d="M{x} {y}L{end_x} {end_y}""#);
            self.shape(f, index, "path", &class, geometry)?;

            let request = self.excerpt.causes.origin(index);
            let is_named = request.is_some_and(|request| self.excerpt.shown.contains(&request));
            if !is_named && labelled.get(from).is_none_or(|edge| *edge <= x) {
                let label = self.message_label(message, request);
                labelled.insert(from, x + CHAR_WIDTH * label.len());
                text(f, "small halo", (x, y + 22), &label)?;
            }
        }
        Ok(())
    }

    /// Returns the label of an arrow. A reply has the name of its request, whose arrival is at the
    /// index `request`.
    fn message_label(&self, message: &Message, request: Option<usize>) -> String {
        let send = request.and_then(|arrival| self.excerpt.causes.origin(arrival));
        let named = match send.map(|send| &self.excerpt.events[send].1) {
            Some(Event::Send { message: sent, .. }) => sent,
            _ => message,
        };

        let prefix = if message.is_reply { "reply to " } else { "" };
        let name = named.label.as_ref().unwrap_or(&named.method);
        shorten(&format!("{prefix}{name}"), MAX_LABEL_CHARS)
    }

    /// Draws operations, commits, facts and restarts.
    fn draw_marks(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (index, time, event) in self.shown() {
            let Some(host) = event.host() else { continue };
            let x = self.x(time);
            let y = self.y(host);

            match (event, self.highlight(index)) {
                (Event::Invoke { .. }, Some(class)) => {
                    let times = [time, Duration::MAX];
                    let class = format!("{class} lost");
                    self.bar(f, index, &class, host, times, OPERATION_HEIGHT)?;
                }
                (Event::Return { is_lost, .. }, Some(class)) => {
                    let invocation = self.excerpt.causes.origin(index).unwrap_or(index);
                    let times = [self.excerpt.events[invocation].0, time];
                    let lost = if *is_lost { " lost" } else { "" };
                    let class = format!("{class}{lost}");
                    self.bar(f, index, &class, host, times, OPERATION_HEIGHT)?;
                }
                (Event::Commit { stage, .. }, _) if *stage != DiskEvent::Started => {
                    let class = if *stage == DiskEvent::Lost {
                        "commit lost"
                    } else {
                        "commit"
                    };
                    let geometry = format!(r#"cx="{x}" cy="{y}" r="4""#);
                    self.shape(f, index, "circle", class, geometry)?;
                }
                (Event::Fact { .. }, _) => {
                    let geometry = format!(r#"d="M{x} {y}m0 -10l4 4l-4 4l-4 -4z""#);
                    self.shape(f, index, "path", "fact", geometry)?;
                }
                (Event::Restart { .. }, _) => {
                    let geometry = format!(r#"d="M{x} {y}m0 -7l10 7l-10 7z""#);
                    self.shape(f, index, "path", "restart", geometry)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Draws a numbered badge above each landmark, and lists the landmarks below the lanes.
    fn draw_landmarks(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let events = self.excerpt.events;
        // The right edges of the latest labels in the two rows above each lane.
        let mut lane_edges = BTreeMap::<_, [usize; 2]>::new();
        for (number, &index) in (1..).zip(&self.excerpt.landmarks) {
            let (time, event) = &events[index];
            let (class, label) = match event {
                Event::Fault { fault, .. } => ("cause", fault.to_string()),
                Event::Fact { value, .. } => ("note", self.distinguish(value)),
                Event::Note { text, .. }
                | Event::Invoke { text, .. }
                | Event::Return { text, .. } => ("note", text.clone()),
                Event::Panic { .. } => ("note", "panic".to_owned()),
                _ => ("note", String::new()),
            };
            let class = self.highlight(index).unwrap_or(class);

            let list_baseline = self.bottom() + 8 + LINE_HEIGHT * number;
            badge(f, class, (24, list_baseline), number)?;
            let description = shorten(&line(events, index), MAX_DESCRIPTION_CHARS);
            text(f, "label", (38, list_baseline), &description)?;

            let Some(host) = event.host() else { continue };
            let x = self.x(*time);
            let y = self.y(host);
            let edges = lane_edges.entry(host).or_default();
            // Use the upper row only if the lower one is taken, and the upper one has more room.
            let [lower, upper] = *edges;
            let row = if lower > x && upper < lower { 1 } else { 0 };

            let left = x.max(edges[row]).min(WIDTH - BADGE_WIDTH);
            let baseline = y - 16 - LINE_HEIGHT * row;
            writeln!(f, r#"<path class="lane" d="M{x} {y}L{left} {baseline}"/>"#)?;
            badge(f, class, (left, baseline), number)?;

            let space = (WIDTH - left - BADGE_WIDTH) / CHAR_WIDTH;
            let label = shorten(&label, MAX_LABEL_CHARS.min(space));
            text(f, "halo", (left + 11, baseline), &label)?;
            edges[row] = left + BADGE_WIDTH + CHAR_WIDTH * label.chars().count();
        }
        Ok(())
    }
}

impl Display for Diagram<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let height = self.bottom() + LINE_HEIGHT * (self.excerpt.landmarks.len() + 2);
        writeln!(
            f,
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">"#
        )?;
        writeln!(
            f,
            "<style>\n{}</style>\n{MARKERS}",
            include_str!("diagram.css")
        )?;
        writeln!(f, r#"<rect width="100%" height="100%" fill="white"/>"#)?;

        text(f, "title", (16, 26), &shorten(self.title, MAX_TITLE_CHARS))?;
        text(f, "small", (16, 45), LEGEND)?;

        self.draw_time_axis(f)?;
        self.draw_lanes(f)?;
        self.draw_faults(f)?;
        self.draw_marks(f)?;
        self.draw_messages(f)?;
        self.draw_landmarks(f)?;
        writeln!(f, "</svg>")
    }
}

/// Draws a number in a circle, centred on `x`.
fn badge(
    f: &mut Formatter<'_>,
    class: &str,
    (x, baseline): (usize, usize),
    number: usize,
) -> fmt::Result {
    writeln!(
        f,
        r#"<circle class="{class}" cx="{x}" cy="{}" r="8"/>"#,
        baseline - 4
    )?;
    text(f, "number", (x, baseline), &number.to_string())
}

fn text(f: &mut Formatter<'_>, class: &str, (x, y): (usize, usize), text: &str) -> fmt::Result {
    writeln!(
        f,
        r#"<text class="{class}" x="{x}" y="{y}">{}</text>"#,
        xml(text)
    )
}

/// Returns `text` as the content of an XML element.
fn xml(text: &str) -> String {
    let text = escape(text.trim()).replace('&', "&amp;");
    text.replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::super::excerpt::Focus;
    use super::*;

    /// Returns operations that each send a message and cause a commit, with `text` wherever user
    /// text can appear.
    fn events(operations: u64, text: &str) -> Vec<(Duration, Event)> {
        let host = Host::Client(1);
        let to = Host::Replica(1);
        let text = || text.to_owned();

        let mut events = Vec::new();
        for invoked in 0..operations {
            let message = Message {
                is_reply: false,
                method: text(),
                label: Some(text()),
                call: text(),
                content: text(),
            };
            let send = events.len() + 1;
            events.extend([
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
                Event::Arrive { host: to, send },
                Event::Commit {
                    host: to,
                    stage: DiskEvent::Written,
                    changes: text(),
                },
                Event::Note {
                    host: to,
                    text: text(),
                },
                Event::Fact {
                    host: to,
                    subject: text(),
                    value: text(),
                },
                Event::Return {
                    host,
                    invoked,
                    is_lost: false,
                    text: text(),
                },
            ]);
        }
        (0..).map(Duration::from_millis).zip(events).collect()
    }

    fn draw(events: &[(Duration, Event)], title: &str, focus: &Focus<'_>) -> String {
        Diagram::new(&Excerpt::new(events, focus), title).to_string()
    }

    #[test]
    fn user_text_is_escaped() {
        let text = "<script>&\0";
        for focus in [Focus::Operations(&[1]), Focus::Fact(text)] {
            let svg = draw(&events(2, text), text, &focus);
            assert!(svg.contains(r"&lt;script&gt;&amp;\u{0}"));
            assert!(!svg.contains("<scr") && !svg.contains('\0'), "{svg}");
        }
    }

    #[test]
    fn long_runs_keep_the_highlighted_operations_and_fold_the_others() {
        let svg = draw(&events(2000, "op"), "", &Focus::Operations(&[10, 1500]));
        for part in [
            r#"<rect class="related""#,
            r#"<rect class="offending""#,
            "events are folded",
        ] {
            assert!(svg.contains(part), "{part}");
        }
        assert_eq!(svg.matches(r#"class="message""#).count(), 2);
    }

    #[test]
    fn a_run_without_events_can_be_drawn() {
        for focus in [Focus::Operations(&[1]), Focus::Fact(""), Focus::End] {
            assert!(draw(&[], "", &focus).ends_with("</svg>\n"));
        }
    }
}
