//! Workarounds for the ways in which redb 2.6 loses a file or a commit in a power cut, or
//! panics on a truncated file.
//!
//! The versions of redb that fix them need a newer Rust than this crate. The offsets come from
//! redb's file format.

use std::io;

use redb::StorageBackend;
use twox_hash::XxHash3_128;

use crate::BoxError;

const FLAGS_OFFSET: usize = 9;
const SECOND_SLOT_IS_PRIMARY: u8 = 1;
const RECOVERY_REQUIRED: u8 = 2;
const TWO_PHASE_COMMIT: u8 = 4;

/// The offset of five 32-bit numbers that determine the file's length.
const LAYOUT_OFFSET: usize = 12;
const PAGE_BYTES: u128 = 4096;

/// The pages before the first region, which hold the file's header.
const FILE_HEADER_PAGES: u128 = 1;

/// The offset of the two commit slots. Each describes one transaction, and ends with its own
/// checksum.
pub(super) const SLOTS_OFFSET: usize = 64;
pub(super) const SLOT_BYTES: usize = 128;
const HEADER_BYTES: usize = SLOTS_OFFSET + 2 * SLOT_BYTES;

/// A redb backend that adds syncs to another, and corrects the header that redb reads from it.
#[derive(Debug)]
pub(super) struct Guard<S>(S);

impl<S: StorageBackend> Guard<S> {
    pub(super) fn new(storage: S) -> io::Result<Self> {
        // A killed process may have left an unsynced length, which recovery would store in the
        // header.
        storage.sync_data(false)?;
        Ok(Self(storage))
    }
}

impl<S: StorageBackend> StorageBackend for Guard<S> {
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut data = self.0.read(offset, len)?;
        if offset == 0
            && let Some(header) = data.first_chunk_mut()
        {
            require_recovery(header);
            discard_torn_slot(header);
        }
        Ok(data)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let grows = len > self.0.len()?;
        self.0.set_len(len)?;

        // redb cannot open a file that is shorter than its header says, so the length must reach
        // the disk first.
        if grows {
            self.0.sync_data(false)?;
        }
        Ok(())
    }

    fn sync_data(&self, eventual: bool) -> io::Result<()> {
        self.0.sync_data(eventual)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write(offset, data)
    }
}

/// Checks the file's length against its header. redb panics on a mismatch.
pub(super) fn check_length(storage: &impl StorageBackend) -> Result<(), BoxError> {
    let len = u128::from(storage.len()?);
    if len == 0 {
        return Err("it is empty".into());
    }
    if len % PAGE_BYTES != 0 {
        return Err(format!("its {len} bytes end in the middle of a page").into());
    }

    let header = storage.read(0, HEADER_BYTES)?;
    let (numbers, _) = header[LAYOUT_OFFSET..].as_chunks();
    let [
        page_bytes,
        region_header_pages,
        region_pages,
        full_regions,
        partial_region_pages,
    ] = std::array::from_fn(|index| u128::from(u32::from_le_bytes(numbers[index])));

    let regions = if partial_region_pages > 0 {
        full_regions + 1
    } else {
        full_regions
    };
    if page_bytes != PAGE_BYTES || region_pages == 0 || regions == 0 {
        return Err("its header is not valid".into());
    }

    let header_pages = FILE_HEADER_PAGES + regions * region_header_pages;
    let data_pages = full_regions * region_pages + partial_region_pages;
    let expected_len = (header_pages + data_pages) * PAGE_BYTES;
    if len < expected_len {
        return Err(format!("it has only {len} of its {expected_len} bytes").into());
    }
    Ok(())
}

/// Returns whether the last process that opened a valid file has also closed it.
pub(super) fn was_closed(storage: &impl StorageBackend) -> io::Result<bool> {
    let header = storage.read(0, HEADER_BYTES)?;
    Ok(header[FLAGS_OFFSET] & RECOVERY_REQUIRED == 0)
}

/// Makes redb treat the file as crashed. redb clears this flag before a recovery has finished, and
/// after a second power cut it would trust a half-written map of free pages, or panic on a length
/// that it was about to reduce.
fn require_recovery(header: &mut [u8; HEADER_BYTES]) {
    header[FLAGS_OFFSET] |= RECOVERY_REQUIRED;
}

/// Replaces a commit slot that fails its checksum with the other slot. redb would write it back
/// with a correct checksum, and a later recovery could then prefer it to the last commit.
fn discard_torn_slot(header: &mut [u8; HEADER_BYTES]) {
    let flags = header[FLAGS_OFFSET];
    let (first, second) = header[SLOTS_OFFSET..].split_at_mut(SLOT_BYTES);
    let (primary, secondary) = match flags & SECOND_SLOT_IS_PRIMARY {
        0 => (first, second),
        _ => (second, first),
    };

    match (is_intact(primary), is_intact(secondary)) {
        (true, false) => secondary.copy_from_slice(primary),
        // A two-phase commit syncs its slot first, so a wrong checksum is damage, which redb
        // reports.
        (false, true) if flags & TWO_PHASE_COMMIT == 0 => primary.copy_from_slice(secondary),
        _ => {}
    }
}

fn is_intact(slot: &[u8]) -> bool {
    slot.split_last_chunk()
        .is_some_and(|(content, sum)| XxHash3_128::oneshot(content).to_le_bytes() == *sum)
}
