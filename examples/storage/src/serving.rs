//! The `serve` subcommand.

use std::io;

use gorums_runtime::Server;
use gorums_runtime::metrics::Metrics;
use gorums_runtime::server::Clients;
use harness::member::told_to_end;
use harness::output;

use crate::args::Serve;
use crate::certificates::Directory;
use crate::error::Error;
use crate::member::{self, Member};
use crate::replica;
use crate::tls::MemberFiles;

/// Runs one replica until SIGINT or SIGTERM, and records its calls in `metrics`.
pub(crate) async fn run(options: Serve, metrics: &Metrics) -> Result<(), Error> {
    let stop = told_to_end().map_err(Error::Signals)?;

    if let Some(address) = options.addr {
        run_standalone(address, metrics, stop).await
    } else if let Some(id) = options.id {
        run_member(id, options, metrics, stop).await
    } else {
        // clap requires either `--addr` or `--id`.
        Ok(())
    }
}

/// Runs a replica without peers until `stop` completes.
async fn run_standalone(
    address: String,
    metrics: &Metrics,
    stop: impl Future<Output = ()> + Send,
) -> Result<(), Error> {
    let clients = Clients::with_options(|options| options.metrics(metrics));
    let services = replica::services(clients, None);
    let server = Server::new(services).metrics(metrics).bind(address).await?;
    output::inform(format_args!("serving on {}", server.listen_address()));

    server.serve_until(stop).await?;
    Ok(())
}

/// Runs member `id` of a cluster until `stop` completes.
async fn run_member(
    id: u32,
    options: Serve,
    metrics: &Metrics,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    log_warnings();

    let files = match options.tls {
        Some(directory) => Some(MemberFiles::read(Directory(directory), id)?),
        None => None,
    };
    let credentials = files.as_ref().map(MemberFiles::credentials).transpose()?;

    let peers = options.peers.into_iter().flatten();
    let members: Vec<_> = peers.map(|peer| (peer.id, peer.address)).collect();
    let member = Member::start(
        id,
        &members,
        options.listen,
        options.cluster,
        credentials,
        metrics,
    )
    .await?;
    if let Some(address) = member.address() {
        output::inform(format_args!("member {id} is serving on {address}"));
    }

    let events = tokio::spawn(member::print_events(member.connectivity()));
    let reloader = files.map(|files| tokio::spawn(files.reload(member.system())));
    stop.await;

    if let Some(reloader) = reloader {
        reloader.abort();
    }
    member.stop().await?;
    // The event stream ends when the member stops.
    let _ = events.await;
    Ok(())
}

/// Prints the runtime's warnings, such as a rejected node id, to standard error.
fn log_warnings() {
    tracing_subscriber::fmt()
        .with_max_level(tracing_subscriber::filter::LevelFilter::WARN)
        .with_writer(io::stderr)
        // Otherwise, logging panics if stderr is a full disk or a closed pipe.
        .log_internal_errors(false)
        .init();
}
