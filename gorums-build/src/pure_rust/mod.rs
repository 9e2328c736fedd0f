//! Compiles .proto files with protox, a pure-Rust compiler.

mod preprocess;

use std::collections::HashSet;
use std::fs;
use std::path::{Path, PathBuf};

use protox::file::{
    ChainFileResolver, File, FileResolver, GoogleFileResolver, IncludeFileResolver,
};

use crate::error::Error;
use crate::lexer::{Token, tokens};
use crate::source::{BUILT_IN, below};

/// Returns the encoded descriptor set of `protos` and their imports.
pub(crate) fn compile(protos: &[&Path], includes: &[&Path]) -> Result<Vec<u8>, Error> {
    let mut with_infinity = HashSet::new();
    loop {
        let error = match run(protos, includes, &with_infinity) {
            Ok(set) => return Ok(set),
            Err(error) => error,
        };
        let Some(name) = error.file() else {
            return Err(failure(error.to_string()));
        };
        let path = below(includes, name.as_ref());
        let source = path
            .and_then(|path| fs::read(path).ok())
            .unwrap_or_default();
        // `inf` may also be an enum value, so rewrite it only in a file that fails as it is.
        let has_infinity = preprocess::find_option_value(&source, b"inf").is_some();
        if !(has_infinity && with_infinity.insert(name.to_owned())) {
            return Err(explain(&error, name, &source));
        }
    }
}

fn run(
    protos: &[&Path],
    includes: &[&Path],
    with_infinity: &HashSet<String>,
) -> Result<Vec<u8>, protox::Error> {
    let mut resolver = ChainFileResolver::new();
    for include in includes {
        resolver.add(Include {
            directory: include.to_path_buf(),
            files: IncludeFileResolver::new(include.to_path_buf()),
            with_infinity: with_infinity.clone(),
        });
    }
    resolver.add(BuiltIn);
    resolver.add(GoogleFileResolver::new());

    let mut compiler = protox::Compiler::with_file_resolver(resolver);
    compiler.include_imports(true).include_source_info(true);
    // Keep the set encoded, because decoding drops the extensions that hold the method options.
    Ok(compiler.open_files(protos)?.encode_file_descriptor_set())
}

/// Converts an error in the file `name`, and points out any feature that protox lacks.
fn explain(error: &protox::Error, name: &str, source: &[u8]) -> Error {
    let first = tokens(source).find(Token::is_significant);
    if error.is_parse() && first.is_some_and(|token| token.text == b"edition") {
        return Error::EditionNeedsProtoc {
            file: name.to_owned(),
        };
    }
    // Only the `Debug` output has the line and column.
    let mut message = format!("{error:?}");
    if let Some(line) = preprocess::find_option_value(source, b"nan") {
        message += &format!(
            "\n{name}:{line}: protox does not support `nan` as an option value; install protoc"
        );
    }
    failure(message)
}

fn failure(message: String) -> Error {
    Error::Compile {
        compiler: "protox".to_owned(),
        message,
    }
}

/// A resolver for the built-in protos.
struct BuiltIn;

impl FileResolver for BuiltIn {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        match BUILT_IN.iter().find(|(known, _)| *known == name) {
            Some((_, text)) => File::from_source(name, text),
            None => Err(protox::Error::file_not_found(name)),
        }
    }
}

/// A resolver that preprocesses the files of an include directory.
struct Include {
    directory: PathBuf,
    files: IncludeFileResolver,
    /// The files that need [`preprocess::spell_out_infinity`].
    with_infinity: HashSet<String>,
}

impl FileResolver for Include {
    fn resolve_path(&self, path: &Path) -> Option<String> {
        self.files.resolve_path(path)
    }

    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let source = fs::read(self.directory.join(name)).unwrap_or_default();
        preprocess::check_depth(&source)
            .map_err(|error| protox::Error::new(format!("{name}:{error}")))?;
        let mut text = preprocess::to_utf8(&source);
        if self.with_infinity.contains(name) {
            text = preprocess::spell_out_infinity(&text);
        }
        if text.as_bytes() == source {
            // protox's own resolver also reports I/O errors and shadowed files.
            self.files.open_file(name)
        } else {
            File::from_source(name, &text)
        }
    }
}
