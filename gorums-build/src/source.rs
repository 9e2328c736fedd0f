//! Obtains descriptors from protoc, protox or a file.

use std::env;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use prost::{DecodeError, Message};
use protoc_gen_gorums_rs::{GORUMS_LIMITS_PROTO, GORUMS_PROTO};

use crate::encoding;
use crate::error::Error;
#[cfg(feature = "protox")]
use crate::pure_rust::compile as pure_rust;

/// The names and contents of the built-in protos. Protos for Gorums import `gorums.proto` by its Go
/// path.
pub(crate) const BUILT_IN: [(&str, &str); 3] = [
    ("gorums.proto", GORUMS_PROTO),
    ("github.com/relab/gorums/gorums.proto", GORUMS_PROTO),
    ("gorums_limits.proto", GORUMS_LIMITS_PROTO),
];

/// The remedy for a protoc that was installed without the well-known types.
const NO_INCLUDE_FILES: &str = "protoc cannot find its include files; install them (libprotobuf-dev on Debian), or \
                                remove protoc from the PATH to use the built-in compiler";

/// The compiled .proto files, including all imports.
#[derive(Clone, Debug)]
pub(crate) struct Descriptors {
    /// Each file's `FileDescriptorProto`, encoded.
    pub(crate) files: Vec<Vec<u8>>,
    /// The files' names, in the same order.
    pub(crate) names: Vec<String>,
}

/// The files to generate code for, and how to read them.
#[derive(Clone, Debug)]
pub(crate) struct Input {
    pub(crate) protos: Vec<PathBuf>,
    pub(crate) includes: Vec<PathBuf>,
    pub(crate) compiler: Option<Compiler>,
    pub(crate) descriptor_set: Option<PathBuf>,
}

impl Input {
    pub(crate) fn descriptors(&self) -> Result<Descriptors, Error> {
        match &self.descriptor_set {
            Some(file) => from_file(file),
            None => compile(
                self.compiler.as_ref(),
                &borrowed(&self.protos),
                &borrowed(&self.includes),
            ),
        }
    }

    /// Returns the content of each file in `names` that the include directories have.
    pub(crate) fn read(&self, names: &[String]) -> Vec<Option<Vec<u8>>> {
        let includes = borrowed(&self.includes);
        let read = |name: &String| fs::read(below(&includes, name.as_ref())?).ok();
        names.iter().map(read).collect()
    }

    /// Replaces each proto with its location on disk.
    pub(crate) fn located(self) -> Self {
        let includes = borrowed(&self.includes);
        let protos = self.protos.iter().map(|proto| located(proto, &includes));
        Self {
            protos: protos.collect(),
            ..self
        }
    }
}

fn borrowed(paths: &[PathBuf]) -> Vec<&Path> {
    paths.iter().map(PathBuf::as_path).collect()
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

/// Reads a descriptor set from a file.
fn from_file(path: &Path) -> Result<Descriptors, Error> {
    let set = fs::read(path).map_err(Error::io(path))?;
    decode(set).map_err(|source| Error::DescriptorSet {
        path: path.to_path_buf(),
        source,
    })
}

/// A compiler for .proto files.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Compiler {
    /// The protoc at this path.
    Protoc(PathBuf),
    /// The built-in, pure-Rust compiler. It does not support editions.
    #[cfg(feature = "protox")]
    Protox,
}

/// The environment variable that adds an include directory, as in prost-build.
pub(crate) const PROTOC_INCLUDE: &str = "PROTOC_INCLUDE";

/// Compiles `protos` with `compiler`, or with the first compiler found.
pub(crate) fn compile(
    compiler: Option<&Compiler>,
    protos: &[&Path],
    includes: &[&Path],
) -> Result<Descriptors, Error> {
    let more = env::var_os(PROTOC_INCLUDE).map(PathBuf::from);
    let includes: Vec<&Path> = includes.iter().copied().chain(more.as_deref()).collect();
    encoding::check(protos, &includes)?;
    run(compiler, protos, &includes).map_err(|error| match error {
        Error::Compile { compiler, message } => {
            missing_file(protos, &includes).unwrap_or(Error::Compile {
                compiler,
                message: with_import_hint(message),
            })
        }
        other => other,
    })
}

/// Adds the remedy to a compiler's `message` if it reports an undeclared size option.
fn with_import_hint(mut message: String) -> String {
    let lacks_import = message.lines().any(|line| {
        let has_any = |parts: [&str; 2]| parts.iter().any(|it| line.contains(it));
        has_any(["gorums.max_request_bytes", "gorums.max_reply_bytes"])
            && has_any(["unknown", "not defined"])
    });
    if lacks_import {
        message += "\nthe size options need `import \"gorums_limits.proto\";`";
    }
    message
}

/// Returns an error if one of `protos` does not exist. The compilers blame the include path
/// instead.
fn missing_file(protos: &[&Path], includes: &[&Path]) -> Option<Error> {
    let is_built_in = |proto: &Path| {
        proto.starts_with("google/protobuf")
            || BUILT_IN.iter().any(|(name, _)| proto == Path::new(name))
    };
    let missing = protos
        .iter()
        .find(|proto| !is_built_in(proto) && !located(proto, includes).exists())?;
    let directory = env::current_dir().unwrap_or_default();
    let problem = format!(
        "file not found in the working directory {directory:?} or the include directories {includes:?}; check the path"
    );
    Some(Error::input(missing, &problem))
}

fn run(
    compiler: Option<&Compiler>,
    protos: &[&Path],
    includes: &[&Path],
) -> Result<Descriptors, Error> {
    let named = env::var_os("PROTOC").map(|path| Compiler::Protoc(path.into()));
    let (name, set) = match compiler.or(named.as_ref()) {
        Some(Compiler::Protoc(path)) => {
            let set = run_protoc(path, protos, includes)?.map_err(|source| Error::Protoc {
                path: path.clone(),
                source,
            })?;
            (path.display().to_string(), set)
        }
        #[cfg(feature = "protox")]
        Some(Compiler::Protox) => ("protox".to_string(), pure_rust(protos, includes)?),
        None => match run_protoc(Path::new("protoc"), protos, includes)? {
            Ok(set) => ("protoc".to_string(), set),
            Err(_) => ("protox".to_string(), pure_rust(protos, includes)?),
        },
    };
    decode(set).map_err(|error| Error::Compile {
        compiler: name,
        message: format!("the output is not a descriptor set: {error}"),
    })
}

/// Runs protoc and returns the encoded descriptor set. The inner error means that protoc could not
/// be started.
fn run_protoc(
    protoc: &Path,
    protos: &[&Path],
    includes: &[&Path],
) -> Result<io::Result<Vec<u8>>, Error> {
    let directory = tempfile::tempdir().map_err(Error::io(&env::temp_dir()))?;
    let built_in = directory.path().join("include");
    for (name, text) in BUILT_IN {
        let path = built_in.join(name);
        let parent = path.parent().unwrap_or(&built_in);
        fs::create_dir_all(parent).map_err(Error::io(parent))?;
        fs::write(&path, text).map_err(Error::io(&path))?;
    }
    let set = directory.path().join("descriptor-set");
    // The built-in gorums.proto comes last, so that the user's copy takes precedence.
    let include = |path: &Path| {
        let mut argument = OsString::from("--proto_path=");
        argument.push(path);
        argument
    };
    let output = Command::new(protoc)
        .args(["--include_imports", "--include_source_info"])
        .arg("-o")
        .arg(&set)
        .args(includes.iter().copied().chain([&*built_in]).map(include))
        .args(protos)
        .output();
    let output = match output {
        Ok(output) => output,
        Err(error) => return Ok(Err(error)),
    };
    if !output.status.success() {
        let mut message = String::from_utf8_lossy(&output.stderr).into_owned();
        if message.contains(r#"Import "google/protobuf/descriptor.proto" was not found"#) {
            message.push_str(NO_INCLUDE_FILES);
        }
        return Err(Error::Compile {
            compiler: protoc.display().to_string(),
            message: message.trim_end().to_string(),
        });
    }
    fs::read(&set).map(Ok).map_err(Error::io(&set))
}

#[cfg(not(feature = "protox"))]
fn pure_rust(_: &[&Path], _: &[&Path]) -> Result<Vec<u8>, Error> {
    Err(Error::NoCompiler)
}

fn decode(set: Vec<u8>) -> Result<Descriptors, DecodeError> {
    let files = protoc_gen_gorums_rs::split_descriptor_set(&set)?;
    let name = |file: &Vec<u8>| Named::decode(file.as_slice()).map(|file| file.name);
    let names = files.iter().map(name).collect::<Result<_, _>>()?;
    Ok(Descriptors { files, names })
}

/// Returns the encoded `FileDescriptorSet` of the encoded `files`.
pub(crate) fn encode_set(files: Vec<Vec<u8>>) -> Vec<u8> {
    FileSet { file: files }.encode_to_vec()
}

/// `google.protobuf.FileDescriptorSet`. Decoded files would lose the extensions in options.
#[derive(Message)]
struct FileSet {
    #[prost(bytes = "vec", repeated, tag = "1")]
    file: Vec<Vec<u8>>,
}

/// Any descriptor, reduced to its name. The generator reports errors in the other fields.
#[derive(Message)]
pub(crate) struct Named {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
}
