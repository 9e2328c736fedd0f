//! Compiles .proto files with protoc.

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Output};
use std::{env, fmt, fs, io};

use crate::error::Error;
use crate::proto_file::ProtoFile;

/// The flag that protoc 3.12 to 3.14 need for `optional` in proto3. Older versions reject it.
const ALLOW_OPTIONAL: &str = "--experimental_allow_proto3_optional";

/// A release that knows all of the built-in options and types that protox knows.
pub(crate) const RECENT_RELEASE: u32 = 27;

/// The version of a protoc, such as `3.21.12` or `36.2`.
pub(crate) struct Version(String);

impl Version {
    /// Asks `protoc` for its version.
    pub(crate) fn of(protoc: &Path) -> Option<Self> {
        let output = Command::new(protoc).arg("--version").output().ok()?;
        let text = String::from_utf8_lossy(&output.stdout);
        let version = text.strip_prefix("libprotoc ")?;
        Some(Self(version.trim_end().to_owned()))
    }

    /// Returns whether this is older than [`RECENT_RELEASE`]. Releases up to 21 start with `3.`.
    pub(crate) fn is_old(&self) -> bool {
        let major = self
            .0
            .split('.')
            .next()
            .and_then(|major| major.parse().ok());
        major.is_some_and(|major: u32| major < RECENT_RELEASE)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "protoc {}", self.0)
    }
}

/// Runs protoc and returns the encoded descriptor set. The inner error means that protoc could not
/// be started.
pub(crate) fn compile(
    protoc: &Path,
    protos: &[&Path],
    includes: &[&Path],
    built_in: &[ProtoFile],
) -> Result<io::Result<Vec<u8>>, Error> {
    let directory = tempfile::tempdir().map_err(Error::io(&env::temp_dir()))?;
    let built_in_directory = directory.path().join("include");
    for file in built_in {
        let path = built_in_directory.join(&file.path);
        let parent = path.parent().unwrap_or(&built_in_directory);
        fs::create_dir_all(parent).map_err(Error::io(parent))?;
        fs::write(&path, &file.source).map_err(Error::io(&path))?;
    }

    let set = directory.path().join("descriptor-set");
    let mut command = Command::new(protoc);
    command
        .args(["--include_imports", "--include_source_info", "-o"])
        .arg(&set);
    // The built-in gorums.proto comes last, so that the user's copy takes precedence.
    for include in includes.iter().copied().chain([&*built_in_directory]) {
        let mut argument = OsString::from("--proto_path=");
        argument.push(include);
        command.arg(argument);
    }
    command.args(protos);

    let output = match run(command) {
        Ok(output) => output,
        Err(error) => return Ok(Err(error)),
    };
    if !output.status.success() {
        return Err(Error::Compile {
            compiler: protoc.display().to_string(),
            message: String::from_utf8_lossy(&output.stderr)
                .trim_end()
                .to_owned(),
        });
    }

    fs::read(&set).map(Ok).map_err(Error::io(&set))
}

/// Runs `command`, and repeats it with [`ALLOW_OPTIONAL`] if protoc asks for that flag.
fn run(mut command: Command) -> io::Result<Output> {
    let output = command.output()?;
    if String::from_utf8_lossy(&output.stderr).contains(ALLOW_OPTIONAL) {
        return command.arg(ALLOW_OPTIONAL).output();
    }
    Ok(output)
}
