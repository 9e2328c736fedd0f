//! Generates the code of `proto/raft.proto`.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::configure()
        .descriptor_set_out("descriptors.bin")
        .compile_protos(&["proto/raft.proto"], &["proto"])
}
