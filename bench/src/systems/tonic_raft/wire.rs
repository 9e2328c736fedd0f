//! The encoding of messages and errors.

use std::fmt::Display;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::{Request, Status};

use crate::tonic_raft::Body;

/// The header with a call's group. A stream pays for the header only once.
pub(super) const GROUP_HEADER: &str = "group";

/// Returns a request to `group`, or to the only group.
pub(super) fn addressed<T>(group: Option<u64>, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(group) = group {
        request.metadata_mut().insert(GROUP_HEADER, group.into());
    }
    request
}

pub(super) fn aborted(error: impl Display) -> Status {
    Status::aborted(error.to_string())
}

pub(super) fn encode(value: &impl Serialize) -> Result<Body, Status> {
    let data = gorums_openraft::bench::encode(value)?.data;
    Ok(Body { data })
}

pub(super) fn decode<T: DeserializeOwned>(body: &Body) -> Result<T, Status> {
    postcard::from_bytes(&body.data).map_err(aborted)
}
