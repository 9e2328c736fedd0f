use gorums_faults::Disk;
use gorums_runtime::prost::Message;
use gorums_runtime::{NodeId, facts};

/// Keeps the newest value on disk.
struct Replica(Mutex<State>, Disk, NodeId);

impl Replica {
    fn open(id: NodeId, disk: Disk) -> Self {
        let stored = disk.load().remove(&b"state"[..]).unwrap_or_default();
        let state = State::decode(&*stored).expect("only states are written");
        facts::note(format_args!("starts with {}", state.value));
        Self(Mutex::new(state), disk, id)
    }
}

impl RegisterReplica for Replica {
    async fn read(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        Ok(*self.0.lock().unwrap())
    }

    async fn write(&self, _: &Context, written: State) -> Result<WriteResponse, Status> {
        let (old, durable) = {
            let mut current = self.0.lock().unwrap();
            let old = current.value;
            current.value = old.max(written.value);
            (old, self.1.commit([("state", Some(current.encode_to_vec()))]))
        };
        // Reply only after the value is durable.
        durable.await.map_err(|error| Status::unavailable(error.to_string()))?;
        if written.value > old {
            // A replica never returns to a value, so it replaces each value only once.
            facts::agree("successor", (self.2.get(), old), written.value);
        }
        Ok(WriteResponse {})
    }
}
