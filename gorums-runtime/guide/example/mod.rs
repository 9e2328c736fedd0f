//! The services of the guide: their protos, and the code that is generated for them.
//!
//! # Imports
//!
//! ```text
#![doc = include_str!("prelude.rs")]
//! ```

mod handlers;
pub mod log;
pub mod paxos;
#[doc(hidden)]
pub mod prelude;
mod quorum_functions;
pub mod storage;
pub mod zyzzyva;
