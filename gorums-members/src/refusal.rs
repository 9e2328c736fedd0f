//! The status with which a member refuses a call, and tells the caller its view.

use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;
use gorums_runtime::tonic::metadata::MetadataValue;

use crate::{View, proto};

/// The key of the member's view in the metadata of a refusal.
const VIEW: &str = "member-view-bin";

/// Returns the refusal of a member that has stored `view`. Retries do not repeat its code.
pub(crate) fn refusal(reason: impl Into<String>, view: Option<&View>) -> Status {
    let mut status = Status::failed_precondition(reason);
    if let Some(view) = view {
        let value = MetadataValue::from_bytes(&view.to_proto().encode_to_vec());
        status.metadata_mut().insert_bin(VIEW, value);
    }
    status
}

/// Returns the view that `status` carries, if it is a refusal.
pub(crate) fn view_in(status: &Status) -> Option<View> {
    let bytes = status.metadata().get_bin(VIEW)?.to_bytes().ok()?;
    let view = proto::View::decode(bytes).ok()?;
    View::received(Some(&view))
}
