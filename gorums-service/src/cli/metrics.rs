//! The endpoint for Prometheus.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::metrics::Metrics;
use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::service::Parts;

/// The content type of the output of `text::encode`.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Keeps the callers of this open port from using up the member's file descriptors.
const MAX_CONNECTIONS: usize = 16;

/// The time that a connection may take for its one request. It is Prometheus's default timeout.
const MAX_CONNECTION_TIME: Duration = Duration::from_secs(10);

/// The pause after a failure to accept, such as a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Records the metrics of the members of `service`, and serves them on `address` until the runtime
/// shuts down. Returns the bound address.
pub(super) async fn serve(service: &mut Parts, address: &str) -> io::Result<SocketAddr> {
    let metrics = Metrics::new();
    let of_manager = metrics.clone();
    let of_server = metrics.clone();
    service
        .manager_hooks
        .push(move |manager| manager.metrics(&of_manager));
    service
        .server_hooks
        .push(move |server| server.metrics(&of_server));

    let mut registry = Registry::default();
    registry.register_collector(Box::new(metrics));
    listen(address, registry).await
}

async fn listen(address: &str, registry: Registry) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind(address).await?;
    let bound = listener.local_addr()?;
    tokio::spawn(accept(listener, Arc::new(registry)));
    Ok(bound)
}

async fn accept(listener: TcpListener, registry: Arc<Registry>) {
    let mut connections = JoinSet::new();
    loop {
        if connections.len() == MAX_CONNECTIONS {
            connections.join_next().await;
        }

        match listener.accept().await {
            Ok((connection, _)) => _ = connections.spawn(answer(connection, Arc::clone(&registry))),
            Err(_) => sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn answer(connection: TcpStream, registry: Arc<Registry>) {
    let service = service_fn(|request: hyper::Request<_>| {
        let response = respond(request.uri().path(), &registry);
        async { Ok::<_, !>(response) }
    });

    let served = http1::Builder::new()
        .keep_alive(false)
        .serve_connection(TokioIo::new(connection), service);
    let _ = timeout(MAX_CONNECTION_TIME, served).await;
}

fn respond(path: &str, registry: &Registry) -> Response<Full<Bytes>> {
    let mut response = Response::default();
    let mut encoded = String::new();

    if path != "/metrics" {
        *response.status_mut() = StatusCode::NOT_FOUND;
    } else if text::encode(&mut encoded, registry).is_err() {
        *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
    } else {
        let content_type = HeaderValue::from_static(OPEN_METRICS);
        response.headers_mut().insert(CONTENT_TYPE, content_type);
        *response.body_mut() = encoded.into();
    }
    response
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::Instant;

    use super::*;

    async fn get(address: SocketAddr, path: &str) -> io::Result<String> {
        let mut connection = TcpStream::connect(address).await?;
        let request = format!("GET {path} HTTP/1.1\r\n\r\n");
        connection.write_all(request.as_bytes()).await?;

        let mut response = String::new();
        connection.read_to_string(&mut response).await?;
        Ok(response)
    }

    #[tokio::test]
    async fn response_is_openmetrics() -> io::Result<()> {
        let address = listen("127.0.0.1:0", Registry::default()).await?;

        let response = get(address, "/metrics").await?;
        assert!(response.contains("content-type: application/openmetrics-text"));
        assert!(response.ends_with("# EOF\n"));
        assert!(get(address, "/").await?.starts_with("HTTP/1.1 404"));
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn silent_connections_are_limited_and_closed() -> io::Result<()> {
        let address = listen("127.0.0.1:0", Registry::default()).await?;
        let start = Instant::now();
        let mut silent = Vec::new();
        for _ in 0..=MAX_CONNECTIONS {
            silent.push(TcpStream::connect(address).await?);
        }

        // The last connection's time begins only when the server has closed another.
        assert_eq!(silent[MAX_CONNECTIONS].read(&mut [0]).await?, 0);
        assert!(start.elapsed() >= 2 * MAX_CONNECTION_TIME);
        Ok(())
    }
}
