//! Takes snapshots of several members at one moment.

use std::time::Duration;

use futures::StreamExt;
use futures::future::try_join_all;
use gorums_runtime::calls::Responses;
use gorums_runtime::{Configuration, NodeId};
use tokio::time::timeout;

use super::BackupError;
use crate::BoxError;
use crate::proto::backups_gorums::{BackupsConfiguration, methods};
use crate::proto::{PauseRequest, Paused, ProbeRequest, ResumeRequest};

/// The time for which paused members wait for the others. It is half of a member's own limit.
const MAX_PAUSE_WAIT: Duration = Duration::from_millis(500);

/// Returns the first `needed` of the `members` that can pause now. A silent member would hold up the
/// commits of the others.
pub(super) async fn probe(
    members: &Configuration,
    needed: usize,
) -> Result<Vec<Member>, BackupError> {
    let all = BackupsConfiguration::new(members.clone());
    let mut responses = all.probe(ProbeRequest {}).cancel_rest().responses();

    let mut answering = Vec::new();
    let mut errors = String::new();
    while answering.len() < needed {
        match responses.next().await {
            Some((id, Ok(_))) => answering.push(id),
            Some((_, Err(error))) => errors += &format!("\n  {error}"),
            None => {
                let count = answering.len();
                let reason =
                    format!("{count} of the {needed} required members can take part{errors}");
                return Err(BackupError::Unavailable(reason.into()));
            }
        }
    }

    answering.sort_unstable();
    Ok(answering
        .into_iter()
        .map(|id| Member::of(members, id))
        .collect())
}

/// One member. Only a configuration has the calls whose replies are streams.
pub(super) struct Member {
    pub(super) id: NodeId,
    pub(super) handle: BackupsConfiguration,
}

impl Member {
    fn of(members: &Configuration, id: NodeId) -> Self {
        let others = members.node_ids().filter(|other| *other != id);
        let alone = members.without(others).expect("the member remains");
        let handle = BackupsConfiguration::new(alone);
        Self { id, handle }
    }
}

/// The snapshot of a member, which keeps it until this is dropped.
pub(super) struct Snapshot {
    pub(super) member: Member,
    pub(super) paused: Paused,
    /// Yields the reason if the member drops the snapshot earlier.
    pub(super) call: Responses<methods::Pause>,
}

/// Returns snapshots of all `members` whose pauses have overlapped. A failure drops the snapshots,
/// and so resumes the members too.
pub(super) async fn take(members: Vec<Member>) -> Result<Vec<Snapshot>, BoxError> {
    let snapshots = try_join_all(members.into_iter().map(pause)).await?;

    // All members have paused before the first resumes. So if each was still paused, there was a
    // moment at which all were.
    try_join_all(snapshots.iter().map(resume)).await?;
    Ok(snapshots)
}

async fn pause(member: Member) -> Result<Snapshot, BoxError> {
    let call = member
        .handle
        .pause(PauseRequest {})
        .with_timeout(Duration::MAX);
    let mut call = call.responses();

    let Ok(Some((_, paused))) = timeout(MAX_PAUSE_WAIT, call.next()).await else {
        let id = member.id;
        return Err(format!("member {id} has not paused within {MAX_PAUSE_WAIT:?}").into());
    };
    Ok(Snapshot {
        member,
        paused: paused?,
        call,
    })
}

fn resume(snapshot: &Snapshot) -> impl Future<Output = Result<(), BoxError>> + use<> {
    let node = snapshot.member.handle.node(snapshot.member.id);
    let token = snapshot.paused.token;
    async move {
        node?.resume(ResumeRequest { token }).await?;
        Ok(())
    }
}
