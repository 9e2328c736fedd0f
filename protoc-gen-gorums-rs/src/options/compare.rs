//! Compares two compilations of the same protos, whose option numbers differ.

use super::{MethodOptions, Registry};
use crate::descriptor::Sources;

/// Returns whether each method has the same Gorums options in both lists of encoded descriptors.
pub fn have_same_options(one: &[Vec<u8>], other: &[Vec<u8>]) -> bool {
    read_all(one) == read_all(other)
}

/// Returns the options of each method, or `None` for a method whose options are invalid.
fn read_all(files: &[Vec<u8>]) -> Vec<Option<MethodOptions>> {
    // Code generation reports an invalid descriptor.
    let Ok(sources) = Sources::decode(files, &[]) else {
        return Vec::new();
    };
    let registry = Registry::new(&sources);

    let mut options = Vec::new();
    for source in sources.iter() {
        let services = source.mirror.service.iter();
        for method in services.flat_map(|service| &service.method) {
            options.push(registry.read(source, &method.options).ok());
        }
    }
    options
}
