//! However a handler is written and its call ends, the caller learns the truth.

mod deadlines;
mod detached_sinks;
mod fixture;
mod handlers;
mod sinks;
mod sources;
mod table;
mod uploads;
