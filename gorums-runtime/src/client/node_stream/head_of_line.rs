//! Head-of-line blocking notices from a node, used to explain timeouts.

use tokio::time::Instant;

use crate::util::Mutex;
use crate::wire::Blocked;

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
    /// Records a notice. Its method goes into error messages, so a strange one is replaced.
    pub(super) fn record(&self, notice: Blocked<'_>, at: Instant) {
        let method = notice.method;
        let is_name = method.len() <= MAX_METHOD_NAME_BYTES
            && method.bytes().all(|byte| byte.is_ascii_graphic());
        let method = if is_name { method } else { "a method" };

        *self.0.lock() = Some(Blocker {
            call_id: notice.call_id,
            method: method.into(),
            limit: notice.limit,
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

    fn blocked(call_id: u64, method: &str, limit: Option<u64>) -> Blocked<'_> {
        Blocked {
            call_id,
            method,
            limit,
        }
    }

    fn notice(held: &BlockedNotice, sent: Instant) -> Option<(u64, String, Option<u64>)> {
        let blocker = held.since(sent)?;
        Some((blocker.call_id, blocker.method.into(), blocker.limit))
    }

    #[test]
    fn notice_applies_only_to_earlier_calls() {
        let held = BlockedNotice::default();
        let sent = Instant::now();
        assert_eq!(notice(&held, sent), None);

        held.record(blocked(1, "a.B/C", None), sent);
        assert_eq!(notice(&held, sent), Some((1, "a.B/C".to_owned(), None)));

        held.record(blocked(2, "a.B/C", Some(1024)), sent);
        assert_eq!(
            notice(&held, sent),
            Some((2, "a.B/C".to_owned(), Some(1024)))
        );

        let later = sent + std::time::Duration::from_secs(1);
        assert_eq!(notice(&held, later), None);
    }

    #[test]
    fn strange_method_names_are_replaced() {
        let held = BlockedNotice::default();
        let sent = Instant::now();
        for strange in [&"x".repeat(MAX_METHOD_NAME_BYTES + 1), "a\nb"] {
            held.record(blocked(1, strange, None), sent);
            assert_eq!(notice(&held, sent), Some((1, "a method".to_owned(), None)));
        }
    }
}
