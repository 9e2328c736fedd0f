//! What a node has said about who keeps its calls waiting.

use tokio::time::Instant;

use crate::util::Mutex;

/// How many bytes of a method's name are kept.
const LONGEST: usize = 256;

/// The call whose handler keeps its turn at a node, as the node said last.
#[derive(Debug, Default)]
pub(super) struct HeldTurn(Mutex<Option<Holder>>);

/// A call that has its turn.
#[derive(Clone, Debug)]
pub(super) struct Holder {
    pub(super) number: u64,
    /// Its service and method.
    pub(super) method: Box<str>,
    /// The node's limit on the handlers of a stream, if that keeps others waiting and not this call.
    pub(super) limit: Option<u64>,
    /// When the node said so.
    at: Instant,
}

impl HeldTurn {
    /// Notes what the node says at `at`: a number, a space, and a service and a method. If it is not that call but the limit
    /// on handlers that keeps others waiting, another space and the limit follow.
    pub(super) fn note(&self, value: &str, at: Instant) {
        let Some((number, method)) = value.split_once(' ') else {
            return;
        };
        let Ok(number) = number.parse() else {
            return;
        };
        let limited = method.rsplit_once(' ');
        let limited = limited.and_then(|(method, limit)| Some((method, limit.parse().ok()?)));
        let (method, limit) =
            limited.map_or((method, None), |(method, limit)| (method, Some(limit)));
        let is_name = method.len() <= LONGEST && method.bytes().all(|byte| byte.is_ascii_graphic());
        let method = if is_name { method } else { "a method" };
        *self.0.lock() = Some(Holder {
            number,
            method: method.into(),
            limit,
            at,
        });
    }

    /// The call that keeps others waiting, if the node has said so since `sent`.
    pub(super) fn since(&self, sent: Instant) -> Option<Holder> {
        self.0.lock().clone().filter(|holder| holder.at >= sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What the node has said since `sent`.
    fn said(held: &HeldTurn, sent: Instant) -> Option<(u64, String, Option<u64>)> {
        let holder = held.since(sent)?;
        Some((holder.number, holder.method.into(), holder.limit))
    }

    #[test]
    fn what_a_node_says_concerns_the_calls_that_were_sent_before() {
        let held = HeldTurn::default();
        let sent = Instant::now();
        assert_eq!(said(&held, sent), None);
        held.note("1 a.B/C", sent);
        assert_eq!(said(&held, sent), Some((1, "a.B/C".to_owned(), None)));
        held.note("2 a.B/C 1024", sent);
        assert_eq!(said(&held, sent), Some((2, "a.B/C".to_owned(), Some(1024))));
        let later = sent + std::time::Duration::from_secs(1);
        assert_eq!(said(&held, later), None);
    }

    #[test]
    fn what_is_malformed_or_too_long_is_not_repeated() {
        let held = HeldTurn::default();
        let sent = Instant::now();
        for malformed in ["", "1", "x a.B/C", "-1 a.B/C"] {
            held.note(malformed, sent);
            assert_eq!(said(&held, sent), None, "{malformed}");
        }
        for strange in [
            format!("1 {}", "x".repeat(LONGEST + 1)),
            "1 a\nb".to_owned(),
        ] {
            held.note(&strange, sent);
            assert_eq!(said(&held, sent), Some((1, "a method".to_owned(), None)));
        }
    }
}
