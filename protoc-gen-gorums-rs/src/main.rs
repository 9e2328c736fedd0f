//! The protoc plugin `protoc-gen-rust-gorums`.
//!
//! protoc runs it without arguments and sends a request on stdin. The arguments are only for
//! interactive use.
#![warn(missing_docs)]

use std::error::Error;
use std::ffi::OsString;
use std::io::{self, IsTerminal, Read, Write};
use std::path::Path;
use std::process::ExitCode;
use std::{env, fs, panic};

use protoc_gen_gorums_rs::{GORUMS_LIMITS_PROTO, GORUMS_PROTO, Parameters, respond};

const NAME: &str = "protoc-gen-rust-gorums";

/// The conventional exit code for invalid arguments.
const USAGE_EXIT_CODE: u8 = 2;

const USAGE: &str = "\
Usage: protoc-gen-rust-gorums [COMMAND]

Commands:
  proto <DIR>  Write gorums.proto and gorums_limits.proto, which declare the method options, to DIR

Options:
  -h, --help     Print help
  -V, --version  Print version";

// Arguments are parsed by hand, because every user's build script would have to compile a parser
// dependency.
fn main() -> ExitCode {
    let arguments: Vec<OsString> = env::args_os().skip(1).collect();
    let words: Vec<&str> = arguments
        .iter()
        .map(|argument| argument.to_str().unwrap_or_default())
        .collect();

    let result = match words[..] {
        [] if !io::stdin().is_terminal() => answer_protoc(),
        [] => help(),
        _ if words.iter().any(|word| ["-h", "--help"].contains(word)) => help(),
        ["help", ..] => help(),
        ["-V" | "--version"] => print(&format!("{NAME} {}", env!("CARGO_PKG_VERSION"))),
        ["proto", directory] if !directory.starts_with('-') => write_proto(arguments[1].as_ref()),
        _ => {
            let given = words.join(" ");
            eprintln!("{NAME}: unknown command `{given}`\n\n{USAGE}");
            return ExitCode::from(USAGE_EXIT_CODE);
        }
    };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{NAME}: {error}");
            ExitCode::FAILURE
        }
    }
}

fn help() -> Result<(), Box<dyn Error>> {
    print(&format!(
        "Generates quorum calls in Rust from .proto files.\n\n\
         protoc runs this program when it is given --rust-gorums_out=DIR.\n\n\
         {USAGE}\n\n\
         Usage with protoc:\n  protoc --rust-gorums_out=DIR [--rust-gorums_opt=NAME=VALUE,...] FILE.proto\n\n\
         Parameters:\n{}\n\n\
         PATH is a prefix of a full name (`.package.Message`), a suffix (`Message.field`), or `.` for everything.\n\
         Escape a comma in a value as `\\,`.\n\n\
         Each package becomes one file, which the next protoc run overwrites. Therefore, pass all files of a package \
         in one run.\nWith include_file or gen_crate, pass all packages in one run.",
        Parameters::help()
    ))
}

fn print(text: &str) -> Result<(), Box<dyn Error>> {
    Ok(writeln!(io::stdout(), "{text}")?)
}

fn answer_protoc() -> Result<(), Box<dyn Error>> {
    let mut request = Vec::new();
    io::stdin().read_to_end(&mut request)?;

    // Panics become errors in the response, so their usual message would be noise.
    panic::set_hook(Box::new(|_| {}));
    let response = respond(&request)
        .map_err(|error| format!("{error}; this program is a protoc plugin, see --help"))?;

    let mut stdout = io::stdout().lock();
    stdout.write_all(&response)?;
    Ok(stdout.flush()?)
}

fn write_proto(dir: &Path) -> Result<(), Box<dyn Error>> {
    for (name, text) in [
        ("gorums.proto", GORUMS_PROTO),
        ("gorums_limits.proto", GORUMS_LIMITS_PROTO),
    ] {
        let path = dir.join(name);
        fs::create_dir_all(dir)
            .and_then(|()| fs::write(&path, text))
            .map_err(|error| format!("cannot write {}: {error}", path.display()))?;
    }

    // Scripts read this line as one path.
    print(&dir.join("gorums.proto").display().to_string())
}
