//! Bounds the size of statuses, where they are sent and where they arrive.

use bytes::Bytes;
use http::HeaderMap;
use tonic::Status;
use tonic::metadata::MetadataMap;

use crate::support::cut;

/// How many bytes of a status's message are kept.
pub(crate) const MESSAGE: usize = 4 * 1024;

/// How many bytes the details of a status may have, and likewise its metadata: as many as all headers of a plain gRPC
/// response.
pub(crate) const DETAILS: usize = 16 * 1024;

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
    let is_short = status.message().len() <= MESSAGE
        && status.details().len() <= DETAILS
        && metadata_size(&status) <= DETAILS;
    match is_short {
        true => status,
        false => cut_to(&status, MESSAGE, DETAILS),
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
    let mut most = MESSAGE;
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
    use tonic::Code;
    use tonic::metadata::MetadataValue;

    use super::*;

    #[test]
    fn a_status_within_the_bounds_stays_as_it_is() {
        let details = Bytes::from(vec![7; DETAILS]);
        let status = Status::with_details(Code::Aborted, "x".repeat(MESSAGE), details);
        let kept = bounded(status);
        assert_eq!(kept.message().len(), MESSAGE);
        assert_eq!(kept.details().len(), DETAILS);
    }

    #[test]
    fn of_a_status_beyond_the_bounds_the_code_and_what_fits_is_kept() {
        let details = Bytes::from(vec![7; DETAILS + 1]);
        let mut status = Status::with_details(Code::Aborted, "x".repeat(1 << 20), details);
        let key = "key".parse::<tonic::metadata::MetadataKey<_>>();
        let value = MetadataValue::try_from("y".repeat(DETAILS)).expect("ASCII");
        status.metadata_mut().insert(key.expect("a key"), value);
        let kept = bounded(status);
        assert_eq!(kept.code(), Code::Aborted);
        assert!(kept.message().len() <= MESSAGE);
        assert!(kept.message().starts_with("xxx"), "{}", kept.message());
        let end = "[16385 bytes of details dropped] [16419 bytes of metadata dropped]";
        assert!(kept.message().ends_with(end), "{}", kept.message());
        assert!(kept.details().is_empty());
        assert!(kept.metadata().is_empty());
        assert!(size(&kept) <= MESSAGE);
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
