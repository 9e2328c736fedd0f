//! Takes snapshots of several members at one moment.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use futures::future::try_join_all;
use gorums_runtime::calls::Responses;
use gorums_runtime::{Configuration, NodeId};
use tokio::time::{Instant, timeout_at};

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
) -> Result<Configuration, BackupError> {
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
    Ok(only(members, |id| answering.contains(&id)))
}

/// Returns the `members` that `keep` selects. It must select one.
pub(super) fn only(members: &Configuration, keep: impl Fn(NodeId) -> bool) -> Configuration {
    let others = members.node_ids().filter(|id| !keep(*id));
    members.without(others).expect("a member remains")
}

/// The snapshots of members whose pauses have overlapped.
pub(super) struct Cut {
    pub(super) members: Configuration,
    pub(super) snapshots: BTreeMap<NodeId, Paused>,
    /// The members keep their snapshots until this call is dropped. It yields the error of a member
    /// that drops its snapshot earlier.
    pub(super) call: Responses<methods::Pause>,
}

impl Cut {
    /// Pauses all `members`, and then resumes them. A failure drops the call, and so resumes them too.
    pub(super) async fn take(members: &Configuration) -> Result<Self, BoxError> {
        let all = BackupsConfiguration::new(members.clone());
        let mut call = all
            .pause(PauseRequest {})
            .with_timeout(Duration::MAX)
            .responses();

        let deadline = Instant::now() + MAX_PAUSE_WAIT;
        let mut snapshots = BTreeMap::new();
        while let Some(waiting) = members.node_ids().find(|id| !snapshots.contains_key(id)) {
            let Ok(Some((id, paused))) = timeout_at(deadline, call.next()).await else {
                return Err(
                    format!("member {waiting} has not paused within {MAX_PAUSE_WAIT:?}").into(),
                );
            };
            snapshots.entry(id).or_insert(paused?);
        }

        // All members have paused before the first resumes. So if each was still paused, there was a
        // moment at which all were.
        let resumptions = all.nodes().map(|member| {
            let token = snapshots[&member.id()].token;
            member.resume(ResumeRequest { token }).into_future()
        });
        try_join_all(resumptions).await?;

        Ok(Self {
            members: members.clone(),
            snapshots,
            call,
        })
    }
}
