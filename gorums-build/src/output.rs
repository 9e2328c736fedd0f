//! Writes generated files and warnings.

use std::fmt::Display;
use std::path::Path;
use std::{env, fs};

use protoc_gen_gorums_rs::GeneratedFile;

use crate::error::Error;

/// Writes `files` to `directory`.
pub(crate) fn write(directory: &Path, files: &[GeneratedFile]) -> Result<(), Error> {
    if let Some(file) = files.iter().find(|file| file.insertion_point.is_some()) {
        return Err(Error::Insertion {
            file: file.name.clone(),
        });
    }

    for file in files {
        write_file(&directory.join(&file.name), file.content.as_bytes())?;
    }
    Ok(())
}

pub(crate) fn create_directory(directory: &Path) -> Result<(), Error> {
    fs::create_dir_all(directory).map_err(Error::io(directory))
}

/// Writes a file unless it is up to date, which avoids needless rebuilds. Creates its directory.
pub(crate) fn write_file(path: &Path, content: &[u8]) -> Result<(), Error> {
    if fs::read(path).is_ok_and(|existing| existing == content) {
        return Ok(());
    }

    if let Some(parent) = path.parent() {
        create_directory(parent)?;
    }
    fs::write(path, content).map_err(Error::io(path))
}

/// Prints a warning. Cargo hides a build script's stderr, so a build script uses `cargo:warning`.
pub(crate) fn warn(warning: impl Display) {
    for line in warning.to_string().lines() {
        if env::var_os("OUT_DIR").is_some() {
            println!("cargo:warning={line}");
        } else {
            eprintln!("warning: {line}");
        }
    }
}
