//! A tokio runtime whose end does not wait for DNS.

use std::error::Error;
use std::sync::{LockResult, RwLock, RwLockReadGuard};

use tokio::runtime::Builder;

/// Each worker thread holds a read lock, from its first idle moment until it exits.
static WORKERS: RwLock<()> = RwLock::new(());

thread_local! {
    static WORKER: LockResult<RwLockReadGuard<'static, ()>> = WORKERS.read();
}

/// Runs `main` as `#[tokio::main]` does, but does not wait for blocking threads at the end. A lookup
/// cannot be cancelled, and keeps its thread for as long as the name servers are silent.
pub fn block_on<T>(
    main: impl Future<Output = Result<T, Box<dyn Error>>>,
) -> Result<T, Box<dyn Error>> {
    let runtime = Builder::new_multi_thread()
        .enable_all()
        .on_thread_park(|| WORKER.with(|_| ()))
        .build()?;
    let outcome = runtime.block_on(main);

    // The workers drop the remaining tasks. Wait for them, because a task can hold the last handle
    // of a store, and then closes its file.
    runtime.shutdown_background();
    drop(WORKERS.write());
    outcome
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::sync::{Arc, mpsc};

    use tokio::runtime::Handle;
    use tokio::sync::oneshot;
    use tokio::task::{spawn_blocking, yield_now};

    use super::*;

    #[test]
    fn end_drops_all_tasks_and_leaves_a_blocked_thread_behind() {
        for _ in 0..20 {
            let store = Arc::new(());
            let (_answer, lookup) = mpsc::channel::<()>();

            let main = async {
                let (start, started) = oneshot::channel();
                spawn_blocking(move || start.send(()).map(|()| lookup.recv()));
                started.await?;

                let handle = Arc::clone(&store);
                tokio::spawn(async move {
                    let _handle = handle;
                    pending::<()>().await;
                });

                let metrics = Handle::current().metrics();
                while (0..metrics.num_workers()).any(|it| metrics.worker_park_count(it) == 0) {
                    yield_now().await;
                }
                Ok(())
            };
            block_on(main).expect("a runtime");
            assert_eq!(Arc::strong_count(&store), 1);
        }
    }
}
