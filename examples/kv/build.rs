//! Generates code from `proto/kv.proto`.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("proto/kv.proto")
}
