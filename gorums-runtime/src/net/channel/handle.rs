//! Lets a node stream abort its connection.

use std::sync::Weak;

use crate::net::dial::Reconnector;
use crate::util::Flag;

/// A handle that can abort one connection.
#[derive(Debug)]
pub(crate) struct ConnectionHandle {
    pub(super) attempts: Reconnector,
    pub(super) abort: Weak<Flag>,
}

impl ConnectionHandle {
    pub(crate) fn is(&self, other: &Self) -> bool {
        self.abort.ptr_eq(&other.abort)
    }

    /// Aborts the connection, because the node does not respond on it. The next request reconnects.
    pub(crate) fn abort(&self) {
        if let Some(abort) = self.abort.upgrade() {
            self.attempts.abort_one(&abort);
        }
    }
}
