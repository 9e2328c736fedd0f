use gorums_faults::Disk;
use gorums_runtime::prost::Message;

/// Keeps the newest value on disk.
struct Replica(Mutex<State>, Disk);

impl Replica {
    fn open(disk: Disk) -> Self {
        let stored = disk.load().remove(&b"state"[..]).unwrap_or_default();
        let state = State::decode(&*stored).expect("only states are written");
        Self(Mutex::new(state), disk)
    }
}

impl RegisterReplica for Replica {
    async fn read(&self, _: &Context, _: ReadRequest) -> Result<State, Status> {
        Ok(*self.0.lock().unwrap())
    }

    async fn write(&self, _: &Context, written: State) -> Result<WriteResponse, Status> {
        let durable = {
            let mut current = self.0.lock().unwrap();
            current.value = current.value.max(written.value);
            self.1.commit([("state", Some(current.encode_to_vec()))])
        };
        // Reply only after the value is durable.
        durable.await.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(WriteResponse {})
    }
}
