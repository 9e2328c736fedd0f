//! Generates code from `proto/payments.proto`.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("proto/payments.proto")
}
