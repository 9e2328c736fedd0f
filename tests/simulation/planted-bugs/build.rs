//! Generates the code of the services.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("proto/protocols.proto")
}
