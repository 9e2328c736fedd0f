//! Integration tests for the generator, in one binary to save link time.

mod bad_protos;
mod command_line;
mod gen_crate;
mod golden;
mod imports;
mod mutations;
mod parameters;
#[cfg(unix)]
mod readmes;
mod redaction;
mod reserved_packages;
mod status_proto;
mod support;
