//! Changes of members, with the example's CASPaxos and with ABD on the same acceptors.

#[path = "register/acceptor.rs"]
mod acceptor;
#[path = "register/proposer.rs"]
mod proposer;

mod proto {
    #![allow(unreachable_pub, reason = "generated code in a private module")]
    include!("register/generated/register.rs");
}

mod abd;
mod agreement;
mod clients;
mod commands;
mod copies;
#[cfg(unix)]
mod files;
mod founding;
mod handlers;
mod jobs;
mod lab;
mod own_storage;
mod simulation;
mod tables;
