//! The runtime and generated code as their users see them. All are modules of one binary, which is
//! linked once.
//!
//! `tests/README.md` says where a new test belongs.

mod backpressure;
mod call_ends;
mod calls;
mod connections;
mod generated;
mod http2;
mod interceptors;
mod lanes;
mod nodes;
mod observe;
mod one_way;
mod policies;
mod proxies;
mod server;
mod shutdown;
#[path = "../process/subscriber.rs"]
mod subscriber;
mod system;
mod test_kit;
mod tls;
mod values;
mod warnings;
mod wire;
