//! Keeps the members of a named cluster apart if their founders differ, because their quorums need
//! not intersect.

use gorums_runtime::interceptors::ServerInterceptor;
use gorums_runtime::tonic::Status;
use gorums_runtime::tonic::metadata::{AsciiMetadataValue, MetadataMap};
use gorums_runtime::{Context, MethodDescriptor};
use gorums_store::Store;

const KEY: &str = "founders";

/// An interceptor that rejects the callers that name other founders.
pub(crate) struct SameFounders(AsciiMetadataValue);

impl SameFounders {
    /// Returns `None` if there are no founders, or if they already are the cluster's name.
    pub(crate) fn of(store: &Store) -> Option<Self> {
        let name = store
            .founders_name()
            .filter(|name| Some(name) != store.cluster().as_ref())?;
        name.parse().ok().map(Self)
    }

    /// Returns the metadata for this member's calls.
    pub(crate) fn metadata(&self) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        metadata.insert(KEY, self.0.clone());
        metadata
    }
}

impl ServerInterceptor for SameFounders {
    fn admit(&self, _: &MethodDescriptor, context: &Context) -> Result<(), Status> {
        match context.metadata().get(KEY) {
            Some(theirs) if *theirs != self.0 => Err(Status::failed_precondition(format!(
                "this member's founders are {:?}, and the caller's are {theirs:?}; start all founders with the same --peers, and later members with --join and an empty directory",
                self.0
            ))),
            _ => Ok(()),
        }
    }
}
