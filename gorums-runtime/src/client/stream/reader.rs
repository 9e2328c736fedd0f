//! Reads one stream.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, Waker};

use bytes::Bytes;
use tokio::time::Instant;
use tonic::Status;

use super::driver::Driver;
use super::keepalive::Silence;
use super::reconnect::Ending;
use super::reverse::ReverseCalls;
use super::state::Arrival;
use crate::rpc::ServerId;
use crate::wire::{
    CANCEL, FROM_SERVER, Head, Messages, MethodName, Received, RpcStatus, StreamMessage,
    StreamNumber,
};

/// The number of reads after which the task yields, and of bytes: calls that take each reply at once must get to it before too
/// many are there.
const READS: u32 = 64;
const BYTES: u64 = 256 * 1024;

/// The most calls that wait to be woken until other messages are delivered.
const MOST_WOKEN: usize = 64;

/// Delivers the messages that arrive on one stream.
pub(super) struct Reader<'a> {
    pub(super) driver: &'a Driver,
    pub(super) stream: StreamNumber,
    pub(super) messages: Messages,
    pub(super) silence: Silence,
    pub(super) server: Option<ServerId>,
    /// When the stream began to take requests.
    pub(super) opened: Instant,
    /// The node's own calls, if it may make any.
    pub(super) reverse: Option<Arc<ReverseCalls>>,
    /// Whether a message has arrived.
    pub(super) replied: bool,
    /// The calls to wake.
    pub(super) woken: Vec<Waker>,
}

impl Reader<'_> {
    /// Delivers messages until the stream ends, and returns how it did.
    pub(super) async fn read(mut self) -> Ending {
        let status = self.until_end().await;
        let lesson = self.driver.failures.lesson(self.opened, self.replied);
        Ending::new(self.driver.opener.broken(status), lesson)
    }

    async fn until_end(&mut self) -> Status {
        let (mut reads, mut bytes) = (0, 0);
        loop {
            let Self {
                messages, silence, ..
            } = self;
            let more = poll_fn(|cx| match messages.poll_more(cx) {
                Poll::Pending => silence.poll(messages.came(), cx).map(|status| {
                    self.driver.opener.give_up_connection();
                    Err(status)
                }),
                more => more,
            });
            match more.await {
                Ok(true) => {}
                Ok(false) => {
                    self.driver.pipeline.lock().complete(self.stream);
                    return Status::unavailable("the node ended the stream");
                }
                Err(status) => return status,
            }
            if let Err(status) = self.deliver_all() {
                return status;
            }
            reads += 1;
            if reads == READS || self.messages.bytes() - bytes >= BYTES {
                (reads, bytes) = (0, self.messages.bytes());
                // A node that sends without end must not monopolise a thread.
                tokio::task::yield_now().await;
            }
        }
    }

    /// Delivers the messages that have arrived.
    fn deliver_all(&mut self) -> Result<(), Status> {
        let Self {
            driver,
            stream,
            messages,
            reverse,
            replied,
            woken,
            ..
        } = self;
        let mut arrival = Arrival {
            opened: self.opened,
            at: messages.came(),
            is_measured: true,
            server: self.server,
        };
        let measures_each = driver.info.observations.sees_each();
        while let Some(received) = messages.next()? {
            let Received::Message(message) = received else {
                handle_rare(driver, *stream, received, reverse.is_some(), &arrival);
                continue;
            };
            *replied = true;
            if let Some(reverse) = reverse
                && is_call(&message)
            {
                if message.method().is_empty() && message.has(CANCEL) {
                    reverse.cancel(messages.last());
                } else if let Err(status) = reverse.take(messages.last()) {
                    refuse_last(driver, *stream, messages, &status);
                }
                continue;
            }
            driver.deliver(&message, &arrival, woken);
            arrival.is_measured = measures_each;
            if woken.len() == MOST_WOKEN {
                woken.drain(..).for_each(Waker::wake);
            }
        }
        woken.drain(..).for_each(Waker::wake);
        Ok(())
    }
}

/// Handles what is no message that decodes within the limit.
#[cold]
fn handle_rare(
    driver: &Driver,
    stream: StreamNumber,
    received: Received<'_>,
    may_call: bool,
    arrival: &Arrival,
) {
    let limit = driver.opener.max_message_size();
    match received {
        Received::TooLarge(message, bytes) if may_call && is_call(&message) => {
            refuse(driver, stream, &message, &limit.exceeded("request", bytes));
        }
        Received::TooLarge(message, bytes) => {
            fail(driver, message, &limit.exceeded("reply", bytes), arrival);
        }
        Received::Message(_) | Received::Malformed(_) => driver.numbers.ignore(1),
    }
}

/// Whether a message belongs to a call of the node.
fn is_call(message: &StreamMessage<'_>) -> bool {
    message.number() & FROM_SERVER != 0
}

/// Fails the call whose reply is too large.
#[cold]
fn fail(driver: &Driver, reply: StreamMessage<'_>, status: &Status, arrival: &Arrival) {
    let mut woken = Vec::new();
    driver.deliver(&reply.failed(status), arrival, &mut woken);
    woken.into_iter().for_each(Waker::wake);
}

/// Answers the call of the node that was received last with an error.
#[cold]
fn refuse_last(driver: &Driver, stream: StreamNumber, messages: &Messages, status: &Status) {
    let call = Bytes::copy_from_slice(messages.last());
    if let Ok(call) = StreamMessage::decode(&call, &call) {
        refuse(driver, stream, &call, status);
    }
}

/// Answers a call of the node with an error, unless the node does not read.
fn refuse(driver: &Driver, stream: StreamNumber, request: &StreamMessage<'_>, status: &Status) {
    let status = RpcStatus::of(status);
    let head = Head {
        number: request.number(),
        method: Some(MethodName::Received(request.method())),
        status: Some(&status),
        ..Head::default()
    };
    if let Ok(frame) = head.alone() {
        driver.pipeline.lock().notify(stream, &frame);
    }
}
