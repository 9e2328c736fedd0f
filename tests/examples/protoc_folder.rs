//! Prints the folder of the vendored protoc, for `.ci/go`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let protoc = protoc_bin_vendored::protoc_bin_path()?;
    let folder = protoc.parent().ok_or("protoc is in no folder")?;
    println!("{}", folder.display());
    Ok(())
}
