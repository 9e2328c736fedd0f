//! The order of writes.

use gorums_members::Versioned;

use crate::proto::Stored;

impl Versioned for Stored {
    type Version = (u64, u64);

    /// Returns the tag's number and writer, or (0, 0) if the register was never written.
    fn version(&self) -> Self::Version {
        let tag = self.tag.unwrap_or_default();
        (tag.number, tag.writer)
    }
}
