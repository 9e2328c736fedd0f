//! The quorum logic of the hand-written clients for tonic and tarpc.

use std::fmt::Display;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

/// Waits until `quorum` calls have succeeded, and cancels the others.
pub(crate) async fn wait_for_quorum<T, E: Display>(
    mut calls: FuturesUnordered<impl Future<Output = Result<T, E>>>,
    quorum: usize,
) -> Result<(), String> {
    let mut replies = 0;
    let mut last_error = None;
    while let Some(reply) = calls.next().await {
        match reply {
            Ok(_) => replies += 1,
            Err(error) => last_error = Some(error),
        }
        if replies == quorum {
            return Ok(());
        }
    }
    Err(last_error.map_or_else(|| "no quorum".to_string(), |error| error.to_string()))
}
