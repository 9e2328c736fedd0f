//! The headers that describe one HTTP connection or body, and so cannot be passed on as metadata.

use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderMap, HeaderName};

/// HTTP/2 treats a message as malformed if it has a wrong `content-length`, or any of the others
/// (RFC 9113, sections 8.1.1 and 8.2.2).
static TRANSPORT_HEADERS: [HeaderName; 6] = [
    CONTENT_LENGTH,
    CONNECTION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    TRANSFER_ENCODING,
    UPGRADE,
];

/// Prepares a user's `metadata`, which may stem from another request, for use as HTTP/2 headers.
pub(crate) fn remove_transport_headers(metadata: &mut HeaderMap) {
    for name in &TRANSPORT_HEADERS {
        metadata.remove(name);
    }
}
