//! Chunked transfer of snapshots.

use std::pin::pin;
use std::sync::Arc;

use futures::{Stream, TryStreamExt};
use gorums_runtime::tonic::Status;

use crate::proto::{InstallSnapshotRequest, Snapshot};

/// The chunk size in bytes. Larger chunks would delay other calls.
const CHUNK: usize = 32 << 10;

/// The maximum snapshot size that a server accepts, in bytes.
const GREATEST_SNAPSHOT: usize = 1 << 30;

/// Splits a snapshot into requests.
pub(crate) fn split(
    snapshot: Arc<Snapshot>,
    term: u64,
) -> impl Iterator<Item = InstallSnapshotRequest> + Send {
    let length = snapshot.data.len();
    let first = InstallSnapshotRequest {
        term,
        last_included_index: snapshot.last_included_index,
        last_included_term: snapshot.last_included_term,
        configuration: snapshot.configuration.clone(),
        data: Vec::new(),
        length: Some(length as u64),
    };
    let chunks = (0..length).step_by(CHUNK).map(move |from| {
        let until = length.min(from + CHUNK);
        InstallSnapshotRequest {
            data: snapshot.data[from..until].to_vec(),
            ..InstallSnapshotRequest::default()
        }
    });
    std::iter::once(first).chain(chunks)
}

/// Reassembles a snapshot, and returns it with the sender's term.
pub(crate) async fn join(
    requests: impl Stream<Item = Result<InstallSnapshotRequest, Status>>,
) -> Result<(u64, Snapshot), Status> {
    let mut requests = pin!(requests);
    let Some(first) = requests.try_next().await? else {
        return Err(Status::data_loss("the snapshot ended before its header"));
    };
    let Some(length) = first.length else {
        return Err(Status::invalid_argument(
            "the snapshot's header has no length",
        ));
    };
    let mut data = first.data;
    while let Some(chunk) = requests.try_next().await? {
        data.extend(chunk.data);
        if data.len() > GREATEST_SNAPSHOT {
            return Err(Status::resource_exhausted("the snapshot is too large"));
        }
    }
    let received = data.len() as u64;
    if received != length {
        let text = format!("{received} bytes of the snapshot came, and it has {length}");
        return Err(Status::data_loss(text));
    }
    let snapshot = Snapshot {
        last_included_index: first.last_included_index,
        last_included_term: first.last_included_term,
        configuration: first.configuration,
        data,
    };
    Ok((first.term, snapshot))
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, stream};
    use gorums_runtime::tonic::Code;

    use super::*;

    #[test]
    fn snapshot_without_a_length_is_refused() {
        let header = InstallSnapshotRequest::default();

        let joined = join(stream::iter([Ok(header)])).now_or_never();

        let status = joined.expect("nothing to wait for").expect_err("no length");
        assert_eq!(status.code(), Code::InvalidArgument);
    }

    #[test]
    fn a_snapshot_arrives_whole_or_not_at_all() {
        let snapshot = Snapshot {
            last_included_index: 7,
            data: (0..3 * CHUNK + 1).map(|n| n as u8).collect(),
            ..Snapshot::default()
        };
        let requests: Vec<_> = split(Arc::new(snapshot.clone()), 3).collect();
        for count in 0..=requests.len() {
            let some = requests[..count].iter().cloned().map(Ok);
            let joined = join(stream::iter(some)).now_or_never();
            match joined.expect("nothing to wait for") {
                Ok(joined) => {
                    assert_eq!(count, requests.len());
                    assert_eq!(joined, (3, snapshot.clone()));
                }
                Err(status) => {
                    assert_ne!(count, requests.len());
                    assert_eq!(status.code(), Code::DataLoss, "{status}");
                }
            }
        }
    }
}
