fn main() -> Result<(), gorums_build::Error> {
    gorums_build::compile_protos("proto/table.proto")?;
    gorums_build::compile_protos("../tour/proto/register.proto")
}
