//! The command that runs one peer, or all of them in one process.

use std::cell::RefCell;
use std::error::Error;
use std::io::{self, Write};

use futures::FutureExt;
use futures::future::join_all;
use gorums_members::Member;
use gorums_store::Store;
use tokio::sync::watch;

use crate::members;
use crate::options::{Change, Options, ServeOptions};
use crate::peer::{self, Peer};

/// Runs the peers until the process is interrupted or a peer fails.
pub async fn run(
    serve: &ServeOptions,
    options: &Options,
    stores: &RefCell<Vec<Store>>,
) -> Result<(), Box<dyn Error>> {
    #[cfg(feature = "metrics")]
    if let Some(address) = &serve.metrics {
        let bound = crate::metrics::serve(address)
            .await
            .map_err(|error| format!("cannot serve metrics on {address}: {error}"))?;
        let _ = writeln!(io::stderr(), "metrics on http://{bound}/metrics");
    }

    let stop = peer::shutdown_signal()?.shared();
    tokio::spawn(stop.clone().map(|()| peer::enforce_shutdown()));

    let ids = match (serve.id, &serve.host) {
        (Some(id), _) => vec![id],
        (None, Some(host)) => vec![options.id_at(host)?],
        (None, None) => options.peers().into_iter().map(|(id, _)| id).collect(),
    };
    let mut peers = Vec::new();
    for id in ids {
        peers.push(Peer::start(id, serve, options, stores).await?);
    }

    let members: Vec<Member> = peers.iter().map(Peer::member).collect();
    let founded = found_if_new(&members, serve, options).shared();

    // A failed peer stops the others, instead of ending the process while they need it.
    let has_failed = watch::Sender::new(false);
    let runs = peers.into_iter().map(async |peer| {
        let mut failures = has_failed.subscribe();
        let stop = async {
            tokio::select! {
                () = stop.clone() => {}
                _ = failures.wait_for(|has_failed| *has_failed) => {}
            }
        };

        let served = peer.run(founded.clone(), stop).await;
        served.inspect_err(|_| _ = has_failed.send_replace(true))
    });
    for outcome in join_all(runs).await {
        outcome?;
    }
    Ok(())
}

/// Runs `init` if this process has the files of all peers, and none of them has a view. A single
/// peer cannot tell a new cluster from one that has lost its disks.
async fn found_if_new(
    members: &[Member],
    serve: &ServeOptions,
    options: &Options,
) -> Result<(), String> {
    let has_view = || members.iter().any(|member| member.view().is_some());
    if !serve.runs_all_peers() || has_view() {
        return Ok(());
    }

    match members::change(Change::Init, options).await {
        Ok(view) => _ = writeln!(io::stderr(), "founded the cluster in {view}"),
        // `init` also fails if a peer needs `replace`, and that command needs the peers to run.
        Err(error) if has_view() => _ = writeln!(io::stderr(), "{error}"),
        Err(error) => return Err(format!("cannot found the cluster: {error}")),
    }
    Ok(())
}
