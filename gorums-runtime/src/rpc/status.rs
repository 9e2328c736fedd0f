//! Reads and prepares the statuses of responses, and maps transport failures to gRPC statuses.

mod limits;

pub(crate) use limits::{bounded, check_headers, headers_size, shortened, size};

use std::error::Error;
use std::sync::Arc;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode, utf8_percent_encode};
use tonic::metadata::MetadataMap;
use tonic::{Code, ConnectError, Status, TimeoutExpired};

use self::limits::MAX_STATUS_MESSAGE_BYTES;
use super::deadline::Deadline;
use super::identity_headers::remove_identity;
use super::transport_headers::remove_transport_headers;
use crate::util::truncate;

/// The header that carries the details of a status.
const DETAILS: HeaderName = HeaderName::from_static("grpc-status-details-bin");

/// The message with which a tonic 0.14 server cancels a call that exceeds the server's `timeout`.
const TIMEOUT_EXPIRED: &str = "Timeout expired";

/// Converts a connection error into an `Unavailable` status.
pub(crate) fn unavailable(error: Box<dyn Error + Send + Sync>) -> Status {
    let cause = root_cause(&*error);
    let fits = cause.len() <= MAX_STATUS_MESSAGE_BYTES;

    let mut status = Status::unavailable(truncate(cause, MAX_STATUS_MESSAGE_BYTES));
    if fits {
        status.set_source(Arc::from(error));
    }
    status
}

/// Returns the status in a response's headers or trailers, unless it is absent or OK.
pub(crate) fn failure(headers: &HeaderMap) -> Option<Status> {
    from_headers(headers).filter(|status| status.code() != Code::Ok)
}

/// Returns the status in a response's headers or trailers, if any.
pub(crate) fn from_headers(headers: &HeaderMap) -> Option<Status> {
    if !headers.contains_key(Status::GRPC_STATUS) {
        return None;
    }
    if has_valid_details(headers) && repaired_message(headers).is_none() {
        return Status::from_header_map(headers).map(bounded);
    }

    let mut headers = headers.clone();
    sanitize(&mut headers);
    Status::from_header_map(&headers).map(bounded)
}

/// Repairs a malformed status in `headers`. tonic 0.14 panics on details that are not base64, and
/// loses the code if the message is not UTF-8.
pub(crate) fn sanitize(headers: &mut HeaderMap) {
    if !has_valid_details(headers) {
        headers.remove(DETAILS);
    }

    if let Some(message) = repaired_message(headers) {
        let message = utf8_percent_encode(&message, NON_ALPHANUMERIC).to_string();
        // Cannot fail: it is ASCII.
        if let Ok(message) = HeaderValue::try_from(message) {
            headers.insert(Status::GRPC_MESSAGE, message);
        }
    }
}

/// Returns whether the status details are absent or valid base64.
fn has_valid_details(headers: &HeaderMap) -> bool {
    headers.get(DETAILS).is_none_or(is_base64)
}

/// Returns whether `value` is valid for a key that ends in `-bin`.
pub(crate) fn is_base64(value: &HeaderValue) -> bool {
    // Use tonic's own decoder, which it exposes through binary metadata.
    let headers = HeaderMap::from_iter([(DETAILS, value.clone())]);
    let metadata = MetadataMap::from_headers(headers);
    let binary = metadata.get_bin(DETAILS.as_str());
    binary.is_some_and(|binary| binary.to_bytes().is_ok())
}

/// Returns a lossy conversion of the status message if it is not UTF-8.
fn repaired_message(headers: &HeaderMap) -> Option<String> {
    let message = percent_decode(headers.get(Status::GRPC_MESSAGE)?.as_bytes());
    match message.clone().decode_utf8() {
        Ok(_) => None,
        Err(_) => Some(message.decode_utf8_lossy().into_owned()),
    }
}

/// Maps a response that is not gRPC to a status, following [gRPC's table][table]. Returns `None`
/// for a gRPC response.
///
/// [table]: https://github.com/grpc/grpc/blob/master/doc/http-grpc-status-mapping.md
pub(crate) fn from_http(status: StatusCode, headers: &HeaderMap) -> Option<Status> {
    if headers.contains_key(Status::GRPC_STATUS) {
        return None;
    }

    let code = match status {
        StatusCode::OK => return from_content_type(headers),
        StatusCode::BAD_REQUEST => Code::Internal,
        StatusCode::UNAUTHORIZED => Code::Unauthenticated,
        StatusCode::FORBIDDEN => Code::PermissionDenied,
        StatusCode::NOT_FOUND => Code::Unimplemented,
        StatusCode::TOO_MANY_REQUESTS
        | StatusCode::BAD_GATEWAY
        | StatusCode::SERVICE_UNAVAILABLE
        | StatusCode::GATEWAY_TIMEOUT => Code::Unavailable,
        _ => Code::Unknown,
    };
    let text = format!("the node answered with the HTTP status {status} instead of gRPC");
    Some(Status::new(code, text))
}

/// Returns the status for a response whose content type is not gRPC's, or else `None`.
fn from_content_type(headers: &HeaderMap) -> Option<Status> {
    let content_type = headers
        .get(CONTENT_TYPE)
        .map(HeaderValue::as_bytes)
        .unwrap_or_default();
    if content_type.starts_with(b"application/grpc") {
        return None;
    }

    let content_type = String::from_utf8_lossy(content_type);
    let text = format!("the node answered with {content_type:?} instead of gRPC");
    Some(Status::unknown(truncate(text, MAX_STATUS_MESSAGE_BYTES)))
}

/// The delivery state of a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// The request was not sent, because its connection had just closed.
    Unsent,
    /// The node did not process the request, according to a GOAWAY.
    Refused,
    /// The node may have processed the request.
    Unknown,
}

/// The error with which h2 rejects a new request on a closed connection.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ConnectionClosed(#[source] pub(crate) h2::Error);

/// Marker for the failure of a request that did not reach a handler.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct NeverSent(#[source] Status);

/// Marks `status` as the failure of a request that did not reach a handler.
///
/// Only the code that holds the request can know this. An error's cause proves nothing by itself:
/// calls share the errors of their connection.
pub(crate) fn never_sent(status: &Status) -> Status {
    let mut unsent = status.clone();
    if may_be_handled(status) {
        unsent.set_source(Arc::new(NeverSent(status.clone())));
    }
    unsent
}

/// Removes the mark of [`never_sent`]. A status from the user's code may stem from another call.
pub(crate) fn maybe_sent(status: Status) -> Status {
    if may_be_handled(&status) {
        return status;
    }
    without_source(&status)
}

/// Returns a copy of `status` that is neither [`local`] nor [`never_sent`].
pub(crate) fn without_source(status: &Status) -> Status {
    let details = Bytes::copy_from_slice(status.details());
    let metadata = status.metadata().clone();
    Status::with_details_and_metadata(status.code(), status.message(), details, metadata)
}

/// Prepares an outgoing status so that every client accepts it. A status from another call has the
/// headers of that call's response.
pub(crate) fn sendable(mut status: Status) -> Status {
    let metadata = status.metadata_mut().as_mut();
    remove_identity(metadata);
    remove_transport_headers(metadata);

    shortened(&status).unwrap_or(status)
}

/// Replaces the code `Ok` in the error of a handler or an interceptor, because the caller would
/// take it for a success. tonic's client reports the missing reply as `Internal` too.
pub(crate) fn never_ok(error: Status) -> Status {
    if error.code() != Code::Ok {
        return error;
    }

    let message = error.message();
    Status::internal(format!(
        "the replica returned an error with the code Ok: {message}"
    ))
}

/// Marks a status whose text the runtime has written, so that [`is_local`] holds for it.
pub(crate) fn local(mut status: Status) -> Status {
    status.set_source(Arc::new(status.clone()));
    status
}

/// Returns whether this process made `status` from an error of the transport or of a connection
/// attempt, or from a refusal of its connection, or has marked it as [`local`]. A status from a
/// handler never has a source.
pub(crate) fn is_local(status: &Status) -> bool {
    status.source().is_some()
}

/// Returns `true` unless `status` was marked by [`never_sent`].
pub(crate) fn may_be_handled(status: &Status) -> bool {
    !status
        .source()
        .is_some_and(|source| source.is::<NeverSent>())
}

/// Returns the delivery state of a request that failed with `error` before any response.
///
/// A GOAWAY is proof even from a proxy, which cannot have forwarded a stream that it did not
/// accept. REFUSED_STREAM is not: HAProxy also sends it when its backend connection breaks in
/// mid-call.
pub(crate) fn delivery(error: &(dyn Error + 'static)) -> Delivery {
    for cause in causes(error) {
        if cause.is::<ConnectionClosed>() {
            return Delivery::Unsent;
        }
        if let Some(error) = cause.downcast_ref::<h2::Error>() {
            return if error.is_remote() && error.is_go_away() {
                Delivery::Refused
            } else {
                Delivery::Unknown
            };
        }
        if let Some(error) = cause.downcast_ref::<hyper::Error>()
            && error.is_canceled()
        {
            return Delivery::Unsent;
        }
    }
    Delivery::Unknown
}

/// Normalises the status of a failed call:
///
/// * `DeadlineExceeded` if its deadline or the timeout of a tonic server has passed;
/// * `Unavailable` if the connection was lost or the stream was reset, regardless of the
///   transport's code;
/// * otherwise, the status that the server sent.
pub(crate) fn normalise(status: Status, deadline: Deadline) -> Status {
    if let Some(NeverSent(cause)) = status.source().and_then(|source| source.downcast_ref()) {
        return never_sent(&normalise(cause.clone(), deadline));
    }

    let timed_out = find_cause::<TimeoutExpired>(&status).is_some();
    if timed_out || (status.code() == Code::Cancelled && deadline.has_passed()) {
        return Deadline::exceeded();
    }
    if status.code() == Code::Cancelled && status.message() == TIMEOUT_EXPIRED {
        return Status::deadline_exceeded("the handler exceeded the server's timeout");
    }

    match status.source() {
        Some(_) if could_not_connect(&status) => unavailable(Box::new(status)),
        Some(source) if is_transport_error(source) => {
            let text = describe_transport_error(source);
            let fits = text.len() <= MAX_STATUS_MESSAGE_BYTES;

            let mut lost = Status::unavailable(truncate(text, MAX_STATUS_MESSAGE_BYTES));
            if fits {
                lost.set_source(Arc::new(status));
            }
            lost
        }
        _ => bounded(status),
    }
}

fn describe_transport_error(error: &(dyn Error + 'static)) -> String {
    match reset_reason(error) {
        // h2's own text claims that the request was not processed.
        Some(h2::Reason::REFUSED_STREAM) => {
            "the call's stream was reset: refused stream, but a proxy may have forwarded the request".into()
        }
        Some(_) => format!("the call's stream was reset: {}", root_cause(error)),
        None => format!("connection lost: {}", root_cause(error)),
    }
}

/// Returns whether the call failed because no connection could be established.
pub(crate) fn could_not_connect(status: &Status) -> bool {
    find_cause::<ConnectError>(status).is_some()
}

/// Returns whether `source` is a failure of the connection or of the HTTP/2 stream.
///
/// Only a locally created status has a source; a status from the server has none.
pub(crate) fn is_transport_error(source: &(dyn Error + 'static)) -> bool {
    causes(source).any(|cause| {
        cause.is::<h2::Error>()
            || cause.is::<hyper::Error>()
            || cause.is::<std::io::Error>()
            || cause.is::<tonic::transport::Error>()
            || cause.is::<tower::buffer::error::Closed>()
    })
}

/// Returns the error's code if it is a stream reset, which leaves the connection intact.
fn reset_reason(source: &(dyn Error + 'static)) -> Option<h2::Reason> {
    let mut errors = causes(source).filter_map(|cause| cause.downcast_ref::<h2::Error>());
    errors.find(|error| error.is_reset())?.reason()
}

/// Returns the text of the innermost source of an error.
pub(crate) fn root_cause(error: &(dyn Error + 'static)) -> String {
    causes(error)
        .last()
        .map_or_else(String::new, ToString::to_string)
}

/// Returns the innermost source of a status that is a `T`.
pub(crate) fn find_cause<T: Error + 'static>(status: &Status) -> Option<&T> {
    let causes = causes(status.source()?);
    causes.filter_map(|cause| cause.downcast_ref()).last()
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// Returns whether `status` refuses the caller, and not only one of its requests.
pub(crate) fn is_about_credentials(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unauthenticated | Code::PermissionDenied
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_base64_details_are_dropped() {
        let mut headers = HeaderMap::new();
        headers.insert(Status::GRPC_STATUS, HeaderValue::from_static("5"));
        headers.insert(DETAILS, HeaderValue::from_static("%%%"));

        let status = failure(&headers).expect("the call failed");
        assert_eq!(status.code(), Code::NotFound);
        assert!(status.details().is_empty());
    }

    #[test]
    fn non_utf8_message_keeps_code_and_valid_text() {
        for message in [&b"gone%FF!"[..], b"gone\xff!"] {
            let mut headers = HeaderMap::new();
            headers.insert(Status::GRPC_STATUS, HeaderValue::from_static("5"));
            let message = HeaderValue::from_bytes(message).expect("HTTP allows it");
            headers.insert(Status::GRPC_MESSAGE, message);

            let status = failure(&headers).expect("the call failed");
            assert_eq!(status.code(), Code::NotFound);
            assert_eq!(status.message(), "gone\u{fffd}!");
        }
    }

    #[test]
    fn every_http2_error_maps_to_unavailable() {
        for reason in [
            h2::Reason::NO_ERROR,
            h2::Reason::CANCEL,
            h2::Reason::PROTOCOL_ERROR,
            h2::Reason::INADEQUATE_SECURITY,
            h2::Reason::ENHANCE_YOUR_CALM,
            h2::Reason::from(4711),
        ] {
            let status = Status::from_error(Box::new(h2::Error::from(reason)));
            let status = normalise(status, Deadline::none());
            assert_eq!(status.code(), Code::Unavailable, "{reason:?}");
        }
    }

    #[test]
    fn long_error_is_truncated_and_loses_source() {
        let error = std::io::Error::other("x".repeat(1 << 20));
        let status = normalise(Status::from_error(Box::new(error)), Deadline::none());
        assert_eq!(status.code(), Code::Unavailable);
        assert!(status.message().len() <= MAX_STATUS_MESSAGE_BYTES);
        assert!(status.source().is_none());
    }

    #[test]
    fn tonic_server_timeout_maps_to_deadline_exceeded() {
        assert_eq!(TimeoutExpired(()).to_string(), TIMEOUT_EXPIRED);
        let normal = |text| normalise(Status::cancelled(text), Deadline::none()).code();
        assert_eq!(normal(TIMEOUT_EXPIRED), Code::DeadlineExceeded);
        assert_eq!(normal("by the handler"), Code::Cancelled);
    }

    #[test]
    fn ok_or_missing_status_is_not_a_failure() {
        let mut headers = HeaderMap::new();
        assert!(failure(&headers).is_none());
        headers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
        assert!(failure(&headers).is_none());
    }
}
