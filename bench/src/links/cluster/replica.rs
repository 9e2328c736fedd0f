//! The store, served by gorums-rs or by tonic.

use std::time::Duration;

use gorums_runtime::Context;
use gorums_runtime::server::Semaphore;
use tokio::sync::Mutex;
use tonic::{Request, Response, Status};

use super::proto::plain_store_server::{PlainStore, PlainStoreServer};
use super::proto::store_gorums::{StoreReplica, StoreReplicaServer};
use super::proto::{Data, Work};
use super::setup::{Setup, Tuning};
use crate::args::links::System;

pub(super) fn gorums_server(setup: Setup) -> gorums_runtime::Server {
    let has_semaphore =
        setup.tuning != Some(Tuning::AdmissionControl) && setup.system != System::StreamsMutex;
    gorums_runtime::Server::new(StoreReplicaServer::new(Store {
        semaphore: has_semaphore.then(|| Semaphore::new(1)),
        ..Store::default()
    }))
}

pub(super) fn tonic_server(setup: Setup) -> tonic::transport::server::Router {
    tonic::transport::Server::builder()
        .http2_adaptive_window(Some(setup.system == System::TonicAdaptive))
        // The hand-written client resets a stream in most calls, which h2 would treat as an attack.
        .http2_max_pending_accept_reset_streams(Some(usize::MAX))
        .http2_max_local_error_reset_streams(Some(usize::MAX))
        .add_service(PlainStoreServer::new(Store::default()))
}

#[derive(Default)]
struct Store {
    disk: Mutex<()>,
    /// If present, the handlers of gorums-rs queue here instead of at the mutex.
    semaphore: Option<Semaphore>,
}

impl Store {
    async fn admit(&self, ctx: &Context, work: Work) -> Result<Data, Status> {
        let _permit = match &self.semaphore {
            Some(semaphore) if work.disk_ms > 0 => Some(semaphore.acquire(ctx).await?),
            _ => None,
        };
        Ok(self.handle(work).await)
    }

    async fn handle(&self, work: Work) -> Data {
        if work.wait_ms > 0 {
            tokio::time::sleep(Duration::from_millis(work.wait_ms.into())).await;
        }
        if work.disk_ms > 0 {
            let _disk = self.disk.lock().await;
            tokio::time::sleep(Duration::from_millis(work.disk_ms.into())).await;
        }
        Data {
            data: vec![0; work.reply_bytes as usize].into(),
        }
    }
}

impl StoreReplica for Store {
    async fn ordered(&self, ctx: &Context, work: Work) -> Result<Data, Status> {
        self.admit(ctx, work).await
    }

    async fn concurrent(&self, ctx: &Context, work: Work) -> Result<Data, Status> {
        self.admit(ctx, work).await
    }
}

#[tonic::async_trait]
impl PlainStore for Store {
    async fn concurrent(&self, work: Request<Work>) -> Result<Response<Data>, Status> {
        Ok(Response::new(self.handle(work.into_inner()).await))
    }
}
