//! Tests of the simulator: small correct protocols with switches for well-known bugs.
//!
//! The simulator must find each bug within 1,000 seeds, and raise no alarm without one. It sees
//! only the clients' history.

#![cfg(test)]

mod abd;
mod lease;
mod paxos;
mod simulator;
mod support;

#[allow(unreachable_pub, dead_code, reason = "generated code")]
mod proto {
    gorums_runtime::include_proto!("protocols");
}
