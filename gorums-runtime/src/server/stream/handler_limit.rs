//! The limit on a stream's concurrent handlers.

/// Factor by which the limit rises while a nested call is waiting. The running handlers may depend
/// on that call, and would deadlock.
const NESTED_FACTOR: usize = 16;

/// A limit that gives way to nested calls.
#[derive(Debug, Default)]
pub(super) struct HandlerLimit {
    base: usize,
    /// The handlers that stalls have added to the raised limit.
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

    /// Records that the stream has stalled at the raised limit, while `callers` of its handlers
    /// have made calls of their own. Each of those may wait for a request behind the queued ones,
    /// so as many more may start. The memory budget bounds their number.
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
