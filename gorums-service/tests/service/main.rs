//! Members on the test's own runtime, with real files and sockets.
#![cfg(unix)]

mod backups;
mod members;
#[cfg(feature = "simulation")]
mod simulation;
mod site;
#[cfg(feature = "tls")]
mod tls;

mod proto {
    #![allow(
        dead_code,
        unreachable_pub,
        reason = "generated code in a private module"
    )]
    include!("generated/counters.rs");
}

type Outcome = Result<(), gorums_service::BoxError>;
