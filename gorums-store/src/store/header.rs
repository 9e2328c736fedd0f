//! The header of redb's file. The offsets come from redb's file format.

use std::ops::Range;

use redb::{BackendError, StorageBackend};
use twox_hash::XxHash3_128;

use crate::BoxError;

const MAGIC: &[u8] = b"redb\x1a\n\xa9\r\n";

pub(super) const FLAGS_OFFSET: usize = 9;
pub(super) const RECOVERY_REQUIRED: u8 = 2;

/// The five 32-bit numbers of a [`Layout`].
const LAYOUT: Range<usize> = 12..32;

pub(super) const SLOTS_OFFSET: usize = 64;
pub(super) const SLOT_BYTES: usize = 128;
const HEADER_BYTES: usize = SLOTS_OFFSET + 2 * SLOT_BYTES;

/// The three parts of a [`Slot`].
pub(super) const SLOT_VERSION: Range<usize> = 0..1;
pub(super) const SLOT_CONTENT: Range<usize> = 1..112;
pub(super) const SLOT_CHECKSUM: Range<usize> = 112..SLOT_BYTES;

/// The fields of a slot that refer to redb's records of free pages: two flags, and two roots.
const SLOT_FREE_PAGES: [Range<usize>; 2] = [2..4, 40..104];

/// The version of redb's format that redb 5 requires. redb 2.6 created files of version 2.
const VERSION: u8 = 3;

const PAGE_BYTES: u32 = 4096;

/// The pages before the first region, which hold the file's header.
const FILE_HEADER_PAGES: u128 = 1;

/// The first bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Header(pub(super) [u8; HEADER_BYTES]);

impl Header {
    /// Reads the header of `storage`, and checks the file's length against it.
    ///
    /// After a crash, redb would accept a truncated file, and roll back the commit that was cut off.
    pub(super) fn read_checked(storage: &impl StorageBackend) -> Result<Self, BoxError> {
        let len = storage.len()?;
        if len == 0 {
            return Err("it is empty".into());
        }
        if len % u64::from(PAGE_BYTES) != 0 {
            return Err(format!("its {len} bytes end in the middle of a page").into());
        }

        let header = Self::read(storage)?;
        if !header.0.starts_with(MAGIC) {
            return Err("its header is not valid".into());
        }

        let expected_len = header.layout().file_bytes();
        if u128::from(len) < expected_len {
            return Err(format!("it has only {len} of its {expected_len} bytes").into());
        }
        Ok(header)
    }

    pub(super) fn read(storage: &impl StorageBackend) -> Result<Self, BackendError> {
        let mut bytes = [0; HEADER_BYTES];
        storage.read(0, &mut bytes)?;
        Ok(Self(bytes))
    }

    /// Returns the header of a database without tables.
    pub(super) fn empty(layout: Layout) -> Self {
        let mut header = Self([0; HEADER_BYTES]);
        header.0[..MAGIC.len()].copy_from_slice(MAGIC);
        header.0[LAYOUT].copy_from_slice(layout.encode().as_flattened());

        let slot = Slot([0; SLOT_BYTES]).with_tables_only();
        header.map_slots(|_| slot)
    }

    pub(super) fn write_durably(&self, storage: &impl StorageBackend) -> Result<(), BackendError> {
        storage.write(0, &self.0)?;
        storage.sync_data()
    }

    /// Returns whether the last process that opened a valid file has also closed it.
    pub(super) fn was_closed(&self) -> bool {
        self.0[FLAGS_OFFSET] & RECOVERY_REQUIRED == 0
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

    fn layout(&self) -> Layout {
        let (numbers, _) = self.0[LAYOUT].as_chunks();
        let number = |index: usize| u32::from_le_bytes(numbers[index]);

        // The first number is the page size, which redb checks.
        Layout {
            region_header_pages: number(1),
            region_pages: number(2),
            full_regions: number(3),
            partial_region_pages: number(4),
        }
    }
}

/// The division of a file into regions, which determines its length.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub(super) region_header_pages: u32,
    pub(super) region_pages: u32,
    pub(super) full_regions: u32,
    pub(super) partial_region_pages: u32,
}

impl Layout {
    pub(super) fn file_bytes(self) -> u128 {
        let full_regions = u128::from(self.full_regions);
        let regions = full_regions + u128::from(self.partial_region_pages > 0);

        let header_pages = FILE_HEADER_PAGES + regions * u128::from(self.region_header_pages);
        let full_pages = full_regions * u128::from(self.region_pages);
        let data_pages = full_pages + u128::from(self.partial_region_pages);
        (header_pages + data_pages) * u128::from(PAGE_BYTES)
    }

    fn encode(self) -> [[u8; 4]; 5] {
        let numbers = [
            PAGE_BYTES,
            self.region_header_pages,
            self.region_pages,
            self.full_regions,
            self.partial_region_pages,
        ];
        numbers.map(u32::to_le_bytes)
    }
}

/// A commit slot: the roots of one transaction, and their checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Slot(pub(super) [u8; SLOT_BYTES]);

impl Slot {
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
