//! Quorum calls over one bare tonic stream per node, without limits, error handling, deadlines or
//! latency tracking. This is the baseline for the overhead of node streams.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Context, Poll, Waker};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures::{FutureExt, Stream, StreamExt, stream};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Code, Request, Streaming};

use super::channel::channel;
use crate::bare::{PATH, Raw};
use crate::error::Error;
use crate::servers::Servers;

/// A stream to each server.
#[derive(Clone)]
pub(crate) struct Bare {
    nodes: Arc<[Arc<Queue>]>,
    calls: Arc<Calls>,
    quorum: usize,
}

impl Bare {
    pub(crate) async fn connect(servers: &Servers, quorum: usize) -> Result<Self, Error> {
        let calls = Arc::new(Calls::default());
        let mut nodes = Vec::new();
        for address in servers.tonic() {
            let queue = Arc::new(Queue::default());
            let replies = open(address, Arc::clone(&queue)).await?;
            tokio::spawn(read(replies, Arc::clone(&calls)));
            nodes.push(queue);
        }
        Ok(Self {
            nodes: nodes.into(),
            calls,
            quorum,
        })
    }

    /// Sends the payload to all nodes, and waits for the replies of a quorum.
    pub(crate) fn call(
        &self,
        payload: &[u8],
    ) -> impl Future<Output = Result<(), String>> + Send + use<> {
        let number = self.calls.begin();
        let mut message = BytesMut::with_capacity(size_of_val(&number) + payload.len());
        message.put_u64(number);
        message.put_slice(payload);
        let message = message.freeze();
        for node in self.nodes.iter() {
            node.push(message.clone());
        }
        let (calls, quorum) = (Arc::clone(&self.calls), self.quorum);
        poll_fn(move |cx| calls.poll_quorum(number, quorum, cx)).map(Ok)
    }
}

/// Opens a stream that sends the messages in `queue`.
async fn open(address: &str, queue: Arc<Queue>) -> Result<Streaming<Bytes>, Error> {
    let mut client = Grpc::new(channel(address).await?).max_decoding_message_size(usize::MAX);
    let failed = |source| Error::Connect {
        address: address.to_string(),
        source,
    };
    client.ready().await.map_err(|error| failed(error.into()))?;
    let path = PathAndQuery::from_static(PATH);
    let replies = client.streaming(Request::new(messages(queue)), path, Raw);
    match replies.await {
        Ok(replies) => Ok(replies.into_inner()),
        Err(status) if status.code() == Code::Unimplemented => Err(Error::NoBare {
            address: address.to_string(),
        }),
        Err(status) => Err(failed(status.into())),
    }
}

async fn read(mut replies: Streaming<Bytes>, calls: Arc<Calls>) {
    while let Some(Ok(reply)) = replies.next().await {
        calls.take_in(reply);
    }
}

/// The messages for one node.
#[derive(Default)]
struct Queue(Mutex<Unsent>);

#[derive(Default)]
struct Unsent {
    messages: VecDeque<Bytes>,
    /// Set while the stream has nothing to send.
    sender: Option<Waker>,
}

impl Queue {
    fn push(&self, message: Bytes) {
        let mut unsent = lock(&self.0);
        unsent.messages.push_back(message);
        let sender = unsent.sender.take();
        drop(unsent);
        if let Some(sender) = sender {
            sender.wake();
        }
    }
}

/// Returns a stream that drains the queue in batches.
fn messages(queue: Arc<Queue>) -> impl Stream<Item = Bytes> + Send {
    let mut taken = VecDeque::new();
    let mut has_yielded = false;
    stream::poll_fn(move |cx| {
        if taken.is_empty() {
            let mut unsent = lock(&queue.0);
            if unsent.messages.is_empty() {
                has_yielded = false;
                unsent.sender = Some(cx.waker().clone());
                return Poll::Pending;
            }
            // Messages that are sent at the same time share a packet.
            has_yielded = !has_yielded;
            if has_yielded {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            mem::swap(&mut unsent.messages, &mut taken);
        }
        Poll::Ready(taken.pop_front())
    })
}

/// A slab of in-flight calls, with one lock per slot.
#[derive(Default)]
struct Calls {
    /// Row `i` has `2^i` slots, so existing slots never move when the slab grows.
    rows: [OnceLock<Box<[Mutex<Call>]>>; 32],
    /// The next call id of each free slot.
    free: Mutex<Vec<u64>>,
}

struct Call {
    /// The call id: the slot index in the low 32 bits, and the slot's generation above them.
    number: u64,
    replies: Vec<Bytes>,
    caller: Option<Waker>,
}

/// The increment that advances a call id by one generation.
const NEXT: u64 = 1 << 32;

impl Calls {
    /// Allocates a slot and returns the call id.
    fn begin(&self) -> u64 {
        let mut free = lock(&self.free);
        let number = free.pop();
        number.unwrap_or_else(|| self.add_row(&mut free))
    }

    /// Adds a row. Returns its first slot and pushes the others to `free`.
    fn add_row(&self, free: &mut Vec<u64>) -> u64 {
        let rows = self.rows.iter().take_while(|row| row.get().is_some());
        let row = rows.count();
        let slots = 1 << row..2 << row;
        let call = |number| {
            Mutex::new(Call {
                number,
                replies: Vec::new(),
                caller: None,
            })
        };
        self.rows[row].get_or_init(|| slots.clone().map(call).collect());
        free.extend(slots.skip(1));
        1 << row
    }

    /// Returns `None` if the call has completed.
    fn get(&self, number: u64) -> Option<MutexGuard<'_, Call>> {
        let slot = number as u32;
        let row = slot.checked_ilog2()?;
        let slots = self.rows[row as usize].get()?;
        let call = lock(&slots[(slot - (1 << row)) as usize]);
        (call.number == number).then_some(call)
    }

    fn take_in(&self, mut reply: Bytes) {
        let number = reply.try_get_u64();
        let Some(mut call) = number.ok().and_then(|number| self.get(number)) else {
            return;
        };
        call.replies.push(reply);
        let caller = call.caller.take();
        drop(call);
        if let Some(caller) = caller {
            caller.wake();
        }
    }

    fn poll_quorum(&self, number: u64, quorum: usize, cx: &Context<'_>) -> Poll<()> {
        let Some(mut call) = self.get(number) else {
            return Poll::Ready(());
        };
        if call.replies.len() < quorum {
            call.caller = Some(cx.waker().clone());
            return Poll::Pending;
        }
        call.replies.clear();
        call.caller = None;
        call.number += NEXT;
        let next = call.number;
        drop(call);
        lock(&self.free).push(next);
        Poll::Ready(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use gorums_runtime::Server;
    use gorums_runtime::server::Router;

    use super::*;

    fn reply(number: u64) -> Bytes {
        number.to_be_bytes().to_vec().into()
    }

    #[test]
    fn late_reply_is_ignored_after_slot_reuse() {
        let (calls, cx) = (Calls::default(), Context::from_waker(Waker::noop()));
        let first = calls.begin();
        calls.take_in(reply(first));
        assert!(calls.poll_quorum(first, 2, &cx).is_pending());
        calls.take_in(reply(first));
        assert!(calls.poll_quorum(first, 2, &cx).is_ready());

        let second = calls.begin();
        assert_eq!(second, first + NEXT);
        for number in [first, second] {
            calls.take_in(reply(number));
            assert!(calls.poll_quorum(second, 2, &cx).is_pending());
        }
        calls.take_in(reply(second));
        assert!(calls.poll_quorum(second, 2, &cx).is_ready());
    }

    #[test]
    fn each_of_many_calls_has_its_own_replies() {
        let (calls, cx) = (Calls::default(), Context::from_waker(Waker::noop()));
        let numbers: Vec<_> = (0..100).map(|_| calls.begin()).collect();
        for (at, answered) in numbers.iter().enumerate() {
            calls.take_in(reply(*answered));
            for later in &numbers[at + 1..] {
                assert!(calls.poll_quorum(*later, 1, &cx).is_pending());
            }
            assert!(calls.poll_quorum(*answered, 1, &cx).is_ready());
        }
    }

    #[test]
    fn replies_to_unknown_calls_are_ignored() {
        let calls = Calls::default();
        let number = calls.begin();
        for other in [0, number + 1, number + NEXT, u64::MAX] {
            calls.take_in(reply(other));
        }
        calls.take_in(Bytes::from_static(b"short"));
        let cx = Context::from_waker(Waker::noop());
        assert!(calls.poll_quorum(number, 1, &cx).is_pending());
    }

    #[tokio::test]
    async fn a_server_without_bare_streams_is_named() {
        let server = Server::new(Router::new()).bind("127.0.0.1:0").await;
        let server = server.expect("it listens");
        let address = server.address().to_string();
        tokio::spawn(server.serve());
        let opened = open(&address, Arc::default()).await;
        let error = opened.expect_err("it is another server").to_string();
        let expected = format!("{address} does not support bare streams; start it with ");
        assert!(error.starts_with(&expected), "{error}");
    }
}
