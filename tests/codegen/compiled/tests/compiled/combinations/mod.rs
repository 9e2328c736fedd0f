//! Combines random protos with random parameters, and checks that all results compile without
//! warnings.
//!
//! `COMBINATIONS=300` runs more seeds. `COMBINATIONS=7..8` runs one, and prints its input if it
//! fails.

mod proto;

use std::collections::BTreeMap;
use std::{env, fs};

use fastrand::Rng;

use crate::support::{cargo_check, generate_with_warnings, written};

const MANIFEST: &str = r#"
[package]
name = "combinations"
edition = "2024"

[dependencies]
gorums-runtime = "*"
"#;

/// Handwritten types for `extern_path`.
const EXTERN_TYPES: &str = r#"
pub use gorums_runtime::prost as vendored;

#[derive(Clone, PartialEq, vendored::Message)]
#[prost(prost_path = "vendored")]
pub struct Bare {}

#[derive(Clone, PartialEq, Eq, Hash, vendored::Message)]
#[prost(prost_path = "vendored")]
pub struct Key {}

#[derive(Clone, Copy, Debug, Default)]
pub enum Foreign { #[default] Inner1, Inner2 }

impl TryFrom<i32> for Foreign {
    type Error = ();

    fn try_from(number: i32) -> Result<Self, ()> {
        [Self::Inner1, Self::Inner2].get(number as usize).copied().ok_or(())
    }
}
"#;

/// The parameters to choose from. Each `PATH` is replaced with one of [`PATHS`].
const PARAMETERS: &[&str] = &[
    "boxed=PATH",
    "boxed=PATH",
    "bytes=PATH",
    "calls_trait",
    "client=false",
    "compile_well_known_types",
    "disable_comments=PATH",
    "enable_type_names,type_name_domain=PATH=example.org",
    "enum_attribute=PATH=#[non_exhaustive]",
    "extern_path=.base.Id=crate::Bare,extern_traits=.base.Id=none",
    "extern_path=.base.M0.Inner=crate::Foreign",
    "extern_path=.app.v1.Id=crate::Key,extern_traits=v1.Id=Eq+Hash",
    "extern_path=.google.protobuf.Empty=()",
    "extern_path=.google.protobuf.Timestamp=crate::Bare,extern_traits=Timestamp=none",
    "extern_path=.google.protobuf.BytesValue=crate::vendored::bytes::Bytes",
    "field_attribute=PATH=#[doc(hidden)]",
    "flat_output_dir=false",
    "hash_map=PATH",
    "message_attribute=PATH=#[derive(Default)]",
    "prost_path=crate::vendored",
    "replica=false",
    "retain_enum_prefix",
    "server",
    "skip_debug=PATH,type_attribute=.=#[derive(Debug)]",
    r"type_attribute=PATH=#[derive(Clone\, ::core::cmp::PartialEq)]",
    r"type_attribute=PATH=#[cfg_attr(all()\, derive(Debug))]",
    r"type_attribute=Id=#[derive(Eq\, Hash\, PartialOrd)]",
];

const PATHS: &[&str] = &[
    ".",
    ".",
    ".base",
    ".app",
    ".app.v1.M0",
    ".base.M1.choice",
    "M2",
    "f1",
    "choice.f5",
    "Role",
];

fn pick<'a>(random: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices[random.usize(..choices.len())]
}

fn parameters(random: &mut Rng) -> String {
    let mut chosen = vec!["include_file=mod.rs".to_owned()];
    for parameter in PARAMETERS {
        if random.u8(..3) == 0 {
            chosen.push(parameter.replace("PATH", pick(random, PATHS)));
        }
    }
    chosen.join(",")
}

#[test]
fn random_protos_compile_with_random_parameters() {
    let seeds = env::var("COMBINATIONS").unwrap_or_else(|_| "8".to_owned());
    let (start, end) = seeds.split_once("..").unwrap_or(("0", &seeds));
    let seeds = start.parse::<u64>().expect("a seed")..end.parse().expect("a seed");
    let mut files = BTreeMap::from([("Cargo.toml".to_owned(), MANIFEST.to_owned())]);
    let mut root = EXTERN_TYPES.to_owned();
    let directory = tempfile::tempdir().expect("a temporary directory");
    for seed in seeds.clone() {
        let mut random = Rng::with_seed(seed);
        let base = proto::base(&mut random);
        let app = proto::app(&mut random);
        let parameters = parameters(&mut random);
        let input = format!("seed {seed}: {parameters}\n{base}\n{app}");
        if seeds == (seed..seed + 1) {
            println!("{input}");
        }
        fs::write(directory.path().join("base.proto"), base).expect("a writable directory");
        fs::write(directory.path().join("app.proto"), app).expect("a writable directory");
        let protos = ["base.proto", "app.proto"];
        let generated = generate_with_warnings(directory.path(), &protos, &parameters, drop)
            .unwrap_or_else(|error| panic!("{error}\n{input}"));
        for (name, code) in generated {
            files.insert(format!("src/seed_{seed}/{name}"), code);
        }
        root += &format!("pub mod seed_{seed};\n");
    }
    files.insert("src/lib.rs".to_owned(), root);
    cargo_check(written(&files).path(), &[]);
}
