//! Serving connections, and shutting down.

use std::task::Poll;

use futures::future::BoxFuture;
use futures::stream::{BoxStream, iter, poll_fn, select};
use futures::{FutureExt, Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::{Connected, TcpIncoming};
use tower::util::MapRequestLayer;

use super::accepting::{AcceptError, AcceptedConnection, Incoming, accepting};
use super::closable::{Closable, Closing, ConnectionInfo};
use super::error::ServerError;
use super::server::Server;
use crate::support::InProcess;

impl Server {
    /// Serves the connections of `incoming`; see [`serve_connections`](Self::serve_connections).
    pub(crate) async fn run_accepting(
        self,
        incoming: Incoming,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), ServerError> {
        match incoming {
            Incoming::Tcp(listener) => {
                // Nagle's algorithm would delay small messages by a round trip.
                let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
                self.serve_connections(incoming, stop).await
            }
            Incoming::Connections(incoming) => self.serve_connections(incoming, stop).await,
        }
    }

    /// Serves the connections of `incoming`, which need not be TCP, until `stop` completes or `incoming` ends. Then
    /// shuts down as [`BoundServer::serve_until`](crate::server::BoundServer::serve_until) does.
    ///
    /// # Errors
    ///
    /// If the server fails.
    pub async fn serve_connections<C, E>(
        self,
        incoming: impl Stream<Item = Result<C, E>> + Send,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), ServerError>
    where
        C: AsyncRead + AsyncWrite + Connected + Unpin + Send + 'static,
        C::ConnectInfo: Clone + Send + Sync + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        #[cfg(feature = "_tls-any")]
        let tls = self.tls.clone();
        let incoming = incoming.map(|accepted| {
            let connection = accepted.map_err(Into::into)?;
            #[cfg(feature = "_tls-any")]
            if let Some(credentials) = &tls {
                return Ok(AcceptedConnection::encrypted(connection, credentials));
            }
            Ok(AcceptedConnection::plain(connection))
        });
        self.serve_all(incoming.boxed(), stop.boxed()).await
    }

    /// Also serves the connections of the process to itself.
    async fn serve_all(
        self,
        incoming: BoxStream<'_, Result<AcceptedConnection, AcceptError>>,
        stop: BoxFuture<'_, ()>,
    ) -> Result<(), ServerError> {
        let standard = self.standard;
        let router = standard.add_to(self.router)?;
        let closing = Closing {
            close: CancellationToken::new(),
            stopping: CancellationToken::new(),
            handshake_timeout: self.handshake_timeout,
            stall_timeout: router.stall_timeout(),
            grace: self.grace,
        };
        // No connection outlives this future, however it ends.
        let close = closing.close.clone().drop_guard();
        let stopping = closing.stopping.clone();
        let incoming = accepting(incoming, self.max_connections)
            .map(|accepted| accepted.map(|(connection, place)| (connection, Some(place))));
        let pipes = iter(self.pipes).flat_map(UnboundedReceiverStream::new);
        let pipes = pipes.map(|pipe| {
            let within_process = AcceptedConnection::new(pipe, |extensions| {
                extensions.insert(InProcess);
            });
            Ok((within_process, None))
        });
        let connections = select(incoming, pipes).map(|accepted| {
            accepted.map(|(connection, place)| Closable::new(connection, place, closing.clone()))
        });
        // After the last connection, tonic would wait for `stop` no more.
        let no_more = CancellationToken::new();
        let connections = connections.chain(poll_fn(|_| {
            no_more.cancel();
            Poll::Pending
        }));
        let streams = router.stop().clone();
        let stop = async {
            no_more.run_until_cancelled(stop).await;
            standard.stop();
            streams.cancel();
            stopping.cancel();
        };
        let mut server = self
            .transport
            .layer(MapRequestLayer::new(ConnectionInfo::reveal));
        let handlers = router.handlers().clone();
        let server = server.add_routes(router.into_routes());
        let drained = async {
            server
                .serve_with_incoming_shutdown(connections, stop)
                .await?;
            // A handler outlives its connection if the caller has left.
            handlers.close();
            handlers.wait().await;
            Ok::<_, ServerError>(())
        };
        let late = async {
            stopping.cancelled().await;
            tokio::time::sleep(self.grace).await;
        };
        tokio::select! {
            biased;
            drained = drained => drained?,
            () = late => {}
        }
        drop(close);
        Ok(())
    }
}
