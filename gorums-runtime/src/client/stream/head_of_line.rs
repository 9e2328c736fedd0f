//! Head-of-line blocking notices from a node, used to explain timeouts.

use tokio::time::Instant;

use crate::util::Mutex;

const MAX_METHOD_NAME_BYTES: usize = 256;

/// The node's latest notice that a handler is blocking later requests.
#[derive(Debug, Default)]
pub(super) struct BlockedNotice(Mutex<Option<Blocker>>);

/// A call whose handler holds the stream's dispatch slot.
#[derive(Clone, Debug)]
pub(super) struct Blocker {
    pub(super) call_id: u64,
    /// The service and method name.
    pub(super) method: Box<str>,
    /// The node's per-stream handler limit, if the limit rather than this call blocks the stream.
    pub(super) limit: Option<u64>,
    /// When the notice arrived.
    at: Instant,
}

impl BlockedNotice {
    /// Records a notice of the form `<call id> <method> [<handler limit>]`. Ignores malformed
    /// notices.
    pub(super) fn record(&self, value: &str, at: Instant) {
        let Some((call_id, method)) = value.split_once(' ') else {
            return;
        };
        let Ok(call_id) = call_id.parse() else {
            return;
        };
        let limited = method.rsplit_once(' ');
        let limited = limited.and_then(|(method, limit)| Some((method, limit.parse().ok()?)));
        let (method, limit) =
            limited.map_or((method, None), |(method, limit)| (method, Some(limit)));
        let is_name = method.len() <= MAX_METHOD_NAME_BYTES
            && method.bytes().all(|byte| byte.is_ascii_graphic());
        let method = if is_name { method } else { "a method" };
        *self.0.lock() = Some(Blocker {
            call_id,
            method: method.into(),
            limit,
            at,
        });
    }

    /// Returns the blocking call if its notice arrived at or after `sent`.
    pub(super) fn since(&self, sent: Instant) -> Option<Blocker> {
        self.0.lock().clone().filter(|blocker| blocker.at >= sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notice(held: &BlockedNotice, sent: Instant) -> Option<(u64, String, Option<u64>)> {
        let blocker = held.since(sent)?;
        Some((blocker.call_id, blocker.method.into(), blocker.limit))
    }

    #[test]
    fn notice_applies_only_to_earlier_calls() {
        let held = BlockedNotice::default();
        let sent = Instant::now();
        assert_eq!(notice(&held, sent), None);
        held.record("1 a.B/C", sent);
        assert_eq!(notice(&held, sent), Some((1, "a.B/C".to_owned(), None)));
        held.record("2 a.B/C 1024", sent);
        assert_eq!(
            notice(&held, sent),
            Some((2, "a.B/C".to_owned(), Some(1024)))
        );
        let later = sent + std::time::Duration::from_secs(1);
        assert_eq!(notice(&held, later), None);
    }

    #[test]
    fn malformed_notices_are_ignored_or_sanitized() {
        let held = BlockedNotice::default();
        let sent = Instant::now();
        for malformed in ["", "1", "x a.B/C", "-1 a.B/C"] {
            held.record(malformed, sent);
            assert_eq!(notice(&held, sent), None, "{malformed}");
        }
        for strange in [
            format!("1 {}", "x".repeat(MAX_METHOD_NAME_BYTES + 1)),
            "1 a\nb".to_owned(),
        ] {
            held.record(&strange, sent);
            assert_eq!(notice(&held, sent), Some((1, "a method".to_owned(), None)));
        }
    }
}
