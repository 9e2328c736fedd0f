//! The command line.

use std::error::Error;
use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::pin::pin;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use futures::TryStreamExt;
use gorums_service::cli::{self, ClusterArgs};
use kv::{Client, MAX_VALUE_BYTES};

const EXIT_NO_MATCH: u8 = 3;
const EXIT_OUTCOME_UNKNOWN: u8 = 4;

/// A linearizable key-value store.
///
/// The exit code is 1 if a command has failed without a change, 3 if the key is missing or has
/// another value, and 4 if a change may or may not take effect. KV_PEERS, KV_CLUSTER, KV_TLS and
/// KV_INSECURE stand in for the flags with those names.
#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Client(Operation),
    #[command(flatten)]
    Service(cli::Command),
}

#[derive(Subcommand)]
enum Operation {
    /// Print the value of a key, without a line break
    Get { key: OsString },
    /// Set a key to a value, or else to the standard input
    Put {
        key: OsString,
        value: Option<OsString>,
    },
    /// Set a key if it has the expected value
    Cas {
        key: OsString,
        value: OsString,
        /// The current value [default: the key is missing]
        #[arg(long, value_name = "VALUE")]
        expected: Option<OsString>,
    },
    /// Delete a key
    Delete { key: OsString },
    /// Print the keys with a prefix and their values, with Rust's escapes for bytes
    List {
        #[arg(default_value = "")]
        prefix: OsString,
    },
}

fn main() -> ExitCode {
    let Arguments { cluster, command } = Arguments::parse();
    let service = kv::service().variables("KV");

    match command {
        Command::Service(command) => service.run(command, &cluster),
        Command::Client(operation) => service.run_client(&cluster, async |settings| {
            let client = Client::connect(settings)
                .await
                .map_err(|error| error as Box<dyn Error>)?;
            match perform(&client, operation).await {
                Ok(true) => Ok(ExitCode::SUCCESS),
                Ok(false) => Ok(ExitCode::from(EXIT_NO_MATCH)),
                Err(error)
                    if matches!(error.downcast_ref(), Some(kv::Error::OutcomeUnknown(_))) =>
                {
                    let _ = writeln!(io::stderr(), "{error}");
                    Ok(ExitCode::from(EXIT_OUTCOME_UNKNOWN))
                }
                Err(error) => Err(error),
            }
        }),
    }
}

/// Returns `false` if the key is missing, or has another value than the expected one.
async fn perform(client: &Client, operation: Operation) -> Result<bool, Box<dyn Error>> {
    let mut output = io::stdout();

    match operation {
        Operation::Get { key } => {
            let Some(value) = client.get(key.as_encoded_bytes()).await? else {
                return Ok(false);
            };
            output.write_all(&value)?;
        }
        Operation::Put { key, value } => {
            let value = value.map_or_else(read_value, |value| Ok(value.into_encoded_bytes()))?;
            client.put(key.as_encoded_bytes(), &value).await?;
        }
        Operation::Cas {
            key,
            value,
            expected,
        } => {
            let expected = expected.as_ref().map(|value| value.as_encoded_bytes());
            let new = Some(value.as_encoded_bytes());
            return Ok(client.cas(key.as_encoded_bytes(), expected, new).await?);
        }
        Operation::Delete { key } => return Ok(client.delete(key.as_encoded_bytes()).await?),
        Operation::List { prefix } => {
            let mut pairs = pin!(client.list(prefix.as_encoded_bytes()));
            while let Some((key, value)) = pairs.try_next().await? {
                writeln!(output, "{}\t{}", key.escape_ascii(), value.escape_ascii())?;
            }
        }
    }

    output.flush()?;
    Ok(true)
}

/// Reads the standard input, but only enough of a large one for the client to refuse it.
fn read_value() -> io::Result<Vec<u8>> {
    let mut value = Vec::new();
    io::stdin()
        .take(MAX_VALUE_BYTES as u64 + 1)
        .read_to_end(&mut value)?;
    Ok(value)
}
