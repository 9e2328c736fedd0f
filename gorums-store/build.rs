//! Generates the code of `proto/store.proto`.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    #[cfg(feature = "file")]
    gorums_build::compile_protos("proto/store.proto")?;
    Ok(())
}
