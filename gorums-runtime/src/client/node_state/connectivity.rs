//! Tracks which nodes are connected.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::SystemTime;

use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::rpc::NodeId;
use crate::util::{debug_fields, debug_is_text};

/// The connection state of a manager's nodes. Created by
/// [`Manager::connectivity`](crate::Manager::connectivity).
///
/// A node is connected while its [node stream](crate::Transport::NodeStream) is open. Go servers do
/// not confirm a stream until their first reply, so they count as connected after 250 ms. A manager
/// opens the stream on the first call, or immediately with
/// [`keep_connected`](crate::ManagerBuilder::keep_connected).
/// [`connect`](crate::ManagerBuilder::connect) opens it too, if it is direct. Connectivity does not
/// affect membership: a configuration also contains its disconnected nodes.
///
/// This handle is cheap to clone, reflects added and removed nodes, and does not keep nodes
/// connected.
///
/// ```no_run
/// # async fn example(manager: gorums_runtime::Manager) -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::Duration;
///
/// let connectivity = manager.connectivity();
/// tokio::time::timeout(Duration::from_secs(10), connectivity.wait_for(2)).await??;
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Connectivity {
    table: watch::Receiver<Table>,
    closed: CancellationToken,
}

/// The connection state of one node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NodeConnectivity {
    /// The node's id.
    pub node_id: NodeId,
    /// The node's address as it was given.
    pub address: String,
    /// Whether the node is connected.
    pub is_connected: bool,
    /// When `is_connected` last changed.
    pub since: SystemTime,
    /// The error of the latest failed connection or connection attempt. A later success does not
    /// clear it.
    pub last_failure: Option<Status>,
}

/// A change of a node's connection.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ConnectivityEvent {
    /// The node is connected.
    #[non_exhaustive]
    Connected {
        /// The node's id.
        node_id: NodeId,
        /// The node's address as it was given.
        address: String,
    },
    /// The node is no longer connected.
    #[non_exhaustive]
    Disconnected {
        /// The node's id.
        node_id: NodeId,
        /// The node's address as it was given.
        address: String,
        /// The cause of the disconnection.
        reason: Status,
    },
}

impl ConnectivityEvent {
    /// Returns the id of the node.
    pub fn node_id(&self) -> NodeId {
        match self {
            Self::Connected { node_id, .. } | Self::Disconnected { node_id, .. } => *node_id,
        }
    }

    /// Returns `true` for a `Connected` event.
    pub fn is_connected(&self) -> bool {
        matches!(self, Self::Connected { .. })
    }
}

/// The error returned when a manager or system closes during a wait for connectivity.
#[derive(Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the manager was closed before enough nodes were connected")]
pub struct Closed;

debug_is_text!(Closed);

impl Connectivity {
    pub(crate) fn new(connections: &Connections, closed: CancellationToken) -> Self {
        Self {
            table: connections.subscribe(),
            closed,
        }
    }

    /// Returns the state of each node, in the order of their ids.
    pub fn nodes(&self) -> Vec<NodeConnectivity> {
        let table = self.table.borrow();
        table.rows.iter().map(|(&id, row)| row.state(id)).collect()
    }

    /// Returns the ids of the nodes that are connected now.
    pub fn connected(&self) -> BTreeSet<NodeId> {
        self.table.borrow().connected()
    }

    /// Returns whether the node is connected now.
    pub fn is_connected(&self, id: NodeId) -> bool {
        let table = self.table.borrow();
        table.rows.get(&id).is_some_and(|row| row.is_connected)
    }

    /// Waits until at least `nodes` nodes are connected at once. In a system, these include the
    /// process itself.
    ///
    /// # Errors
    ///
    /// Fails if the manager closes first.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Use `tokio::time::timeout` to limit the wait.
    pub async fn wait_for(&self, nodes: usize) -> Result<(), Closed> {
        self.wait_until(|connected| connected.len() >= nodes).await
    }

    /// Waits until `condition` holds for the ids of the connected nodes.
    ///
    /// # Errors
    ///
    /// Fails if the manager closes first.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. Use `tokio::time::timeout` to limit the wait.
    pub async fn wait_until(
        &self,
        mut condition: impl FnMut(&BTreeSet<NodeId>) -> bool,
    ) -> Result<(), Closed> {
        let mut table = self.table.clone();
        loop {
            if self.closed.is_cancelled() {
                return Err(Closed);
            }

            let connected = table.borrow_and_update().connected();
            if condition(&connected) {
                return Ok(());
            }

            let listeners = Arc::clone(&table.borrow().listeners);
            tokio::select! {
                biased;
                () = listeners.notified() => {}
                () = self.closed.cancelled() => return Err(Closed),
                changed = table.changed() => changed.map_err(|_| Closed)?,
            }
        }
    }

    /// Returns the changes as a stream, which begins with an event for each node that is connected
    /// now.
    ///
    /// Each call returns an independent stream. A slow listener can miss intermediate changes, but
    /// always sees a node's latest state. If a node reconnected in the meantime, the listener sees
    /// `Disconnected` and then `Connected`.
    pub fn events(&self) -> ConnectivityEvents {
        let listener = Listener {
            table: self.table.clone(),
            closed: self.closed.clone(),
            seen: BTreeMap::new(),
            pending: VecDeque::new(),
        };

        let events = futures::stream::unfold(listener, |mut listener| async move {
            let event = listener.next().await?;
            Some((event, listener))
        });
        ConnectivityEvents(events.fuse().boxed())
    }
}

debug_fields!(Connectivity, |connectivity| {
    connected: connectivity.connected(),
});

/// A stream of connectivity changes that ends after the manager closes. Created by
/// [`Connectivity::events`].
///
/// # Cancel safety
///
/// Waiting for the next event is cancel safe.
#[must_use = "a stream does nothing unless it is polled"]
pub struct ConnectivityEvents(BoxStream<'static, ConnectivityEvent>);

impl Stream for ConnectivityEvents {
    type Item = ConnectivityEvent;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.poll_next_unpin(cx)
    }
}

debug_fields!(ConnectivityEvents, |_| {});

/// Produces events by comparing the table with its previous snapshot.
struct Listener {
    table: watch::Receiver<Table>,
    closed: CancellationToken,
    seen: BTreeMap<NodeId, Row>,
    pending: VecDeque<ConnectivityEvent>,
}

impl Listener {
    async fn next(&mut self) -> Option<ConnectivityEvent> {
        loop {
            if let Some(event) = self.pending.pop_front() {
                return Some(event);
            }

            let is_closed = self.closed.is_cancelled();
            let any_connected = self.queue_changes();
            if !self.pending.is_empty() {
                continue;
            }
            if is_closed && !any_connected {
                return None;
            }

            let listeners = Arc::clone(&self.table.borrow().listeners);
            tokio::select! {
                biased;
                () = listeners.notified() => {}
                changed = self.table.changed() => changed.ok()?,
                () = self.closed.cancelled(), if !is_closed => {}
            }
        }
    }

    /// Queues an event for each change since the last snapshot. Returns `true` if any node is
    /// connected.
    fn queue_changes(&mut self) -> bool {
        let table = self.table.borrow_and_update();
        let mut changes = Vec::new();

        for (id, seen) in &self.seen {
            if !table.rows.contains_key(id) && seen.is_connected {
                let removed = Status::unavailable(table.reason);
                changes.push((table.clock, disconnected(*id, seen, Some(removed))));
            }
        }

        for (&id, row) in &table.rows {
            let seen = self.seen.get(&id);
            if seen.is_some_and(|seen| seen.changed == row.changed) {
                continue;
            }

            // A node that has reconnected since the snapshot gets both events.
            if seen.is_some_and(|seen| seen.is_connected) {
                changes.push((row.changed, disconnected(id, row, None)));
            }
            if row.is_connected {
                changes.push((row.changed, connected(id, row)));
            }
        }

        // A stable sort: both events of one row stay in their order.
        changes.sort_by_key(|(changed, _)| *changed);
        self.pending
            .extend(changes.into_iter().map(|(_, event)| event));

        self.seen.clone_from(&table.rows);
        table.rows.values().any(|row| row.is_connected)
    }
}

fn connected(node_id: NodeId, row: &Row) -> ConnectivityEvent {
    ConnectivityEvent::Connected {
        node_id,
        address: row.address.to_string(),
    }
}

fn disconnected(node_id: NodeId, row: &Row, reason: Option<Status>) -> ConnectivityEvent {
    let reason = reason.or_else(|| row.last_failure.clone());
    ConnectivityEvent::Disconnected {
        node_id,
        address: row.address.to_string(),
        reason: reason.unwrap_or_else(|| Status::unavailable("the node ended the stream")),
    }
}

/// The error message for calls to a removed node.
pub(crate) const REMOVED: &str = "the node was removed";

/// The error message for calls to a disconnected client.
pub(crate) const DISCONNECTED: &str = "the client has disconnected";

/// The writing side of a manager's connectivity table. Clones share the table.
#[derive(Clone, Debug)]
pub(crate) struct Connections(Arc<watch::Sender<Table>>);

/// One row per node.
#[derive(Debug)]
pub(super) struct Table {
    /// The disconnection reason reported for removed rows.
    reason: &'static str,
    rows: BTreeMap<NodeId, Row>,
    /// A logical clock that ticks on every change.
    clock: u64,
    /// Wakes listeners in a fixed order, which simulations rely on. `watch` alone wakes them in
    /// random order.
    listeners: Arc<Notify>,
}

impl Table {
    fn connected(&self) -> BTreeSet<NodeId> {
        let connected = self.rows.iter().filter(|(_, row)| row.is_connected);
        connected.map(|(&id, _)| id).collect()
    }

    fn tick(&mut self) -> u64 {
        self.listeners.notify_waiters();
        self.clock += 1;
        self.clock
    }
}

/// The connection state of one node.
#[derive(Clone, Debug)]
struct Row {
    /// The logical time of insertion. It distinguishes nodes that reuse an id.
    added: u64,
    address: Arc<str>,
    is_connected: bool,
    /// The logical time at which `is_connected` last changed.
    changed: u64,
    /// The wall-clock time of that change.
    since: SystemTime,
    last_failure: Option<Status>,
}

impl Row {
    fn state(&self, node_id: NodeId) -> NodeConnectivity {
        NodeConnectivity {
            node_id,
            address: self.address.to_string(),
            is_connected: self.is_connected,
            since: self.since,
            last_failure: self.last_failure.clone(),
        }
    }
}

impl Connections {
    /// Creates the table for a manager's nodes.
    pub(crate) fn of_manager() -> Self {
        Self::new(REMOVED)
    }

    /// Creates the table for a server's clients, whose rows are removed when they disconnect.
    pub(crate) fn of_clients() -> Self {
        Self::new(DISCONNECTED)
    }

    fn new(reason: &'static str) -> Self {
        Self(Arc::new(watch::Sender::new(Table {
            reason,
            rows: BTreeMap::new(),
            clock: 0,
            listeners: Arc::default(),
        })))
    }

    /// Creates the row of a node. It is not in the table yet.
    pub(crate) fn row(&self, id: NodeId) -> ConnectionRow {
        ConnectionRow {
            connections: self.clone(),
            id,
            added: OnceLock::new(),
        }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Table> {
        self.0.subscribe()
    }
}

/// A handle for updating one node's row.
#[derive(Debug)]
pub(crate) struct ConnectionRow {
    connections: Connections,
    id: NodeId,
    /// The logical time of insertion, once the row is in the table.
    added: OnceLock<u64>,
}

impl ConnectionRow {
    /// Inserts the row when the node enters the pool.
    pub(crate) fn add(&self, address: Arc<str>) {
        self.connections.0.send_modify(|table| {
            let added = table.tick();
            if self.added.set(added).is_err() {
                return;
            }

            let row = Row {
                added,
                address,
                is_connected: false,
                changed: added,
                since: SystemTime::now(),
                last_failure: None,
            };
            table.rows.insert(self.id, row);
        });
    }

    /// Marks the node as connected.
    pub(crate) fn open(&self) {
        self.change(|row| row.is_connected = true);
    }

    /// Records a failed connection or connection attempt.
    pub(crate) fn fail(&self, status: &Status) {
        self.change(|row| {
            row.is_connected = false;
            row.last_failure = Some(status.clone());
        });
    }

    /// Returns the node's state, unless it has been removed.
    pub(crate) fn get(&self) -> Option<NodeConnectivity> {
        let table = self.connections.0.borrow();
        let row = table.rows.get(&self.id).filter(|row| self.owns(row))?;
        Some(row.state(self.id))
    }

    /// Updates the node's address.
    pub(crate) fn move_to(&self, address: Arc<str>) {
        self.change(|row| row.address = address);
    }

    pub(crate) fn remove(&self) {
        self.connections.0.send_if_modified(|table| {
            let is_here = table.rows.get(&self.id).is_some_and(|row| self.owns(row));
            if is_here {
                table.rows.remove(&self.id);
                table.tick();
            }
            is_here
        });
    }

    /// Applies `change`, and notifies listeners if `is_connected` changed.
    fn change(&self, change: impl FnOnce(&mut Row)) {
        self.connections.0.send_if_modified(|table| {
            let Some(row) = table.rows.get_mut(&self.id).filter(|row| self.owns(row)) else {
                return false;
            };

            let was_connected = row.is_connected;
            change(row);
            if row.is_connected == was_connected {
                return false;
            }

            // This repeats `Table::tick`, because `row` borrows the table.
            table.listeners.notify_waiters();
            table.clock += 1;
            row.changed = table.clock;
            row.since = SystemTime::now();
            true
        });
    }

    /// Returns `false` if `row` belongs to a later node with the same id.
    fn owns(&self, row: &Row) -> bool {
        self.added.get() == Some(&row.added)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::task::unconstrained;

    use super::*;

    struct Fixture {
        connections: Connections,
        closed: CancellationToken,
        connectivity: Connectivity,
    }

    fn fixture() -> Fixture {
        let connections = Connections::of_manager();
        let closed = CancellationToken::new();
        Fixture {
            connectivity: Connectivity::new(&connections, closed.clone()),
            connections,
            closed,
        }
    }

    fn add(connections: &Connections, id: u32) -> ConnectionRow {
        let row = connections.row(NodeId::new(id));
        row.add("a:1".into());
        row
    }

    /// Returns the node ids of the ready events, negated for disconnections.
    fn ready(events: &mut ConnectivityEvents) -> Vec<i64> {
        let ready = std::iter::from_fn(|| unconstrained(events.next()).now_or_never().flatten());
        let ids = ready.map(|event| {
            let id = i64::from(event.node_id().get());
            if event.is_connected() { id } else { -id }
        });
        ids.collect()
    }

    fn broken() -> Status {
        Status::unavailable("the connection broke")
    }

    #[test]
    fn listeners_get_the_current_state_then_ordered_events() {
        let Fixture {
            connections,
            connectivity,
            ..
        } = fixture();
        let rows = [1, 2, 3].map(|id| add(&connections, id));

        let mut early = connectivity.events();
        rows[2].open();
        rows[0].open();
        assert_eq!(ready(&mut early), [3, 1]);

        let mut late = connectivity.events();
        rows[2].fail(&broken());
        rows[1].open();
        assert_eq!(ready(&mut early), [-3, 2]);
        assert_eq!(ready(&mut late), [1, 2]);

        assert!(connectivity.is_connected(NodeId::new(2)));
        assert!(!connectivity.is_connected(NodeId::new(3)));
        let third = &connectivity.nodes()[2];
        let failure = third.last_failure.as_ref().expect("it failed");
        assert_eq!(failure.message(), "the connection broke");
    }

    #[test]
    fn a_listener_that_polls_rarely_gets_the_final_state() {
        let Fixture {
            connections,
            connectivity,
            ..
        } = fixture();
        let row = add(&connections, 1);
        let mut events = connectivity.events();

        for _ in 0..10 {
            row.open();
            row.fail(&broken());
        }
        assert!(ready(&mut events).is_empty());

        row.open();
        assert_eq!(ready(&mut events), [1]);

        for _ in 0..10 {
            row.fail(&broken());
            row.open();
        }
        assert_eq!(ready(&mut events), [-1, 1]);

        row.fail(&broken());
        assert_eq!(ready(&mut events), [-1]);
    }

    #[test]
    fn a_node_that_is_removed_is_disconnected_and_its_old_handle_changes_nothing() {
        let Fixture {
            connections,
            connectivity,
            ..
        } = fixture();
        let old = add(&connections, 1);
        old.open();
        let mut events = connectivity.events();
        assert_eq!(ready(&mut events), [1]);

        old.remove();
        let new = add(&connections, 1);
        old.open();
        assert!(!connectivity.is_connected(NodeId::new(1)));
        assert_eq!(ready(&mut events), [-1]);

        new.open();
        old.fail(&broken());
        old.remove();
        assert!(connectivity.is_connected(NodeId::new(1)));
        assert_eq!(ready(&mut events), [1]);
    }

    #[test]
    fn events_end_after_the_manager_is_closed_and_its_nodes_are_disconnected() {
        let Fixture {
            connections,
            closed,
            connectivity,
        } = fixture();
        let row = add(&connections, 1);
        row.open();
        let mut events = connectivity.events();
        assert_eq!(ready(&mut events), [1]);

        closed.cancel();
        assert!(unconstrained(events.next()).now_or_never().is_none());

        row.fail(&Status::unavailable("the manager is closed"));
        assert_eq!(ready(&mut events), [-1]);
        assert!(
            unconstrained(events.next())
                .now_or_never()
                .flatten()
                .is_none()
        );
    }

    #[tokio::test]
    async fn a_wait_ends_when_its_condition_holds_and_fails_when_the_manager_is_closed() {
        let Fixture {
            connections,
            closed,
            connectivity,
        } = fixture();
        let rows = [1, 2].map(|id| add(&connections, id));
        assert_eq!(connectivity.wait_for(0).await, Ok(()));

        let waiting = connectivity.wait_for(2);
        let connecting = async {
            for row in &rows {
                tokio::task::yield_now().await;
                row.open();
            }
        };
        let (waited, ()) = tokio::join!(waiting, connecting);
        assert_eq!(waited, Ok(()));

        let closing = async {
            tokio::task::yield_now().await;
            closed.cancel();
        };
        let (waited, ()) = tokio::join!(connectivity.wait_for(3), closing);
        assert_eq!(waited, Err(Closed));
        assert_eq!(connectivity.wait_for(0).await, Err(Closed));
    }
}
