//! Parsing and formatting of the W3C `traceparent` and `tracestate` headers.

use std::str::FromStr;

use opentelemetry::trace::{SpanContext, SpanId, TraceFlags, TraceId, TraceState};
use tonic::metadata::MetadataMap;

pub(super) const TRACEPARENT: &str = "traceparent";
pub(super) const TRACESTATE: &str = "tracestate";

// The lengths of the fields of a `traceparent`.
const VERSION_DIGITS: usize = 2;
const TRACE_ID_DIGITS: usize = 32;
const SPAN_ID_DIGITS: usize = 16;
const FLAGS_DIGITS: usize = 2;

/// The version that the specification forbids.
const INVALID_VERSION: &str = "ff";

/// The length of a version 00 `traceparent`.
const VERSION_00_BYTES: usize = 55;

/// The maximum accepted length of a later version, which may append fields.
const MAX_TRACEPARENT_BYTES: usize = 256;

/// The length of `tracestate` that the specification asks implementations to propagate.
const MAX_TRACESTATE_BYTES: usize = 512;

/// Formats `span` as a `traceparent` value.
pub(super) fn format(span: &SpanContext) -> String {
    let trace_id = span.trace_id();
    let span_id = span.span_id();
    let flags = (span.trace_flags() & TraceFlags::SAMPLED).to_u8();
    format!("00-{trace_id}-{span_id}-{flags:02x}")
}

/// Extracts the remote span context. Returns `None` if it is missing or malformed.
pub(super) fn read(metadata: &MetadataMap) -> Option<SpanContext> {
    let mut parents = metadata.get_all(TRACEPARENT).iter();
    let parent = parents.next()?.to_str().ok()?;

    // A repeated `traceparent` is invalid.
    match parents.next() {
        None => parse(parent, read_state(metadata).unwrap_or_default()),
        Some(_) => None,
    }
}

fn parse(text: &str, state: TraceState) -> Option<SpanContext> {
    if text.len() > MAX_TRACEPARENT_BYTES {
        return None;
    }
    let (fields, rest) = text.split_at_checked(VERSION_00_BYTES)?;
    let mut fields = fields.split('-');

    let version = hex(fields.next()?, VERSION_DIGITS)?;
    let has_valid_suffix = rest.is_empty() || (version != "00" && rest.starts_with('-'));
    if version == INVALID_VERSION || !has_valid_suffix {
        return None;
    }

    let trace_id = TraceId::from_hex(hex(fields.next()?, TRACE_ID_DIGITS)?).ok()?;
    let span_id = SpanId::from_hex(hex(fields.next()?, SPAN_ID_DIGITS)?).ok()?;
    let flags = u8::from_str_radix(hex(fields.next()?, FLAGS_DIGITS)?, 16).ok()?;
    if fields.next().is_some() {
        return None;
    }

    let flags = TraceFlags::new(flags) & TraceFlags::SAMPLED;
    let is_remote = true;
    let span = SpanContext::new(trace_id, span_id, flags, is_remote, state);
    span.is_valid().then_some(span)
}

/// Returns `field` if it consists of exactly `digits` lowercase hex digits.
fn hex(field: &str, digits: usize) -> Option<&str> {
    let is_valid = field.len() == digits
        && field
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    is_valid.then_some(field)
}

/// Parses `tracestate`, which may be split over several entries.
fn read_state(metadata: &MetadataMap) -> Option<TraceState> {
    let mut state = String::new();
    for part in metadata.get_all(TRACESTATE) {
        let part = part.to_str().ok()?;
        if state.len() + part.len() >= MAX_TRACESTATE_BYTES {
            return None;
        }

        if !state.is_empty() {
            state.push(',');
        }
        state.push_str(part);
    }

    TraceState::from_str(&state).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    fn metadata(entries: &[(&'static str, &str)]) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        for (key, value) in entries {
            metadata.append(*key, value.parse().expect("it is ASCII"));
        }
        metadata
    }

    fn parent(value: &str) -> Option<String> {
        read(&metadata(&[(TRACEPARENT, value)])).map(|span| format(&span))
    }

    #[test]
    fn traceparent_round_trips() {
        let unsampled = PARENT.replace("-01", "-00");
        for value in [PARENT, &unsampled] {
            assert_eq!(parent(value).as_deref(), Some(value));
        }

        let state = metadata(&[
            (TRACEPARENT, PARENT),
            (TRACESTATE, "a=1"),
            (TRACESTATE, "b=2"),
        ]);
        let span = read(&state).expect("it is well-formed");
        assert!(span.is_remote() && span.is_sampled());
        assert_eq!(span.trace_state().header(), "a=1,b=2");
    }

    #[test]
    fn fields_of_later_versions_are_ignored() {
        let later = PARENT.replacen("00", "01", 1);
        assert_eq!(parent(&later).as_deref(), Some(PARENT));
        assert_eq!(parent(&format!("{later}-more")).as_deref(), Some(PARENT));
        assert_eq!(
            parent(&PARENT.replace("-01", "-ff")).as_deref(),
            Some(PARENT)
        );
    }

    #[test]
    fn malformed_or_oversized_traceparent_is_ignored() {
        let long = format!(
            "{}-{}",
            PARENT.replacen("00", "01", 1),
            "x".repeat(MAX_TRACEPARENT_BYTES)
        );
        for value in [
            "",
            "00",
            &PARENT[1..],
            &format!("{PARENT}0"),
            &format!("{PARENT}-more"),
            &PARENT.to_uppercase(),
            &PARENT.replacen("00", "ff", 1),
            &PARENT.replace('-', "_"),
            &PARENT.replace("0af7651916cd43dd8448eb211c80319c", &"0".repeat(32)),
            &PARENT.replace("b7ad6b7169203331", &"0".repeat(16)),
            &PARENT.replace("b7ad6b7169203331", "b7ad6b716920333-"),
            &long,
        ] {
            assert_eq!(parent(value), None, "{value}");
        }
        assert!(read(&metadata(&[(TRACEPARENT, PARENT), (TRACEPARENT, PARENT)])).is_none());
    }

    #[test]
    fn invalid_tracestate_does_not_discard_traceparent() {
        let long = format!("a={}", "x".repeat(MAX_TRACESTATE_BYTES));
        for state in ["no pair", &long] {
            let span = read(&metadata(&[(TRACEPARENT, PARENT), (TRACESTATE, state)]));
            let span = span.expect("the parent is well-formed");
            assert_eq!(span.trace_state().header(), "");
        }
    }
}
