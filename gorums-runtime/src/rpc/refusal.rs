//! The response with which a server says that no handler has seen a request.

use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Response};
use tonic::Status;
use tonic::body::Body;

use super::status;

/// The mark is part of the content type, which gRPC servers always set themselves. Any other header
/// would become metadata of the status, and a handler could pass it on with its own error.
const REFUSED: &str = "application/grpc;gorums-refused=1";

/// Returns the response to a request that fails with `status` before it reaches a service.
pub(crate) fn response(status: Status) -> Response<Body> {
    let mut response = status.into_http();
    let content_type = HeaderValue::from_static(REFUSED);
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}

/// Returns the status of a refusal, marked as unhandled, or `None` for any other response.
pub(crate) fn from_headers(headers: &HeaderMap) -> Option<Status> {
    if headers.get(CONTENT_TYPE)? != REFUSED {
        return None;
    }

    let failure = status::failure(headers)?;
    Some(status::never_sent(&failure))
}
