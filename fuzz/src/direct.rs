//! The target `direct`: the parser of direct streams.

use gorums_runtime::fuzz::{DirectParser, DirectPart};

use crate::input::Input;

const PREFIX_BYTES: usize = 5;
const FIELDS_FLAG: u8 = 0x80;
const MAX_HEADER_BYTES: usize = 200;

/// The result of parsing a stream. Adjacent data is joined.
#[derive(Debug, Default, PartialEq)]
struct Parsed {
    parts: Vec<DirectPart>,
    has_failed: bool,
}

impl Parsed {
    fn push(&mut self, part: DirectPart) {
        match (self.parts.last_mut(), part) {
            (Some(DirectPart::Data(data)), DirectPart::Data(more)) => data.extend(more),
            (_, part) => self.parts.push(part),
        }
    }
}

/// Parses the bytes after a preface. The input's first byte seeds the sizes of the reads.
///
/// # Panics
///
/// If the result depends on those sizes, a message is changed or held back, or the parser buffers
/// more than its limit.
pub fn run(input: &[u8]) {
    let mut input = Input::new(input);
    let mut sizes = fastrand::Rng::with_seed(input.byte().into());
    let bytes = input.rest();

    let expected = model(bytes);
    assert_eq!(parse(bytes, || usize::MAX), expected);
    assert_eq!(parse(bytes, || 1), expected);
    assert_eq!(parse(bytes, || sizes.usize(1..20)), expected);
}

fn parse(mut bytes: &[u8], mut read_size: impl FnMut() -> usize) -> Parsed {
    let mut parser = DirectParser::new(MAX_HEADER_BYTES);
    let mut parsed = Parsed::default();

    while !bytes.is_empty() && !parsed.has_failed {
        let (read, rest) = bytes.split_at(read_size().min(bytes.len()));
        bytes = rest;

        let (parts, has_failed) = parser.push(read);
        parts.into_iter().for_each(|part| parsed.push(part));
        parsed.has_failed = has_failed;
        assert!(has_failed || parser.buffered_bytes() < PREFIX_BYTES + MAX_HEADER_BYTES);
    }
    parsed
}

/// Walks from prefix to prefix, and gives the parser only single heads and ends.
fn model(mut bytes: &[u8]) -> Parsed {
    let mut parsed = Parsed::default();

    while let Some(&[flag, len @ ..]) = bytes.first_chunk::<PREFIX_BYTES>() {
        let len = u32::from_be_bytes(len) as usize;
        let (message, rest) = bytes.split_at(bytes.len().min(PREFIX_BYTES.saturating_add(len)));
        bytes = rest;

        if flag != FIELDS_FLAG {
            parsed.push(DirectPart::Data(message.to_vec()));
            continue;
        }

        let (parts, has_failed) = DirectParser::new(MAX_HEADER_BYTES).push(message);
        assert!(has_failed || len <= MAX_HEADER_BYTES);
        if has_failed {
            parsed.has_failed = true;
            break;
        }
        for part in parts {
            check_round_trip(&part);
            parsed.push(part);
        }
    }
    parsed
}

fn check_round_trip(part: &DirectPart) {
    let DirectPart::Fields(encoded) = part else {
        panic!("a head or an end was passed on as data");
    };
    let (parts, has_failed) = DirectParser::new(usize::MAX).push(encoded);
    assert_eq!(
        (&parts[..], has_failed),
        (std::slice::from_ref(part), false)
    );
}
