//! Adds remedies to the errors of protoc and protox.

use std::collections::BTreeSet;

use crate::error::PROTOC_FOR_EDITIONS;
use crate::lexer::{Token, tokens};
use crate::option_numbers::{collisions, extensions};
use crate::proto_file::{ProtoFile, declares_edition};
use crate::protoc::{RECENT_RELEASE, Version};

/// The start of the error for a panic in protox.
pub(crate) const INTERNAL_ERROR: &str = "internal error";

/// The remedy for a protoc that was installed without the well-known types.
const NO_INCLUDE_FILES: &str = "protoc cannot find a file in google/protobuf; check its name, and install \
                                protoc's include files (libprotobuf-dev on Debian)";

/// Returns a compiler's `message` about `files`, followed by a line for each known remedy.
/// `version` is that of the compiler, if it is a protoc.
pub(crate) fn with_hints(
    mut message: String,
    files: &[ProtoFile],
    version: Option<&Version>,
) -> String {
    let mut hints: BTreeSet<String> = message
        .lines()
        .flat_map(|line| hints(line, files, version))
        .collect();
    if let Some(version) = version
        && may_be_too_old(&message, version)
    {
        hints.insert(format!(
            "{version} may be too old for these files; if they have no mistake, use protoc \
             {RECENT_RELEASE} or later"
        ));
    }

    for hint in hints {
        message.push('\n');
        message.push_str(&hint);
    }
    message
}

/// Returns whether protoc's `message` reports a missing file in `google/protobuf`.
pub(crate) fn lacks_include_file(message: &str) -> bool {
    // The first text is for an import, and the second for a listed file.
    let symptoms = [": File not found", ": No such file"];
    message
        .lines()
        .any(|line| line.contains("google/protobuf/") && contains_any(line, &symptoms))
}

/// Returns whether an old protoc's `message` rejects something that a later release may have added:
/// a built-in option such as `debug_redact`, a well-known type, or `optional` in proto3.
pub(crate) fn may_be_too_old(message: &str, version: &Version) -> bool {
    let is_symptom = |line: &str| {
        let name = first_quoted(line).unwrap_or_default();
        // The name of a custom option is in parentheses.
        let is_option = line.contains("\" unknown") && !name.starts_with('(');
        let is_type = line.contains("\" is not defined") && name.contains("google.protobuf.");
        is_option || is_type || line.contains("'optional' labels are disallowed")
    };
    version.is_old() && message.lines().any(is_symptom)
}

fn hints(line: &str, files: &[ProtoFile], version: Option<&Version>) -> Vec<String> {
    if contains_any(line, &["already set", "already been set", INTERNAL_ERROR]) {
        return collision_hints(files);
    }

    let hint = if contains_any(line, &["\" unknown", "not defined", "not an extension"]) {
        undefined_option_hint(line, files)
    } else if lacks_include_file(line) {
        Some(NO_INCLUDE_FILES.to_owned())
    } else {
        edition_hint(line, files, version).or_else(|| encoding_hint(line, files))
    };
    Vec::from_iter(hint)
}

fn collision_hints(files: &[ProtoFile]) -> Vec<String> {
    let mut options = extensions(files);
    // The built-in options have already moved to free numbers.
    options.retain(|option| !option.file.is_built_in);

    let hints = collisions(&options).into_iter().map(|[one, other]| {
        format!(
            "option number {} is used by both `{}` in {} and `{}` in {}; renumber one of them (your \
             own copy of gorums.proto can use any numbers)",
            one.number,
            one.full_name,
            one.file.path.display(),
            other.full_name,
            other.file.path.display(),
        )
    });
    hints.collect()
}

fn undefined_option_hint(line: &str, files: &[ProtoFile]) -> Option<String> {
    let written = first_quoted(line)?.trim_matches(['(', ')', '.']);
    if written == "gorums" {
        let example = "`option (gorums.quorumcall) = true;`";
        return Some(format!(
            "put the option's whole name in parentheses, as in {example}"
        ));
    }

    let (package, name) = written.rsplit_once('.').unwrap_or(("", written));
    let full_name = format!("gorums.{name}");
    let built_in = ProtoFile::built_in();
    let known = extensions(&built_in);
    let Some(option) = known.iter().find(|option| option.full_name == full_name) else {
        if package != "gorums" {
            return None;
        }
        let names = protoc_gen_gorums_rs::option_names().join(", ");
        return Some(format!("the Gorums options are {names}"));
    };

    if package != "gorums" {
        return Some(format!(
            "if you mean the Gorums option, write `({full_name})`"
        ));
    }
    if line.contains("resolve") && line.contains(&format!(".{full_name}")) {
        return Some(format!(
            "another `gorums` hides the package; write `(.{full_name})`"
        ));
    }

    let import = &option.file.path;
    let is_declared = extensions(files)
        .iter()
        .any(|option| option.full_name == full_name);
    let hint = match files.iter().find(|file| file.path.ends_with(import)) {
        Some(copy) if !is_declared => format!(
            "{} does not declare `{name}`; update that copy, or remove it to use the built-in one",
            copy.path.display()
        ),
        _ => format!("`{full_name}` needs `import \"{}\";`", import.display()),
    };
    Some(hint)
}

/// Explains the errors of a protoc that is too old for an edition. They differ between versions.
fn edition_hint(line: &str, files: &[ProtoFile], version: Option<&Version>) -> Option<String> {
    let symptoms = [
        "Expected top-level statement",
        "Unknown edition",
        "--experimental_editions",
        "maximum supported edition",
    ];
    if !contains_any(line, &symptoms) {
        return None;
    }

    let file = named_in(line, files).find(|file| declares_edition(&file.source))?;
    Some(format!(
        "{} declares an edition, which needs {PROTOC_FOR_EDITIONS}; this is {}",
        file.path.display(),
        version?
    ))
}

/// Explains the syntax errors in a file that is not UTF-8, such as one in UTF-16.
fn encoding_hint(line: &str, files: &[ProtoFile]) -> Option<String> {
    let is_readable = |token: Token<'_>| {
        !token.is_significant() || (token.text != b"\0" && str::from_utf8(token.text).is_ok())
    };
    let file = named_in(line, files).find(|file| !tokens(&file.source).all(is_readable))?;
    Some(format!(
        "{} is not UTF-8; save it as UTF-8",
        file.path.display()
    ))
}

/// Returns the `files` whose names appear in an error `line`.
fn named_in<'a>(line: &str, files: &'a [ProtoFile]) -> impl Iterator<Item = &'a ProtoFile> {
    files.iter().filter(|file| {
        let name = file.path.file_name().unwrap_or_default();
        line.contains(&*name.to_string_lossy())
    })
}

fn contains_any(line: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| line.contains(part))
}

/// Returns the first quoted text after the location in an error `line`.
fn first_quoted(line: &str) -> Option<&str> {
    let (_, text) = line.split_once(": ")?;
    text.split(['"', '\'']).nth(1)
}
