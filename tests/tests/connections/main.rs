//! Connections to hosts that go silent or hang up, on simulated links.

mod fixture;
mod hang_up;
mod one_connection;
mod silence;
