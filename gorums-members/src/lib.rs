#![doc = include_str!("../README.md")]

mod address;
mod chunks;
mod client;
mod error;
mod member;
mod operator;
mod refusal;
mod restore;
mod table;
mod ticket;
mod view;

mod proto {
    #![allow(
        missing_docs,
        unreachable_pub,
        reason = "generated code in a private module"
    )]
    include!("../generated/members.rs");
}

pub use client::{Repeatable, Views};
pub use error::{CallError, ChangeError, OpenError, ViewError};
pub use member::{Member, Operators, check_view};
pub use operator::{Operator, Progress};
#[doc(hidden)]
pub use restore::check_backup;
pub use restore::{RestoreError, RestoreOptions, Restored, restore};
pub use table::{Merge, Page, PaxosSlot, Table, Tables, Versioned};
pub use view::View;

type BoxError = Box<dyn std::error::Error + Send + Sync>;
