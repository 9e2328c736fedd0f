//! The part of a disk that belongs to `gorums-members`.

/// A disk's id, and the record in which `gorums-members` keeps the member's view.
///
/// Both lie outside the table: [`Disk::load`](crate::Disk::load) does not show them, and no
/// [`Batch`](crate::Batch) changes them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredViews {
    /// A random number that the storage has drawn when it was created. It is 0 only if the storage
    /// has served a program without views.
    pub disk_id: u64,
    /// The bytes of the latest durable [`ViewRecord`], or none before the first.
    pub record: Vec<u8>,
}

/// A member's view, and its vote on the next one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViewRecord {
    /// The encoded record, which the backend does not interpret.
    pub bytes: Vec<u8>,
    /// Whether this or an earlier record has a view that lists the disk.
    pub has_been_listed: bool,
}
