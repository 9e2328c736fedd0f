//! The guide's examples, as extracted by `build.rs`.

#![allow(unused, reason = "examples define items and values only to show them")]

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

include!(concat!(env!("OUT_DIR"), "/examples.rs"));
