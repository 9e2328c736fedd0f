//! The interface between clients and load generators.

use crate::proto::Payload;

/// A load generator.
pub(crate) trait Load {
    /// The handle to the running load.
    type Output;

    /// Generates load with `call`. It is generic so that each system and call type is
    /// monomorphized, and none pays for the size of another's futures.
    fn of<C, F>(self, call: C) -> Self::Output
    where
        C: Fn(&Payload) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Result<(), String>> + Send + 'static;
}

/// Formats the error of a call for a [`Load`].
pub(super) fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
