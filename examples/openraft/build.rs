//! Generates code from `proto/raft.proto` and `proto/store.proto`.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("proto/raft.proto")?;
    gorums_build::compile_protos("proto/store.proto")
}
