//! The target `frames`: the layer between h2 and the socket.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::time::Duration;

use futures::FutureExt;
use gorums_runtime::Connection;
use gorums_runtime::fuzz::beneath_h2;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::runtime::Builder;
use tokio::task::coop::unconstrained;

use crate::input::Input;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const HEADER_BYTES: usize = 9;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;
const CONTINUATION: u8 = 9;
const UNASSIGNED: u8 = 0x2a;

const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

/// The start of the header that a server adds to each request, and its size with the value.
const TAG: &[u8] = b"\0\x10gorums-h2-stream\x10";
const TAG_BYTES: usize = TAG.len() + 16;

#[derive(Clone, Debug, PartialEq)]
struct Frame {
    kind: u8,
    flags: u8,
    stream: u32,
    payload: Vec<u8>,
}

impl Frame {
    fn new(kind: u8, flags: u8, stream: u32, payload: impl Into<Vec<u8>>) -> Self {
        let payload = payload.into();
        Self {
            kind,
            flags,
            stream,
            payload,
        }
    }

    fn encode(&self) -> Vec<u8> {
        let len = &(self.payload.len() as u32).to_be_bytes()[1..];
        let stream = self.stream.to_be_bytes();
        [len, &[self.kind, self.flags], &stream, &self.payload].concat()
    }

    /// Splits `bytes`, which must be whole frames.
    fn parse_all(mut bytes: &[u8]) -> Vec<Self> {
        let mut frames = Vec::new();
        while let Some((&[a, b, c, kind, flags, stream @ ..], rest)) =
            bytes.split_first_chunk::<HEADER_BYTES>()
        {
            let len = u32::from_be_bytes([0, a, b, c]) as usize;
            let (payload, rest) = rest.split_at_checked(len).expect("a whole frame");
            frames.push(Self::new(kind, flags, u32::from_be_bytes(stream), payload));
            bytes = rest;
        }
        assert!(bytes.is_empty(), "a partial header");
        frames
    }

    fn is_in_header_block(&self) -> bool {
        matches!(self.kind, HEADERS | CONTINUATION)
    }

    /// Returns whether the layer may add or drop such a frame.
    fn is_control(&self) -> bool {
        matches!(self.kind, SETTINGS | WINDOW_UPDATE | UNASSIGNED)
    }
}

/// Both sides of the layer.
struct Ends {
    layer: Box<dyn Connection>,
    socket: DuplexStream,
    /// The bytes that the peer has yet to send, and the frames that h2 has yet to write.
    unsent: VecDeque<u8>,
    unwritten: VecDeque<Vec<u8>>,
    /// The bytes that h2 and the peer have received.
    read: Vec<u8>,
    received: Vec<u8>,
    has_failed: bool,
}

/// Polls `future` once.
fn now<T>(future: impl Future<Output = T>) -> Option<T> {
    unconstrained(future).now_or_never()
}

impl Ends {
    fn peer_sends(&mut self, max: usize) -> bool {
        let (bytes, _) = self.unsent.as_slices();
        let sent = now(self.socket.write(&bytes[..bytes.len().min(max)]));
        let sent = sent.map_or(0, |it| it.expect("it is open"));
        self.unsent.drain(..sent);
        sent > 0
    }

    fn peer_receives(&mut self, max: usize) -> bool {
        let mut buffer = vec![0; max];
        let len = now(self.socket.read(&mut buffer)).map_or(0, |it| it.expect("it is open"));
        self.received.extend_from_slice(&buffer[..len]);
        len > 0
    }

    fn h2_reads(&mut self, max: usize) -> bool {
        let mut buffer = vec![0; max];
        match now(self.layer.read(&mut buffer)) {
            Some(Ok(0)) => panic!("the input has ended early"),
            Some(Ok(len)) => self.read.extend_from_slice(&buffer[..len]),
            Some(Err(_)) => self.has_failed = true,
            None => return false,
        }
        !self.has_failed
    }

    /// Writes up to `frames` frames, or flushes if none is left.
    fn h2_writes(&mut self, frames: usize) -> bool {
        let slices = Vec::from_iter(
            self.unwritten
                .iter()
                .take(frames)
                .map(|it| IoSlice::new(it)),
        );
        let written = match slices.is_empty() {
            true => now(self.layer.flush()).map(|it| it.map(|()| 0)),
            false => now(self.layer.write_vectored(&slices)),
        };
        let Some(Ok(mut len)) = written else {
            self.has_failed |= written.is_some();
            return false;
        };
        let has_written = len > 0;
        while len > 0 {
            let frame = self.unwritten.front_mut().expect("it was offered");
            len -= frame.drain(..len.min(frame.len())).len();
            if frame.is_empty() {
                self.unwritten.pop_front();
            }
        }
        has_written
    }

    /// Moves all remaining bytes.
    fn drain(&mut self) {
        const MAX_BYTES: usize = 4096;
        // The layer may yield once without a reason.
        let mut idle_rounds = 0;
        while idle_rounds < 3 && !self.has_failed {
            let moved = self.peer_sends(MAX_BYTES)
                | self.h2_reads(MAX_BYTES)
                | self.h2_writes(2)
                | self.peer_receives(MAX_BYTES);
            assert!(self.received.len() < 1 << 24, "endless output");
            idle_rounds = if moved { 0 } else { idle_rounds + 1 };
        }
    }
}

/// Draws any frame, valid or not.
fn peer_frame(input: &mut Input<'_>) -> Frame {
    let kinds = [DATA, DATA, DATA, HEADERS, HEADERS, SETTINGS, 3, 6, 7, 8, 9];
    let kind = kinds[input.below(kinds.len())];
    let (flags, stream) = (input.byte() & 0x2d, input.below(8) as u32);
    let len = match (kind, input.number() as usize) {
        (SETTINGS, len) => len % 2 * 6,
        (_, len) => len << (input.below(4) * 2),
    };
    let stream = if kind == SETTINGS { 0 } else { stream };
    Frame::new(kind, flags, stream, vec![input.byte() | 1; len])
}

/// Draws frames that h2 might write.
fn own_frames(input: &mut Input<'_>) -> Vec<Frame> {
    let (stream, payload) = (input.below(8) as u32, vec![7; input.number() as usize]);
    let ends_stream = input.byte() & 1;
    match input.below(7) {
        0 => vec![Frame::new(
            HEADERS,
            END_HEADERS | ends_stream,
            stream,
            payload,
        )],
        1 => vec![
            Frame::new(HEADERS, ends_stream, stream, payload.clone()),
            Frame::new(CONTINUATION, END_HEADERS, stream, payload),
        ],
        2 => vec![Frame::new(3, 0, stream, [0; 4])],
        3 => vec![Frame::new(7, 0, 0, [0, 0, 0, stream as u8, 0, 0, 0, 0])],
        4 => vec![Frame::new(WINDOW_UPDATE, 0, stream, [0, 0x40, 0, 0])],
        _ => vec![Frame::new(DATA, ends_stream, stream, payload)],
    }
}

/// Runs the layer at a client or a server, on a socket with a small buffer. The input chooses the
/// frames of the peer and of h2, the size of each read and write, and the passage of time.
///
/// # Panics
///
/// If the layer loses, reorders or corrupts a frame, or sends one that breaks the protocol.
pub fn run(input: &[u8]) {
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    runtime.expect("a runtime").block_on(check(input));
}

async fn check(input: &[u8]) {
    let mut input = Input::new(input);
    let is_server = input.below(2) == 1;
    let (near, socket) = duplex([31, 1000, 1 << 20][input.below(3)]);
    let first = Frame::new(SETTINGS, 0, 0, [0, 4, 0, 0x10, 0, 0]);
    let (mut sent, mut written) = (vec![first.clone()], vec![first.clone()]);
    let [own_preface, peer_preface] =
        [!is_server, is_server].map(|it| if it { PREFACE } else { &[] });
    let mut ends = Ends {
        layer: Box::new(beneath_h2(near, is_server)),
        socket,
        unsent: [peer_preface, &first.encode()].concat().into(),
        unwritten: [[own_preface, &first.encode()].concat()].into(),
        read: Vec::new(),
        received: Vec::new(),
        has_failed: false,
    };
    // Large frames would take too long on the smallest socket.
    while !input.is_empty() && !ends.has_failed && ends.unsent.len() < 1 << 18 {
        match input.below(12) {
            0..3 => {
                sent.push(peer_frame(&mut input));
                ends.unsent.extend(sent[sent.len() - 1].encode());
            }
            3 => {
                let frames = own_frames(&mut input);
                ends.unwritten.extend(frames.iter().map(Frame::encode));
                written.extend(frames);
            }
            4 | 5 => _ = ends.peer_sends(1 << input.below(20)),
            6 | 7 => _ = ends.h2_reads(1 << input.below(20)),
            8 | 9 => _ = ends.h2_writes(input.below(3)),
            10 => _ = ends.peer_receives(1 << input.below(20)),
            _ => tokio::time::advance(Duration::from_millis(input.number())).await,
        }
    }
    ends.drain();
    // The peer may have ignored its windows, or been silent for too long.
    if !ends.has_failed {
        assert!(ends.unsent.is_empty() && ends.unwritten.is_empty(), "stuck");
        let read = ends.read.strip_prefix(peer_preface).expect("the preface");
        check_input(&sent, Frame::parse_all(read), is_server);
        let received = ends.received.strip_prefix(own_preface);
        check_output(written, &Frame::parse_all(received.expect("the preface")));
    }
}

/// Checks that h2 has read the peer's frames, apart from tags and hidden empty SETTINGS frames.
fn check_input(sent: &[Frame], read: Vec<Frame>, is_server: bool) {
    let mut untagged: Vec<Frame> = Vec::new();
    for mut frame in read {
        let start = frame.payload.len().saturating_sub(TAG_BYTES);
        if frame.payload[start..].starts_with(TAG) {
            assert!(is_server && frame.is_in_header_block() && frame.flags & END_HEADERS != 0);
            frame.payload.truncate(start);
            let is_added = sent.get(untagged.len() - 1).is_some_and(|last| {
                last.flags & END_HEADERS != 0 && untagged[untagged.len() - 1].flags != last.flags
            });
            if is_added {
                assert_eq!((frame.kind, start), (CONTINUATION, 0));
                untagged.last_mut().expect("its block").flags |= END_HEADERS;
                continue;
            }
        }
        if frame.kind == UNASSIGNED {
            assert!(frame.payload.is_empty() || frame.flags & ACK != 0);
            frame.kind = SETTINGS;
        }
        untagged.push(frame);
    }
    assert!(untagged == sent, "the input was changed");
}

/// Checks that the peer has received h2's frames, and added ones only where they are allowed.
fn check_output(mut written: Vec<Frame>, received: &[Frame]) {
    assert_eq!((received[0].kind, received[0].flags), (SETTINGS, 0));
    for pair in received.windows(2) {
        let is_open = pair[0].is_in_header_block() && pair[0].flags & END_HEADERS == 0;
        assert_eq!(pair[1].kind == CONTINUATION, is_open, "a split block");
    }
    for update in received.iter().filter(|it| it.kind == WINDOW_UPDATE) {
        let increment = u32::from_be_bytes(update.payload[..].try_into().expect("4 bytes"));
        assert!((1..1 << 31).contains(&increment), "{update:?}");
    }
    written.retain(|it| !it.is_control());
    let passed = received.iter().filter(|it| !it.is_control());
    assert!(passed.eq(&written), "the output was changed");
}
