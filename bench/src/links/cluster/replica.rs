//! The store, served by gorums-rs or by tonic.

use std::time::Duration;

use gorums_runtime::Context;
use tokio::sync::Mutex;
use tonic::{Request, Response, Status};

use super::proto::plain_store_server::{PlainStore, PlainStoreServer};
use super::proto::store_gorums::{StoreReplica, StoreReplicaServer};
use super::proto::{Data, Work};
use super::setup::Setup;
use crate::args::links::System;

pub(super) fn gorums_server() -> gorums_runtime::Server {
    gorums_runtime::Server::new(StoreReplicaServer::new(Store::default()))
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
}

impl Store {
    async fn handle(&self, work: Work) -> Data {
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
    async fn ordered(&self, _: &Context, work: Work) -> Result<Data, Status> {
        Ok(self.handle(work).await)
    }

    async fn concurrent(&self, _: &Context, work: Work) -> Result<Data, Status> {
        Ok(self.handle(work).await)
    }
}

#[tonic::async_trait]
impl PlainStore for Store {
    async fn concurrent(&self, work: Request<Work>) -> Result<Response<Data>, Status> {
        Ok(Response::new(self.handle(work.into_inner()).await))
    }
}
