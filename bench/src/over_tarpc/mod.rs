//! Quorum calls over tarpc, with bincode on plain TCP.

mod client;
mod server;
mod service;

pub(crate) use client::TarpcClient;
pub(crate) use server::serve;
