//! The limit on a stream's concurrent handlers.

/// Factor by which the limit rises while a nested call is waiting. The running handlers may depend
/// on that call, and would deadlock.
const NESTED_FACTOR: usize = 16;

/// A limit that gives way to nested calls.
#[derive(Debug, Default)]
pub(super) struct HandlerLimit {
    base: usize,
    /// The further handlers that may run while a nested call is waiting; see `record_stall`.
    extra: usize,
}

impl HandlerLimit {
    pub(super) fn new(base: usize) -> Self {
        Self { base, extra: 0 }
    }

    pub(super) fn base(&self) -> usize {
        self.base
    }

    /// Returns the current limit. `has_nested` tells whether a call of a handler at the client is
    /// waiting.
    #[inline]
    pub(super) fn max(&self, has_nested: bool) -> usize {
        if has_nested {
            self.base
                .saturating_mul(NESTED_FACTOR)
                .saturating_add(self.extra)
        } else {
            self.base
        }
    }

    /// Allows `callers` more handlers, because the stream has stalled despite [`NESTED_FACTOR`].
    ///
    /// `callers` is the number of running handlers that have made calls. Each of them may depend on
    /// a request that is still in the backlog. The memory budget bounds the total.
    pub(super) fn record_stall(&mut self, callers: usize) {
        self.extra = self.extra.saturating_add(callers);
    }

    /// Forgets the stalls once the number of `running` handlers is normal again.
    #[inline]
    pub(super) fn relax(&mut self, running: usize) {
        if running < self.base {
            self.extra = 0;
        }
    }
}
