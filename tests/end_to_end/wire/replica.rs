//! Replicas of the storage service.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use gorums_runtime::prost_types::Timestamp;
use gorums_runtime::testing::{Replicas, replicas};
use gorums_runtime::{Context, ReplySink};
use tests::golden::proto::storage_gorums::{StorageReplica, StorageReplicaServer};
use tests::golden::proto::{ReadRequest, ReadResponse, WriteRequest, WriteResponse};
use tests::replica::Gate;
use tokio::sync::mpsc;
use tonic::Status;

/// A storage replica. Reads of these keys have special behaviour:
///
/// * `hold` waits for the gate,
/// * `wait` releases the dispatch slot and waits for cancellation,
/// * `release and hold` releases the dispatch slot and waits for the gate,
/// * `stay` holds the dispatch slot and waits for cancellation,
/// * `fail` fails,
/// * `context` and `metadata` report the handler's context.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    values: Arc<Mutex<HashMap<String, WriteRequest>>>,
    pub(crate) gate: Gate,
    events: mpsc::UnboundedSender<String>,
}

/// The events of a replica.
pub(crate) type Events = tests::waiting::Events<String>;

impl Replica {
    /// A replica with nothing stored, and its events.
    pub(crate) fn new() -> (Self, Events) {
        let (events, receiver) = Events::channel();
        let replica = Self {
            values: Arc::default(),
            gate: Gate::closed(),
            events,
        };
        (replica, receiver)
    }

    /// Serves the replica in memory.
    pub(crate) async fn start(&self) -> Replicas {
        let started = replicas(1, |_| StorageReplicaServer::new(self.clone())).await;
        started.expect("a replica")
    }

    fn report(&self, event: impl Into<String>) {
        // The test may have ended.
        let _ = self.events.send(event.into());
    }

    async fn read(&self, ctx: &Context, key: &str) -> Result<ReadResponse, Status> {
        match key {
            "hold" => {
                self.report("holding");
                self.gate.pass().await;
            }
            "wait" => {
                ctx.release();
                self.report("waiting");
                ctx.cancelled().await;
                self.report("cancelled");
            }
            "release and hold" => {
                ctx.release();
                self.report("holding");
                self.gate.pass().await;
            }
            "metadata" => self.report(format!("{:?}", ctx.metadata())),
            "stay" => {
                self.report("staying");
                ctx.cancelled().await;
                self.report("cancelled");
            }
            "fail" => return Err(Status::aborted("as asked")),
            "context" => {
                let trace = ctx.metadata().get("trace");
                self.report(format!("{trace:?} {:?}", ctx.remaining()));
            }
            _ => {}
        }
        let values = self.values.lock().expect("not poisoned");
        Ok(match values.get(key) {
            Some(stored) => ReadResponse {
                ok: true,
                value: stored.value.clone(),
                time: stored.time,
            },
            None => ReadResponse::default(),
        })
    }

    /// Stores the value if it is newer than the current one.
    pub(crate) fn write(&self, request: WriteRequest) -> WriteResponse {
        let age = |time: Option<Timestamp>| time.map(|time| (time.seconds, time.nanos));
        let mut values = self.values.lock().expect("not poisoned");
        let stored = values.get(&request.key);
        let new = stored.is_none_or(|stored| age(request.time) > age(stored.time));
        if new {
            values.insert(request.key.clone(), request);
        }
        WriteResponse { new }
    }
}

impl StorageReplica for Replica {
    async fn read_rpc(&self, ctx: &Context, request: ReadRequest) -> Result<ReadResponse, Status> {
        self.read(ctx, &request.key).await
    }

    async fn write_rpc(&self, _: &Context, request: WriteRequest) -> Result<WriteResponse, Status> {
        Ok(self.write(request))
    }

    async fn read_qc(&self, ctx: &Context, request: ReadRequest) -> Result<ReadResponse, Status> {
        self.read(ctx, &request.key).await
    }

    async fn write_qc(&self, _: &Context, request: WriteRequest) -> Result<WriteResponse, Status> {
        Ok(self.write(request))
    }

    async fn read_correctable(
        &self,
        ctx: &Context,
        request: ReadRequest,
        replies: &ReplySink<ReadResponse>,
    ) -> Result<(), Status> {
        replies.send(crate::wire::value("first")).await?;
        let last = self.read(ctx, &request.key).await?;
        let sent = replies.send(last).await;
        self.report(format!("sent: {}", sent.is_ok()));
        sent
    }

    async fn write_unicast(&self, _: &Context, request: WriteRequest) {
        self.report(format!("unicast {}", request.value));
        self.write(request);
    }

    async fn write_multicast(&self, _: &Context, request: WriteRequest) {
        self.report(format!("multicast {}", request.value));
        self.write(request);
    }
}
