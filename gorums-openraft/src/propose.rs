//! The checks of a write before it enters the log, where an entry that no message can carry would
//! block all later entries.

use gorums_runtime::tonic::Status;
use openraft::async_runtime::WatchReceiver;
use openraft::membership::RaftMembership;
use openraft::storage::RaftStateMachine;

use crate::encoding::Encoding;
use crate::member::Member;
use crate::types::TypeConfig;
use crate::wire::leader_error;

/// A write that may enter the log.
pub(crate) struct Admitted<D> {
    pub(crate) proposal: D,
    /// A copy that the checks have left over, which saves a clone for a retry.
    pub(crate) spare: Option<D>,
}

impl<C: TypeConfig, M: RaftStateMachine<C>> Member<C, M> {
    /// Commits an [admitted](Self::admit) write. Fails with `FailedPrecondition` if this member is
    /// not the leader, and has appended nothing.
    pub(crate) async fn propose(&self, proposal: C::D) -> Result<C::R, Status> {
        let written = self.raft.client_write(proposal).await;
        Ok(written.map_err(leader_error)?.data)
    }

    /// Checks that a message can carry `data` unchanged.
    pub(crate) fn admit(&self, data: C::D) -> Result<Admitted<C::D>, Status> {
        let encoding = self.network.encoding;
        let body = encoding.encode(&data)?;
        self.check_size(body.data.len())?;

        let decoded = match encoding.decode_write(&body.data) {
            Ok(decoded) => decoded,
            Err(_) if self.is_alone() => {
                return Ok(Admitted {
                    proposal: data,
                    spare: None,
                });
            }
            Err(status) => return Err(refused(status)),
        };
        encoding.check_unchanged(&data, &decoded).map_err(refused)?;

        // The check misses a change that serde cannot see. The followers will apply the decoded
        // value, so the leader must too.
        let (proposal, spare) = match encoding {
            Encoding::MessagePack => (decoded, data),
            Encoding::Postcard => (data, decoded),
        };
        Ok(Admitted {
            proposal,
            spare: Some(spare),
        })
    }

    fn check_size(&self, len: usize) -> Result<(), Status> {
        let max_message_bytes = self.network.max_message_bytes();
        let max = self.network.encoding.max_write_bytes(max_message_bytes);
        if len > max {
            return Err(Status::out_of_range(format!(
                "the entry has {len} bytes, more than the limit of {max}; raise max_message_size in the manager and the server of each member"
            )));
        }
        Ok(())
    }

    fn is_alone(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut ids = metrics.membership_config.membership().node_ids();
        ids.all(|id| id == metrics.id)
    }
}

fn refused(reason: Status) -> Status {
    Status::invalid_argument(format!("the write was refused: {}", reason.message()))
}
