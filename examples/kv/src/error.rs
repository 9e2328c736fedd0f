//! The errors of a client.

use gorums_members::CallError;

use crate::{MAX_KEY_BYTES, MAX_VALUE_BYTES};

/// The error of an operation.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The operation has sent no change, and so will never take effect. Repeating it is safe.
    #[error("nothing has changed: {0}")]
    NotApplied(#[source] Cause),
    /// The change may have taken effect, or may do so later. A repeat could apply it twice, and undo
    /// another client's change in between. Read the key first, which settles the change.
    #[error("the change may or may not take effect: {0}")]
    OutcomeUnknown(#[source] Cause),
}

/// The reason for an [`Error`].
#[derive(Debug, thiserror::Error)]
pub enum Cause {
    /// No majority of the members has answered.
    #[error(transparent)]
    Call(#[from] CallError),
    /// Other operations on the key have kept interrupting this one.
    #[error("other clients are using the key")]
    Contended,
    /// The key or the value exceeds its limit.
    #[error("a key may have {MAX_KEY_BYTES} bytes, and a value {MAX_VALUE_BYTES}")]
    TooLarge,
}

/// Fails if `key` or `value` exceeds its limit.
pub(crate) fn check_size(key: &[u8], value: Option<&[u8]>) -> Result<(), Cause> {
    if key.len() > MAX_KEY_BYTES || value.is_some_and(|value| value.len() > MAX_VALUE_BYTES) {
        return Err(Cause::TooLarge);
    }
    Ok(())
}
