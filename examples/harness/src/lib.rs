//! Shared code of the examples.
//!
//! | Used by | Modules |
//! |---|---|
//! | programs | `program`, [`cluster`], [`member`], `serve`, [`peer`], [`prompt`] |
//! | tests | `workload`, `flaws`, `processes`, `keeping`, `run`, `runbook` |

pub mod cluster;
#[cfg(feature = "testing")]
pub mod flaws;
#[cfg(all(feature = "testing", unix))]
pub mod keeping;
pub mod member;
pub mod peer;
#[cfg(all(feature = "testing", unix))]
pub mod processes;
#[cfg(feature = "store")]
pub mod program;
pub mod prompt;
#[cfg(feature = "testing")]
pub mod run;
#[cfg(all(feature = "testing", unix))]
pub mod runbook;
#[cfg(feature = "store")]
pub mod serve;
#[cfg(feature = "testing")]
pub mod workload;

/// Re-exports of the disk interface in [`gorums_store`].
pub mod disk {
    pub use gorums_store::{Batch, Disk, DiskError, DiskFailed, Durable, Pair};
}

/// Re-exports of the file store in [`gorums_store`].
#[cfg(feature = "store")]
pub mod store {
    pub use gorums_store::{Owner, Store, StoreError, Witness};
}
