//! Tables of the frames that enter a [`Filter`], and of the frames that leave it.

use Frame::{Ack, Continuation, Data, GoAway, Headers, Ignored, Ping, Probe, Settings, Update};
use Step::{Flush, FromH2, FromPeer};

use super::*;
use crate::util::{Purpose, Reservation};

const KIB: u32 = 1024;
const MIB: u32 = 1024 * KIB;

/// The size of every window at the start of a connection.
const FIRST: u32 = 65_535;

/// The window that h2 is configured with.
const HUGE: u32 = 1024 * MIB;

/// The window of a stream that the server announces instead.
const ANNOUNCED: u32 = 20 * MIB;

const BUDGET: u32 = 1024 * MIB;

const TAG: u32 = TAG_BYTES as u32;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Frame {
    /// The stream and the size.
    Data(u32, u32),
    /// The stream and the size, and whether the header block ends here.
    Headers(u32, u32, bool),
    /// The stream and the size. It ends the header block.
    Continuation(u32, u32),
    /// WINDOW_UPDATE, with the stream and the increment. Stream 0 stands for the connection.
    Update(u32, u32),
    /// SETTINGS with the initial window of the streams.
    Settings(u32),
    /// SETTINGS without parameters.
    Probe,
    /// The acknowledgement of SETTINGS.
    Ack,
    Ping,
    /// The last stream.
    GoAway(u32),
    /// An empty frame of an unassigned type.
    Ignored,
}

/// An event, with the frames that the filter passes on for it.
#[derive(Clone, Copy, Debug)]
enum Step<'a> {
    /// The peer sends a frame, and h2 reads the others.
    FromPeer(Frame, &'a [Frame]),
    /// h2 writes a frame, and the peer gets the others.
    FromH2(Frame, &'a [Frame]),
    /// h2 flushes, and the peer gets the frames.
    Flush(&'a [Frame]),
}

const SERVER_HANDSHAKE: &[Step<'_>] = &[
    FromH2(Settings(HUGE), &[Settings(ANNOUNCED)]),
    FromH2(Update(0, HUGE), &[]),
    Flush(&[Update(0, MIB - FIRST)]),
    FromPeer(Settings(FIRST), &[Settings(FIRST)]),
    FromH2(Ack, &[Ack]),
    FromPeer(Ack, &[Ack]),
];

const CLIENT_HANDSHAKE: &[Step<'_>] = &[
    FromH2(Settings(ANNOUNCED), &[Settings(ANNOUNCED)]),
    FromH2(Update(0, HUGE), &[]),
    Flush(&[Update(0, MIB - FIRST)]),
    FromPeer(Settings(FIRST), &[Settings(FIRST)]),
    FromH2(Ack, &[Ack]),
    FromPeer(Ack, &[Ack]),
];

#[test]
fn server_tags_the_headers_that_open_a_stream() {
    check_server(
        0,
        &[
            FromPeer(Headers(1, 100, true), &[Headers(1, 100 + TAG, true)]),
            // These are the request's trailers.
            FromPeer(Headers(1, 10, true), &[Headers(1, 10, true)]),
            // The tag goes to the end of the block.
            FromPeer(Headers(3, 100, false), &[Headers(3, 100, false)]),
            FromPeer(Continuation(3, 50), &[Continuation(3, 50 + TAG)]),
            // A full frame has no room for it.
            FromPeer(
                Headers(5, 16 * KIB, true),
                &[Headers(5, 16 * KIB, false), Continuation(5, TAG)],
            ),
            // h2 ignores the streams after its GOAWAY.
            FromH2(GoAway(5), &[GoAway(5)]),
            FromPeer(Headers(7, 100, true), &[Headers(7, 100, true)]),
        ],
    );
}

#[test]
fn server_replaces_the_window_updates_of_h2_with_its_own() {
    check_server(
        0,
        &[
            FromPeer(Headers(1, 100, true), &[Headers(1, 100 + TAG, true)]),
            // A small message is not worth a frame.
            FromPeer(Data(1, KIB), &[Data(1, KIB)]),
            Flush(&[]),
            FromPeer(Data(1, 127 * KIB), &[Data(1, 127 * KIB)]),
            FromH2(Update(1, 128 * KIB), &[]),
            FromH2(Update(0, 128 * KIB), &[]),
            // The stream gets no update, because its body has not been read.
            Flush(&[Update(0, 128 * KIB)]),
        ],
    );
}

#[test]
fn server_without_memory_throttles_its_streams() {
    check_server(
        BUDGET,
        &[
            FromPeer(Headers(1, 100, true), &[Headers(1, 100 + TAG, true)]),
            FromPeer(Data(1, MIB), &[Data(1, MIB)]),
            Flush(&[Settings(KIB)]),
            // h2 has not sent those settings, so it must not see their acknowledgement.
            FromPeer(Ack, &[Ignored]),
            // Only now is the connection's window refilled.
            Flush(&[Update(0, MIB)]),
        ],
    );
}

#[test]
fn client_paces_only_the_connection() {
    check_client(&[
        FromH2(Headers(1, 100, true), &[Headers(1, 100, true)]),
        FromPeer(Headers(1, 100, true), &[Headers(1, 100, true)]),
        FromPeer(Data(1, 128 * KIB), &[Data(1, 128 * KIB)]),
        FromH2(Update(1, 128 * KIB), &[Update(1, 128 * KIB)]),
        FromH2(Update(0, 128 * KIB), &[]),
        // A client waits until over a quarter of the window is used.
        Flush(&[]),
        FromPeer(Data(1, 192 * KIB), &[Data(1, 192 * KIB)]),
        Flush(&[Update(0, 320 * KIB)]),
    ]);
}

#[test]
fn either_end_answers_a_probe_without_h2_and_outside_a_header_block() {
    let steps = [
        FromPeer(Ping, &[Ping]),
        FromH2(Headers(1, 100, false), &[Headers(1, 100, false)]),
        FromPeer(Probe, &[Ignored]),
        Flush(&[]),
        FromH2(Continuation(1, 50), &[Continuation(1, 50)]),
        Flush(&[Ack]),
    ];
    check_client(&steps);
    check_server(0, &steps);
}

/// Runs `steps` after the handshake, at a server whose other connections use `used_bytes` of its
/// memory budget.
fn check_server(used_bytes: u32, steps: &[Step<'_>]) {
    let memory = Arc::new(MemoryBudget::new(BUDGET as usize));
    let _others = Reservation::new(&memory.account(Purpose::Requests), used_bytes as usize);

    let start = || {
        let announced = Announced {
            window: ANNOUNCED,
            max_streams: None,
            offers_direct_streams: false,
        };

        let mut filter = Filter::server(&memory, InboundStreams::new(&memory), Some(announced));
        assert_eq!(read(&mut filter, PREFACE, usize::MAX), PREFACE);
        filter
    };
    check(start, &[SERVER_HANDSHAKE, steps].concat());
}

/// Runs `steps` after the handshake, at a client.
fn check_client(steps: &[Step<'_>]) {
    let start = || {
        let mut filter = Filter::client();
        assert_eq!(write(&mut filter, PREFACE), PREFACE);
        filter
    };
    check(start, &[CLIENT_HANDSHAKE, steps].concat());
}

/// Runs `steps` with reads of several sizes, which must make no difference.
fn check(start: impl Fn() -> Filter, steps: &[Step<'_>]) {
    // With the clock paused, a window's size does not depend on the speed of the machine.
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    let _clock = runtime.enter();

    for read_bytes in [usize::MAX, 1000, 7] {
        let mut filter = start();
        for step in steps {
            let (passed, expected) = match *step {
                FromPeer(frame, expected) => {
                    (read(&mut filter, &frame.encode(), read_bytes), expected)
                }
                FromH2(frame, expected) => (write(&mut filter, &frame.encode()), expected),
                Flush(expected) => (flush(&mut filter), expected),
            };
            assert_eq!(
                Frame::decode_all(&passed),
                expected,
                "{step:?}, in reads of {read_bytes}"
            );
        }
    }
}

/// Passes `bytes` from the socket in pieces of `read_bytes`, and returns the bytes for h2.
fn read(filter: &mut Filter, bytes: &[u8], read_bytes: usize) -> Vec<u8> {
    let mut passed = Vec::new();
    for piece in bytes.to_vec().chunks_mut(read_bytes) {
        let in_place = filter.read(piece).unwrap();
        passed.extend_from_slice(&piece[..in_place]);

        let mut storage = vec![0; filter.input.changed.len()];
        let mut changed = ReadBuf::new(&mut storage);
        filter.read_changed(&mut changed);
        passed.extend_from_slice(changed.filled());
    }
    passed
}

/// Passes one frame, or the preface, from h2, and returns the bytes for the socket.
fn write(filter: &mut Filter, bytes: &[u8]) -> Vec<u8> {
    let slices = [IoSlice::new(bytes)];
    match filter.write(&slices).unwrap() {
        Write::All => {
            filter.record_written(&slices, bytes.len());
            bytes.to_vec()
        }
        Write::Taken(_) => std::mem::take(&mut filter.inserted.bytes),
        Write::Prefix(_) => unreachable!("no second frame follows"),
    }
}

fn flush(filter: &mut Filter) -> Vec<u8> {
    if filter.can_insert() {
        filter.insert_frames(Waker::noop());
    }
    std::mem::take(&mut filter.inserted.bytes)
}

/// The format of RFC 9113, section 6, written independently of the code under test.
impl Frame {
    const ACK: u8 = 1;
    const END_HEADERS: u8 = 4;

    fn encode(self) -> Vec<u8> {
        let zeros = |len: u32| vec![0; len as usize];
        let word = |value: u32| value.to_be_bytes().to_vec();

        let (kind, flags, stream, payload) = match self {
            Data(stream, len) => (0, 0, stream, zeros(len)),
            Headers(stream, len, false) => (1, 0, stream, zeros(len)),
            Headers(stream, len, true) => (1, Self::END_HEADERS, stream, zeros(len)),
            Settings(window) => (4, 0, 0, [vec![0, 4], word(window)].concat()),
            Probe => (4, 0, 0, Vec::new()),
            Ack => (4, Self::ACK, 0, Vec::new()),
            Ping => (6, 0, 0, zeros(8)),
            GoAway(last) => (7, 0, 0, [word(last), word(0)].concat()),
            Update(stream, increment) => (8, 0, stream, word(increment)),
            Continuation(stream, len) => (9, Self::END_HEADERS, stream, zeros(len)),
            Ignored => (0x2a, 0, 0, Vec::new()),
        };

        let len = word(payload.len() as u32);
        [&len[1..], &[kind, flags], &word(stream), &payload].concat()
    }

    fn decode_all(mut bytes: &[u8]) -> Vec<Self> {
        let word = |bytes: &[u8]| u32::from_be_bytes(*bytes.first_chunk().unwrap());

        let mut frames = Vec::new();
        while !bytes.is_empty() {
            let len = word(bytes) >> 8;
            let kind = bytes[3];
            let flags = bytes[4];
            let stream = word(&bytes[5..]);
            let (payload, rest) = bytes[9..].split_at(len as usize);

            frames.push(match (kind, flags) {
                (0, _) => Data(stream, len),
                (1, _) => Headers(stream, len, flags == Self::END_HEADERS),
                (4, Self::ACK) => Ack,
                (4, _) if len == 0 => Probe,
                (4, _) => Settings(word(&payload[2..])),
                (6, _) => Ping,
                (7, _) => GoAway(word(payload)),
                (8, _) => Update(stream, word(payload)),
                (9, Self::END_HEADERS) => Continuation(stream, len),
                (0x2a, _) if len == 0 => Ignored,
                other => panic!("an unexpected type and flags: {other:?}"),
            });
            bytes = rest;
        }
        frames
    }
}
