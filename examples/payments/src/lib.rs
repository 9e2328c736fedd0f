#![doc = include_str!("../README.md")]

mod committee;
mod overlap;
mod signing;
mod validator;
mod wallet;

/// The messages and the service.
pub mod proto {
    gorums_runtime::include_proto!("payments");
}

pub use committee::{Committee, Member};
pub use overlap::OverlapError;
pub use validator::{INITIAL_BALANCE, Validator};
pub use wallet::{PaymentError, Wallet};
