//! Fuzz targets. Each takes arbitrary bytes and panics if an invariant is violated.

mod body;
pub mod client;
pub mod direct;
mod envelope;
pub mod frames;
pub mod generator;
mod hostile;
mod input;
pub mod messages;
pub mod mutate;
mod panics;
mod replica;
pub mod server;

/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The name of the target and of its corpus directory.
    pub name: &'static str,
    /// Runs the target on one input.
    pub run: fn(&[u8]),
    /// Mutates an input.
    pub mutate: fn(&[u8], &mut fastrand::Rng) -> Vec<u8>,
}

/// All targets.
pub const TARGETS: [Target; 6] = [
    Target {
        name: "frames",
        run: frames::run,
        mutate: mutate::bytes,
    },
    Target {
        name: "direct",
        run: direct::run,
        mutate: mutate::bytes,
    },
    Target {
        name: "messages",
        run: messages::run,
        mutate: mutate::bytes,
    },
    Target {
        name: "server",
        run: server::run,
        mutate: mutate::bytes,
    },
    Target {
        name: "client",
        run: client::run,
        mutate: mutate::bytes,
    },
    Target {
        name: "generator",
        run: generator::run,
        mutate: mutate::message,
    },
];
