//! The error for a guard that would restrict nothing.

use crate::util::debug_is_text;

/// A name in [`AllowedPeers::of`](crate::interceptors::AllowedPeers::of) that matches no served
/// method.
#[derive(Clone, thiserror::Error)]
#[error(
    "AllowedPeers::of({name:?}) matches no method, so it would restrict nothing; name one of these methods, or its service: {}",
    methods.join(", ")
)]
pub struct UnmatchedName {
    pub(crate) name: String,
    pub(crate) methods: Vec<&'static str>,
}

debug_is_text!(UnmatchedName);
