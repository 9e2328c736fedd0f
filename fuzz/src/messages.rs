//! Fuzzes the decoder of node stream messages.

use bytes::Bytes;
use gorums_runtime::fuzz::{Deframing, Event, Message};
use prost::Message as _;
use tonic::Code;

use crate::envelope::{Envelope, MetadataEntry};
use crate::input::Input;
use crate::panics;

/// The maximum number of metadata entries in a message.
const MAX_ENTRIES: usize = 256;
/// The maximum total size of the metadata entries.
const MAX_METADATA_BYTES: usize = 64 * 1024;
/// The maximum number of status details that are retained.
const MAX_DETAILS: usize = 256;
/// The memory that the deframer may reserve ahead of the bytes it has received.
const MAX_PREALLOCATED_BYTES: usize = 2 * 1024 * 1024;

/// The first byte selects the maximum message size, and the next four select the chunk sizes for
/// the rest.
pub fn run(data: &[u8]) {
    panics::assert_no_unexpected(|_, _| false, || check(data));
}

fn check(data: &[u8]) {
    let mut input = Input::new(data);
    let max = [0, 16, 64, 1500, 4 * 1024 * 1024][input.below(5)];
    let cuts = [(); 4].map(|()| usize::from(input.byte()).max(1));
    let bytes = input.rest();
    let whole = outcome(max, [bytes]);
    assert_eq!(
        whole,
        outcome(max, bytes.chunks(1)),
        "fed one byte at a time"
    );
    assert_eq!(whole, outcome(max, split(bytes, cuts)), "cut by {cuts:?}");
    check_decoded(bytes);
}

fn split(mut bytes: &[u8], cuts: [usize; 4]) -> impl Iterator<Item = &[u8]> {
    let mut cuts = cuts.into_iter().cycle();
    std::iter::from_fn(move || {
        let (chunk, rest) = bytes.split_at(cuts.next()?.min(bytes.len()));
        bytes = rest;
        (!chunk.is_empty()).then_some(chunk)
    })
}

/// Feeds the chunks to a deframer and returns its events and final state.
fn outcome<'a>(
    max: usize,
    chunks: impl IntoIterator<Item = &'a [u8]>,
) -> (Vec<Event>, Result<bool, Code>) {
    let mut deframing = Deframing::new(max);
    let mut events = Vec::new();
    let mut received = 0;
    for chunk in chunks {
        deframing.push(Bytes::copy_from_slice(chunk));
        received += chunk.len();
        loop {
            let next = deframing.next();
            let memory = deframing.memory();
            assert!(
                memory <= 2 * received + MAX_PREALLOCATED_BYTES,
                "{memory} bytes in use after receiving {received}"
            );
            match next {
                Ok(Some(event)) => events.push(event),
                Ok(None) => break,
                Err(status) => return (events, Err(status.code())),
            }
        }
    }
    (events, Ok(deframing.is_between_messages()))
}

/// Compares our decoder with prost's.
fn check_decoded(bytes: &[u8]) {
    let ours = Message::decode(&Bytes::copy_from_slice(bytes));
    if let Some(message) = &ours {
        check_encoded(message);
    }
    let theirs = match Envelope::decode(bytes) {
        Ok(message) => message,
        // Our decoder measures the nesting depth from the unknown field, so its limit differs.
        Err(error) if error.to_string().contains("recursion limit") => return,
        Err(error) => {
            // Details and entries beyond the limits are ignored.
            let kept = ours.is_none_or(|message| message.has_excess);
            assert!(
                kept || bytes.len() > MAX_DETAILS,
                "only we decode it: {error}"
            );
            return;
        }
    };
    let mut kept_bytes = 0;
    let kept = theirs.entries.iter().take(MAX_ENTRIES).take_while(|it| {
        kept_bytes += it.len();
        kept_bytes <= MAX_METADATA_BYTES
    });
    let entries: Result<Vec<_>, _> = kept
        .map(|entry| MetadataEntry::decode(&entry[..]).map(MetadataEntry::into_valid))
        .collect();
    let Some(ours) = ours else {
        assert!(entries.is_err(), "only prost decodes it: {theirs:?}");
        return;
    };
    let entries = entries.expect("our decoder accepted a malformed entry");
    assert_eq!(
        (ours.number, &ours.method, &ours.payload),
        (theirs.number, &theirs.method, &theirs.payload)
    );
    assert_eq!(ours.has_excess, entries.len() < theirs.entries.len());
    let has_invalid_value = !ours.has_excess && entries.contains(&None);
    assert_eq!(ours.has_invalid_value, has_invalid_value);
    assert_eq!(ours.entries, Vec::from_iter(entries.into_iter().flatten()));
    let failure = theirs.status.filter(|status| status.code != 0);
    if let Some(failure) = failure.filter(|_| !ours.has_excess) {
        let (code, message) = ours.failure.expect("it failed");
        assert_eq!(code, Code::from_i32(failure.code));
        let text = String::from_utf8_lossy(&failure.message);
        if text.len() < 1024 && failure.details.is_empty() {
            assert_eq!(message, text);
        }
    } else if has_invalid_value {
        let (code, _) = ours.failure.expect("an invalid value fails a reply");
        assert_eq!(code, Code::Internal);
    } else {
        assert_eq!(ours.failure, None);
    }
}

/// Checks that a message round-trips.
fn check_encoded(message: &Message) {
    let mut expected = message.clone();
    if message.has_excess {
        return;
    }
    expected.entries.truncate(1);
    expected.has_invalid_value = false;
    expected.payload.clear();
    let frame = expected.encode().expect("it is small");
    let (events, end) = outcome(usize::MAX, [&frame[..]]);
    assert_eq!((events, end), (vec![Event::Message(expected)], Ok(true)));
}
