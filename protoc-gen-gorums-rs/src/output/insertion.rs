//! Inserts an `include!` into protoc-gen-prost's output.

use super::GeneratedFile;
use super::layout::{prost_file_name, relative};
use crate::model::Package;
use crate::parameters::Parameters;

/// The insertion point at the end of protoc-gen-prost's files. protoc-gen-tonic uses it too.
const POINT: &str = "module";

/// Creates the insertion that includes the file `name`.
pub(crate) fn insertion(
    package: &Package<'_>,
    name: &str,
    parameters: &Parameters,
) -> GeneratedFile {
    let file = prost_file_name(package, parameters);
    let content = format!("include!({:?});\n", relative(name, &file));
    GeneratedFile {
        insertion_point: Some(POINT.to_owned()),
        ..GeneratedFile::new(file, content)
    }
}
