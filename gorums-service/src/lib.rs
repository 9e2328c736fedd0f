#![doc = include_str!("../README.md")]
// docs.rs shows which feature an item needs.
#![cfg_attr(docsrs, feature(doc_cfg))]

mod backup;
#[cfg(feature = "cli")]
pub mod cli;
mod error;
mod hooks;
mod member;
mod operators;
mod service;
mod settings;
#[cfg(feature = "simulation")]
mod simulation;
mod start;
#[cfg(feature = "tls")]
mod tls;
mod variables;

mod proto {
    #![allow(
        missing_docs,
        unreachable_pub,
        reason = "generated code in a private module"
    )]
    include!("../generated/service.rs");
}

pub use backup::{Backup, BackupError};
pub use error::Error;
pub use gorums_store::Peer;
pub use member::{MemberOptions, RunningService, Stage};
pub use operators::OperatorCheck;
pub use service::{Service, WithViews, WithoutViews};
pub use settings::Settings;
pub use start::Start;

/// The error of a program's own code.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
