//! The order of writes.

use crate::proto::{Stored, Tag};

impl Tag {
    /// Returns the key that orders writes to the register.
    pub(crate) fn order(&self) -> (u64, u64) {
        (self.number, self.writer)
    }
}

impl Stored {
    /// Returns the key that orders writes, or (0, 0) if the register was never written.
    pub(crate) fn order(&self) -> (u64, u64) {
        self.tag.unwrap_or_default().order()
    }
}
