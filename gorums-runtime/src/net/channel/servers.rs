//! The servers that have answered at one node's address.

use tokio::time::Instant;

use crate::rpc::ServerId;

/// The number of servers that a node remembers.
const MAX_SERVERS: usize = 8;

/// The servers that have answered with an instance id, latest first.
#[derive(Debug, Default)]
pub(super) struct Servers(Vec<Seen>);

#[derive(Debug)]
struct Seen {
    id: ServerId,
    /// The time of its first answer, or of its latest return.
    since: Instant,
    /// When another server first answered a request that was sent after `since`.
    replaced: Option<Instant>,
}

impl Seen {
    fn now(id: ServerId) -> Self {
        Self {
            id,
            since: Instant::now(),
            replaced: None,
        }
    }
}

/// A change of the server that answers for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerChange {
    /// Another server answered last, as after a restart.
    Other,
    /// A server answered a request that was sent after another server had replaced it. An instance
    /// id does not survive a restart, so both are running.
    Returned,
}

impl Servers {
    /// Records the answer of `id` to a request that was `sent` then. Only the order of requests
    /// counts, because a server that shuts down still answers its calls after its successor has
    /// started.
    pub(super) fn record(&mut self, id: ServerId, sent: Instant) -> Option<ServerChange> {
        for other in &mut self.0 {
            if other.id != id && other.since <= sent {
                other.replaced.get_or_insert_with(Instant::now);
            }
        }

        let Some(index) = self.0.iter().position(|server| server.id == id) else {
            self.0.truncate(MAX_SERVERS - 1);
            self.0.insert(0, Seen::now(id));
            return Some(ServerChange::Other);
        };

        // Move the server to the front.
        self.0[..=index].rotate_right(1);
        let server = &mut self.0[0];

        if server.replaced.is_some_and(|replaced| replaced <= sent) {
            *server = Seen::now(id);
            return Some(ServerChange::Returned);
        }
        (index > 0).then_some(ServerChange::Other)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = ServerId> {
        self.0.iter().map(|server| server.id)
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
