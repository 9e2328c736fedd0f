//! Generates the code of `proto/gorums_store.proto`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    #[cfg(feature = "file")]
    gorums_build::configure()
        .descriptor_set_out("descriptors.bin")
        .compile_protos(&["proto/gorums_store.proto"], &["proto"])?;
    Ok(())
}
