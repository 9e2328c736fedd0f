//! The header of redb's file. The offsets come from redb's file format.

use std::ops::Range;

use redb::{BackendError, StorageBackend};
use twox_hash::XxHash3_128;

const MAGIC: &[u8] = b"redb\x1a\n\xa9\r\n";

pub(super) const FLAGS_OFFSET: usize = 9;
const SECOND_SLOT_IS_PRIMARY: u8 = 1;
pub(super) const RECOVERY_REQUIRED: u8 = 2;

/// Five 32-bit numbers, which determine the file's length.
const LAYOUT: Range<usize> = 12..32;

/// The first number of the layout.
const PAGE_SIZE: Range<usize> = 12..16;
pub(super) const PAGE_BYTES: u32 = 4096;

/// The page size that marks a migration in progress. It differs from the real one in a single byte,
/// so a power cut cannot tear its write.
const MIGRATION_MARK: u32 = 0xff00;

pub(super) const SLOTS_OFFSET: usize = 64;
pub(super) const SLOT_BYTES: usize = 128;
const HEADER_BYTES: usize = SLOTS_OFFSET + 2 * SLOT_BYTES;

/// The three parts of a [`Slot`].
pub(super) const SLOT_VERSION: Range<usize> = 0..1;
pub(super) const SLOT_CONTENT: Range<usize> = 1..112;
pub(super) const SLOT_CHECKSUM: Range<usize> = 112..SLOT_BYTES;

/// The fields of a slot that refer to redb's records of free pages: two flags, and two roots.
const SLOT_FREE_PAGES: [Range<usize>; 2] = [2..4, 40..104];

/// The versions of redb's format: the one that redb 2.6 creates, and the one that redb 5 requires.
const OLD_VERSION: u8 = 2;
const VERSION: u8 = 3;

/// The first bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Header(pub(super) [u8; HEADER_BYTES]);

impl Header {
    pub(super) fn read(storage: &impl StorageBackend) -> Result<Self, BackendError> {
        let mut bytes = [0; HEADER_BYTES];
        storage.read(0, &mut bytes)?;
        Ok(Self(bytes))
    }

    /// Returns the header of a database without tables.
    pub(super) fn empty(layout: [u32; 5]) -> Self {
        let mut header = Self([0; HEADER_BYTES]);
        header.0[..MAGIC.len()].copy_from_slice(MAGIC);
        header.0[LAYOUT].copy_from_slice(layout.map(u32::to_le_bytes).as_flattened());

        let slot = Slot([0; SLOT_BYTES]).with_tables_only();
        header.map_slots(|_| slot)
    }

    pub(super) fn write_durably(&self, storage: &impl StorageBackend) -> Result<(), BackendError> {
        storage.write(0, &self.0)?;
        storage.sync_data()
    }

    /// Returns whether the file is a redb database with our page size, or is being migrated.
    pub(super) fn is_ours(&self) -> bool {
        let has_our_pages = self.0[PAGE_SIZE] == PAGE_BYTES.to_le_bytes();
        self.0.starts_with(MAGIC) && (has_our_pages || self.is_migrating())
    }

    pub(super) fn is_migrating(&self) -> bool {
        self.0[PAGE_SIZE] == MIGRATION_MARK.to_le_bytes()
    }

    /// Sets or removes the mark of a migration. Every version of redb refuses a marked file.
    pub(super) fn set_migrating(&mut self, is_migrating: bool) {
        let page_size = if is_migrating {
            MIGRATION_MARK
        } else {
            PAGE_BYTES
        };
        self.0[PAGE_SIZE].copy_from_slice(&page_size.to_le_bytes());
    }

    /// Returns whether the last process that opened a valid file has also closed it.
    pub(super) fn was_closed(&self) -> bool {
        self.0[FLAGS_OFFSET] & RECOVERY_REQUIRED == 0
    }

    /// Returns the header of an unclosed file that has only the latest commit. If the pages of that
    /// commit are damaged, redb then has no earlier one to fall back to.
    pub(super) fn of_latest_commit(&self) -> Self {
        let (slots, _) = self.0[SLOTS_OFFSET..].as_chunks();
        let primary = Slot(slots[usize::from(self.0[FLAGS_OFFSET] & SECOND_SLOT_IS_PRIMARY)]);

        let mut header = self.map_slots(|_| primary);
        header.0[FLAGS_OFFSET] = RECOVERY_REQUIRED;
        header
    }

    /// Returns a copy in which `change` has replaced each of the two slots.
    pub(super) fn map_slots(&self, change: impl Fn(Slot) -> Slot) -> Self {
        let mut changed = self.clone();
        let (slots, _) = changed.0[SLOTS_OFFSET..].as_chunks_mut();
        for slot in slots {
            *slot = change(Slot(*slot)).0;
        }
        changed
    }
}

/// A commit slot: the roots of one transaction, and their checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot(pub(super) [u8; SLOT_BYTES]);

impl Slot {
    pub(super) fn has_known_version(&self) -> bool {
        matches!(self.0[SLOT_VERSION], [OLD_VERSION | VERSION])
    }

    /// Returns the checksum that the slot must have.
    pub(super) fn checksum(&self) -> [u8; 16] {
        XxHash3_128::oneshot(&self.0[..SLOT_CHECKSUM.start]).to_le_bytes()
    }

    pub(super) fn is_intact(&self) -> bool {
        self.0[SLOT_CHECKSUM] == self.checksum()
    }

    /// Returns an intact slot of the current version that has the same tables, but none of redb's
    /// records of free pages.
    pub(super) fn with_tables_only(mut self) -> Self {
        self.0[SLOT_VERSION].fill(VERSION);
        for field in SLOT_FREE_PAGES {
            self.0[field].fill(0);
        }

        let checksum = self.checksum();
        self.0[SLOT_CHECKSUM].copy_from_slice(&checksum);
        self
    }
}
