//! Generates code from `proto/store.proto`.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("proto/store.proto")
}
