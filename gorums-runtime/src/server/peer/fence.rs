//! Lets `gorums-members` refuse a call just before its handler, and count the running handlers.

use std::fmt::Debug;
use std::sync::{Arc, Weak};

use tonic::Status;

/// The metadata key whose value names the view of a call.
pub const TICKET: &str = "gorums-view";

/// The rule by which a server admits the handlers of its guarded services.
pub trait Fence: Debug + Send + Sync {
    /// Counts a handler as running, and returns the number of its view. `stream` is the call's
    /// reply stream, if it has one.
    ///
    /// # Errors
    ///
    /// The status fails the call, and the handler does not start.
    fn enter(&self, ticket: Option<&[u8]>, stream: Option<WeakStream>) -> Result<u64, Status>;

    /// Counts the end of a handler for which `enter` has returned `view`.
    fn leave(&self, view: u64);
}

/// A server's fence, and the services behind it.
#[derive(Debug)]
pub(crate) struct FencedServices {
    pub(crate) fence: Arc<dyn Fence>,
    pub(crate) names: Vec<&'static str>,
}

impl FencedServices {
    /// Admits the handler of a call to `service`. Returns `None` if that is not guarded.
    pub(crate) fn enter(
        &self,
        service: &str,
        ticket: Option<&[u8]>,
        stream: Option<WeakStream>,
    ) -> Result<Option<Pass<'_>>, Status> {
        if self.names.contains(&service) {
            let view = self.fence.enter(ticket, stream)?;
            return Ok(Some(Pass {
                services: self,
                view,
            }));
        }

        // The caller relies on a guard that the service lacks.
        match ticket {
            Some(_) => Err(Status::unimplemented(format!(
                "the call names a view, but {service} is not guarded; pass the service to Member::guard"
            ))),
            None => Ok(None),
        }
    }
}

/// The proof that a fence has admitted a handler. Dropping it counts the handler's end.
pub(crate) struct Pass<'a> {
    services: &'a FencedServices,
    view: u64,
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        self.services.fence.leave(self.view);
    }
}

/// The end of a reply stream, as a fence sees it.
pub trait FencedStream: Send + Sync {
    /// Cancels the handler, and fails the call with `status`, unless the stream is closed.
    fn fail(&self, status: Status);
}

/// A handle that does not keep its reply stream open.
pub type WeakStream = Weak<dyn FencedStream>;
