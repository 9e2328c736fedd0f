//! Bounds the size of statuses and of a request's headers.

use bytes::Bytes;
use http::HeaderMap;
use tonic::Status;
use tonic::metadata::MetadataMap;

use crate::util::truncate;

/// The length to which a status message is truncated.
pub(super) const MAX_STATUS_MESSAGE_BYTES: usize = 4 * 1024;

/// The limit on a status's details, and separately on its metadata. It equals the default header
/// limit of a plain gRPC response.
const MAX_STATUS_DETAILS_BYTES: usize = 16 * 1024;

/// The overhead per header that HTTP/2 counts towards the size of a header list.
const HEADER_OVERHEAD_BYTES: usize = 32;

/// The limit on the headers of an outgoing status. gRPC suggests 8 KiB for all response headers,
/// and a client that receives too much resets the stream or closes the connection.
const MAX_SENT_STATUS_BYTES: usize = 7 * 1024;

/// The number of headers that a status has besides its metadata: code, message and details.
const STATUS_HEADERS: usize = 3;

/// Percent-encoding at most triples the size of a message, and base64 adds less to the details.
const MAX_ENCODING_FACTOR: usize = 3;

/// Truncates a received status's message, and drops oversized details or metadata. The peer
/// controls all three, and the client retains them in errors and events.
///
/// A truncated status loses its source, which may be equally large.
pub(crate) fn bounded(mut status: Status) -> Status {
    // A status prints its metadata, except for sensitive values.
    for value in status.metadata_mut().as_mut().values_mut() {
        value.set_sensitive(true);
    }

    let fits = status.message().len() <= MAX_STATUS_MESSAGE_BYTES
        && status.details().len() <= MAX_STATUS_DETAILS_BYTES
        && metadata_size(&status) <= MAX_STATUS_DETAILS_BYTES;
    if fits {
        status
    } else {
        truncate_to(&status, MAX_STATUS_MESSAGE_BYTES, MAX_STATUS_DETAILS_BYTES)
    }
}

/// Returns a truncated copy of `status` if it is too large to send.
pub(crate) fn shortened(status: &Status) -> Option<Status> {
    // The estimate saves encoding a small status.
    let estimate = MAX_ENCODING_FACTOR * size(status) + STATUS_HEADERS * HEADER_OVERHEAD_BYTES;
    if estimate <= MAX_SENT_STATUS_BYTES || encoded_len(status) <= MAX_SENT_STATUS_BYTES {
        return None;
    }

    let mut max_bytes = MAX_STATUS_MESSAGE_BYTES;
    loop {
        let shorter = truncate_to(status, max_bytes, max_bytes);
        if encoded_len(&shorter) <= MAX_SENT_STATUS_BYTES {
            return Some(shorter);
        }
        max_bytes /= 2;
    }
}

/// Returns the size of `status` when encoded as headers.
fn encoded_len(status: &Status) -> usize {
    let mut headers = HeaderMap::new();
    // Fails only on metadata that is invalid as a header, which is not sent either.
    let _ = status.add_header(&mut headers);
    headers_size(&headers)
}

/// Truncates the message to `max_message_bytes`. Drops the details, and likewise the metadata, if
/// they exceed `max_details_bytes`.
fn truncate_to(status: &Status, max_message_bytes: usize, max_details_bytes: usize) -> Status {
    let mut message = status.message().to_string();

    let details_bytes = status.details().len();
    let details = if details_bytes <= max_details_bytes {
        Bytes::copy_from_slice(status.details())
    } else {
        message += &format!(" [{details_bytes} bytes of details dropped]");
        Bytes::new()
    };

    let metadata_bytes = metadata_size(status);
    let metadata = if metadata_bytes <= max_details_bytes {
        status.metadata().clone()
    } else {
        message += &format!(" [{metadata_bytes} bytes of metadata dropped]");
        MetadataMap::new()
    };

    let message = truncate(message, max_message_bytes);
    Status::with_details_and_metadata(status.code(), message, details, metadata)
}

/// Checks a request's headers against `max_bytes`. Servers reject oversized headers or close the
/// connection.
pub(crate) fn check_headers(
    path: &str,
    headers: &HeaderMap,
    max_bytes: usize,
) -> Result<(), Status> {
    /// The five headers that the channel adds, without node-specific values. If those exceed the
    /// limit, the server reports it.
    const IMPLICIT_HEADER_BYTES: usize =
        5 * HEADER_OVERHEAD_BYTES + ":methodPOST:schemehttp:path:authorityuser-agent".len();

    let size = IMPLICIT_HEADER_BYTES + path.len() + headers_size(headers);
    if size > max_bytes {
        Err(Status::resource_exhausted(format!(
            "the request has too much metadata: its headers have {size} bytes, more than the client's max_header_size of {max_bytes}; send less, or raise that option if the servers accept more"
        )))
    } else {
        Ok(())
    }
}

/// Returns the heap size of a status, without its source.
pub(crate) fn size(status: &Status) -> usize {
    status.message().len() + status.details().len() + metadata_size(status)
}

fn metadata_size(status: &Status) -> usize {
    headers_size(status.metadata().as_ref())
}

/// Returns the size of `headers`, as HTTP/2 counts it.
pub(crate) fn headers_size(headers: &HeaderMap) -> usize {
    headers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len() + HEADER_OVERHEAD_BYTES)
        .sum()
}

#[cfg(test)]
mod tests {
    use tonic::Code;
    use tonic::metadata::MetadataValue;

    use super::*;

    #[test]
    fn status_within_limits_is_unchanged() {
        let details = Bytes::from(vec![7; MAX_STATUS_DETAILS_BYTES]);
        let status =
            Status::with_details(Code::Aborted, "x".repeat(MAX_STATUS_MESSAGE_BYTES), details);

        let kept = bounded(status);
        assert_eq!(kept.message().len(), MAX_STATUS_MESSAGE_BYTES);
        assert_eq!(kept.details().len(), MAX_STATUS_DETAILS_BYTES);
    }

    #[test]
    fn oversized_status_is_truncated_and_keeps_code() {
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
    fn small_status_is_sent_unchanged() {
        for text in [
            "x".repeat(MAX_SENT_STATUS_BYTES - 200),
            "é".repeat(MAX_SENT_STATUS_BYTES / 6 - 50),
        ] {
            assert!(shortened(&Status::aborted(text)).is_none());
        }
    }

    #[test]
    fn outgoing_status_is_truncated_by_encoded_size() {
        for text in [
            "x".repeat(MAX_SENT_STATUS_BYTES),
            "é".repeat(MAX_SENT_STATUS_BYTES / 6),
            "%".repeat(1 << 20),
        ] {
            let details = Bytes::from(vec![7; 2000]);
            let status = Status::with_details(Code::Aborted, text, details);
            let sent = shortened(&status).unwrap_or(status);
            assert!(encoded_len(&sent) <= MAX_SENT_STATUS_BYTES);
            assert_eq!(sent.code(), Code::Aborted);
            assert!(sent.message().contains(" bytes cut] "), "{sent}");
        }
    }
}
