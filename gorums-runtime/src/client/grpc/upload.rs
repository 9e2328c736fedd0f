//! Uploads: client-streaming RPCs to one node.

use std::sync::Arc;

use bytes::Bytes;
use futures::stream::BoxStream;
use tonic::Status;
use tonic::body::Body;
use tonic::client::GrpcService;

use super::headers::RequestHead;
use crate::client::options::ManagerOptions;
use crate::rpc::{AnyMessage, Envelope};

/// Sends `requests` over `channel`, and returns the encoded reply. Dropping the future cancels the
/// call, and the server sees an incomplete stream.
pub(crate) async fn upload(
    channel: impl GrpcService<Body, Error = Status, ResponseBody = Body>,
    requests: BoxStream<'static, AnyMessage>,
    envelope: &Envelope,
    options: &Arc<ManagerOptions>,
) -> Result<Bytes, Status> {
    let head = RequestHead::new(envelope, Arc::clone(options));
    let (mut client, request, path) = head.open(channel, requests).await?;
    let reply = client.client_streaming(request, path, head.codec()).await;
    let reply = reply.map_err(|status| options.max_message_size.explain_unsent(status));

    // tonic at the server reports an oversized request in the same words.
    let kind = match envelope.method.max_reply_bytes() {
        Some(_) => "reply",
        None => "message",
    };
    let reply = reply.map_err(|status| head.max_message_size().explain(status, kind))?;
    Ok(reply.into_inner())
}
