//! Assignment of counter shards to threads.

use crate::util::Mutex;

/// The number of per-thread shards. Additional threads share one set of counters.
pub(super) const THREAD_SHARDS: usize = 16;

/// The shards that are assigned to running threads.
static TAKEN: Mutex<[bool; THREAD_SHARDS]> = Mutex::new([false; THREAD_SHARDS]);

thread_local! {
    static SHARD: ShardGuard = ShardGuard::take();
}

/// A thread's shard index, released when the thread exits.
struct ShardGuard(Option<usize>);

impl ShardGuard {
    fn take() -> Self {
        let mut taken = TAKEN.lock();
        let free = taken.iter().position(|is_taken| !is_taken);
        if let Some(free) = free {
            taken[free] = true;
        }
        Self(free)
    }
}

impl Drop for ShardGuard {
    fn drop(&mut self) {
        if let Some(shard) = self.0 {
            TAKEN.lock()[shard] = false;
        }
    }
}

/// Returns a shard index below [`THREAD_SHARDS`] that is exclusive to the current thread. Returns
/// `None` if no shard was free or the thread is exiting.
#[inline]
pub(super) fn current_shard() -> Option<usize> {
    SHARD.try_with(|shard| shard.0).unwrap_or(None)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Barrier;
    use std::thread;

    use super::*;

    #[test]
    fn shards_are_exclusive_and_released_on_thread_exit() {
        for _ in 0..3 {
            let all = Barrier::new(2 * THREAD_SHARDS);
            let shards = thread::scope(|scope| {
                let threads = [(); 2 * THREAD_SHARDS].map(|()| {
                    scope.spawn(|| {
                        let shard = current_shard();
                        all.wait();
                        shard
                    })
                });
                threads.map(|thread| thread.join().expect("no panic"))
            });

            let owned: Vec<usize> = shards.into_iter().flatten().collect();
            let distinct: BTreeSet<_> = owned.iter().collect();
            assert_eq!(distinct.len(), owned.len());
            // Concurrent tests may hold some of the shards.
            assert!(!owned.is_empty() && owned.len() <= THREAD_SHARDS);
        }
    }
}
