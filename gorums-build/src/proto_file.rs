//! Reads the text of .proto files, for the checks before and after a compiler runs.

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use protoc_gen_gorums_rs::{GORUMS_LIMITS_PROTO, GORUMS_PROTO};

use crate::lexer::{Kind, Token, tokens};

/// The names and contents of the built-in protos. Protos for Gorums import `gorums.proto` by its Go
/// path.
const BUILT_IN: [(&str, &str); 3] = [
    ("gorums.proto", GORUMS_PROTO),
    ("github.com/relab/gorums/gorums.proto", GORUMS_PROTO),
    ("gorums_limits.proto", GORUMS_LIMITS_PROTO),
];

/// A .proto file that has not been compiled.
#[derive(Clone, Debug)]
pub(crate) struct ProtoFile {
    /// The location on disk, or the name of a built-in file.
    pub(crate) path: PathBuf,
    pub(crate) source: Vec<u8>,
    pub(crate) is_built_in: bool,
}

impl ProtoFile {
    /// Returns the files that protos can import without having a copy.
    pub(crate) fn built_in() -> Vec<Self> {
        let files = BUILT_IN.iter().map(|&(name, source)| Self {
            path: name.into(),
            source: source.into(),
            is_built_in: true,
        });
        files.collect()
    }

    /// Reads `protos` and their transitive imports. Unreadable files are left to the compiler.
    pub(crate) fn read_all(protos: &[&Path], includes: &[&Path]) -> Vec<Self> {
        let mut pending: Vec<Self> = protos
            .iter()
            .filter_map(|proto| Self::read(proto).or_else(|| Self::import(proto, includes)))
            .collect();
        let mut seen = HashSet::new();
        let mut files = Vec::new();

        while let Some(file) = pending.pop() {
            let is_new = seen.insert(file.path.clone());
            if is_new {
                let imports = file.imports();
                pending.extend(imports.filter_map(|name| Self::import(name.as_ref(), includes)));
                files.push(file);
            }
        }
        files
    }

    fn read(path: &Path) -> Option<Self> {
        Some(Self {
            path: path.to_path_buf(),
            source: fs::read(path).ok()?,
            is_built_in: false,
        })
    }

    fn import(name: &Path, includes: &[&Path]) -> Option<Self> {
        match below(includes, name) {
            Some(path) => Self::read(&path),
            None => Self::built_in().into_iter().find(|file| file.path == name),
        }
    }

    /// Returns whether the file's lines end with CR alone, and code follows a `//` comment. Both
    /// compilers silently read that code as part of the comment.
    pub(crate) fn has_hidden_code(&self) -> bool {
        let has_line_feeds = self.source.trim_ascii_end().contains(&b'\n');
        if has_line_feeds {
            return false;
        }

        tokens(&self.source)
            .filter(|token| token.text.starts_with(b"//"))
            .flat_map(|comment| comment.text.split(|byte| *byte == b'\r'))
            .flat_map(tokens)
            .any(|token| token.is_significant())
    }

    fn imports(&self) -> impl Iterator<Item = &str> {
        let mut previous: &[u8] = b"";
        tokens(&self.source)
            .filter(Token::is_significant)
            .filter_map(move |token| {
                let is_import = token.kind == Kind::String
                    && matches!(previous, b"import" | b"public" | b"weak" | b"option");
                previous = token.text;
                if !is_import {
                    return None;
                }

                let literal = str::from_utf8(token.text).ok()?;
                Some(literal.trim_matches(['"', '\'']))
            })
    }
}

pub(crate) fn declares_edition(source: &[u8]) -> bool {
    let first = tokens(source).find(Token::is_significant);
    first.is_some_and(|token| token.text == b"edition")
}

/// Resolves `proto`, which may be relative to an include directory. Cargo would treat a path that
/// does not exist as always changed.
pub(crate) fn located(proto: &Path, includes: &[&Path]) -> PathBuf {
    match below(includes, proto) {
        Some(path) if !proto.exists() => path,
        _ => proto.to_path_buf(),
    }
}

/// Finds `name` in the first include directory that contains it.
pub(crate) fn below(includes: &[&Path], name: &Path) -> Option<PathBuf> {
    let mut candidates = includes.iter().map(|include| include.join(name));
    candidates.find(|path| path.exists())
}
