//! Keeps a client's requests in order across its successive streams.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::util::Mutex;

/// The 128 random bits of a `gorums-client` header. The value is secret, because it allows closing
/// the client's streams.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct ClientName(pub(super) u128);

/// The identity of a named client's stream.
#[derive(Clone, Copy)]
pub(super) struct StreamName {
    pub(super) client: ClientName,
    /// Increases with each new stream of the client.
    pub(super) number: u64,
}

/// The named clients that have an open stream, or a handler still running from a closed one.
#[derive(Clone, Default)]
pub(super) struct NamedClients(Arc<Mutex<HashMap<ClientName, Client>>>);

#[derive(Default)]
struct Client {
    /// The number of its newest stream.
    newest: Option<u64>,
    /// Its registered streams, oldest first.
    streams: Vec<Registered>,
}

struct Registered {
    number: u64,
    /// Aborts the stream.
    end: CancellationToken,
    /// Cancelled once the stream starts no more handlers.
    released: CancellationToken,
    /// Whether a nested call has waited on the stream before the stream had its [`OrderingGuard`].
    has_nested: bool,
}

/// A stream's entry in [`NamedClients`], removed on drop. It is also the stream's place in the
/// order, so that the place does not depend on when the stream's task is first polled.
pub(super) struct StreamEntry {
    clients: NamedClients,
    stream: StreamName,
    released: CancellationToken,
}

/// The right to start handlers. Only one of a client's streams holds it at a time.
pub(super) struct OrderingGuard(Arc<StreamEntry>);

impl NamedClients {
    /// Registers a stream, and aborts the client's older streams unless `follows` is set. A newer
    /// stream aborts this one by cancelling `end`.
    ///
    /// # Errors
    ///
    /// If the client has already opened a stream with the same or a higher number.
    pub(super) fn register(
        &self,
        stream: StreamName,
        end: &CancellationToken,
        follows: bool,
    ) -> Result<Arc<StreamEntry>, Status> {
        let StreamName { client, number } = stream;
        let mut clients = self.0.lock();
        let entry = clients.entry(client).or_default();

        if let Some(newest) = entry.newest.filter(|&newest| number <= newest) {
            return Err(Status::aborted(format!(
                "the stream {number} of this client is not newer than its stream {newest}; open one with a higher number"
            )));
        }
        entry.newest = Some(number);

        if !follows {
            for older in &entry.streams {
                older.end.cancel();
            }
        }

        let released = CancellationToken::new();
        entry.streams.push(Registered {
            number,
            end: end.clone(),
            released: released.clone(),
            has_nested: false,
        });
        Ok(Arc::new(StreamEntry {
            clients: self.clone(),
            stream,
            released,
        }))
    }
}

impl StreamEntry {
    /// Waits until each of the client's older streams has dropped its guard or its entry.
    pub(super) async fn acquire(self: Arc<Self>) -> OrderingGuard {
        while let Some(released) = self.predecessor() {
            released.cancelled().await;
        }
        OrderingGuard(self)
    }

    /// Returns the signal of an older stream that may still start handlers.
    fn predecessor(&self) -> Option<CancellationToken> {
        let clients = self.clients.0.lock();
        let streams = clients.get(&self.stream.client)?.streams.iter();
        streams
            .take_while(|stream| stream.number < self.stream.number)
            .find(|older| !older.released.is_cancelled())
            .map(|older| older.released.clone())
    }

    /// Records that a nested call is waiting for the client's older streams.
    pub(super) fn mark_nested(&self) {
        let mut clients = self.clients.0.lock();
        let Some(client) = clients.get_mut(&self.stream.client) else {
            return;
        };

        for stream in &mut client.streams {
            if stream.number == self.stream.number {
                stream.has_nested = true;
            }
        }
    }

    /// Returns whether a nested call on a newer stream of the client is waiting for this stream.
    pub(super) fn holds_up_nested(&self) -> bool {
        let clients = self.clients.0.lock();
        let Some(client) = clients.get(&self.stream.client) else {
            return false;
        };

        client
            .streams
            .iter()
            .any(|stream| stream.number > self.stream.number && stream.has_nested)
    }

    /// Returns whether the client has opened a newer stream.
    pub(super) fn is_superseded(&self) -> bool {
        let clients = self.clients.0.lock();
        let client = clients.get(&self.stream.client);
        client.is_some_and(|client| client.newest > Some(self.stream.number))
    }
}

impl Drop for OrderingGuard {
    fn drop(&mut self) {
        self.0.released.cancel();
    }
}

impl Drop for StreamEntry {
    fn drop(&mut self) {
        self.released.cancel();

        if let Entry::Occupied(mut entry) = self.clients.0.lock().entry(self.stream.client) {
            let streams = &mut entry.get_mut().streams;
            streams.retain(|stream| stream.number != self.stream.number);
            if streams.is_empty() {
                entry.remove();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tonic::Code;

    use super::*;

    fn register(
        clients: &NamedClients,
        client: u128,
        number: u64,
    ) -> Result<Arc<StreamEntry>, Code> {
        enter_with(clients, client, number, &CancellationToken::new())
    }

    fn enter_with(
        clients: &NamedClients,
        client: u128,
        number: u64,
        end: &CancellationToken,
    ) -> Result<Arc<StreamEntry>, Code> {
        let client = ClientName(client);
        let entered = clients.register(StreamName { client, number }, end, false);
        entered.map_err(|status| status.code())
    }

    #[test]
    fn new_stream_aborts_only_older_streams_of_same_client() {
        let clients = NamedClients::default();
        let ends = [0; 3].map(|_| CancellationToken::new());
        let ended = || ends.each_ref().map(CancellationToken::is_cancelled);

        let first = enter_with(&clients, 1, 4, &ends[0]).expect("it is the first");
        let other = enter_with(&clients, 2, 1, &ends[1]).expect("it is another client's");
        assert_eq!(ended(), [false; 3]);

        let second = enter_with(&clients, 1, 9, &ends[2]).expect("it is newer");
        for number in [0, 4, 8, 9] {
            let refused = register(&clients, 1, number).map(drop);
            assert_eq!(refused, Err(Code::Aborted), "{number}");
        }
        assert_eq!(ended(), [true, false, false]);
        assert!(first.is_superseded() && !second.is_superseded() && !other.is_superseded());
    }

    #[test]
    fn streams_acquire_their_guards_in_order() {
        let clients = NamedClients::default();
        let [first, second, third] =
            [1, 2, 3].map(|number| register(&clients, 1, number).expect("it is newer"));
        let guard = first.acquire().now_or_never().expect("it is the first");

        let mut waiting = Box::pin(second.acquire());
        assert!((&mut waiting).now_or_never().is_none());
        let mut newest = Box::pin(third.acquire());
        assert!((&mut newest).now_or_never().is_none());

        drop(waiting);
        assert!((&mut newest).now_or_never().is_none());

        drop(guard);
        assert!(newest.now_or_never().is_some());
    }

    #[test]
    fn newer_stream_waits_for_an_older_one_whose_task_has_not_started() {
        let clients = NamedClients::default();
        let [older, newer] =
            [1, 2].map(|number| register(&clients, 1, number).expect("it is newer"));
        let mut waiting = Box::pin(newer.acquire());
        assert!((&mut waiting).now_or_never().is_none());

        let guard = Arc::clone(&older).acquire().now_or_never();
        assert!(guard.is_some() && (&mut waiting).now_or_never().is_none());

        drop(guard);
        assert!(waiting.now_or_never().is_some());
    }

    #[test]
    fn client_is_removed_with_its_last_stream_and_guard() {
        let clients = NamedClients::default();
        let first = register(&clients, 1, 1).expect("it is the first");
        let guard = Arc::clone(&first)
            .acquire()
            .now_or_never()
            .expect("it is free");

        drop(first);
        drop(register(&clients, 1, 2).expect("it is newer"));
        assert_eq!(register(&clients, 1, 2).map(drop), Err(Code::Aborted));
        assert_eq!(clients.0.lock().len(), 1);

        drop(guard);
        assert!(clients.0.lock().is_empty());
    }
}
