//! Credit, the memory budget and adaptive windows. `memory_budget.rs` measures the memory itself.

mod budget;
mod buffer_limit;
mod bursts_of_streams;
mod congested_connections;
mod credit;
mod replies;
mod reply_streams;
mod small_frames;
mod stalls;
mod windows;

use std::future::ready;
use std::io;

use hyper_util::rt::TokioIo;
use tests::courier::Host;
use tonic::transport::{Channel, Endpoint};
use tower::service_fn;

/// Connects a client that is not gorums-rs, with the options that `configure` sets.
async fn tonic_channel(host: &Host, configure: fn(Endpoint) -> Endpoint) -> Channel {
    let host = host.clone();
    let connector = service_fn(move |_| ready(io::Result::Ok(TokioIo::new(host.connect()))));
    let endpoint = configure(Endpoint::from_static("http://10.0.0.1:4000"));
    endpoint
        .connect_with_connector(connector)
        .await
        .expect("it is up")
}
