//! Maps transport failures to gRPC statuses, and bounds the size of statuses.

use std::error::Error;
use std::sync::Arc;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode, utf8_percent_encode};
use tonic::metadata::MetadataMap;
use tonic::{Code, ConnectError, Status, TimeoutExpired};

use super::deadline::Deadline;
use crate::util::cut;

/// The header that carries the details of a status.
const DETAILS: HeaderName = HeaderName::from_static("grpc-status-details-bin");

/// The message with which a tonic server cancels a call that takes longer than its own `timeout`.
const TIMEOUT_EXPIRED: &str = "Timeout expired";

/// The status of a call that got no connection.
pub(crate) fn unavailable(error: Box<dyn Error + Send + Sync>) -> Status {
    let cause = root_cause(&*error);
    let is_short = cause.len() <= MAX_STATUS_MESSAGE_BYTES;
    let mut status = Status::unavailable(cut(cause, MAX_STATUS_MESSAGE_BYTES));
    if is_short {
        status.set_source(Arc::from(error));
    }
    status
}

/// Returns why a call failed, from the headers or trailers of its response. `None` if it succeeded or they have no
/// status.
pub(crate) fn failure(headers: &HeaderMap) -> Option<Status> {
    of_headers(headers).filter(|status| status.code() != Code::Ok)
}

/// Returns how a call ended, from the headers or trailers of its response, if they say so.
pub(crate) fn of_headers(headers: &HeaderMap) -> Option<Status> {
    headers.get(Status::GRPC_STATUS)?;
    if has_readable_details(headers) && unreadable_message(headers).is_none() {
        return Status::from_header_map(headers).map(bounded);
    }
    let mut headers = headers.clone();
    mend(&mut headers);
    Status::from_header_map(&headers).map(bounded)
}

/// Changes what tonic cannot read of the status in `headers`. It panics on details that are not base64, and loses the code
/// of a status whose message is not UTF-8.
pub(crate) fn mend(headers: &mut HeaderMap) {
    if !has_readable_details(headers) {
        headers.remove(DETAILS);
    }
    if let Some(message) = unreadable_message(headers) {
        let message = utf8_percent_encode(&message, NON_ALPHANUMERIC).to_string();
        // Cannot fail: it is ASCII.
        if let Ok(message) = HeaderValue::try_from(message) {
            headers.insert(Status::GRPC_MESSAGE, message);
        }
    }
}

/// Whether the details of a status are absent or readable.
fn has_readable_details(headers: &HeaderMap) -> bool {
    let Some(details) = headers.get(DETAILS) else {
        return true;
    };
    let alone = HeaderMap::from_iter([(DETAILS, details.clone())]);
    let alone = MetadataMap::from_headers(alone);
    let details = alone.get_bin(DETAILS.as_str());
    details.is_some_and(|details| details.to_bytes().is_ok())
}

/// The message of a status if it is not UTF-8, with replacements for what is not.
fn unreadable_message(headers: &HeaderMap) -> Option<String> {
    let message = percent_decode(headers.get(Status::GRPC_MESSAGE)?.as_bytes());
    let is_readable = message.clone().decode_utf8().is_ok();
    (!is_readable).then(|| message.decode_utf8_lossy().into_owned())
}

/// Returns why an HTTP response with this status and these headers is none of gRPC, by [gRPC's table][table]. `None` if it
/// is one.
///
/// [table]: https://github.com/grpc/grpc/blob/master/doc/http-grpc-status-mapping.md
pub(crate) fn of_http(status: StatusCode, headers: &HeaderMap) -> Option<Status> {
    if headers.contains_key(Status::GRPC_STATUS) {
        return None;
    }
    let code = match status {
        StatusCode::OK => {
            let kind = headers
                .get(CONTENT_TYPE)
                .map_or(&b""[..], |it| it.as_bytes());
            let what = match kind.starts_with(b"application/grpc") {
                true => return None,
                false => String::from_utf8_lossy(kind),
            };
            let text = format!("the node answered with {what:?} instead of gRPC");
            return Some(Status::unknown(cut(text, MAX_STATUS_MESSAGE_BYTES)));
        }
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

/// What became of a request that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It was not sent, because its connection had just ended.
    Unsent,
    /// The node has not processed it: it was sent after the last request that the node still answers on the connection,
    /// or refused on its own.
    Refused,
    /// The node may have processed it.
    Unknown,
}

/// HTTP/2 has not taken a request, because its connection has ended.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unsent(#[source] pub(crate) h2::Error);

/// Marker for the failure of a request that did not reach a handler.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct NeverSent(#[source] Status);

/// Marks `status` as the failure of a request that did not reach a handler.
///
/// Only the code that holds the request can know this. An error's cause proves nothing by itself: calls share the errors of
/// their connection.
pub(crate) fn never_sent(status: &Status) -> Status {
    let mut unsent = status.clone();
    if may_be_handled(status) {
        unsent.set_source(Arc::new(NeverSent(status.clone())));
    }
    unsent
}

/// Returns `true` unless `status` was marked by [`never_sent`].
pub(crate) fn may_be_handled(status: &Status) -> bool {
    !status
        .source()
        .is_some_and(|source| source.is::<NeverSent>())
}

/// Returns what became of the request that failed with `error` before the node answered.
pub(crate) fn fate(error: &(dyn Error + 'static)) -> Fate {
    for cause in causes(error) {
        if cause.is::<Unsent>() {
            return Fate::Unsent;
        }
        if let Some(error) = cause.downcast_ref::<h2::Error>() {
            let is_refused = error.is_go_away()
                || (error.is_reset() && error.reason() == Some(h2::Reason::REFUSED_STREAM));
            return match error.is_remote() && is_refused {
                true => Fate::Refused,
                false => Fate::Unknown,
            };
        }
        if let Some(error) = cause.downcast_ref::<hyper::Error>()
            && error.is_canceled()
        {
            return Fate::Unsent;
        }
    }
    Fate::Unknown
}

/// Normalises the status of a failed call:
///
/// * `DeadlineExceeded` if its deadline or the timeout of a tonic server has passed;
/// * `Unavailable` if the connection, or the call's stream on it, was lost, whatever the transport called that;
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
        return Status::deadline_exceeded("the handler takes longer than the server's timeout");
    }
    match status.source() {
        Some(_) if could_not_connect(&status) => unavailable(Box::new(status)),
        Some(source) if is_of_transport(source) => {
            let what = match resets_stream(source) {
                true => "the call's stream was reset",
                false => "connection lost",
            };
            let text = format!("{what}: {}", root_cause(source));
            let is_short = text.len() <= MAX_STATUS_MESSAGE_BYTES;
            let mut lost = Status::unavailable(cut(text, MAX_STATUS_MESSAGE_BYTES));
            if is_short {
                lost.set_source(Arc::new(status));
            }
            lost
        }
        _ => bounded(status),
    }
}

/// Whether the call failed because no connection could be made for it.
pub(crate) fn could_not_connect(status: &Status) -> bool {
    find_cause::<ConnectError>(status).is_some()
}

/// Whether the call's connection, or its stream on it, failed. Otherwise a server sent the status.
///
/// A status that a server sent has no source. One that was made at this side has the error that it was made from.
pub(crate) fn is_of_transport(source: &(dyn Error + 'static)) -> bool {
    causes(source).any(|cause| {
        cause.is::<h2::Error>()
            || cause.is::<hyper::Error>()
            || cause.is::<std::io::Error>()
            || cause.is::<tonic::transport::Error>()
            || cause.is::<tower::buffer::error::Closed>()
    })
}

/// Whether HTTP/2 reset only this call's stream.
fn resets_stream(source: &(dyn Error + 'static)) -> bool {
    let mut errors = causes(source).filter_map(|cause| cause.downcast_ref::<h2::Error>());
    errors.any(h2::Error::is_reset)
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

/// How many bytes of a status's message are kept.
pub(crate) const MAX_STATUS_MESSAGE_BYTES: usize = 4 * 1024;

/// How many bytes the details of a status may have, and likewise its metadata: as many as all headers of a plain gRPC
/// response.
pub(crate) const MAX_STATUS_DETAILS_BYTES: usize = 16 * 1024;

/// What HTTP/2 adds to the size of a header's name and value.
const ENTRY: usize = 32;

/// How many bytes of headers a status may take when it is sent. gRPC suggests 8 KiB for all headers of a response; a client
/// that gets more than it accepts resets the call, or ends the connection. The others need the rest.
const SENT: usize = 7 * 1024;

/// Cuts the message of a status, and drops its details or metadata if they are too long. Nodes choose all of these, and
/// the client keeps them: as a node's last error, in the errors of calls, and in events.
///
/// A status that is changed loses its source, which may be as large.
pub(crate) fn bounded(mut status: Status) -> Status {
    // A status prints its metadata, except for sensitive values.
    for value in status.metadata_mut().as_mut().values_mut() {
        value.set_sensitive(true);
    }
    let is_short = status.message().len() <= MAX_STATUS_MESSAGE_BYTES
        && status.details().len() <= MAX_STATUS_DETAILS_BYTES
        && metadata_size(&status) <= MAX_STATUS_DETAILS_BYTES;
    match is_short {
        true => status,
        false => cut_to(&status, MAX_STATUS_MESSAGE_BYTES, MAX_STATUS_DETAILS_BYTES),
    }
}

/// Likewise cuts a status that is about to be sent, so that all clients take it.
pub(crate) fn sendable(status: Status) -> Status {
    shortened(&status).unwrap_or(status)
}

/// What is sent in place of a status. `None` if the status itself is.
pub(crate) fn shortened(status: &Status) -> Option<Status> {
    // Percent-encoding takes three times the bytes at most, and base64 takes less.
    if 3 * size(status) + 3 * ENTRY <= SENT || encoded_len(status) <= SENT {
        return None;
    }
    let mut most = MAX_STATUS_MESSAGE_BYTES;
    loop {
        let shorter = cut_to(status, most, most);
        if encoded_len(&shorter) <= SENT {
            return Some(shorter);
        }
        most /= 2;
    }
}

/// The size of the headers that say the status.
fn encoded_len(status: &Status) -> usize {
    let mut headers = HeaderMap::new();
    // Fails only at metadata that no header can carry, which is not sent.
    let _ = status.add_header(&mut headers);
    headers_size(&headers)
}

/// Cuts the message to `message` bytes, and drops details or metadata of more than `rest` bytes.
fn cut_to(status: &Status, message: usize, rest: usize) -> Status {
    let (details, metadata) = (status.details().len(), metadata_size(status));
    let mut text = status.message().to_string();
    if details > rest {
        text += &format!(" [{details} bytes of details dropped]");
    }
    if metadata > rest {
        text += &format!(" [{metadata} bytes of metadata dropped]");
    }
    let kept_details = match details <= rest {
        true => Bytes::copy_from_slice(status.details()),
        false => Bytes::new(),
    };
    let kept_metadata = match metadata <= rest {
        true => status.metadata().clone(),
        false => MetadataMap::new(),
    };
    Status::with_details_and_metadata(
        status.code(),
        cut(text, message),
        kept_details,
        kept_metadata,
    )
}

/// Checks that the headers of a request to `path` are not larger than `most`. Servers refuse larger ones, or end the
/// connection.
pub(crate) fn check_headers(path: &str, headers: &HeaderMap, most: usize) -> Result<(), Status> {
    /// What the connection adds. The values that depend on the node are left out: if the request is too large by these, the
    /// server says so.
    const ADDED: usize = 5 * ENTRY + ":methodPOST:schemehttp:path:authorityuser-agent".len();
    let size = ADDED + path.len() + headers_size(headers);
    match size > most {
        true => Err(Status::resource_exhausted(format!(
            "the request has too much metadata: its headers have {size} bytes, more than the client's max_header_size of {most}; send less, or raise that option if the servers accept more"
        ))),
        false => Ok(()),
    }
}

/// The bytes that a status keeps in memory, without its source.
pub(crate) fn size(status: &Status) -> usize {
    status.message().len() + status.details().len() + metadata_size(status)
}

fn metadata_size(status: &Status) -> usize {
    headers_size(status.metadata().as_ref())
}

fn headers_size(headers: &HeaderMap) -> usize {
    let entries = headers.iter();
    entries
        .map(|(name, value)| name.as_str().len() + value.len() + ENTRY)
        .sum()
}

#[cfg(test)]
mod tests {
    use tonic::metadata::MetadataValue;

    use super::*;

    #[test]
    fn details_that_are_not_base64_are_left_out_of_a_status() {
        let mut headers = HeaderMap::new();
        headers.insert(Status::GRPC_STATUS, HeaderValue::from_static("5"));
        headers.insert(DETAILS, HeaderValue::from_static("%%%"));
        let status = failure(&headers).expect("the call failed");
        assert_eq!(status.code(), Code::NotFound);
        assert!(status.details().is_empty());
    }

    #[test]
    fn a_status_whose_message_is_not_utf8_keeps_its_code_and_what_can_be_read() {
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
    fn errors_of_http2_are_unavailable_whatever_their_reason() {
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
    fn a_long_text_of_an_error_is_cut_and_its_source_dropped() {
        let error = std::io::Error::other("x".repeat(1 << 20));
        let status = normalise(Status::from_error(Box::new(error)), Deadline::none());
        assert_eq!(status.code(), Code::Unavailable);
        assert!(status.message().len() <= MAX_STATUS_MESSAGE_BYTES);
        assert!(status.source().is_none());
    }

    #[test]
    fn what_tonic_says_of_its_own_timeout_is_what_is_known_of_it() {
        assert_eq!(TimeoutExpired(()).to_string(), TIMEOUT_EXPIRED);
        let normal = |text| normalise(Status::cancelled(text), Deadline::none()).code();
        assert_eq!(normal(TIMEOUT_EXPIRED), Code::DeadlineExceeded);
        assert_eq!(normal("by the handler"), Code::Cancelled);
    }

    #[test]
    fn a_call_that_ended_well_or_has_not_ended_did_not_fail() {
        let mut headers = HeaderMap::new();
        assert!(failure(&headers).is_none());
        headers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
        assert!(failure(&headers).is_none());
    }

    #[test]
    fn a_status_within_the_bounds_stays_as_it_is() {
        let details = Bytes::from(vec![7; MAX_STATUS_DETAILS_BYTES]);
        let status =
            Status::with_details(Code::Aborted, "x".repeat(MAX_STATUS_MESSAGE_BYTES), details);
        let kept = bounded(status);
        assert_eq!(kept.message().len(), MAX_STATUS_MESSAGE_BYTES);
        assert_eq!(kept.details().len(), MAX_STATUS_DETAILS_BYTES);
    }

    #[test]
    fn of_a_status_beyond_the_bounds_the_code_and_what_fits_is_kept() {
        let details = Bytes::from(vec![7; MAX_STATUS_DETAILS_BYTES + 1]);
        let mut status = Status::with_details(Code::Aborted, "x".repeat(1 << 20), details);
        let key = "key".parse::<tonic::metadata::MetadataKey<_>>();
        let value = MetadataValue::try_from("y".repeat(MAX_STATUS_DETAILS_BYTES)).expect("ASCII");
        status.metadata_mut().insert(key.expect("a key"), value);
        let kept = bounded(status);
        assert_eq!(kept.code(), Code::Aborted);
        assert!(kept.message().len() <= MAX_STATUS_MESSAGE_BYTES);
        assert!(kept.message().starts_with("xxx"), "{}", kept.message());
        let end = "[16385 bytes of details dropped] [16419 bytes of metadata dropped]";
        assert!(kept.message().ends_with(end), "{}", kept.message());
        assert!(kept.details().is_empty());
        assert!(kept.metadata().is_empty());
        assert!(size(&kept) <= MAX_STATUS_MESSAGE_BYTES);
    }

    #[test]
    fn a_status_is_sent_as_it_is_if_its_headers_are_short() {
        for text in ["x".repeat(SENT - 200), "é".repeat(SENT / 6 - 50)] {
            assert!(shortened(&Status::aborted(text)).is_none());
        }
    }

    #[test]
    fn a_status_is_cut_by_the_size_of_its_headers() {
        for text in ["x".repeat(SENT), "é".repeat(SENT / 6), "%".repeat(1 << 20)] {
            let details = Bytes::from(vec![7; 2000]);
            let sent = sendable(Status::with_details(Code::Aborted, text, details));
            assert!(encoded_len(&sent) <= SENT);
            assert_eq!(sent.code(), Code::Aborted);
            assert!(sent.message().contains(" bytes cut] "), "{sent}");
        }
    }
}
