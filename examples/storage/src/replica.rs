//! A replica's state and handlers.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use gorums_runtime::prost_types::Timestamp;
use gorums_runtime::server::{Clients, Router};
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, ReplySink, System};

use crate::proto::bulk_gorums::{BulkReplica, BulkReplicaServer};
use crate::proto::membership_gorums::{MembershipReplica, MembershipReplicaServer};
use crate::proto::storage_gorums::{StorageConfiguration, StorageReplica, StorageReplicaServer};
use crate::proto::{ReadRequest, ReadResponse, WatchRequest, WriteRequest, WriteResponse};
use crate::quorum::{Majority, written_at};
use crate::watchers::Watchers;

/// The registers that one replica stores. Clones share them.
#[derive(Clone, Debug)]
struct Replica(Arc<State>);

#[derive(Debug)]
struct State {
    registers: Mutex<HashMap<String, Register>>,
    watchers: Watchers,
    /// The stub for all members, including this one. `None` in a standalone replica.
    members: Option<StorageConfiguration<Majority>>,
}

#[derive(Clone, Debug)]
struct Register {
    value: String,
    time: Option<Timestamp>,
}

impl Replica {
    fn read(&self, request: &ReadRequest) -> ReadResponse {
        match self.registers().get(&request.key).cloned() {
            Some(Register { value, time }) => ReadResponse {
                ok: true,
                value,
                time,
            },
            None => ReadResponse::default(),
        }
    }

    fn write(&self, request: WriteRequest) -> WriteResponse {
        let mut registers = self.registers();
        if let Some(stored) = registers.get(&request.key)
            && written_at(&request.time) <= written_at(&stored.time)
        {
            return WriteResponse { new: false };
        }

        let WriteRequest { key, value, time } = request.clone();
        registers.insert(key, Register { value, time });

        // Report under the lock, so that the report of a later write cannot overtake this one.
        self.0.watchers.report(request);
        WriteResponse { new: true }
    }

    fn registers(&self) -> MutexGuard<'_, HashMap<String, Register>> {
        // A change is a single insertion, so a panic cannot leave it half done.
        let registers = self.0.registers.lock();
        registers.unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the stub for nested calls.
    fn members(&self) -> Result<&StorageConfiguration<Majority>, Status> {
        self.0.members.as_ref().ok_or_else(|| {
            Status::failed_precondition(
                "this replica has no peers; start it with `storage serve --id ID --peers ID=HOST:PORT,... --cluster NAME`",
            )
        })
    }
}

impl StorageReplica for Replica {
    async fn read_rpc(&self, _: &Context, request: ReadRequest) -> Result<ReadResponse, Status> {
        Ok(self.read(&request))
    }

    async fn write_rpc(&self, _: &Context, request: WriteRequest) -> Result<WriteResponse, Status> {
        Ok(self.write(request))
    }

    async fn read_qc(&self, _: &Context, request: ReadRequest) -> Result<ReadResponse, Status> {
        Ok(self.read(&request))
    }

    async fn write_qc(&self, _: &Context, request: WriteRequest) -> Result<WriteResponse, Status> {
        Ok(self.write(request))
    }

    async fn read_correctable(
        &self,
        _: &Context,
        request: ReadRequest,
        replies: &ReplySink<ReadResponse>,
    ) -> Result<(), Status> {
        replies.send(self.read(&request)).await
    }

    async fn write_unicast(&self, _: &Context, request: WriteRequest) {
        self.write(request);
    }

    async fn write_multicast(&self, _: &Context, request: WriteRequest) {
        self.write(request);
    }

    async fn read_nested_qc(
        &self,
        ctx: &Context,
        request: ReadRequest,
    ) -> Result<ReadResponse, Status> {
        // Let later requests start, so that members that call each other cannot deadlock.
        ctx.release();
        Ok(self.members()?.read_qc(request).await?)
    }

    async fn write_nested_multicast(
        &self,
        _: &Context,
        request: WriteRequest,
    ) -> Result<WriteResponse, Status> {
        // Detach, so that a slow member does not delay the reply.
        self.members()?.write_multicast(request).detach();
        Ok(WriteResponse { new: true })
    }
}

impl BulkReplica for Replica {
    async fn read_future(&self, _: &Context, request: ReadRequest) -> Result<ReadResponse, Status> {
        Ok(self.read(&request))
    }

    async fn scatter(&self, _: &Context, request: WriteRequest) -> Result<WriteResponse, Status> {
        Ok(self.write(request))
    }
}

impl MembershipReplica for Replica {
    async fn watch(&self, ctx: &Context, request: WatchRequest) -> Result<(), Status> {
        self.0.watchers.add(ctx, request.key)
    }
}

/// Builds the services of a replica, which is standalone if `system` is `None`. It notifies
/// watchers through `clients`.
pub(crate) fn services(clients: Clients, system: Option<&System>) -> Router {
    let configuration = system.map(System::configuration);
    let members = configuration.map(|members| {
        let majority = Majority::of(&members);
        StorageConfiguration::new(members).with_spec(majority)
    });
    let replica = Replica(Arc::new(State {
        registers: Mutex::default(),
        watchers: Watchers::new(clients.clone()),
        members,
    }));

    Router::new()
        .add_replica(StorageReplicaServer::new(replica.clone()))
        .add_replica(BulkReplicaServer::new(replica.clone()))
        .add_replica(MembershipReplicaServer::new(replica))
        .clients(clients)
}

#[cfg(test)]
mod tests;
#[cfg(test)]
mod without_bulk;
