//! Keeps a file readable by both redb 5 and redb 2.6, which the releases up to 0.2.0 use.
//!
//! Both store tables alike, but neither can read all of the other's records of free pages. redb
//! rebuilds those records when it verifies a file, as it does at each of our starts. So the header
//! never refers to them.

use redb::{BackendError, StorageBackend};

use super::header::{Header, PAGE_BYTES, SLOT_CHECKSUM, SLOT_CONTENT, SLOT_VERSION, Slot};

/// Writes a database without tables to an empty file. Its regions have the size that redb 2.6 gives
/// them, because that version panics when it resizes any other.
pub(super) fn initialize(storage: &impl StorageBackend) -> Result<(), BackendError> {
    const FILE_HEADER_PAGES: u32 = 1;
    const REGION_HEADER_PAGES: u32 = 130;
    const FULL_REGION_PAGES: u32 = 1 << 20;
    const FULL_REGIONS: u32 = 0;
    const FIRST_REGION_PAGES: u32 = 256;

    let pages = FILE_HEADER_PAGES + REGION_HEADER_PAGES + FIRST_REGION_PAGES;
    storage.set_len(u64::from(pages * PAGE_BYTES))?;

    let layout = [
        PAGE_BYTES,
        REGION_HEADER_PAGES,
        FULL_REGION_PAGES,
        FULL_REGIONS,
        FIRST_REGION_PAGES,
    ];
    Header::empty(layout).write_durably(storage)
}

/// Converts a synced file that redb 2.6 has written, and leaves any other unchanged. This needs no
/// space, and takes the same time for any file. It also completes an interrupted migration.
pub(super) fn migrate(storage: &impl StorageBackend) -> Result<(), BackendError> {
    let mut header = Header::read(storage)?;
    let is_migrated = !header.is_migrating() && header == header.map_slots(migrated);
    if !header.is_ours() || is_migrated {
        return Ok(());
    }

    // After a rollback, 0.2.0 would take a half-migrated slot for a torn one, and discard its commit.
    header.set_migrating(true);
    header.write_durably(storage)?;

    // A power cut can tear a write, so each part of the slots has its own. In this order, a later
    // call can still tell which slots were intact.
    for part in [SLOT_CHECKSUM, SLOT_CONTENT, SLOT_VERSION] {
        header = header.map_slots(|mut slot| {
            let target = migrated(slot);
            slot.0[part.clone()].copy_from_slice(&target.0[part.clone()]);
            slot
        });
        header.write_durably(storage)?;
    }

    header.set_migrating(false);
    header.write_durably(storage)
}

/// Returns the final form of a slot. It is intact only if the slot was before the migration began.
fn migrated(slot: Slot) -> Slot {
    if !slot.has_known_version() {
        return slot;
    }
    let mut target = slot.with_tables_only();

    // An interrupted migration may have replaced any bytes of the checksum.
    let stored = &slot.0[SLOT_CHECKSUM];
    let candidates = slot.checksum().into_iter().zip(target.checksum());
    let mut bytes = stored.iter().zip(candidates);
    let was_intact = bytes.all(|(&stored, (old, new))| stored == old || stored == new);

    if !was_intact {
        target.0[SLOT_CHECKSUM].copy_from_slice(stored);
    }
    target
}

/// A redb backend that removes the records of free pages from each header that redb writes.
#[derive(Debug)]
pub(super) struct TablesOnly<S>(pub(super) S);

impl<S: StorageBackend> StorageBackend for TablesOnly<S> {
    fn len(&self) -> Result<u64, BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let Some((header, rest)) = data.split_first_chunk().filter(|_| offset == 0) else {
            return self.0.write(offset, data);
        };

        // redb writes a torn slot back unchanged, and that slot must stay invalid.
        let header = Header(*header).map_slots(|slot| {
            if slot.is_intact() {
                slot.with_tables_only()
            } else {
                slot
            }
        });
        self.0.write(0, &[&header.0, rest].concat())
    }
}
