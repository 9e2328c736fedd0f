//! The guide's examples, as extracted by `build.rs`.

#![allow(unused, reason = "examples define items and values only to show them")]

mod example_spec;
mod recipes;
mod setup;
mod tour;

use setup::*;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

include!(concat!(env!("OUT_DIR"), "/examples.rs"));
