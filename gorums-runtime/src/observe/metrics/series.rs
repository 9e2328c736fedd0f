//! The counters and histograms of clients and servers, by method and status code.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tonic::Code;

use super::descriptors::{
    CLIENT_ACTIVE, CLIENT_CALLS, CODE, ERROR, METHOD, OUTCOME, SERVER_CALLS, SERVER_REFUSED,
    SERVER_WAITING, SERVER_WAITS, SYSTEM,
};
use super::histogram::Histogram;
use super::snapshot::Samples;
use super::thread_number::{self, THREAD_SHARDS};
use crate::rpc::{code_name, is_failure, is_server_error};
use crate::util::Mutex;

/// An upper bound on the number of distinct call outcomes.
const MAX_OUTCOMES: usize = 16;

/// Metrics for outgoing calls.
#[derive(Debug, Default)]
pub(super) struct ClientMetrics {
    methods: MethodTable<ClientMethodMetrics>,
}

/// Metrics for outgoing calls to one method.
#[derive(Debug, Default)]
struct ClientMethodMetrics {
    /// One shard per thread, to avoid contention; the remaining threads share the last one. An
    /// in-flight call holds a reference to the shard of the thread that started it, so the
    /// reference counts give the number of active calls.
    calls: [OnceLock<Arc<CallMetrics>>; THREAD_SHARDS + 1],
}

/// Call durations of one method, by outcome.
#[derive(Debug, Default)]
#[repr(align(64))]
struct CallMetrics([OnceLock<Box<OutcomeMetrics>>; MAX_OUTCOMES]);

#[derive(Debug)]
struct OutcomeMetrics {
    name: &'static str,
    durations: Histogram,
}

/// A call in flight.
#[derive(Debug)]
pub(super) struct ActiveCall(Arc<CallMetrics>);

impl ClientMetrics {
    /// Records the start of a call to `method`.
    #[inline]
    pub(super) fn begin(&self, method: &'static str) -> ActiveCall {
        let shard = thread_number::current_shard().unwrap_or(THREAD_SHARDS);
        self.methods.with(method, |series| {
            ActiveCall(Arc::clone(series.calls[shard].get_or_init(Arc::default)))
        })
    }

    pub(super) fn sample(&self, samples: &mut Samples) {
        for (method, series) in self.methods.all() {
            series.sample(method, samples);
        }
    }
}

impl ClientMethodMetrics {
    fn shards(&self) -> impl Iterator<Item = &Arc<CallMetrics>> {
        self.calls.iter().filter_map(OnceLock::get)
    }

    fn sample(&self, method: &str, samples: &mut Samples) {
        // One reference to each shard is that of `calls`.
        let active = self
            .shards()
            .map(|shard| Arc::strong_count(shard) - 1)
            .sum();
        samples.gauge(&CLIENT_ACTIVE, vec![(METHOD, method.to_owned())], active);

        let outcomes = self.shards().flat_map(|shard| &shard.0);
        for outcome in outcomes.filter_map(OnceLock::get) {
            let mut labels = vec![
                (SYSTEM, "grpc".to_owned()),
                (METHOD, method.to_owned()),
                (OUTCOME, outcome.name.to_owned()),
            ];
            if is_failure(outcome.name) {
                labels.push((ERROR, outcome.name.to_owned()));
            }
            samples.histogram(&CLIENT_CALLS, labels, outcome.durations.read().buckets());
        }
    }
}

impl ActiveCall {
    /// Records the outcome and duration of the call.
    #[inline]
    pub(super) fn end(self, outcome: usize, name: &'static str, duration: Duration) {
        let CallMetrics(outcomes) = &*self.0;
        let Some(slot) = outcomes.get(outcome) else {
            return;
        };

        let series = slot.get_or_init(|| {
            Box::new(OutcomeMetrics {
                name,
                durations: Histogram::default(),
            })
        });
        series.durations.record(duration);
    }
}

/// The label for all unknown methods. Clients choose those names, so using them as labels would
/// allow unbounded cardinality.
pub(super) const UNKNOWN_METHOD: &str = "_OTHER";

/// Metrics for incoming calls.
#[derive(Debug, Default)]
pub(super) struct ServerMetrics {
    methods: MethodTable<ServerMethodMetrics>,
    pub(super) waiting: AtomicUsize,
    /// The refused connections. Empty until a server accepts connections.
    pub(super) refused: OnceLock<AtomicU64>,
}

/// Metrics for incoming calls to one method.
#[derive(Debug, Default)]
pub(crate) struct ServerMethodMetrics {
    /// Handler durations by status code, allocated on first use.
    durations: ByCode<OnceLock<Box<Histogram>>>,
    pub(super) waits: Histogram,
}

impl ServerMetrics {
    pub(super) fn method(&self, name: &'static str) -> Arc<ServerMethodMetrics> {
        self.methods.with(name, Arc::clone)
    }

    pub(super) fn sample(&self, samples: &mut Samples) {
        let methods = self.methods.all();
        if !methods.is_empty() {
            let waiting = self.waiting.load(Ordering::Relaxed);
            samples.gauge(&SERVER_WAITING, Vec::new(), waiting);
        }

        if let Some(refused) = self.refused.get() {
            samples.counter(&SERVER_REFUSED, Vec::new(), refused.load(Ordering::Relaxed));
        }

        for (method, series) in methods {
            series.sample(method, samples);
        }
    }
}

impl ServerMethodMetrics {
    /// Records the status code and duration of a finished handler.
    #[inline]
    pub(super) fn record(&self, code: Code, duration: Duration) {
        let durations = self.durations.of(code);
        durations.get_or_init(Box::default).record(duration);
    }

    /// Counts a call that was rejected before it reached a handler.
    pub(super) fn refuse(&self, code: Code) {
        self.record(code, Duration::ZERO);
    }

    fn sample(&self, method: &str, samples: &mut Samples) {
        let waits = self.waits.read();
        if !waits.is_empty() {
            let labels = vec![(METHOD, method.to_owned())];
            samples.histogram(&SERVER_WAITS, labels, waits.buckets());
        }

        for (code, durations) in self.durations.iter() {
            if let Some(durations) = durations.get() {
                let name = code_name(code);
                let mut labels = vec![
                    (SYSTEM, "grpc".to_owned()),
                    (METHOD, method.to_owned()),
                    (CODE, name.to_owned()),
                ];
                if is_server_error(code) {
                    labels.push((ERROR, name.to_owned()));
                }
                samples.histogram(&SERVER_CALLS, labels, durations.read().buckets());
            }
        }
    }
}

/// The size of the lookup cache. Must be a power of two.
const CACHE_SLOTS: usize = 128;

/// The number of slots to probe before falling back to the locked map.
const MAX_PROBES: usize = 8;

/// The multiplier of Fibonacci hashing: 2^64 divided by the golden ratio.
const HASH_MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// A map keyed by static method names.
///
/// Most lookups hit a lock-free cache keyed by the address of the name. The compiler may emit
/// several copies of a name, so one method may occupy several slots.
#[derive(Debug)]
struct MethodTable<T> {
    slots: [OnceLock<(&'static str, Arc<T>)>; CACHE_SLOTS],
    all: Mutex<BTreeMap<&'static str, Arc<T>>>,
}

impl<T> Default for MethodTable<T> {
    fn default() -> Self {
        Self {
            slots: [const { OnceLock::new() }; CACHE_SLOTS],
            all: Mutex::default(),
        }
    }
}

impl<T: Default> MethodTable<T> {
    /// Calls `f` with the entry for `name`, creating the entry if needed.
    #[inline]
    fn with<R>(&self, name: &'static str, f: impl FnOnce(&Arc<T>) -> R) -> R {
        // The upper bits of the product depend on all bits of the address.
        let hash = (name.as_ptr().addr() as u64).wrapping_mul(HASH_MULTIPLIER);
        let first = (hash >> (u64::BITS - CACHE_SLOTS.ilog2())) as usize;

        for probe in 0..MAX_PROBES {
            let slot = &self.slots[(first + probe) % CACHE_SLOTS];
            let (key, value) = slot.get_or_init(|| (name, self.get_or_insert(name)));
            if std::ptr::eq(*key, name) {
                return f(value);
            }
        }

        f(&self.get_or_insert(name))
    }

    #[cold]
    fn get_or_insert(&self, name: &'static str) -> Arc<T> {
        Arc::clone(self.all.lock().entry(name).or_default())
    }
}

impl<T> MethodTable<T> {
    /// Returns all entries, sorted by method name.
    fn all(&self) -> BTreeMap<&'static str, Arc<T>> {
        self.all.lock().clone()
    }
}

/// The number of gRPC status codes.
const CODE_COUNT: usize = 17;

/// One value for each status code.
#[derive(Clone, Debug, Default)]
pub(super) struct ByCode<T>([T; CODE_COUNT]);

impl<T> ByCode<T> {
    pub(super) fn of(&self, code: Code) -> &T {
        // Every code is below `CODE_COUNT`; the modulo only rules out a panic.
        &self.0[code as usize % CODE_COUNT]
    }

    pub(super) fn of_mut(&mut self, code: Code) -> &mut T {
        &mut self.0[code as usize % CODE_COUNT]
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Code, &T)> {
        let codes = (0..).map(Code::from_i32);
        codes.zip(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_names_at_different_addresses_share_an_entry() {
        let table = MethodTable::<AtomicUsize>::default();
        let names = (0..400).map(|number| format!("p.S/M{}", number % 200));
        let names: Vec<&'static str> = names.map(|name| &*name.leak()).collect();
        for name in names.iter().chain(&names) {
            table.with(name, |count| count.fetch_add(1, Ordering::Relaxed));
        }

        let all = table.all();
        assert_eq!(all.len(), 200);
        assert!(all.values().all(|count| count.load(Ordering::Relaxed) == 4));
    }

    #[test]
    fn each_code_has_its_own_slot() {
        let codes: Vec<Code> = ByCode::<()>::default()
            .iter()
            .map(|(code, ())| code)
            .collect();
        assert_eq!(codes.len(), CODE_COUNT);
        for (number, code) in codes.into_iter().enumerate() {
            assert_eq!(code as usize, number);
            assert_eq!(code_name(code) == "UNKNOWN", number == 2);
        }
    }
}
