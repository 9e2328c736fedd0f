//! A stream of small replies, with the work of its server, in one thread and without a network.

use futures::StreamExt;
use gorums_runtime::{Context, ReplySink, Server, Transport};
use tokio::runtime::{Builder, Runtime};
use tonic::Status;

use super::payload;
use super::proto::scans_gorums::{ScansConfiguration, ScansReplica, ScansReplicaServer};
use super::proto::{Count, Payload};
use super::quorum_call::connect_to_replicas;

const WARMUP_REPLIES: u32 = 1000;

struct Table;

impl ScansReplica for Table {
    async fn scan(
        &self,
        _: &Context,
        count: Count,
        sink: &ReplySink<Payload>,
    ) -> Result<(), Status> {
        for _ in 0..count.replies {
            sink.send(payload(16)).await?;
        }
        Ok(())
    }
}

/// A replica and its client.
pub(crate) struct Scanner {
    runtime: Runtime,
    scans: ScansConfiguration,
}

impl Scanner {
    pub(crate) fn over(transport: Transport) -> Self {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("there is a runtime");
        let server = || Server::new(ScansReplicaServer::new(Table));
        let manager = runtime.block_on(connect_to_replicas(1, transport, server));

        let scans = ScansConfiguration::new(manager.configuration());
        let scanner = Self { runtime, scans };
        scanner.scan(WARMUP_REPLIES);
        scanner
    }

    /// Reads one stream of `replies` to its end.
    pub(crate) fn scan(&self, replies: u32) {
        let responses = self.scans.scan(Count { replies }).responses();
        let rows = responses.map(|(_, row)| row.expect("the replica replies"));
        assert_eq!(self.runtime.block_on(rows.count()), replies as usize);
    }
}
