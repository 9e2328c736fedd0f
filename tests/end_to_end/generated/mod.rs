//! Generated code, most of it from `golden/`, compiled and run.

mod associated_types;
mod calls;
mod code_size;
mod compiler_messages;
mod debug;
mod deprecated;
mod editions;
mod enums;
mod first_quorum_function;
mod keywords;
mod linked;
mod maps;
mod messages;
mod mock;
mod names;
mod packages;
mod register_2017;
mod rolling_upgrade;
mod rustc;
mod shared_messages;
mod storage;
mod streaming;
mod two_services;
mod wrappers;
