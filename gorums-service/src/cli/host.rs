//! The member that `serve --host` selects.

use std::path::Path;
use std::{fs, io};

use gorums_store::Peer;

use super::Failure;
use crate::Error;

/// Returns the id of the peer at `host`. The peer's address may add a domain to that name.
pub(super) fn id_at(peers: &[Peer], host: &str) -> Result<u32, String> {
    let wanted = host.to_ascii_lowercase();
    let mut exact = Vec::new();
    let mut with_domain = Vec::new();
    for peer in peers {
        let (listed, _port) = peer.address.rsplit_once(':').unwrap_or_default();
        let listed = listed.trim_matches(['[', ']']).to_ascii_lowercase();
        if listed == wanted {
            exact.push(peer.id);
        } else if listed.starts_with(&format!("{wanted}.")) {
            with_domain.push(peer.id);
        }
    }

    let ids = if exact.is_empty() { with_domain } else { exact };
    match ids[..] {
        [id] => Ok(id),
        _ => Err(format!(
            "--peers lists {} peers at the host {host:?}; correct the list, or use --id",
            ids.len()
        )),
    }
}

/// Fails if `dir` holds another member's file. An edit of the list can change the id of a host, whose
/// member would then start an empty file beside its state.
pub(super) fn check_directory(dir: &Path, id: u32) -> Result<(), Failure> {
    let unreadable = |source| Error::Directory {
        path: dir.to_owned(),
        source,
    };
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(unreadable)?,
    };

    for entry in entries {
        let name = entry.map_err(unreadable)?.file_name();
        let stem = name.to_str().and_then(|name| name.strip_suffix(".redb"));
        if let Some(Ok(other)) = stem.map(str::parse::<u32>)
            && other != id
        {
            let dir = dir.display();
            let reason = format!(
                "{dir} holds the file of peer {other}, but --peers gives this host the id {id}; correct \
                 the list or --dir"
            );
            return Err(reason.into());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use gorums_store::PeerList;

    use super::*;

    #[test]
    fn host_must_name_exactly_one_peer() {
        let list = "1=a:1,2=a.x:1,3=b-1.x:1,4=b-10.x:1,5=c.x:1,6=c.y:1,7=[::1]:1";
        let PeerList(peers) = list.parse().unwrap();

        for (host, id) in [("a", 1), ("a.x", 2), ("B-1", 3), ("c.y", 6), ("::1", 7)] {
            assert_eq!(id_at(&peers, host), Ok(id), "{host}");
        }
        for host in ["", "b", "c", "x"] {
            assert!(id_at(&peers, host).is_err(), "{host}");
        }
    }
}
