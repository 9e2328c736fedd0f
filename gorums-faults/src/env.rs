//! Settings from environment variables.

use std::env;
use std::path::PathBuf;

/// Returns the number in a variable, if the variable is set.
pub(crate) fn number(name: &str) -> Option<u64> {
    let text = env::var(name).ok()?;
    let number = text.parse();
    Some(number.unwrap_or_else(|_| panic!("{name} must be a number, not {text:?}")))
}

/// Returns `DIAGRAM_DIR`, or a directory in Cargo's target directory, or else one in the working
/// directory.
pub(crate) fn diagram_dir() -> PathBuf {
    if let Some(dir) = env::var_os("DIAGRAM_DIR") {
        return dir.into();
    }

    let program = env::current_exe().unwrap_or_default();
    let target = program
        .ancestors()
        .find(|dir| dir.ends_with("target") || dir.join("CACHEDIR.TAG").exists());
    target.unwrap_or(".".as_ref()).join("diagrams")
}
