//! The functions with which a program adjusts a builder.

use std::fmt;
use std::sync::Arc;

/// Functions that adjust a `T`, in the order in which they were added.
pub(crate) struct Hooks<T>(Vec<Arc<dyn Fn(T) -> T + Send + Sync>>);

impl<T> Hooks<T> {
    pub(crate) fn push(&mut self, hook: impl Fn(T) -> T + Send + Sync + 'static) {
        self.0.push(Arc::new(hook));
    }

    pub(crate) fn apply(&self, builder: T) -> T {
        self.0.iter().fold(builder, |builder, hook| hook(builder))
    }
}

impl<T> Default for Hooks<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Clone for Hooks<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> fmt::Debug for Hooks<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} hooks", self.0.len())
    }
}
