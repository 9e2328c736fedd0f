//! Tests of the key-value store, in one binary, so that openraft's generic code is compiled once.

mod groups;
mod simulation;
mod storage;
