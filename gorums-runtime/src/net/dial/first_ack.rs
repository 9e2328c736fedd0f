//! Hides the acknowledgement of the client's first SETTINGS frame, which h2 did not send.

use crate::net::io::SETTINGS_ACK;

const HEADER_BYTES: usize = SETTINGS_ACK.len();

/// A filter that removes the first SETTINGS acknowledgement from a server's frames. h2 0.4 would take it for that of its
/// own SETTINGS, and the next one for a protocol error.
#[derive(Debug, Default)]
pub(super) struct FirstAck {
    /// A partial frame header.
    header: Vec<u8>,
    /// The bytes before the next frame header.
    remaining: usize,
    pub(super) is_removed: bool,
}

impl FirstAck {
    /// Appends `input` to `output`, except for the acknowledgement.
    pub(super) fn filter(&mut self, mut input: &[u8], output: &mut Vec<u8>) {
        while !self.is_removed
            && let Some(&byte) = input.split_off_first()
        {
            if self.remaining > 0 {
                self.remaining -= 1;
                output.push(byte);
                continue;
            }
            self.header.push(byte);
            if self.header == SETTINGS_ACK {
                self.is_removed = true;
            } else if let Some(len) = payload_len(&self.header) {
                self.remaining = len;
                output.append(&mut self.header);
            }
        }
        output.extend_from_slice(input);
    }
}

/// Returns whether `bytes` start with a complete frame.
pub(super) fn has_frame(bytes: &[u8]) -> bool {
    payload_len(bytes).is_some_and(|len| bytes.len() >= HEADER_BYTES + len)
}

/// Returns the payload length of the first frame, if its header is complete.
fn payload_len(bytes: &[u8]) -> Option<usize> {
    let &[a, b, c, ..] = bytes.first_chunk::<HEADER_BYTES>()?;
    Some(u32::from_be_bytes([0, a, b, c]) as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_acknowledgement_is_removed_however_reads_are_split() {
        let empty_settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
        let before = [&empty_settings, &[0, 0, 9, 0, 0, 0, 0, 0, 1], SETTINGS_ACK].concat();
        let received = [&before, SETTINGS_ACK, SETTINGS_ACK].concat();
        for size in 1..=received.len() {
            let (mut first_ack, mut output) = (FirstAck::default(), Vec::new());
            for chunk in received.chunks(size) {
                first_ack.filter(chunk, &mut output);
            }
            assert_eq!(output, [&before, SETTINGS_ACK].concat());
        }
    }
}
