//! Finds options that share a number, and moves the built-in ones out of the way.
//!
//! Many projects number their options from 50000, as `gorums.proto` does. A compiler may fail on
//! such a collision, so the declarations are read from the text instead of from descriptors.

use std::collections::{BTreeMap, HashSet};

use crate::lexer::{Token, tokens};
use crate::proto_file::ProtoFile;

/// A field of an `extend` block.
#[derive(Debug)]
pub(crate) struct Extension<'a> {
    pub(crate) file: &'a ProtoFile,
    pub(crate) full_name: String,
    pub(crate) number: u32,
    /// The extended message, without its package.
    extendee: &'a str,
}

/// A pair of braces around the current token.
enum Block<'a> {
    Message(&'a str),
    Extend(&'a str),
    Other,
}

/// Returns each pair of options with the same number on the same kind of element.
pub(crate) fn collisions<'a>(extensions: &'a [Extension<'a>]) -> Vec<[&'a Extension<'a>; 2]> {
    let mut first_users = BTreeMap::new();
    let mut pairs = Vec::new();

    for extension in extensions {
        let key = (extension.extendee, extension.number);
        let first = *first_users.entry(key).or_insert(extension);
        if first.full_name != extension.full_name && extension.extendee.ends_with("Options") {
            pairs.push([first, extension]);
        }
    }
    pairs
}

/// Returns the built-in files, with a free number for each option that collides in `files`. Returns
/// `None` if there is no such option.
pub(crate) fn renumbered_built_in(files: &[ProtoFile]) -> Option<Vec<ProtoFile>> {
    let mut options = extensions(files);
    options.retain(|option| option.extendee == "MethodOptions");
    let mut taken: HashSet<u32> = options.iter().map(|option| option.number).collect();

    let (mut colliding, others): (Vec<_>, Vec<_>) =
        options.iter().partition(|option| option.file.is_built_in);
    colliding.retain(|option| others.iter().any(|other| other.number == option.number));
    if colliding.is_empty() {
        return None;
    }

    let mut built_in = ProtoFile::built_in();
    for option in colliding {
        let free = (option.number..).find(|number| !taken.contains(number))?;
        taken.insert(free);

        let old = format!("= {};", option.number);
        let new = format!("= {free};");
        for file in &mut built_in {
            file.source = String::from_utf8_lossy(&file.source)
                .replace(&old, &new)
                .into();
        }
    }
    Some(built_in)
}

/// Returns the extensions that `files` declare. Syntax errors are left to the compiler.
pub(crate) fn extensions(files: &[ProtoFile]) -> Vec<Extension<'_>> {
    files.iter().flat_map(extensions_of).collect()
}

fn extensions_of(file: &ProtoFile) -> Vec<Extension<'_>> {
    let words: Vec<&str> = tokens(&file.source)
        .filter(Token::is_significant)
        .map(|token| str::from_utf8(token.text).unwrap_or_default())
        .collect();
    let mut package = String::new();
    let mut blocks = Vec::new();
    let mut extensions = Vec::new();

    for statement in words.split_inclusive(|word| matches!(*word, ";" | "{" | "}")) {
        if let Some(&Block::Extend(extendee)) = blocks.last()
            && let Some((name, number)) = parse_field(statement)
        {
            extensions.push(Extension {
                file,
                full_name: full_name(&package, &blocks, name),
                number,
                extendee,
            });
        }

        match statement {
            ["package", name @ .., ";"] if blocks.is_empty() => package = name.concat(),
            [.., "message", name, "{"] => blocks.push(Block::Message(name)),
            ["extend", .., extendee, "{"] => blocks.push(Block::Extend(extendee)),
            [.., "{"] => blocks.push(Block::Other),
            [.., "}"] => _ = blocks.pop(),
            _ => {}
        }
    }
    extensions
}

/// Returns the name and number in a field's declaration.
fn parse_field<'a>(statement: &[&'a str]) -> Option<(&'a str, u32)> {
    let &[name, _, literal] = statement.windows(3).find(|words| words[1] == "=")? else {
        return None;
    };

    let number = match literal.as_bytes() {
        [b'0', b'x' | b'X', ..] => u32::from_str_radix(&literal[2..], 16),
        [b'0', ..] => u32::from_str_radix(literal, 8),
        _ => literal.parse(),
    };
    Some((name, number.ok()?))
}

fn full_name(package: &str, blocks: &[Block<'_>], name: &str) -> String {
    let mut parts: Vec<&str> = package.split_terminator('.').collect();
    for block in blocks {
        if let Block::Message(message) = block {
            parts.push(message);
        }
    }

    parts.push(name);
    parts.join(".")
}
