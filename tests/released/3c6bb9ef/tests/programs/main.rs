//! Programs that use the features added since c002395c.

mod public_items;
mod raft;
#[path = "../../../c002395c/tests/programs/raft_storage.rs"]
mod raft_storage;

/// The calls, with the code that the release generated.
mod checked_in {
    include!("ticker.rs");
    include!("calls.rs");
}

/// The calls, with the code of the current generator.
mod regenerated {
    gorums_runtime::include_proto!("ticker");
    include!("calls.rs");
}
