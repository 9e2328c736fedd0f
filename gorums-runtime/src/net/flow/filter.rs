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
    DIRECT_OFFER, FrameHeader, FrameKind, HEADER_BYTES, Inserted, PREFACE, Setting,
    UNPROXIED_MARKER, prepend_settings,
};
use crate::util::MemoryBudget;

/// The frame size that every HTTP/2 endpoint accepts.
const MIN_MAX_FRAME_BYTES: usize = 16 * 1024;

/// The capacity that the buffer for changed input keeps.
const MAX_RETAINED_BYTES: usize = 16 * 1024;

/// The size of a client's first bytes, up to the end of a [`UNPROXIED_MARKER`].
const OPENING_BYTES: usize = PREFACE.len() + HEADER_BYTES + UNPROXIED_MARKER.len();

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

impl Input {
    /// Takes the next `bytes` of a frame header, and returns the header if they complete it.
    #[inline]
    fn start_frame(&mut self, bytes: &[u8]) -> Option<FrameHeader> {
        let header = match FrameHeader::parse(bytes) {
            Some(header) => header,
            None => {
                self.header.extend_from_slice(bytes);
                FrameHeader::parse(&self.header)?
            }
        };

        self.header.clear();
        self.remaining = header.len;
        Some(header)
    }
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

        // h2 reads the bytes in place up to the first insertion. All later ones are copied to
        // `changed`. The held start of a frame header counts as an insertion at offset 0.
        let mut copied_from = if self.input.header.is_empty() {
            None
        } else {
            Some(0)
        };
        let mut end = 0;

        while end < bytes.len() {
            let start = end;
            if self.input.remaining > 0 {
                end = bytes.len().min(start + self.input.remaining);
                self.input.remaining -= end - start;

                if copied_from.is_some() {
                    self.input.changed.extend_from_slice(&bytes[start..end]);
                }
                if let Some(header) = self.input.padded.take() {
                    self.receive_padding(header, bytes[start]);
                }
            } else {
                end = bytes
                    .len()
                    .min(start + HEADER_BYTES - self.input.header.len());
                let Some(mut header) = self.input.start_frame(&bytes[start..end]) else {
                    return Ok(copied_from.unwrap_or(start));
                };

                self.receive(&mut header)?;
                match copied_from {
                    Some(_) => self.input.changed.extend_from_slice(&header.encode()),
                    None => bytes[start..end].copy_from_slice(&header.encode()),
                }
            }

            if self.input.remaining == 0 && !self.input.suffix.is_empty() {
                copied_from.get_or_insert(end);
                self.input.changed.append(&mut self.input.suffix);
            }
        }

        Ok(copied_from.unwrap_or(end))
    }

    /// Checks a client's preface, and looks for the marker of a gorums-rs client.
    #[cold]
    fn read_opening(&mut self, bytes: &[u8]) {
        let Some(opening) = &mut self.input.opening else {
            return;
        };
        let Some(inbound) = &self.inbound else {
            return;
        };

        opening.extend(bytes.iter().take(OPENING_BYTES - opening.len()));
        self.is_foreign = opening
            .iter()
            .zip(PREFACE)
            .any(|(byte, expected)| byte != expected);

        if opening.len() == OPENING_BYTES {
            if opening.ends_with(UNPROXIED_MARKER) {
                inbound.is_unproxied.set();
            }
            self.input.opening = None;
        }
    }

    /// Takes a client's first bytes, which the server has read ahead of h2.
    pub(super) fn unread(&mut self, mut bytes: Vec<u8>) -> io::Result<()> {
        let unchanged = self.read(&mut bytes)?;
        self.input.changed.splice(..0, bytes.drain(..unchanged));
        Ok(())
    }

    /// Moves changed input to `buffer`.
    #[inline]
    pub(super) fn read_changed(&mut self, buffer: &mut ReadBuf<'_>) {
        let input = &mut self.input;
        if input.changed.is_empty() {
            return;
        }

        let unread = &input.changed[input.delivered..];
        let len = unread.len().min(buffer.remaining());
        buffer.put_slice(&unread[..len]);
        input.delivered += len;

        if input.delivered == input.changed.len() {
            input.delivered = 0;
            input.changed.clear();
            input.changed.shrink_to(MAX_RETAINED_BYTES);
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
        let id = header.stream;
        let is_end = header.ends_stream();

        match (header.kind, &self.inbound) {
            (FrameKind::DATA, None) => self.pacer.record_data(header.len),
            (FrameKind::DATA, Some(inbound)) => {
                self.pacer.record_data(header.len);
                if self.pacer.overrun() > MAX_OVERRUN_BYTES {
                    return Err(overrun());
                }

                let has_padding = header.is_padded() && header.len > 0;
                self.input.padded = has_padding.then_some(*header);
                inbound
                    .streams
                    .lock()
                    .receive_data(id, header.len, is_end)?;
            }
            (FrameKind::HEADERS, Some(inbound)) => {
                let is_new = inbound.streams.lock().receive_headers(id, is_end);
                self.input.new_stream = is_new.then_some(id);
            }
            (FrameKind::RST_STREAM, Some(inbound)) => inbound.streams.lock().reset(id),
            (FrameKind::SETTINGS, _) if id == 0 && header.is_ack() => self.receive_ack(header),
            (FrameKind::SETTINGS, _) if id == 0 => self.receive_settings(header),
            (FrameKind::PING, _) if header.is_ack() => {
                self.unanswered_pings = self.unanswered_pings.saturating_sub(1);
            }
            (FrameKind::GOAWAY, _) => self.has_received_goaway = true,
            _ => {}
        }

        if header.ends_header_block() {
            self.tag_new_stream(header);
        }
        Ok(())
    }

    /// Appends a tag to the header block that ends with this frame, if the block opens a stream.
    #[inline]
    fn tag_new_stream(&mut self, header: &mut FrameHeader) {
        let Some(id) = self.input.new_stream.take() else {
            return;
        };
        let Some(inbound) = &self.inbound else {
            return;
        };

        // Extend the frame if possible. With a separate frame, h2 0.4 takes a malformed request for
        // a connection error.
        if header.is_padded() || header.len + TAG_BYTES > MIN_MAX_FRAME_BYTES {
            let continuation = header.continue_block(TAG_BYTES);
            self.input.suffix.extend_from_slice(&continuation.encode());
        } else {
            header.len += TAG_BYTES;
        }
        inbound.push_tag(&mut self.input.suffix, id);
    }

    /// Records the padding of a DATA frame whose payload starts with the byte `pad_length`.
    fn receive_padding(&self, header: FrameHeader, pad_length: u8) {
        let Some(inbound) = &self.inbound else {
            return;
        };

        // The reader does not see the length byte either.
        let padding = header.len.min(1 + usize::from(pad_length));
        let is_whole_frame = padding == header.len;
        let mut streams = inbound.streams.lock();
        streams.receive_padding(header.stream, padding, is_whole_frame);
    }

    /// Records an acknowledgement of SETTINGS, and hides it from h2 if it is for an inserted frame.
    #[cold]
    fn receive_ack(&mut self, header: &mut FrameHeader) {
        let ack = self.inserted.receive_ack();
        if let Some(round_trip) = ack.round_trip {
            self.pacer.record_round_trip(round_trip);
        }
        if let Some(inbound) = &self.inbound {
            inbound.streams.lock().receive_ack(self.pacer.round_trip());
        }

        // h2 0.4 treats an acknowledgement that it does not expect as a protocol error.
        if ack.is_for_inserted {
            header.kind = FrameKind::UNASSIGNED;
        }
    }

    /// Records a SETTINGS frame, and hides it from h2 if the filter will acknowledge it.
    #[cold]
    fn receive_settings(&mut self, header: &mut FrameHeader) {
        let is_probe = self.input.has_settings && header.len == 0;
        self.input.has_settings = true;

        // h2 0.4 stops reading until it can write an acknowledgement. If both ends sent a probe
        // over full sockets, neither would read again.
        if is_probe && !self.inserted.owes_ack {
            self.inserted.owes_ack = true;
            header.kind = FrameKind::UNASSIGNED;
        }
    }

    /// Looks for the frames in h2's output that must be dropped or changed.
    #[inline]
    pub(super) fn write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<Write> {
        if self.is_foreign {
            return Ok(Write::All);
        }

        let mut frames = frames(slices, self.output.remaining);
        match frames.find(|(_, header)| self.must_intercept(*header)) {
            None => Ok(Write::All),
            Some((0, header)) => {
                let Some(frame) = first_slice(slices).get(..HEADER_BYTES + header.len) else {
                    return Err(io::Error::other("h2 has split a control frame"));
                };
                self.intercept(header, frame);
                Ok(Write::Taken(frame.len()))
            }
            Some((start, _)) => Ok(Write::Prefix(start)),
        }
    }

    #[inline]
    fn must_intercept(&self, header: FrameHeader) -> bool {
        let is_server = self.inbound.is_some();
        match header.kind {
            FrameKind::WINDOW_UPDATE => header.stream == 0 || is_server,
            FrameKind::SETTINGS => is_server && !header.is_ack(),
            FrameKind::GOAWAY => is_server,
            _ => false,
        }
    }

    /// Takes a whole `frame` from h2, and drops it or queues it for output.
    fn intercept(&mut self, header: FrameHeader, frame: &[u8]) {
        match (header.kind, &self.inbound) {
            (FrameKind::WINDOW_UPDATE, _) if header.stream == 0 => {
                let increment = first_word(frame);
                self.pacer.raise_ceiling(increment);
            }
            (FrameKind::GOAWAY, Some(inbound)) => {
                let last_id = first_word(frame);
                inbound.streams.lock().go_away(last_id);

                self.inserted.bytes.extend_from_slice(frame);
                self.record_frame(header);
            }
            (FrameKind::SETTINGS, Some(inbound)) => {
                let mut frame = frame.to_vec();
                if let Some(announced) = self.announced {
                    inbound.streams.lock().start(announced.window);
                    Setting::InitialWindow.replace(&mut frame, announced.window);
                    if let Some(limit) = announced.max_streams {
                        Setting::MaxConcurrentStreams.replace(&mut frame, limit);
                    }
                    if announced.offers_direct_streams {
                        frame = prepend_settings(&frame, DIRECT_OFFER);
                    }
                }

                self.inserted.bytes.append(&mut frame);
                self.record_frame(header);
            }
            // A stream's WINDOW_UPDATE is dropped, because `Streams` sends its own.
            _ => {}
        }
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
        if self.is_foreign {
            return;
        }

        match header.kind {
            FrameKind::PING if !header.is_ack() => self.unanswered_pings += 1,
            FrameKind::SETTINGS if !header.is_ack() => self.inserted.record_settings_of_h2(),
            FrameKind::GOAWAY => self.has_sent_goaway = true,
            FrameKind::RST_STREAM => {
                if let Some(inbound) = &self.inbound {
                    inbound.streams.lock().reset(header.stream);
                }
            }
            _ if header.ends_stream() => {
                if let Some(inbound) = &self.inbound {
                    inbound.streams.lock().end_response(header.stream);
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
        self.inserted.push_owed_ack();

        if let Some(inbound) = &self.inbound {
            let mut streams = inbound.streams.lock();
            streams.write_frames(&mut self.inserted, writer, &self.pacer);
            if streams.is_throttling() {
                return;
            }
        }

        if let Some(increment) = self.pacer.update() {
            self.inserted.push_window_update(0, increment);
            if self.pacer.needs_round_trip() {
                self.inserted.push_probe();
            }
        }
    }
}

/// Returns the first slice that is not empty, or else an empty one.
pub(super) fn first_slice<'a>(slices: &'a [IoSlice<'_>]) -> &'a [u8] {
    match slices.iter().find(|slice| !slice.is_empty()) {
        Some(slice) => slice,
        None => &[],
    }
}

/// Returns the first 32 bits of the payload of a whole `frame`, or 0 if it is shorter.
fn first_word(frame: &[u8]) -> u32 {
    let bytes = frame[HEADER_BYTES..].first_chunk().copied();
    u32::from_be_bytes(bytes.unwrap_or_default())
}

/// Returns the offset and header of each frame that starts in `slices`, from the offset `first` on.
/// h2 never splits a header between slices.
#[inline]
fn frames<'a>(
    mut slices: &'a [IoSlice<'_>],
    first: usize,
) -> impl Iterator<Item = (usize, FrameHeader)> + 'a {
    let mut slice_start = 0;
    let mut next_frame = first;

    std::iter::from_fn(move || {
        while next_frame >= slice_start + slices.first()?.len() {
            slice_start += slices.split_off_first()?.len();
        }

        let start = next_frame;
        let header = FrameHeader::parse(&slices[0][start - slice_start..])?;
        next_frame += HEADER_BYTES + header.len;
        Some((start, header))
    })
}

#[cfg(test)]
mod tests;
