//! The client's end of a node stream.

mod call_ids;
mod draining;
mod driver;
mod flush;
mod head_of_line;
mod keepalive;
mod open;
mod reader;
mod reconnect;
mod reply_channel;
mod reverse;
mod shared_state;
mod state;
mod stragglers;
mod unacked;

pub(crate) use call_ids::Numbers;
pub(crate) use driver::StreamOptions;
pub(crate) use open::Carrier;
pub(crate) use reply_channel::{Event, Inbox, Mail, Reply};
pub(crate) use reverse::{ReverseServer, ReverseService, ReverseSession};
pub(crate) use state::{Request, Sender};

use std::fmt;
use std::sync::Arc;
use std::task::Waker;

use tokio::time::Instant;
use tonic::Status;

use self::driver::Driver;
use self::head_of_line::Holder;
use self::state::Arrival;
use self::stragglers::Alarm;
use crate::client::nested::KeptTurn;
use crate::client::node_state::NodeInfo;
use crate::net::channel::Link;
use crate::rpc::{Deadline, introduces};
use crate::wire::{CallNumber, Frame, StreamMessage};

/// The node stream to one node.
///
/// The first message opens it, and it stays open. After it broke, the next message opens another one.
pub(crate) struct NodeStream(Arc<Driver>);

impl NodeStream {
    /// The stream to the node of `info`, for calls with `numbers`: over `link`, or on the `carrier` if the node is a
    /// client of this process.
    pub(crate) fn new(
        info: Arc<NodeInfo>,
        link: Link,
        carrier: Option<Carrier>,
        numbers: Numbers,
        options: StreamOptions,
    ) -> Self {
        Self(Arc::new(Driver::new(info, link, carrier, numbers, options)))
    }

    /// Delivers a reply that arrived on the carrier.
    pub(crate) fn deliver(&self, reply: StreamMessage<'_>) {
        let at = Instant::now();
        let arrival = Arrival {
            opened: self.0.pipeline.lock().queue().opened().unwrap_or(at),
            at,
            is_measured: true,
            server: None,
        };
        let mut woken = Vec::new();
        self.0.deliver(&reply, &arrival, &mut woken);
        woken.into_iter().for_each(Waker::wake);
    }

    /// The numbers of the calls to this node and to the others of its manager.
    pub(crate) fn numbers(&self) -> &Numbers {
        &self.0.numbers
    }

    /// Adds the calls that wait for the node's answer to `waiting`.
    pub(crate) fn add_waiting(&self, waiting: &mut impl Extend<CallNumber>) {
        waiting.extend(self.0.pipeline.lock().waiting());
    }

    /// How many answers of the node came after their calls were decided.
    pub(crate) fn late_answers(&self) -> u64 {
        self.0.pipeline.lock().late()
    }

    /// Opens the stream, and opens it again whenever it has ended, until the node's background work ends.
    pub(crate) fn keep_open(&self) {
        let driver = Arc::clone(&self.0);
        let tasks = &self.0.info.tasks;
        tasks.spawn(async move { driver.keep_open().await });
    }

    /// Enqueues a message.
    ///
    /// # Errors
    ///
    /// When the queue is full, or the stream could not be opened and the back-off has not passed.
    #[inline]
    pub(crate) fn send(&self, frame: &Frame, sender: Sender) -> Result<(), Status> {
        self.0.failures.check()?;
        let sent = self.0.pipeline.send(frame, sender);
        let is_first = sent.map_err(|_| {
            Status::resource_exhausted(
                "the queue of the node's stream is full; the node does not read, or not fast enough",
            )
        })?;
        self.0.run_if(is_first);
        Ok(())
    }

    /// Enqueues a message, or lets it wait for room. Returns whether there was room at once.
    ///
    /// # Errors
    ///
    /// When the stream could not be opened and the back-off has not passed.
    pub(crate) fn send_or_wait(&self, frame: Frame, sender: Sender) -> Result<bool, Status> {
        self.0.failures.check()?;
        let sent = self.0.pipeline.send(&frame, sender);
        let had_room = sent.is_ok();
        let wait = |sender| self.0.pipeline.lock().stand_in_line(frame, sender);
        self.0.run_if(sent.unwrap_or_else(wait));
        Ok(had_room)
    }

    /// How many messages wait to be sent, and how many bytes these have.
    #[cfg(feature = "metrics")]
    pub(crate) fn depth(&self) -> (usize, usize) {
        let pipeline = self.0.pipeline.lock();
        (pipeline.queue().len(), pipeline.queue().bytes())
    }

    /// How many decided calls go on at the node.
    #[cfg(feature = "metrics")]
    pub(crate) fn stragglers(&self) -> usize {
        self.0.pipeline.lock().stragglers().len()
    }

    /// Makes the node's shutdown wait for the calls in flight.
    pub(crate) fn track_calls(&self) {
        self.0.pipeline.lock().track_calls(&self.0.info.drain.calls);
    }

    /// Waits until the node has confirmed all one-way messages, or cannot do so.
    pub(crate) async fn flush(&self) {
        self.0.flush().await;
    }

    /// Returns the number of one-way messages that the node has not confirmed.
    pub(crate) fn unconfirmed(&self) -> usize {
        let pipeline = self.0.pipeline.lock();
        pipeline.unconfirmed() + pipeline.unconfirmed_on_draining()
    }

    /// Removes the one-way message with this number, unless it was sent.
    pub(crate) fn withdraw(&self, number: CallNumber) {
        self.0.pipeline.lock().withdraw(number);
    }

    /// The status of the call `number`, sent at `sent`, which the node has not answered by its deadline.
    pub(crate) fn late(&self, number: CallNumber, sent: Instant) -> Status {
        let Some(holder) = self.0.held_turn.since(sent) else {
            return Deadline::exceeded();
        };
        let is_ahead = holder.number != number.get();
        let exceeded = Deadline::exceeded();
        let late = exceeded.message();
        Status::deadline_exceeded(match holder.limit {
            Some(limit) if is_ahead => format!(
                "{late}: {limit} handlers of earlier calls ran at the node, its limit for one stream; make fewer calls at once, or raise StreamLimits::handlers there"
            ),
            None if is_ahead => format!(
                "{late}: the handler of an earlier call of {} kept its turn at the node: call ctx.release() there first, or answer sooner",
                holder.method
            ),
            // A process that calls itself may wait for a call of its own.
            None if self.is_to_itself() => format!(
                "{late}: the handler kept its turn while other calls of this process to itself waited; if it made them, call ctx.release() first"
            ),
            _ => return exceeded,
        })
    }

    /// Whether the handler that keeps the `turn` does so ahead of calls to this node that were sent at `sent`. Only a process
    /// that calls itself can have both.
    pub(crate) fn is_behind(&self, turn: KeptTurn, sent: Instant) -> bool {
        let keeps = |holder: Holder| holder.limit.is_none() && holder.number == turn.number;
        turn.caller == self.0.info.id
            && self.is_to_itself()
            && self.0.held_turn.since(sent).is_some_and(keeps)
    }

    /// Whether the node is this process.
    fn is_to_itself(&self) -> bool {
        let info = &self.0.info;
        introduces(info.id, &info.messages.metadata)
    }

    /// Ends the stream, because the node has moved. The next one leads to where it is now.
    pub(crate) fn move_on(&self) {
        self.0.failures.forget();
        self.0.moved.notify_waiters();
    }

    /// Ends the wait after failures, because the node is known to run.
    pub(crate) fn hurry(&self) {
        self.0.opener.hurry();
        self.0.failures.hurry();
        self.0.hurried.notify_waiters();
    }

    /// Lets a decided call go on at the node, if the node has yet to answer it.
    #[inline]
    pub(crate) fn let_go(&self, number: CallNumber, deadline: Deadline) {
        let alarm = self.0.pipeline.lock().let_go(number, deadline);
        match alarm {
            Alarm::Same => {}
            Alarm::Earlier => self.0.earlier.notify_one(),
            Alarm::New => {
                let driver = Arc::clone(&self.0);
                let tasks = &self.0.info.tasks;
                tasks.spawn(async move { driver.fail_late_stragglers().await });
            }
        }
    }

    /// Withdraws a call from the node. Returns whether the node had yet to answer it.
    pub(crate) fn cancel(&self, number: CallNumber) -> bool {
        self.0.cancel(number)
    }
}

impl Drop for NodeStream {
    fn drop(&mut self) {
        self.0.pipeline.lock().close();
    }
}

impl fmt::Debug for NodeStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = self.0.info.id;
        f.debug_tuple("NodeStream").field(&id).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::mpsc;
    use std::task::{Context, Waker};
    use std::thread;
    use std::time::Duration;

    use tokio::runtime::Runtime;

    use crate::client::manager::Manager;

    #[test]
    fn keeping_a_stream_open_does_not_keep_a_runtime_from_ending() {
        let own = Runtime::new().expect("a runtime");
        let manager = Manager::builder().address("10.0.0.1:4000").connect_lazy();
        let manager = own.block_on(manager).expect("not connected yet");
        let node = manager.nodes().next().expect("a node");
        // From now on, each stream ends when it begins.
        drop(own);
        let (polled, each_poll) = mpsc::channel();
        thread::spawn(move || {
            let other = Runtime::new().expect("a runtime");
            let _other = other.enter();
            let mut kept_open = pin!(node.stream().0.keep_open());
            for _ in 0..3 {
                let mut cx = Context::from_waker(Waker::noop());
                let _ = kept_open.as_mut().poll(&mut cx);
            }
            polled.send(()).expect("the test waits");
        });
        let returned = each_poll.recv_timeout(Duration::from_secs(60));
        returned.expect("each poll returns, so that a runtime can cancel the task");
    }
}
