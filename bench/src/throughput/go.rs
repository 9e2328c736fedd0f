//! Runs `cmd/benchmark` of Gorums for Go.

use std::io::{self, BufRead, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::workload::{REPLICAS, Workload};
use crate::args::majority;
use crate::args::throughput::Throughput;
use crate::error::Error;

/// The sizes of Go's send and receive buffers, in messages. The faster one depends on the load.
pub(super) const BUFFER_SIZES: [u32; 2] = [0, 256];

/// A server process that is killed on drop.
struct Server {
    process: Child,
    address: String,
}

/// Returns the calls per second that Go's benchmark reports.
pub(super) fn measure(
    program: &Path,
    buffer_size: u32,
    workload: Workload,
    args: &Throughput,
) -> Result<f64, Error> {
    try_measure(program, buffer_size, workload, args).map_err(|source| Error::Go {
        program: program.to_path_buf(),
        source,
    })
}

fn try_measure(
    program: &Path,
    buffer_size: u32,
    workload: Workload,
    args: &Throughput,
) -> io::Result<f64> {
    let command = || {
        let mut command = Command::new(program);
        command.arg(format!("-send-buffer={buffer_size}"));
        command.arg(format!("-recv-buffer={buffer_size}"));
        command
    };

    let servers = (0..REPLICAS).map(|_| Server::start(command()));
    let servers: Vec<Server> = servers.collect::<io::Result<_>>()?;
    let addresses: Vec<&str> = servers
        .iter()
        .map(|server| server.address.as_str())
        .collect();

    let output = command()
        .arg("-benchmarks=^QuorumCall$")
        .arg(format!("-remotes={}", addresses.join(",")))
        .arg(format!("-config-size={REPLICAS}"))
        .arg(format!("-quorum-size={}", majority(REPLICAS.into())))
        .arg(format!("-payload={}", workload.payload))
        .arg(format!("-concurrent={}", workload.callers))
        .arg(format!("-warmup={}ms", args.warmup))
        .arg(format!("-time={}ms", args.duration))
        .stderr(Stdio::inherit())
        .output()?;

    let per_second = parse_throughput(&String::from_utf8_lossy(&output.stdout));
    per_second.ok_or_else(|| {
        let status = output.status;
        io::Error::other(format!("the client printed no throughput ({status})"))
    })
}

/// Returns the number before `ops/sec`.
fn parse_throughput(output: &str) -> Option<f64> {
    let (before, _) = output.split_once("ops/sec")?;
    before.split_whitespace().next_back()?.parse().ok()
}

impl Server {
    /// Starts a server on a free port, and waits until it listens.
    fn start(mut command: Command) -> io::Result<Self> {
        // Go's server does not print the port that it gets for port 0.
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
        command.arg(format!("-server={address}"));

        let mut process = command.stdout(Stdio::piped()).spawn()?;
        let stdout = process.stdout.take();
        let server = Self { process, address };

        let mut lines = BufReader::new(stdout.ok_or(io::ErrorKind::BrokenPipe)?).lines();
        match lines.next().transpose()? {
            Some(_) => Ok(server),
            None => Err(io::Error::other("the server exited before it listened")),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throughput_is_the_number_before_its_unit() {
        let output = "Benchmark  Throughput  Latency\nQuorumCall  3012.75 ops/sec  0.33 ms\n";
        assert_eq!(parse_throughput(output), Some(3012.75));
        assert_eq!(parse_throughput("Benchmark  Throughput  Latency\n"), None);
    }
}
