//! Request payloads.

use crate::proto::Payload;

/// Creates a payload of `bytes` bytes.
pub(crate) fn of(bytes: usize) -> Payload {
    Payload {
        data: vec![0x5a; bytes].into(),
    }
}
