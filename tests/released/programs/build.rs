//! Generates the releases' protos with the current generator.

fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("../3c6bb9ef/proto/ticker.proto")?;
    gorums_build::compile_protos("../497b0b53/proto/journal.proto")?;
    gorums_build::compile_protos("../e8569812/proto/roster.proto")?;
    gorums_build::compile_protos("../55703958/proto/lease.proto")?;
    gorums_build::compile_protos("../55703958/proto/survey.proto")?;
    gorums_build::compile_protos("../48a63dd4/proto/ballot.proto")?;
    gorums_build::compile_protos("../7ae0f696/proto/gauge.proto")
}
