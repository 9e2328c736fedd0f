//! The end of a server, a manager or a runtime.

mod draining;
mod last_handle;
mod races;
mod runtime_end;
mod serving_client;
mod stragglers;
