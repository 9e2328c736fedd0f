//! The filter between h2 and the socket.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Announced;
use super::body::{InboundStreams, TAG_BYTES};
use super::pacer::Pacer;
use super::streams::{MAX_OVERRUN_BYTES, overrun};
use crate::net::io::{
    BoxedConnection, FrameHeader, FrameKind, HEADER_BYTES, PREFACE, Setting, push_window_update,
};
use crate::util::MemoryBudget;

/// The frame size that every HTTP/2 endpoint accepts.
const MIN_MAX_FRAME_BYTES: usize = 16 * 1024;

/// The capacity that the buffer for changed input keeps.
const MAX_RETAINED_BYTES: usize = 16 * 1024;

/// A connection whose WINDOW_UPDATE frames are replaced. All other bytes pass through, and most are
/// not copied.
pub(crate) struct FlowControl {
    connection: BoxedConnection,
    pacer: Pacer,
    /// Set at a server.
    inbound: Option<InboundStreams>,
    announced: Option<Announced>,
    /// Whether the client speaks another protocol, whose bytes must not be touched.
    is_foreign: bool,
    input: Input,
    output: Output,
}

#[derive(Default)]
struct Input {
    /// The part of the client's preface that is still expected.
    preface: &'static [u8],
    /// The bytes before the next frame header.
    remaining: usize,
    /// The start of a frame header. h2 gets it once it is complete, because it may have to be
    /// changed.
    header: Vec<u8>,
    /// The new stream whose header block is being received.
    opening: Option<u32>,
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
    /// The frames that precede h2's next output.
    inserted: Vec<u8>,
}

impl FlowControl {
    pub(crate) fn client(connection: BoxedConnection) -> Self {
        Self {
            connection,
            pacer: Pacer::new(None),
            inbound: None,
            announced: None,
            is_foreign: false,
            input: Input::default(),
            output: Output {
                remaining: PREFACE.len(),
                ..Output::default()
            },
        }
    }

    pub(crate) fn server(
        connection: BoxedConnection,
        memory: &Arc<MemoryBudget>,
        inbound: InboundStreams,
        announced: Option<Announced>,
    ) -> Self {
        Self {
            connection,
            pacer: Pacer::new(Some(Arc::clone(memory))),
            inbound: Some(inbound),
            announced,
            is_foreign: false,
            input: Input {
                preface: PREFACE,
                ..Input::default()
            },
            output: Output::default(),
        }
    }

    /// Follows the frames in `bytes`, and returns how many bytes h2 may read from there. The rest
    /// has moved to `input.changed`.
    fn filter_input(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let mut at = self.input.preface.len().min(bytes.len());
        self.is_foreign |= self.input.preface.split_off(..at) != Some(&bytes[..at]);
        if self.is_foreign {
            return Ok(bytes.len());
        }
        let mut kept = (!self.input.header.is_empty()).then_some(0);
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
                input.header.extend_from_slice(&bytes[start..at]);
                let Some(mut header) = FrameHeader::parse(&input.header) else {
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

    /// Records a frame from the peer, and changes its `header` if necessary.
    #[inline]
    fn receive(&mut self, header: &mut FrameHeader) -> io::Result<()> {
        let is_ack = header.kind == FrameKind::SETTINGS && header.is_ack();
        let is_long = is_ack.then(|| self.pacer.record_ack()).flatten();
        if header.kind == FrameKind::DATA {
            self.pacer.record_data(header.len);
        }
        let Some(inbound) = &self.inbound else {
            return Ok(());
        };
        let (id, mut streams) = (header.stream, inbound.streams.lock());
        match header.kind {
            FrameKind::DATA if self.pacer.overrun() > MAX_OVERRUN_BYTES => return Err(overrun()),
            FrameKind::DATA => {
                self.input.padded = Some(*header).filter(|it| it.is_padded() && it.len > 0);
                streams.receive_data(id, header.len, header.ends_stream())?;
            }
            FrameKind::HEADERS => {
                let is_new = streams.receive_headers(id, header.ends_stream());
                self.input.opening = is_new.then_some(id);
            }
            FrameKind::RST_STREAM => streams.close(id, true),
            FrameKind::SETTINGS if is_ack => {
                streams.is_long = streams.is_long.or(is_long);
                if streams.receive_ack() {
                    header.kind = FrameKind::UNASSIGNED;
                }
            }
            _ => {}
        }
        if let Some(id) = self.input.opening.take_if(|_| header.ends_header_block()) {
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

    /// Returns whether a frame of h2's must go through [`intercept`](Self::intercept).
    fn is_intercepted(&self, header: FrameHeader) -> bool {
        match header.kind {
            FrameKind::WINDOW_UPDATE => header.stream == 0 || self.inbound.is_some(),
            FrameKind::SETTINGS => self.inbound.is_some() && !header.is_ack(),
            FrameKind::GOAWAY => self.inbound.is_some(),
            _ => false,
        }
    }

    /// Takes a whole `frame` from h2, and drops it or queues it for output.
    fn intercept(&mut self, header: FrameHeader, frame: &[u8]) {
        let first_word = frame[HEADER_BYTES..].first_chunk().copied();
        let first_word = u32::from_be_bytes(first_word.unwrap_or_default());
        if header.kind == FrameKind::WINDOW_UPDATE {
            if header.stream == 0 {
                self.pacer.raise_ceiling(first_word);
            }
            return;
        }
        let Some(mut streams) = self.inbound.as_ref().map(|it| it.streams.lock()) else {
            return;
        };
        let mut frame = frame.to_vec();
        if header.kind == FrameKind::GOAWAY {
            streams.go_away(first_word);
        } else if let Some(Announced {
            window,
            max_streams,
        }) = self.announced
        {
            streams.start(window);
            Setting::InitialWindow.replace(&mut frame, window);
            if let Some(limit) = max_streams {
                Setting::MaxConcurrentStreams.replace(&mut frame, limit);
            }
        }
        self.output.inserted.append(&mut frame);
        self.output.allows_any_frame = true;
    }

    /// Records that `written` bytes of `slices` were sent.
    fn advance_output(&mut self, slices: &[IoSlice<'_>], written: usize) {
        let mut end = self.output.remaining;
        for (start, header) in frames(slices, end).take_while(|(start, _)| *start < written) {
            end = start + HEADER_BYTES + header.len;
            self.output.allows_any_frame = header.allows_any_frame();
            let is_reset = header.kind == FrameKind::RST_STREAM;
            if let Some(inbound) = self
                .inbound
                .as_ref()
                .filter(|_| is_reset || header.ends_stream())
            {
                inbound.streams.lock().close(header.stream, is_reset);
            }
        }
        self.output.remaining = end.saturating_sub(written);
    }

    /// Queues the frames that are due.
    #[inline]
    fn insert_frames(&mut self, cx: &Context<'_>) {
        let Self { pacer, output, .. } = self;
        if let Some(inbound) = &self.inbound {
            let mut streams = inbound.streams.lock();
            streams.write_frames(&mut output.inserted, cx.waker(), pacer);
            if streams.is_throttling() {
                return;
            }
        }
        if let Some(increment) = pacer.update() {
            push_window_update(&mut output.inserted, 0, increment);
        }
    }

    #[inline]
    fn poll_inserted(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.output.inserted.is_empty() {
            match ready!(
                self.connection
                    .as_mut()
                    .poll_write(cx, &self.output.inserted)
            )? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => drop(self.output.inserted.drain(..written)),
            }
            self.pacer.record_write();
        }
        Poll::Ready(Ok(()))
    }
}

/// Returns the offset and header of each frame that starts in `slices`, from the offset `first` on.
/// h2 never splits a header between slices.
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

impl AsyncRead for FlowControl {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let (this, before) = (self.get_mut(), buffer.filled().len());
        loop {
            let Input {
                changed, delivered, ..
            } = &mut this.input;
            if !changed.is_empty() {
                let end = changed.len().min(*delivered + buffer.remaining());
                buffer.put_slice(&changed[*delivered..end]);
                *delivered = end % changed.len();
                if end == changed.len() {
                    changed.clear();
                    changed.shrink_to(MAX_RETAINED_BYTES);
                }
            }
            if buffer.filled().len() > before || buffer.remaining() == 0 {
                return Poll::Ready(Ok(()));
            }
            ready!(this.connection.as_mut().poll_read(cx, buffer))?;
            if buffer.filled().len() > before {
                let kept = this.filter_input(&mut buffer.filled_mut()[before..]);
                buffer.set_filled(before + *kept.as_ref().unwrap_or(&0));
                kept?;
            } else if this.input.header.is_empty() {
                return Poll::Ready(Ok(()));
            } else {
                // The connection has ended within a frame header.
                this.input.changed.append(&mut this.input.header);
            }
        }
    }
}

impl AsyncWrite for FlowControl {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    #[inline]
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_inserted(cx))?;
        if self.is_foreign {
            return self.connection.as_mut().poll_write_vectored(cx, slices);
        }
        let first = slices
            .iter()
            .find(|it| !it.is_empty())
            .map_or(&[][..], |it| it);
        let intercepted =
            frames(slices, self.output.remaining).find(|(_, it)| self.is_intercepted(*it));
        let written = match intercepted {
            None => self.connection.as_mut().poll_write_vectored(cx, slices),
            Some((0, header)) => {
                let frame = first.get(..HEADER_BYTES + header.len);
                let frame =
                    frame.ok_or_else(|| io::Error::other("h2 has split a control frame"))?;
                self.intercept(header, frame);
                return Poll::Ready(Ok(frame.len()));
            }
            Some((start, _)) => self
                .connection
                .as_mut()
                .poll_write(cx, &first[..start.min(first.len())]),
        };
        let written = ready!(written)?;
        self.advance_output(slices, written);
        self.pacer.record_write();
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    #[inline]
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_inserted(cx))?;
        // h2 0.4 flushes after every round of reads, even if it has written nothing.
        if self.output.remaining == 0 && self.output.allows_any_frame && !self.is_foreign {
            self.insert_frames(cx);
            ready!(self.poll_inserted(cx))?;
        }
        self.connection.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_inserted(cx))?;
        self.connection.as_mut().poll_shutdown(cx)
    }
}
