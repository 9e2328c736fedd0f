//! Finds the handler of a request on a node stream.

use std::sync::Arc;
use std::time::Duration;

use super::slot::StreamHandler;
use crate::observe::metrics::{HandlerMeter, ServerMeter};
use crate::rpc::MethodDescriptor;
use crate::server::handler::UNKNOWN;
use crate::wire::ReplySize;

/// The table of methods available on node streams. The first entry has an empty name and handles
/// unknown methods.
///
/// Entries are sorted by name length, then by name. A binary search in this order takes fewer
/// instructions than hashing the name.
#[derive(Clone)]
pub(super) struct Methods(Vec<MethodEntry>);

/// A method that clients can call on node streams.
#[derive(Clone)]
pub(super) struct MethodEntry {
    /// The full name, with dots.
    name: String,
    pub(super) method: &'static MethodDescriptor,
    pub(super) handler: StreamHandler,
    /// The handler timeout, if any.
    pub(super) timeout: Option<Duration>,
    pub(super) meter: HandlerMeter,
    pub(super) reply_size: Arc<ReplySize>,
}

impl Default for Methods {
    fn default() -> Self {
        Self(vec![MethodEntry {
            name: String::new(),
            method: &UNKNOWN,
            handler: StreamHandler::Unknown,
            timeout: None,
            meter: HandlerMeter::default(),
            reply_size: Arc::default(),
        }])
    }
}

impl Methods {
    /// Index of the entry for unknown methods.
    pub(super) const UNKNOWN: usize = 0;

    /// Adds a method, or replaces the one with the same name.
    pub(super) fn insert(
        &mut self,
        method: &'static MethodDescriptor,
        handler: StreamHandler,
        timeout: Option<Duration>,
    ) {
        let entry = MethodEntry {
            name: format!("{}.{}", method.service(), method.name()),
            method,
            handler,
            timeout,
            meter: HandlerMeter::default(),
            reply_size: Arc::default(),
        };

        match self.find(entry.name.as_bytes()) {
            Ok(index) => self.0[index] = entry,
            Err(index) => self.0.insert(index, entry),
        }
    }

    /// Enables metrics for each method.
    pub(super) fn measure(&mut self, meter: &ServerMeter) {
        for entry in &mut self.0[Self::UNKNOWN + 1..] {
            entry.meter = meter.method(entry.method.full_name());
        }
    }

    /// Returns the index of the method with this full name (with dots). Tries `guess` first.
    #[inline]
    pub(super) fn index(&self, name: &[u8], guess: usize) -> usize {
        match self.0.get(guess) {
            Some(entry) if entry.name.as_bytes() == name => guess,
            _ => self.find(name).unwrap_or(Self::UNKNOWN),
        }
    }

    /// Returns the method at an index that [`index`](Self::index) returned.
    pub(super) fn at(&self, index: usize) -> &MethodEntry {
        &self.0[index]
    }

    /// Returns the number of registered methods.
    pub(super) fn len(&self) -> usize {
        self.0.len() - 1
    }

    /// Returns the position of the name, or where it belongs.
    fn find(&self, name: &[u8]) -> Result<usize, usize> {
        self.0.binary_search_by(|entry| {
            let by_length = entry.name.len().cmp(&name.len());
            by_length.then_with(|| entry.name.as_bytes().cmp(name))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    static METHODS: [MethodDescriptor; 4] = [
        MethodDescriptor::new("/p.S/Read"),
        MethodDescriptor::new("/p.S/Write"),
        MethodDescriptor::new("/p.S/Abort"),
        MethodDescriptor::new("/p.Longer/M"),
    ];

    #[test]
    fn methods_are_found_by_their_full_names() {
        let mut methods = Methods::default();
        assert_eq!(methods.len(), 0);
        for method in METHODS.iter().chain(&METHODS) {
            methods.insert(method, StreamHandler::Unknown, None);
        }
        assert_eq!(methods.len(), METHODS.len());

        for method in &METHODS {
            let name = method.full_name().replace('/', ".");
            for guess in 0..=METHODS.len() {
                let index = methods.index(name.as_bytes(), guess);
                let found = methods.at(index);
                assert_eq!(found.method, method);
            }
        }

        for name in ["", "p.S", "p.S.Rea", "p.S.Reads", "q.S.Read", "p.S.Zbort"] {
            assert_eq!(
                methods.index(name.as_bytes(), 1),
                Methods::UNKNOWN,
                "{name}"
            );
        }
    }
}
