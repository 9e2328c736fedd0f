//! Follows the frames between h2 and the socket, and adds, drops or changes some. Does no I/O.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::task::Waker;

use tokio::io::ReadBuf;

use super::Announced;
use super::body::{InboundStreams, TAG_BYTES};
use super::pacer::Pacer;
use super::streams::{MAX_OVERRUN_BYTES, overrun};
use crate::net::io::{
    DIRECT_MARKER, FrameHeader, FrameKind, HEADER_BYTES, Inserted, PREFACE, Setting,
};
use crate::util::MemoryBudget;

/// The frame size that every HTTP/2 endpoint accepts.
const MIN_MAX_FRAME_BYTES: usize = 16 * 1024;

/// The capacity that the buffer for changed input keeps.
const MAX_RETAINED_BYTES: usize = 16 * 1024;

/// The size of a client's first bytes, up to the end of a [`DIRECT_MARKER`].
const OPENING_BYTES: usize = PREFACE.len() + HEADER_BYTES + DIRECT_MARKER.len();

/// The frames of one connection. Most bytes pass through without a copy.
#[derive(Default)]
pub(crate) struct Filter {
    pacer: Pacer,
    /// Set at a server.
    inbound: Option<InboundStreams>,
    announced: Option<Announced>,
    /// Whether the client speaks another protocol, whose bytes must not be touched.
    is_foreign: bool,
    input: Input,
    output: Output,
    pub(super) inserted: Inserted,
    pub(super) unanswered_pings: u64,
    pub(super) has_received_goaway: bool,
    pub(super) has_sent_goaway: bool,
}

#[derive(Default)]
struct Input {
    /// A client's first bytes. `None` once there are [`OPENING_BYTES`], and at a client.
    opening: Option<Vec<u8>>,
    /// The bytes before the next frame header.
    remaining: usize,
    /// The start of a frame header. h2 gets it once it is complete, because it may have to be
    /// changed.
    header: Vec<u8>,
    has_settings: bool,
    /// The new stream whose header block is being received.
    new_stream: Option<u32>,
    /// The header of the current DATA frame, if its next byte is the length of its padding.
    padded: Option<FrameHeader>,
    /// The bytes to insert after the current frame.
    suffix: Vec<u8>,
    /// The changed input, of which h2 has read `delivered` bytes.
    changed: Vec<u8>,
    delivered: usize,
}

#[derive(Default)]
struct Output {
    /// The bytes before the next frame header.
    remaining: usize,
    /// Whether any frame may come next. The first must be SETTINGS, and a header block must be
    /// contiguous.
    allows_any_frame: bool,
}

/// The next step with h2's output.
pub(super) enum Write {
    /// Write all of it.
    All,
    /// Write at most this many bytes, because an intercepted frame follows them.
    Prefix(usize),
    /// Report this many bytes as written. The filter has taken them.
    Taken(usize),
}

impl Filter {
    pub(crate) fn client() -> Self {
        let mut filter = Self::default();
        filter.output.remaining = PREFACE.len();
        filter
    }

    pub(crate) fn server(
        memory: &Arc<MemoryBudget>,
        inbound: InboundStreams,
        announced: Option<Announced>,
    ) -> Self {
        Self {
            pacer: Pacer::new(Some(Arc::clone(memory))),
            inbound: Some(inbound),
            announced,
            input: Input {
                opening: Some(Vec::new()),
                remaining: PREFACE.len(),
                ..Input::default()
            },
            ..Self::default()
        }
    }

    /// Follows the frames in `bytes`, and returns how many bytes h2 may read from there. It gets
    /// the rest from [`read_changed`](Self::read_changed).
    #[inline]
    pub(super) fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        if self.input.opening.is_some() {
            self.read_opening(bytes);
        }
        if self.is_foreign {
            return Ok(bytes.len());
        }
        let (mut at, mut kept) = (0, (!self.input.header.is_empty()).then_some(0));
        while at < bytes.len() {
            let (start, input) = (at, &mut self.input);
            if input.remaining > 0 {
                at = bytes.len().min(at + input.remaining);
                input.remaining -= at - start;
                if kept.is_some() {
                    input.changed.extend_from_slice(&bytes[start..at]);
                }
                if let Some((header, inbound)) = input.padded.take().zip(self.inbound.as_ref()) {
                    let padding = header.len.min(1 + usize::from(bytes[start]));
                    let mut streams = inbound.streams.lock();
                    streams.receive_padding(header.stream, padding, padding == header.len);
                }
            } else {
                at = bytes.len().min(at + HEADER_BYTES - input.header.len());
                let Some(mut header) = FrameHeader::parse(&bytes[start..at]).or_else(|| {
                    input.header.extend_from_slice(&bytes[start..at]);
                    FrameHeader::parse(&input.header)
                }) else {
                    return Ok(kept.unwrap_or(start));
                };
                input.header.clear();
                input.remaining = header.len;
                self.receive(&mut header)?;
                match kept {
                    Some(_) => self.input.changed.extend_from_slice(&header.encode()),
                    None => bytes[start..at].copy_from_slice(&header.encode()),
                }
            }
            if self.input.remaining == 0 && !self.input.suffix.is_empty() {
                kept.get_or_insert(at);
                self.input.changed.append(&mut self.input.suffix);
            }
        }
        Ok(kept.unwrap_or(at))
    }

    /// Checks a client's preface, and looks for the marker of a gorums-rs client.
    #[cold]
    fn read_opening(&mut self, bytes: &[u8]) {
        let Some((opening, inbound)) = self.input.opening.as_mut().zip(self.inbound.as_ref())
        else {
            return;
        };
        opening.extend(bytes.iter().take(OPENING_BYTES - opening.len()));
        self.is_foreign = opening.iter().zip(PREFACE).any(|(a, b)| a != b);
        let whole = self.input.opening.take_if(|it| it.len() == OPENING_BYTES);
        if whole.is_some_and(|it| it.ends_with(DIRECT_MARKER)) {
            inbound.is_direct.set();
        }
    }

    /// Moves changed input to `buffer`.
    #[inline]
    pub(super) fn read_changed(&mut self, buffer: &mut ReadBuf<'_>) {
        let input = &mut self.input;
        if !input.changed.is_empty() {
            let end = (input.changed.len()).min(input.delivered + buffer.remaining());
            buffer.put_slice(&input.changed[input.delivered..end]);
            input.delivered = end % input.changed.len();
            if end == input.changed.len() {
                input.changed.clear();
                input.changed.shrink_to(MAX_RETAINED_BYTES);
            }
        }
    }

    /// Records the end of the input. Returns whether h2 has yet to read a partial frame header.
    pub(super) fn end_input(&mut self) -> bool {
        self.input.changed.append(&mut self.input.header);
        !self.input.changed.is_empty()
    }

    /// Records a frame from the peer, and changes its `header` if necessary.
    #[inline]
    fn receive(&mut self, header: &mut FrameHeader) -> io::Result<()> {
        let (id, is_end) = (header.stream, header.ends_stream());
        match (header.kind, &self.inbound) {
            (FrameKind::DATA, None) => self.pacer.record_data(header.len),
            (FrameKind::DATA, Some(inbound)) => {
                self.pacer.record_data(header.len);
                if self.pacer.overrun() > MAX_OVERRUN_BYTES {
                    return Err(overrun());
                }
                self.input.padded = Some(*header).filter(|it| it.is_padded() && it.len > 0);
                (inbound.streams.lock()).receive_data(id, header.len, is_end)?;
            }
            (FrameKind::HEADERS, Some(inbound)) => {
                let is_new = inbound.streams.lock().receive_headers(id, is_end);
                self.input.new_stream = is_new.then_some(id);
            }
            (FrameKind::RST_STREAM, Some(inbound)) => inbound.streams.lock().close(id, true),
            (FrameKind::SETTINGS, _) if id == 0 => self.receive_settings(header),
            (FrameKind::PING, _) if header.is_ack() => {
                self.unanswered_pings = self.unanswered_pings.saturating_sub(1);
            }
            (FrameKind::GOAWAY, _) => self.has_received_goaway = true,
            _ => {}
        }
        if let Some(id) = (self.input.new_stream).take_if(|_| header.ends_header_block())
            && let Some(inbound) = &self.inbound
        {
            // A separate frame is the second choice, because h2 0.4 then takes a malformed request
            // for a connection error.
            if header.is_padded() || header.len + TAG_BYTES > MIN_MAX_FRAME_BYTES {
                let continuation = header.continue_block(TAG_BYTES);
                self.input.suffix.extend_from_slice(&continuation.encode());
            } else {
                header.len += TAG_BYTES;
            }
            inbound.push_tag(&mut self.input.suffix, id);
        }
        Ok(())
    }

    /// Records a SETTINGS frame, and hides it from h2 if the filter deals with it.
    #[cold]
    fn receive_settings(&mut self, header: &mut FrameHeader) {
        let is_hidden = if header.is_ack() {
            let (is_inserted, round_trip) = self.inserted.receive_ack();
            round_trip.inspect(|it| self.pacer.record_round_trip(*it));
            if let Some(inbound) = &self.inbound {
                inbound.streams.lock().receive_ack(self.pacer.round_trip());
            }
            // h2 0.4 treats an acknowledgement that it does not expect as a protocol error.
            is_inserted
        } else {
            // h2 0.4 stops reading until it can write an acknowledgement. If both ends sent a probe
            // over full sockets, neither would read again.
            let is_first = !std::mem::replace(&mut self.input.has_settings, true);
            !is_first && header.len == 0 && !std::mem::replace(&mut self.inserted.owes_ack, true)
        };
        if is_hidden {
            header.kind = FrameKind::UNASSIGNED;
        }
    }

    /// Looks for the frames in h2's output that must be dropped or changed.
    #[inline]
    pub(super) fn write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<Write> {
        let is_server = self.inbound.is_some();
        let intercepted = frames(slices, self.output.remaining).find(|(_, it)| match it.kind {
            FrameKind::WINDOW_UPDATE => it.stream == 0 || is_server,
            FrameKind::SETTINGS => is_server && !it.is_ack(),
            FrameKind::GOAWAY => is_server,
            _ => false,
        });
        match intercepted.filter(|_| !self.is_foreign) {
            None => Ok(Write::All),
            Some((0, header)) => {
                let first = slices.iter().find(|it| !it.is_empty());
                let frame = first.and_then(|it| it.get(..HEADER_BYTES + header.len));
                let frame =
                    frame.ok_or_else(|| io::Error::other("h2 has split a control frame"))?;
                self.intercept(header, frame);
                Ok(Write::Taken(frame.len()))
            }
            Some((start, _)) => Ok(Write::Prefix(start)),
        }
    }

    /// Takes a whole `frame` from h2, and drops it or queues it for output.
    fn intercept(&mut self, header: FrameHeader, frame: &[u8]) {
        let first_word = frame[HEADER_BYTES..].first_chunk().copied();
        let first_word = u32::from_be_bytes(first_word.unwrap_or_default());
        match (header.kind, &self.inbound) {
            (FrameKind::WINDOW_UPDATE, _) if header.stream == 0 => {
                return self.pacer.raise_ceiling(first_word);
            }
            (FrameKind::GOAWAY, Some(inbound)) => inbound.streams.lock().go_away(first_word),
            (FrameKind::SETTINGS, Some(inbound)) => {
                let mut frame = frame.to_vec();
                if let Some(announced) = self.announced {
                    inbound.streams.lock().start(announced.window);
                    Setting::InitialWindow.replace(&mut frame, announced.window);
                    if let Some(limit) = announced.max_streams {
                        Setting::MaxConcurrentStreams.replace(&mut frame, limit);
                    }
                }
                self.inserted.bytes.append(&mut frame);
                return self.record_frame(header);
            }
            _ => return,
        }
        self.inserted.bytes.extend_from_slice(frame);
        self.record_frame(header);
    }

    /// Records that `written` bytes of `slices` were sent.
    #[inline]
    pub(super) fn record_written(&mut self, slices: &[IoSlice<'_>], written: usize) {
        let mut end = self.output.remaining;
        for (start, header) in frames(slices, end).take_while(|(start, _)| *start < written) {
            end = start + HEADER_BYTES + header.len;
            self.record_frame(header);
        }
        self.output.remaining = end.saturating_sub(written);
    }

    /// Records a frame of h2's that goes to the peer.
    #[inline]
    fn record_frame(&mut self, header: FrameHeader) {
        self.output.allows_any_frame = header.allows_any_frame();
        match header.kind {
            _ if self.is_foreign => {}
            FrameKind::PING if !header.is_ack() => self.unanswered_pings += 1,
            FrameKind::SETTINGS if !header.is_ack() => self.inserted.record_settings_of_h2(),
            FrameKind::GOAWAY => self.has_sent_goaway = true,
            kind if kind == FrameKind::RST_STREAM || header.ends_stream() => {
                if let Some(inbound) = &self.inbound {
                    let is_reset = kind == FrameKind::RST_STREAM;
                    inbound.streams.lock().close(header.stream, is_reset);
                }
            }
            _ => {}
        }
    }

    /// Returns whether a frame can be inserted at the current position.
    #[inline]
    pub(super) fn can_insert(&self) -> bool {
        self.output.remaining == 0 && self.output.allows_any_frame && !self.is_foreign
    }

    /// Queues the frames that are due. `writer` is woken when a stream's reader makes more due.
    #[inline]
    pub(super) fn insert_frames(&mut self, writer: &Waker) {
        let Self {
            pacer, inserted, ..
        } = self;
        inserted.push_owed_ack();
        if let Some(inbound) = &self.inbound {
            let mut streams = inbound.streams.lock();
            streams.write_frames(inserted, writer, pacer);
            if streams.is_throttling() {
                return;
            }
        }
        if let Some(increment) = pacer.update() {
            inserted.push_window_update(0, increment);
            if pacer.needs_round_trip() {
                inserted.push_probe();
            }
        }
    }
}

/// Returns the offset and header of each frame that starts in `slices`, from the offset `first` on.
/// h2 never splits a header between slices.
#[inline]
fn frames<'a>(
    slices: &'a [IoSlice<'_>],
    first: usize,
) -> impl Iterator<Item = (usize, FrameHeader)> + 'a {
    let (mut slices, mut base, mut next) = (slices, 0, first);
    std::iter::from_fn(move || {
        while next >= base + slices.first()?.len() {
            base += slices.split_off_first()?.len();
        }
        let (start, header) = (next, FrameHeader::parse(&slices[0][next - base..])?);
        next += HEADER_BYTES + header.len;
        Some((start, header))
    })
}
