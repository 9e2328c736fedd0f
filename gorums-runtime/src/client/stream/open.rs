//! Opens a node stream, to a server or in reverse to a connected client.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, TE};
use http::{HeaderMap, HeaderValue, Method, Request, Uri, Version};
use http_body::Frame;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::body::Body;
use tonic::{Code, Status};
use tower::ServiceExt;

use super::keepalive::{self, Silence};
use super::reconnect::{Ending, Lesson, broken};
use super::shared_state::SharedPipeline;
use crate::client::node_state::DISCONNECTED;
use crate::client::options::MessageOptions;
use crate::net::channel::{Link, send};
use crate::rpc::{Deadline, MessageSize, ServerId, status};
use crate::util::Mutex;
use crate::wire::{
    AttachReverse, CLIENT, CarryingBody, ClientId, EXTENSIONS, FOLLOWS, KEEP_ALIVE, Messages, PATH,
    QueueBody, ReverseBody, STREAM, StreamNumber,
};

/// Opens the streams to one node, one after the other.
#[derive(Debug)]
pub(super) struct Opener {
    link: Link,
    /// What carries the stream in place of the link's connection, if the node is a client of this process.
    carrier: Option<Carrier>,
    options: Arc<MessageOptions>,
    /// The client's name for the node. `None` if there are no random numbers.
    client: Option<ClientId>,
    /// How long the node may be silent, as agreed on the latest stream.
    patience: Mutex<Option<Duration>>,
}

/// A stream that the node has opened.
pub(super) struct OpenedStream {
    pub(super) messages: Messages,
    pub(super) silence: Silence,
    pub(super) server: Option<ServerId>,
    /// Whether the node supports the extensions of the protocol.
    pub(super) is_extended: bool,
    /// Whether the next stream may be opened before this one has ended.
    pub(super) may_be_followed: bool,
}

impl Opener {
    pub(super) fn new(link: Link, carrier: Option<Carrier>, options: Arc<MessageOptions>) -> Self {
        Self {
            link,
            carrier,
            options,
            client: ClientId::random(),
            patience: Mutex::default(),
        }
    }

    /// Opens the stream number `stream`, which sends the messages of `body`, and with them the `replies` to the node's
    /// own calls if it may make any. If it `follows` another one, that goes on until it ends by itself.
    pub(super) async fn open(
        &self,
        body: QueueBody<SharedPipeline>,
        replies: Option<ReverseBody>,
        stream: StreamNumber,
        follows: bool,
    ) -> Result<OpenedStream, Ending> {
        let fails = |status| Ending::new(status, Lesson::Fails);
        if let Some(carrier) = &self.carrier {
            return carrier.open(body).map_err(fails);
        }
        let headers = self.headers(stream);
        status::check_headers(PATH, &headers, self.options.max_header_size).map_err(fails)?;
        let body = Body::new(CarryingBody::new(body, replies));
        let mut channel = self.link.channel();
        let ready = channel.ready().await;
        ready.map_err(|error| Ending::new(status::unavailable(error.into()), Lesson::None))?;
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.version_mut() = Version::HTTP_2;
        *request.uri_mut() = Uri::from_static(PATH);
        *request.headers_mut() = headers;
        if follows {
            let follows = HeaderValue::from_static("1");
            request.headers_mut().insert(FOLLOWS, follows);
        }
        let mut response = self
            .within_patience(send(channel, request))
            .await
            .and_then(|response| response)
            .map_err(|status| self.refused(status))?;
        let server = self.link.check_answer(&mut response).map_err(fails)?;
        let (head, body) = response.into_parts();
        if let Some(status) = status::failure(&head.headers) {
            return Err(self.refused(status));
        }
        let silence = Silence::agreed(&head.headers);
        *self.patience.lock() = silence.longest();
        Ok(OpenedStream {
            messages: Messages::new(body, self.options.max_message_size.most_on_stream()),
            silence,
            server,
            is_extended: head.headers.contains_key(EXTENSIONS),
            may_be_followed: head.headers.contains_key(FOLLOWS),
        })
    }

    /// The status of the calls on a stream that broke with `status`.
    pub(super) fn broken(&self, status: Status) -> Status {
        broken(status::normalise(status, Deadline::none()))
    }

    /// Returns a future that is ready when the node retires the connection.
    pub(super) fn retired(&self) -> impl Future<Output = ()> + Send + use<> {
        self.link.retired()
    }

    /// Waits until a connection may be attempted again.
    pub(super) async fn until_next_attempt(&self) {
        self.link.until_next_attempt().await;
    }

    /// Allows the next attempt to connect now.
    pub(super) fn hurry(&self) {
        self.link.hurry();
    }

    /// Gives up the connection, because another stream on it would be as silent.
    pub(super) fn give_up_connection(&self) {
        self.link.give_up();
    }

    /// The largest size of a reply.
    pub(super) fn max_message_size(&self) -> MessageSize {
        self.options.max_message_size
    }

    fn headers(&self, stream: StreamNumber) -> HeaderMap {
        let mut headers = self.options.metadata.clone();
        headers.insert(TE, HeaderValue::from_static("trailers"));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        headers.insert(EXTENSIONS, HeaderValue::from_static("1"));
        if let Some(client) = &self.client {
            headers.insert(CLIENT, client.header());
            headers.insert(STREAM, HeaderValue::from(stream.get()));
        }
        if let Some(keep_alive) = self.options.stream_keep_alive.and_then(keepalive::ask) {
            headers.insert(KEEP_ALIVE, keep_alive);
        }
        headers
    }

    /// Whether the node has agreed to a keep-alive before.
    pub(super) fn expects_an_answer(&self) -> bool {
        self.patience.lock().is_some()
    }

    /// Waits for the node to open a stream. If it agreed to a keep-alive before, waits no longer than it may be silent.
    /// Other servers may send nothing until their first reply.
    async fn within_patience<T>(&self, opened: impl Future<Output = T>) -> Result<T, Status> {
        let longest = *self.patience.lock();
        let Some(longest) = longest else {
            return Ok(opened.await);
        };
        tokio::time::timeout(longest, opened).await.map_err(|_| {
            self.give_up_connection();
            Status::unavailable(format!("the node did not open a stream within {longest:?}"))
        })
    }

    /// The end of a stream that was not opened.
    fn refused(&self, status: Status) -> Ending {
        let lesson = match status.code() {
            // Failed connections have a back-off of their own.
            _ if status::could_not_connect(&status) => Lesson::None,
            Code::AlreadyExists => Lesson::Displaced,
            _ => Lesson::Fails,
        };
        Ending::new(self.broken(status), lesson)
    }
}

/// A stream that a client has opened, which also carries calls to that client.
///
/// It takes one stream of requests. The replies do not come through it: whoever reads the client's messages
/// [delivers](super::NodeStream::deliver) them.
#[derive(Debug)]
pub(crate) struct Carrier {
    /// Takes the requests. `None` once it has them.
    requests: Mutex<Option<AttachReverse>>,
    is_extended: bool,
    /// Cancelled when the client's stream has ended.
    gone: CancellationToken,
}

impl Carrier {
    /// The stream whose end cancels `gone`, and which sends the messages that it gets through `requests`.
    pub(crate) fn new(requests: AttachReverse, is_extended: bool, gone: CancellationToken) -> Self {
        Self {
            requests: Mutex::new(Some(requests)),
            is_extended,
            gone,
        }
    }

    /// The status of calls to a client whose stream has ended.
    fn gone() -> Status {
        Status::unavailable(DISCONNECTED)
    }

    /// Sends the messages of `body` on the client's stream.
    ///
    /// # Errors
    ///
    /// If that stream has ended.
    pub(super) fn open(&self, body: QueueBody<SharedPipeline>) -> Result<OpenedStream, Status> {
        let requests = &mut *self.requests.lock();
        let sender = requests.take().ok_or_else(Self::gone)?;
        sender.send(Box::new(body)).map_err(|_| Self::gone())?;
        let until_gone = UntilGone(Box::pin(self.gone.clone().cancelled_owned()));
        Ok(OpenedStream {
            messages: Messages::new(Body::new(until_gone), 0),
            silence: Silence::agreed(&HeaderMap::new()),
            is_extended: self.is_extended,
            may_be_followed: false,
            server: None,
        })
    }
}

/// A body without data that fails when the client has disconnected.
struct UntilGone(Pin<Box<WaitForCancellationFutureOwned>>);

impl http_body::Body for UntilGone {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        ready!(pin!(&mut self.0).poll(cx));
        Poll::Ready(Some(Err(Carrier::gone())))
    }
}
