//! Hooks for this repository's simulation and tests.

use http::{Request, Response};
use tonic::Status;
use tonic::body::Body;

use crate::client::manager::ManagerBuilder;
use crate::client::node::Node;
pub use crate::util::delay::{Gate, delayable, set_gates};
pub use crate::util::random_id::HAS_SEEDED_IDS;

/// Makes a manager open its streams without credit, as Go clients do.
pub fn without_credit(builder: ManagerBuilder) -> ManagerBuilder {
    builder.without_credit()
}

/// Sends a handwritten `request` to `node` as a direct stream.
pub async fn send_direct(node: Node, request: Request<Body>) -> Result<Response<Body>, Status> {
    let Some(connection) = node.channels().negotiate().await? else {
        return Err(Status::unimplemented("the connection has stayed HTTP/2"));
    };

    let (mut head, body) = request.into_parts();
    for (name, value) in &node.manager_options().metadata {
        head.headers.entry(name).or_insert_with(|| value.clone());
    }

    let outflow = node.channels().outflow();
    let (response, _) = connection
        .open(head.uri.path(), head.headers, outflow)
        .await?;
    let keepalive = Some(ManagerBuilder::DEFAULT_STREAM_KEEP_ALIVE);
    Ok(response.map(|stream| stream.start(body, keepalive)))
}
