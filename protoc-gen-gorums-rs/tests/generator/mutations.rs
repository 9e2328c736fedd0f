//! Mutates the descriptors of the golden protos. The generator must return errors or code without
//! name conflicts, and must never panic.

use std::collections::HashSet;
use std::fmt::Write;
use std::fs;
use std::panic::{self, AssertUnwindSafe, catch_unwind};

use fastrand::Rng;
use prost::encoding::{decode_varint, encode_varint};
use protoc_gen_gorums_rs::{Parameters, generate, split_descriptor_set};
use syn::{Ident, ImplItem, Item, TraitItem};

use crate::support::protoc::{golden, protoc};
use crate::support::{names, seeds};

/// The default number of seeds. Override it with `MUTATIONS=1000`, or with a range such as
/// `MUTATIONS=7..8`.
const MUTATIONS: u64 = 80;

/// A field number in `FileDescriptorProto`.
const SOURCE_CODE_INFO: u64 = 9;

/// Keywords, invalid identifiers, and names that collide with each other or with generated code.
const NAMES: [&str; 44] = [
    "",
    "_",
    "__",
    "_1",
    "1",
    "a",
    "A",
    "a_",
    "b",
    "B",
    "T",
    "Self",
    "self",
    "super",
    "crate",
    "type",
    "Type",
    "fn",
    "Foo",
    "foo",
    "FOO",
    "foo_bar",
    "FooBar",
    "fooBar",
    "Foo_Bar",
    "FooOneOf",
    "FooClient",
    "FooServer",
    "foo_gorums",
    "set_foo",
    "push_foo",
    "get_foo",
    "key",
    "value",
    "google",
    "protobuf",
    "Option",
    "Vec",
    "String",
    "ä",
    "a b",
    "a\"b",
    "a\u{202e}b",
    "methods",
];

const TYPES: [&str; 10] = [
    ".",
    "..",
    "Foo",
    ".Foo",
    ".a.Foo",
    ".google.protobuf.Empty",
    ".google.protobuf.StringValue",
    ".a b",
    "",
    ".register.State",
];

const PARAMETERS: [&str; 14] = [
    "",
    "messages=false",
    "client=false",
    "server=false",
    "retain_enum_prefix",
    "enable_type_names",
    "boxed=.",
    "hash_map=.",
    "bytes=.",
    "compile_well_known_types",
    "include_file=mod.rs",
    "extern_path=.register=::register",
    "disable_comments=.",
    "default_package_filename=root",
];

#[test]
fn mutated_descriptors_cause_no_panics_or_name_conflicts() {
    let sets = sets();
    let seeds = seeds("MUTATIONS", MUTATIONS);
    let many = seeds.end.saturating_sub(seeds.start) > 1;
    // Panics of prost-build become errors, and their messages are noise.
    let hook = many.then(panic::take_hook);
    if many {
        panic::set_hook(Box::new(|_| {}));
    }
    let outcomes: Vec<_> = seeds.map(|seed| try_mutation(&sets, seed)).collect();
    if let Some(hook) = hook {
        panic::set_hook(hook);
    }
    let failed: Vec<_> = outcomes
        .iter()
        .filter_map(|outcome| outcome.as_ref().err())
        .collect();
    assert!(failed.is_empty(), "{failed:#?}");
    // A small sample may have only one kind of outcome.
    let both = [Outcome::Errors, Outcome::Code];
    for outcome in both.into_iter().filter(|_| outcomes.len() > 20) {
        assert!(
            outcomes.contains(&Ok(outcome)),
            "no mutation gives {outcome:?}"
        );
    }
}

/// An acceptable result of a run.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Errors,
    Code,
}

/// Runs the generator on one mutation. An error describes a bug in the generator.
fn try_mutation(sets: &[Vec<u8>], seed: u64) -> Result<Outcome, String> {
    let mut random = Rng::with_seed(seed);
    let set = &sets[random.usize(..sets.len())];
    let mut files = split_descriptor_set(set).expect("a descriptor set");
    // The golden proto comes last, after its imports.
    let mutated = files.len() - 1;
    if random.u8(..4) > 0 {
        // Source information dominates a descriptor. Drop it, so that more mutations hit
        // declarations.
        let mut fields = fields(&files[mutated]).expect("a descriptor");
        fields.retain(|field| field.number != SOURCE_CODE_INFO);
        files[mutated] = encode(&fields);
    }
    for _ in 0..random.usize(1..6) {
        files[mutated] = mutate(&files[mutated], &mut random);
    }
    let names = file_names(&files);
    let parameters: Vec<_> = (0..random.usize(..3))
        .map(|_| PARAMETERS[random.usize(..PARAMETERS.len())])
        .filter(|parameter| !parameter.is_empty())
        .collect();
    let parsed = Parameters::parse(&parameters.join(",")).unwrap_or_default();
    let fail = |what: &str| Err(format!("seed {seed}, {parameters:?}: {what}"));

    let run = AssertUnwindSafe(|| generate(&files, &names[mutated..], &parsed));
    let generated = match catch_unwind(run) {
        Err(_) => return fail("the generator panics"),
        Ok(Err(problems)) if problems.to_string().is_empty() => {
            return fail("an error without a text");
        }
        Ok(Err(problems)) if problems.to_string().contains("is not valid Rust") => {
            return fail(&problems.to_string());
        }
        Ok(Err(_)) => return Ok(Outcome::Errors),
        Ok(Ok(generated)) => generated,
    };
    for file in generated {
        let parsed = match syn::parse_file(&file.content) {
            Ok(parsed) => parsed,
            Err(error) => return fail(&format!("{}: {error}", file.name)),
        };
        let mut clashes = String::new();
        check_scope(&parsed.items, &file.name, &mut clashes);
        if !clashes.is_empty() {
            return fail(&clashes);
        }
    }
    Ok(Outcome::Code)
}

/// Compiles each golden proto to a descriptor set.
fn sets() -> Vec<Vec<u8>> {
    let protos = names(&golden(), "proto").into_iter();
    protos
        .map(|name| descriptor_set(&format!("{name}.proto")))
        .collect()
}

/// Compiles a golden proto and its imports.
fn descriptor_set(proto: &str) -> Vec<u8> {
    let out = tempfile::NamedTempFile::new().expect("a temporary file");
    let arguments = ["--include_imports", "--include_source_info", proto].map(str::to_owned);
    let set = format!("-o{}", out.path().display());
    let output = protoc(&golden(), arguments.into_iter().chain([set]));
    assert!(output.status.success(), "{proto}: {output:?}");
    fs::read(out.path()).expect("a descriptor set")
}

/// Extracts the file name from each descriptor.
fn file_names(files: &[Vec<u8>]) -> Vec<String> {
    let name = |file: &Vec<u8>| {
        let fields = fields(file)?;
        let name = fields.into_iter().rev().find(|field| field.number == 1)?;
        match name.value {
            Value::Bytes(bytes) => String::from_utf8(bytes).ok(),
            Value::Other(_) => None,
        }
    };
    files
        .iter()
        .map(|file| name(file).unwrap_or_default())
        .collect()
}

/// A field of an encoded message.
#[derive(Clone)]
struct Field {
    number: u64,
    value: Value,
}

#[derive(Clone)]
enum Value {
    Bytes(Vec<u8>),
    /// The wire type and the encoded value.
    Other((u64, Vec<u8>)),
}

/// Splits an encoded message into fields. Returns `None` if it is malformed.
fn fields(mut bytes: &[u8]) -> Option<Vec<Field>> {
    let mut fields = Vec::new();
    while !bytes.is_empty() {
        let key = decode_varint(&mut bytes).ok()?;
        let take = |bytes: &mut &[u8], length: usize| {
            let (taken, rest) = bytes.split_at_checked(length)?;
            *bytes = rest;
            Some(taken.to_vec())
        };
        let value = match key & 7 {
            0 => Value::Other((0, encoded(decode_varint(&mut bytes).ok()?))),
            1 => Value::Other((1, take(&mut bytes, 8)?)),
            2 => {
                let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
                Value::Bytes(take(&mut bytes, length)?)
            }
            5 => Value::Other((5, take(&mut bytes, 4)?)),
            _ => return None,
        };
        fields.push(Field {
            number: key >> 3,
            value,
        });
    }
    Some(fields)
}

fn encoded(value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_varint(value, &mut bytes);
    bytes
}

fn encode(fields: &[Field]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for field in fields {
        match &field.value {
            Value::Bytes(value) => {
                bytes.extend(encoded(field.number << 3 | 2));
                bytes.extend(encoded(value.len() as u64));
                bytes.extend(value);
            }
            Value::Other((kind, value)) => {
                bytes.extend(encoded(field.number << 3 | kind));
                bytes.extend(value);
            }
        }
    }
    bytes
}

/// Applies one random change at any depth of `message`.
fn mutate(message: &[u8], random: &mut Rng) -> Vec<u8> {
    let Some(mut fields) = fields(message).filter(|fields| !fields.is_empty()) else {
        return text(random);
    };
    let index = random.usize(..fields.len());
    // Flip bits rarely, because the result usually fails to decode.
    if random.u8(..) == 0 {
        let mut bytes = message.to_vec();
        let index = random.usize(..bytes.len());
        bytes[index] ^= 1 << random.u8(..8);
        return bytes;
    }
    match (random.u8(..10), &mut fields[index].value) {
        (0, _) => {
            fields.remove(index);
        }
        (1, _) => {
            let copy = fields[index].clone();
            fields.insert(random.usize(..=index), copy);
        }
        (2, _) => {
            let other = random.usize(..fields.len());
            fields.swap(index, other);
        }
        (_, Value::Bytes(bytes)) => *bytes = mutate(bytes, random),
        (_, Value::Other((0, value))) => *value = encoded(random.u64(..20)),
        (_, Value::Other((_, value))) => random.fill(value),
    }
    encode(&fields)
}

/// Picks a random identifier or type name.
fn text(random: &mut Rng) -> Vec<u8> {
    let texts = if random.u8(..4) == 0 {
        &TYPES[..]
    } else {
        &NAMES[..]
    };
    texts[random.usize(..texts.len())].as_bytes().to_vec()
}

/// Reports duplicate names in `items`, recursively.
fn check_scope(items: &[Item], scope: &str, clashes: &mut String) {
    let mut types = Vec::new();
    for item in items {
        let (name, inner): (_, Vec<_>) = match item {
            Item::Mod(item) => {
                let inner = format!("{scope}::{}", item.ident);
                let (_, items) = item.content.as_ref().expect("an inline module");
                check_scope(items, &inner, clashes);
                (Some(&item.ident), Vec::new())
            }
            Item::Struct(item) => {
                let fields = item.fields.iter();
                let names = fields.filter_map(|field| field.ident.as_ref());
                (Some(&item.ident), names.collect())
            }
            Item::Enum(item) => {
                let names = item.variants.iter().map(|variant| &variant.ident);
                (Some(&item.ident), names.collect())
            }
            Item::Trait(item) => {
                let names = item.items.iter().filter_map(|item| match item {
                    TraitItem::Fn(function) => Some(&function.sig.ident),
                    _ => None,
                });
                (Some(&item.ident), names.collect())
            }
            Item::Type(item) => (Some(&item.ident), Vec::new()),
            Item::Impl(item) => {
                let names = item.items.iter().filter_map(|item| match item {
                    ImplItem::Fn(function) => Some(&function.sig.ident),
                    _ => None,
                });
                (None, names.collect())
            }
            _ => continue,
        };
        let of = name.map_or("an impl".to_owned(), ToString::to_string);
        check_names(inner, &format!("{scope}::{of}"), clashes);
        types.extend(name);
    }
    check_names(types, scope, clashes);
}

/// Reports duplicates in `names`.
fn check_names(names: Vec<&Ident>, scope: &str, clashes: &mut String) {
    let mut known = HashSet::new();
    for name in names {
        if !known.insert(name) {
            let _ = writeln!(clashes, "{scope} has two `{name}`");
        }
    }
}
