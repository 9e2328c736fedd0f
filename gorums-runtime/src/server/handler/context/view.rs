//! The view in which a guarded handler runs.

use std::future::pending;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tonic::Status;

use super::{Context, ContextState};
use crate::server::peer::{Fence, FencedStream, TICKET, WeakStream, refuse_unguarded};

impl Context {
    /// Asks the server's fence to admit the handler, and returns whether its service is guarded.
    /// `replies` returns the handler's reply stream.
    #[inline]
    pub(crate) fn enter_view(
        &self,
        replies: impl FnOnce() -> Option<WeakStream>,
    ) -> Result<bool, Status> {
        let service = || self.method().service();
        match &self.state.peer.fence {
            Some(fenced) if fenced.names.contains(&service()) => {
                self.pass_fence(&*fenced.fence, replies()).map(|()| true)
            }
            _ if self.names_view() => Err(refuse_unguarded(service())),
            _ => Ok(false),
        }
    }

    #[inline]
    fn names_view(&self) -> bool {
        let ContextState { peer, entries, .. } = &*self.state;
        match &self.changed {
            Some(changed) => changed.contains_key(TICKET),
            // Avoids the cost of merging the metadata.
            None => peer.names_view || entries.iter().bytes_of(TICKET).is_some(),
        }
    }

    fn pass_fence(&self, fence: &dyn Fence, replies: Option<WeakStream>) -> Result<(), Status> {
        let upload = || {
            let is_upload = self.state.requests.is_some() && !self.is_one_way();
            is_upload.then(|| Arc::downgrade(&self.state) as WeakStream)
        };

        let view = fence.enter(self.metadata_value(TICKET), replies.or_else(upload))?;
        self.state.view.store(view.get(), Ordering::Relaxed);
        Ok(())
    }

    /// Returns whether a fence has admitted the handler.
    pub(crate) fn is_guarded(&self) -> bool {
        self.view().is_some()
    }

    /// Fails with the fence's refusal if a later view has replaced that of the call.
    pub(crate) fn check_view(&self) -> Result<(), Status> {
        self.view()
            .map_or(Ok(()), |(fence, view)| fence.check(view))
    }

    /// Waits until [`check_view`](Self::check_view) fails.
    pub(super) async fn view_replaced(&self) {
        let Some((fence, view)) = self.view() else {
            return pending().await;
        };

        loop {
            // Created before the check, so that a change between the two is not missed.
            let changed = fence.waiters().0.notified();
            if fence.check(view).is_err() {
                return;
            }
            changed.await;
        }
    }

    fn view(&self) -> Option<(&dyn Fence, NonZeroU64)> {
        let view = NonZeroU64::new(self.state.view.load(Ordering::Relaxed))?;
        Some((&*self.state.peer.fence.as_ref()?.fence, view))
    }
}

/// An upload. The check at its handler's end gives the call the same status.
impl FencedStream for ContextState {
    fn fail(&self, _: Status) {
        if let Some(requests) = &self.requests {
            requests.abort();
        }
    }
}
