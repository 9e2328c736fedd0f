//! The output of `peers`: a matrix of the connections between replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::time::SystemTime;

use anstyle::{AnsiColor, Style};
use gorums_runtime::errors::NodeError;
use gorums_runtime::{Configuration, NodeId};

use crate::proto::{Peer, PeersResponse};

/// One replica's response.
pub(crate) type Answer = (NodeId, Result<PeersResponse, NodeError>);

const UP: Style = AnsiColor::Green.on_default();
const DOWN: Style = AnsiColor::Red.on_default();

/// Writes a row per replica and a column per peer, followed by the failure of each disconnected
/// peer.
pub(crate) fn write(
    replicas: &Configuration,
    answers: &[Answer],
    out: &mut impl Write,
) -> io::Result<()> {
    let answers: BTreeMap<NodeId, _> = answers.iter().map(|(id, answer)| (*id, answer)).collect();
    let responses = answers.values().filter_map(|answer| answer.as_ref().ok());
    let ids: BTreeSet<u32> = responses
        .flat_map(|it| &it.peers)
        .map(|peer| peer.id)
        .collect();
    let head: Vec<String> = ids.iter().map(|id| format!("{id:<4}")).collect();
    writeln!(out, "{:10}  {}", "replica", head.join("  ").trim_end())?;
    let mut down: BTreeMap<u32, (Vec<String>, &Peer)> = BTreeMap::new();
    for id in replicas.node_ids() {
        write!(out, "{id:<10}")?;
        match answers.get(&id) {
            Some(Ok(PeersResponse { peers })) if peers.is_empty() => write!(out, "  no peers")?,
            Some(Ok(PeersResponse { peers })) => {
                for column in &ids {
                    let peer = peers.iter().find(|peer| peer.id == *column);
                    let (state, style) = match peer {
                        Some(peer) if peer.connected => ("up", UP),
                        Some(peer) => {
                            let (by, _) = down.entry(peer.id).or_insert((Vec::new(), peer));
                            by.push(id.to_string());
                            ("down", DOWN)
                        }
                        None => ("-", Style::new()),
                    };
                    write!(out, "  {style}{state:<4}{style:#}")?;
                }
            }
            Some(Err(error)) => write!(out, "  no answer: {:?}", error.code())?,
            None => write!(out, "  no answer")?,
        }
        writeln!(out)?;
    }
    for (id, (by, peer)) in down {
        let (by, since, failure) = (by.join(", "), since(peer), &peer.failure);
        writeln!(
            out,
            "{id} has been down for {since} s (reported by {by}): {failure}"
        )?;
    }
    Ok(())
}

/// Returns the seconds since the peer's state last changed, by the local clock.
fn since(peer: &Peer) -> u64 {
    let since = peer
        .since
        .and_then(|since| SystemTime::try_from(since).ok());
    let ago = since.and_then(|since| since.elapsed().ok());
    ago.unwrap_or_default().as_secs()
}
