//! Generates the code of the protos.

use gorums_build::Parameters;

fn main() -> Result<(), gorums_build::Error> {
    // The hand-written clients call tonic's own servers. Payloads are `Bytes`, so that no system
    // pays for a copy.
    gorums_build::configure()
        .parameters(
            Parameters::new()
                .server(true)
                .bytes(".bench")
                .bytes(".links"),
        )
        .compile_protos(
            &[
                "proto/bench.proto",
                "proto/links.proto",
                "proto/tonic_raft.proto",
            ],
            &["proto"],
        )?;
    gorums_build::compile_protos("proto/etcd.proto")?;
    gorums_build::compile_protos("proto/storage.proto")
}
