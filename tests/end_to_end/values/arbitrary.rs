//! Arbitrary statuses and metadata arrive as they do with tonic, or meet a documented limit.

use fastrand::Rng;
use gorums_runtime::Transport;
use prost::Message;
use tests::sample;
use tonic::codegen::http::{HeaderMap, HeaderValue};
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

use super::paths::{Path, PathKind, Tonic};

const SEEDS: u64 = 120;

const KEYS: [&str; 6] = ["tenant", "authorization", "cookie", "x_1.y", "0", "key-bin"];

/// The headers of another HTTP request, which a gateway may forward. They need not arrive, as
/// `CallOptions::with_metadata` says, but must not affect the other values.
const FORWARDED: [(&str, &str); 9] = [
    ("connection", "keep-alive"),
    ("connection", "tenant"),
    ("content-length", "1234"),
    ("content-type", "text/html"),
    ("keep-alive", "timeout=5"),
    ("proxy-connection", "close"),
    ("te", "gzip"),
    ("transfer-encoding", "chunked"),
    ("upgrade", "h2c"),
];

/// A size that exceeds the limit on a status in `docs/wire.md`, but not that of tonic.
const OVERSIZED_BYTES: usize = 8 * 1024;

/// A message with the fields of `google.rpc.Status`. A user's message may have the same numbers.
#[derive(Message)]
struct Details {
    #[prost(int32, tag = "1")]
    number: i32,
    #[prost(string, tag = "2")]
    text: String,
    #[prost(bytes, repeated, tag = "3")]
    items: Vec<Vec<u8>>,
}

fn bytes(rng: &mut Rng) -> Vec<u8> {
    let mut bytes = vec![0; rng.usize(..40)];
    rng.fill(&mut bytes);
    bytes
}

fn text(rng: &mut Rng) -> String {
    let pieces = [
        "a", "Bjørn", "日本", "a b", "a\tb", "%", "%41", ",", "=", "\"",
    ];
    (0..rng.usize(..4))
        .filter_map(|_| rng.choice(pieces))
        .collect()
}

fn metadata(rng: &mut Rng) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    for _ in 0..rng.usize(..6) {
        let key = rng.choice(KEYS).expect("a key");
        if key.ends_with("-bin") {
            metadata.append_bin(key, MetadataValue::from_bytes(&bytes(rng)));
            continue;
        }

        let value = match rng.u8(..16) {
            0 => b"Bj\xf8rn".to_vec(),
            _ => text(rng).into_bytes(),
        };
        let value = HeaderValue::from_bytes(&value).expect("a valid header");
        metadata.as_mut().append(key, value);
    }
    metadata
}

fn status(rng: &mut Rng) -> Status {
    let code = rng.i32(0..=16);
    let message = text(rng) + rng.choice(["", " ", "\r\n", "\0"]).expect("an end");

    let conventional = Details {
        number: code,
        text: message.clone(),
        items: vec![bytes(rng); rng.usize(..3)],
    };
    let details = match rng.u8(..7) {
        0 => Vec::new(),
        1 => bytes(rng),
        2 => br#"{"leader": 3}"#.to_vec(),
        3 => vec![0; OVERSIZED_BYTES],
        4 => conventional.encode_to_vec(),
        5 => Details {
            number: rng.i32(..),
            ..conventional
        }
        .encode_to_vec(),
        _ => Details {
            items: vec![Vec::new(); 300],
            ..conventional
        }
        .encode_to_vec(),
    };
    Status::with_details_and_metadata(code.into(), message, details.into(), metadata(rng))
}

fn forward(metadata: &mut MetadataMap, rng: &mut Rng) {
    for (key, value) in FORWARDED {
        if rng.u8(..8) == 0 {
            metadata.append(key, MetadataValue::from_static(value));
        }
    }
}

/// Returns the values of the [`KEYS`], in order.
fn entries(metadata: &MetadataMap) -> Vec<(&'static str, &[u8])> {
    let headers: &HeaderMap = metadata.as_ref();
    let entries_of = |key| {
        let values = headers.get_all(key).into_iter();
        values.map(move |value| (key, value.as_bytes()))
    };
    KEYS.into_iter().flat_map(entries_of).collect()
}

/// Returns `false` for a value that meets the limit of node streams to UTF-8.
fn can_carry(transport: Transport, value: &[u8]) -> bool {
    transport == Transport::Grpc || str::from_utf8(value).is_ok()
}

fn check_status(arrived: &Status, expected: &Status, transport: Transport, case: &str) {
    assert_eq!(arrived.code(), expected.code(), "{case}");

    if expected.details().len() == OVERSIZED_BYTES {
        let note = format!(" [{OVERSIZED_BYTES} bytes of details dropped]");
        let message = arrived.message().strip_suffix(&note);
        assert_eq!(message, Some(expected.message()), "{case}");
        assert!(arrived.details().is_empty(), "{case}");
    } else {
        assert_eq!(arrived.message(), expected.message(), "{case}");
        assert_eq!(arrived.details(), expected.details(), "{case}");
    }

    let mut carried = entries(expected.metadata());
    carried.retain(|(_, value)| can_carry(transport, value));
    assert_eq!(entries(arrived.metadata()), carried, "{case}");
}

async fn check(seed: u64, kind: PathKind, path: &Path, tonic: &Tonic) {
    let rng = &mut Rng::with_seed(seed);
    let mut metadata = metadata(rng);
    let tenant = HeaderValue::from_bytes(text(rng).as_bytes()).expect("a valid header");
    metadata.as_mut().append("tenant", tenant);
    let mut status = status(rng);
    let has_code_ok = status.code() == Code::Ok;

    let expected = tonic.exchange(&metadata, &status).await;
    let expected_metadata = expected.metadata.expect("tonic's handler ran");
    let expected_entries = entries(&expected_metadata);
    let expected_status = expected.status.expect("tonic's call failed");

    forward(&mut metadata, rng);
    forward(status.metadata_mut(), rng);

    let transport = kind.transport();
    let is_streamed = rng.bool();
    let arrived = if is_streamed {
        path.exchange_streamed(&metadata, &status).await
    } else if transport == Transport::Grpc && rng.bool() {
        path.exchange_by_tonic(&metadata, &status).await
    } else {
        path.exchange(&metadata, &status).await
    };
    let case = &format!("seed {seed}, {kind:?}, streamed: {is_streamed}: {arrived:?}");

    let mut values = expected_entries.iter();
    if !values.all(|(_, value)| can_carry(transport, value)) {
        let refusal = arrived.status.expect(case);
        assert!(refusal.message().contains("is not UTF-8"), "{case}");
        assert!(arrived.metadata.is_none(), "{case}");
        return;
    }

    let arrived_metadata = arrived.metadata.expect(case);
    assert_eq!(entries(&arrived_metadata), expected_entries, "{case}");

    match arrived.status {
        // The code `Ok` is the normal end of a stream.
        end if has_code_ok && is_streamed => assert!(end.is_none(), "{case}"),
        end if has_code_ok => assert_eq!(end.expect(case).code(), expected_status.code(), "{case}"),
        end => check_status(&end.expect(case), &expected_status, transport, case),
    }
}

#[tokio::test(start_paused = true)]
async fn values_arrive_as_with_tonic_on_every_path() {
    let mut defaults = MetadataMap::new();
    for (key, value) in FORWARDED.into_iter().chain([("tenant", "default")]) {
        defaults.append(key, MetadataValue::from_static(value));
    }

    let tonic = Tonic::start();
    for kind in PathKind::ALL {
        let path = Path::start(kind, defaults.clone()).await;
        for seed in sample(0..SEEDS, 5) {
            check(seed, kind, &path, &tonic).await;
        }
    }
}
