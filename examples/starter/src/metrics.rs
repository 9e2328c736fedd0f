//! The Prometheus endpoint.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use gorums_runtime::metrics::Metrics;
use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;

/// The content type of the output of `text::encode`.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The metrics of this process.
pub static METRICS: LazyLock<Metrics> = LazyLock::new(Metrics::new);

/// Serves `/metrics` on `address` until the process exits. Returns the bound address.
pub async fn serve(address: &str) -> std::io::Result<SocketAddr> {
    let listener = TcpListener::bind(address).await?;
    let bound = listener.local_addr()?;

    let mut registry = Registry::default();
    registry.register_collector(Box::new(METRICS.clone()));
    let registry = Arc::new(registry);

    let scrape = get(move || async move {
        let mut encoded = String::new();
        match text::encode(&mut encoded, &registry) {
            Ok(()) => Ok(([(CONTENT_TYPE, OPEN_METRICS)], encoded)),
            Err(_) => Err(StatusCode::INTERNAL_SERVER_ERROR),
        }
    });

    let routes = Router::new().route("/metrics", scrape);
    tokio::spawn(async { axum::serve(listener, routes).await });
    Ok(bound)
}

#[cfg(test)]
mod tests {
    use std::io::{self, Write};
    use std::net::TcpStream;

    #[tokio::test(flavor = "multi_thread")]
    async fn response_is_openmetrics() -> io::Result<()> {
        let mut connection = TcpStream::connect(super::serve("127.0.0.1:0").await?)?;
        connection.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;

        let response = io::read_to_string(connection)?;
        assert!(response.contains("content-type: application/openmetrics-text"));
        assert!(response.ends_with("# EOF\n"));
        Ok(())
    }
}
