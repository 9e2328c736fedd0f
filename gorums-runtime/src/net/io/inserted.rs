//! The frames that are sent in addition to h2's.

use std::time::Duration;

use tokio::time::Instant;

use super::frames::{ACK, FrameHeader, FrameKind, Setting};

/// The queue of inserted frames, and the record of who awaits an acknowledgement of SETTINGS.
///
/// A SETTINGS frame is inserted only while none is unacknowledged, because Go's net/http may answer
/// two with one acknowledgement. An inserted one is therefore always the oldest.
#[derive(Debug, Default)]
pub(crate) struct Inserted {
    /// The bytes that must precede h2's next output.
    pub(crate) bytes: Vec<u8>,
    /// Whether the peer has sent a probe that h2 has not seen.
    pub(crate) owes_ack: bool,
    /// The number of unacknowledged SETTINGS frames, and whether the first is an inserted one.
    unacknowledged: usize,
    is_first_inserted: bool,
    /// The time at which the first was written.
    written_at: Option<Instant>,
    /// The bytes of h2's that no acknowledgement has shown to have arrived.
    pub(crate) unconfirmed_bytes: usize,
    /// The part of those that precedes the unacknowledged inserted frame.
    preceding_bytes: usize,
}

/// The peer's acknowledgement of a SETTINGS frame.
pub(crate) struct SettingsAck {
    /// Whether that frame was an inserted one, and not h2's.
    pub(crate) is_for_inserted: bool,
    pub(crate) round_trip: Option<Duration>,
}

impl Inserted {
    pub(crate) fn awaits_ack(&self) -> bool {
        self.unacknowledged > 0
    }

    pub(crate) fn record_settings_of_h2(&mut self) {
        self.unacknowledged += 1;
    }

    #[inline]
    pub(crate) fn record_write(&mut self) {
        if self.awaits_ack() {
            self.written_at.get_or_insert_with(Instant::now);
        }
    }

    #[inline]
    pub(crate) fn record_output_of_h2(&mut self, bytes: usize) {
        self.unconfirmed_bytes = self.unconfirmed_bytes.saturating_add(bytes);
        self.record_write();
    }

    pub(crate) fn receive_ack(&mut self) -> SettingsAck {
        self.unconfirmed_bytes -= std::mem::take(&mut self.preceding_bytes);
        self.unacknowledged = self.unacknowledged.saturating_sub(1);
        SettingsAck {
            is_for_inserted: std::mem::take(&mut self.is_first_inserted),
            round_trip: self.written_at.take().map(|time| time.elapsed()),
        }
    }

    /// Asks for an acknowledgement, unless one is awaited already. A PING would count against the
    /// ping limit of gRPC servers, whereas an empty SETTINGS frame changes nothing.
    pub(crate) fn push_probe(&mut self) {
        if !self.awaits_ack() {
            self.push_settings(&[]);
        }
    }

    /// Sets the initial window of all streams. No acknowledgement may be awaited.
    pub(crate) fn push_initial_window(&mut self, bytes: u32) {
        let id = Setting::InitialWindow.id();
        let value = bytes.to_be_bytes();
        self.push_settings(&[id.as_slice(), &value].concat());
    }

    fn push_settings(&mut self, payload: &[u8]) {
        self.unacknowledged = 1;
        self.is_first_inserted = true;
        self.preceding_bytes = self.unconfirmed_bytes;
        self.push(FrameKind::SETTINGS, 0, 0, payload);
    }

    #[inline]
    pub(crate) fn push_owed_ack(&mut self) {
        if self.owes_ack {
            self.owes_ack = false;
            self.push(FrameKind::SETTINGS, ACK, 0, &[]);
        }
    }

    /// Stream 0 stands for the connection.
    pub(crate) fn push_window_update(&mut self, stream: u32, increment: u32) {
        let payload = increment.to_be_bytes();
        self.push(FrameKind::WINDOW_UPDATE, 0, stream, &payload);
    }

    /// Queues an empty frame that the peer ignores.
    pub(crate) fn push_heartbeat(&mut self) {
        self.push(FrameKind::UNASSIGNED, 0, 0, &[]);
    }

    /// Queues a GOAWAY with the last stream id 0 and the code NO_ERROR.
    pub(crate) fn push_refusal(&mut self) {
        self.push(FrameKind::GOAWAY, 0, 0, &[0; 8]);
    }

    fn push(&mut self, kind: FrameKind, flags: u8, stream: u32, payload: &[u8]) {
        let header = FrameHeader {
            len: payload.len(),
            kind,
            flags,
            stream,
        };
        self.bytes.extend_from_slice(&header.encode());
        self.bytes.extend_from_slice(payload);
    }
}
