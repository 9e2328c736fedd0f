//! Checks the guide's guarantees under random combinations of features and faults.
//!
//! A seed selects a `scenario`. The `world` runs it with real managers, servers and systems:
//! `caller` makes the calls, `replica` handles them, and `faults` disrupts them. All three write to
//! a `history`, which `checks` examines. Meanwhile, `delays` changes the order in which tasks run.
//!
//! To cover a new feature, add a variant to `scenario::Feature` and test it with `has` where the
//! feature applies.
//!
//! | Variable | Effect |
//! |---|---|
//! | `SEEDS=10000` | Runs that many seeds. |
//! | `SEED=42` | Runs one seed, and prints its history if it fails. With `SEEDS`, sets the first seed. |
//! | `WITH=Hedging` | Switches features on in every seed. |
//! | `WITHOUT=Tls,Groups` | Switches features off, to narrow a failure down. |
//!
//! tokio makes random choices of its own. `cargo simulate` builds it so that the seed decides those
//! too, and then some seeds run twice to check that they repeat.

#![cfg(test)]

mod caller;
mod checks;
mod connection;
mod delays;
mod dns;
mod fairness;
mod faults;
mod function;
mod history;
mod interceptors;
mod network;
mod payload;
mod plan;
mod process;
mod quorum;
mod replica;
mod runner;
mod scenario;
mod tls;
mod world;

#[allow(unreachable_pub)]
mod proto {
    gorums_runtime::include_proto!("sim");
}

use scenario::Mode;

#[test]
fn guarantees_hold_on_simulated_links() {
    runner::run_seeds(Mode::Simulated, 300);
}

#[test]
fn guarantees_hold_on_real_sockets() {
    runner::run_seeds(Mode::Real, 12);
}
