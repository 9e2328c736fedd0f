//! Lets `gorums-members` check the view of a call before and after its handler.

use std::fmt::Debug;
use std::num::NonZeroU64;
use std::sync::{Arc, Weak};

use tokio::sync::Notify;
use tonic::Status;

use crate::util::debug_is_text;

/// The metadata key whose value names the view of a call.
pub const TICKET: &str = "gorums-view";

/// The rule by which a server admits the calls of its guarded services.
pub trait Fence: Debug + Send + Sync {
    /// Admits a handler, and returns the number of its view. `stream` stands for the call's reply
    /// stream or upload, if it has one.
    ///
    /// # Errors
    ///
    /// The status fails the call, and the handler does not start.
    fn enter(
        &self,
        ticket: Option<&[u8]>,
        stream: Option<WeakStream>,
    ) -> Result<NonZeroU64, Status>;

    /// Checks a handler for which `enter` has returned `view`.
    ///
    /// # Errors
    ///
    /// Once a later view has replaced that one.
    fn check(&self, view: NonZeroU64) -> Result<(), Status>;

    /// Returns the handlers that wait for a change of the view.
    fn waiters(&self) -> &ViewWaiters;
}

/// The handlers that wait for a change of the view.
#[derive(Debug, Default)]
pub struct ViewWaiters(pub(crate) Notify);

impl ViewWaiters {
    /// Makes each of these handlers [check](Fence::check) its view again.
    pub fn wake(&self) {
        self.0.notify_waiters();
    }
}

/// A server's fence, and the services behind it.
#[derive(Debug)]
pub(crate) struct FencedServices {
    pub(crate) fence: Arc<dyn Fence>,
    pub(crate) names: Vec<&'static str>,
}

/// The error of a member of `gorums-members` with a replica that is neither guarded nor
/// [stateless](crate::server::ReplicaServer::stateless).
#[derive(Clone, thiserror::Error)]
#[error(
    "{service} is not guarded, so it would answer with empty state after the loss of a disk; pass it to \
     Member::guard, or declare it with ReplicaServer::stateless if no quorum relies on its state"
)]
pub struct UnguardedReplica {
    pub(crate) service: &'static str,
}

debug_is_text!(UnguardedReplica);

/// Returns the refusal of a call that relies on a guard which its `service` lacks.
#[cold]
pub(crate) fn refuse_unguarded(service: &str) -> Status {
    Status::unimplemented(format!(
        "the call names a view, but {service} is not guarded; run a program with gorums-members, and \
         pass the service to Member::guard"
    ))
}

/// A stream of replies or requests, as a fence sees it.
pub trait FencedStream: Send + Sync {
    /// Ends the stream, unless it is closed. Its call then fails with `status`.
    fn fail(&self, status: Status);
}

/// A handle that does not keep its stream open.
pub type WeakStream = Weak<dyn FencedStream>;
