//! Sets a thread-local for the duration of a poll or a function call.

use std::cell::RefCell;
use std::thread::LocalKey;

/// A guard that swaps a value into a thread-local, and swaps it back on drop, even after a panic.
pub(crate) struct ThreadScope<'a, T: 'static> {
    key: &'static LocalKey<RefCell<T>>,
    /// Holds the thread-local's previous value while the guard is alive.
    slot: &'a mut T,
}

impl<'a, T> ThreadScope<'a, T> {
    #[inline]
    pub(crate) fn enter(key: &'static LocalKey<RefCell<T>>, slot: &'a mut T) -> Self {
        let mut scope = Self { key, slot };
        scope.swap();
        scope
    }

    #[inline]
    fn swap(&mut self) {
        // The thread-local may already be destroyed during thread exit.
        let _ = self
            .key
            .try_with(|current| std::mem::swap(&mut *current.borrow_mut(), self.slot));
    }
}

impl<T> Drop for ThreadScope<'_, T> {
    #[inline]
    fn drop(&mut self) {
        self.swap();
    }
}
