//! Checks that only read the repository's files: the manual, the manifests and the import rules.

mod architecture;
mod ci;
mod dependencies;
mod documentation;
mod events;
mod module_graph;
mod packages;
mod troubleshooting;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the repository's root folder.
fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3);
    root.expect("this crate is in tests/manual/").to_owned()
}

/// Returns the runtime's sources, keyed by their paths in `gorums-runtime/src`.
fn sources() -> BTreeMap<String, String> {
    fn read(folder: &Path, source: &Path, files: &mut BTreeMap<String, String>) {
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                read(&path, source, files);
            } else {
                let name = path.strip_prefix(source).expect("it is inside");
                let text = fs::read_to_string(&path).expect("a source");
                files.insert(name.to_string_lossy().replace('\\', "/"), text);
            }
        }
    }
    let source = root().join("gorums-runtime/src");
    let mut files = BTreeMap::new();
    read(&source, &source, &mut files);
    files
}
