//! The handlers of the store.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use gorums_runtime::server::Semaphore;
use gorums_runtime::tonic::{Status, Streaming};
use gorums_runtime::{Context, DetachedSink, ReplySink};
use tokio::sync::SetOnce;
use tokio::time::{Instant, sleep};

use crate::cluster::ms;
use crate::store::store_gorums::{StoreConfiguration, StoreReplica};
use crate::store::{Reply, Request};

/// The state that the replicas share with the activities.
#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) activities: Vec<Handled>,
    pub(crate) watchers: Mutex<Vec<DetachedSink<Reply>>>,
    /// The first replica's handle for nested calls.
    pub(crate) peers: OnceLock<StoreConfiguration>,
}

impl Shared {
    fn detach_watchers(&self) -> Vec<DetachedSink<Reply>> {
        let watchers = self.watchers.lock().unwrap();
        watchers.iter().map(|watcher| watcher.detach()).collect()
    }

    pub(crate) fn end_watches(&self) {
        let mut watchers = self.watchers.lock().unwrap();
        watchers.drain(..).for_each(DetachedSink::finish);
    }
}

/// The effects of one activity's requests.
#[derive(Default)]
pub(crate) struct Handled {
    pub(crate) lookups: AtomicU32,
    /// The number and arrival time of each one-way message.
    pub(crate) posts: Mutex<Vec<(u32, Instant)>>,
    woken: SetOnce<()>,
}

pub(crate) struct Replica {
    shared: Arc<Shared>,
    disk: Semaphore,
}

impl Replica {
    pub(crate) fn new(shared: &Arc<Shared>) -> Self {
        Self {
            shared: Arc::clone(shared),
            disk: Semaphore::new(8),
        }
    }

    fn handled(&self, request: &Request) -> &Handled {
        &self.shared.activities[request.activity as usize]
    }
}

async fn reply(request: &Request) -> Reply {
    if request.work_ms > 0 {
        sleep(ms(request.work_ms)).await;
    }
    Reply {
        data: vec![0; request.reply_bytes as usize],
        number: request.number,
    }
}

impl StoreReplica for Replica {
    async fn call(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        Ok(reply(&request).await)
    }

    async fn wake(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        self.handled(&request)
            .woken
            .set(())
            .expect("an activity wakes its polls once");
        Ok(Reply::default())
    }

    async fn upload(&self, _: &Context, mut chunks: Streaming<Request>) -> Result<Reply, Status> {
        let mut reply = Reply::default();
        while chunks.message().await?.is_some() {
            reply.number += 1;
        }
        Ok(reply)
    }

    async fn publish(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        for watcher in self.shared.detach_watchers() {
            // The watcher counts the events that it misses.
            let _ = watcher.send(reply(&request).await).await;
            watcher.finish();
        }
        Ok(Reply::default())
    }

    async fn read(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        if request.waits {
            self.handled(&request).woken.wait().await;
        }
        Ok(reply(&request).await)
    }

    async fn work(&self, ctx: &Context, request: Request) -> Result<Reply, Status> {
        let _permit = match request.waits {
            true => Some(self.disk.acquire(ctx).await?),
            false => None,
        };
        Ok(reply(&request).await)
    }

    async fn propose(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        let peers = self.shared.peers.get().expect("the cluster has started");
        peers.replicate(request).majority().await?;
        Ok(Reply::default())
    }

    async fn replicate(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        Ok(reply(&request).await)
    }

    async fn lookup(&self, _: &Context, request: Request) -> Result<Reply, Status> {
        self.handled(&request)
            .lookups
            .fetch_add(1, Ordering::Relaxed);
        Ok(reply(&request).await)
    }

    async fn download(
        &self,
        _: &Context,
        request: Request,
        sink: &ReplySink<Reply>,
    ) -> Result<(), Status> {
        for _ in 0..request.chunks {
            sink.send(reply(&request).await).await?;
        }
        Ok(())
    }

    async fn watch(&self, _: &Context, _: Request, sink: &ReplySink<Reply>) -> Result<(), Status> {
        self.shared.watchers.lock().unwrap().push(sink.detach());
        Ok(())
    }

    async fn post(&self, _: &Context, request: Request) {
        let mut posts = self.handled(&request).posts.lock().unwrap();
        posts.push((request.number, Instant::now()));
    }
}
