//! Finds the packages that are imported but not used, such as those that only supply options.

use std::collections::{HashMap, HashSet};

use crate::descriptor::{Imports, Source, Sources};
use crate::graph::reachable;
use crate::model::{self, declared_types};
use crate::output;
use crate::parameters::Parameters;
use crate::problems::Problems;

/// Returns the names of the output files that the code of the `listed` files does not need, not
/// even indirectly. A file that no other imports counts as listed, and so do the public imports of
/// a listed file. An include file needs all outputs. The other arguments are those of
/// [`generate`](crate::generate).
///
/// # Errors
///
/// Returns an error if a descriptor is invalid or missing.
pub fn unused_outputs(
    files: &[Vec<u8>],
    files_to_generate: &[String],
    listed: &[&str],
    parameters: &Parameters,
) -> Result<HashSet<String>, Problems> {
    // Another version of an included package may lack a type, or use a package that is not included.
    if parameters.included_by().is_some() {
        return Ok(HashSet::new());
    }

    let sources = Sources::decode(files, files_to_generate)?;
    let packages = model::read(&sources, parameters, &mut Problems::default());

    let file_of_type = declared_types(sources.iter(), parameters);
    let mut uses = HashMap::<&str, HashSet<&str>>::new();
    for package in &packages {
        let types = package.used_types(parameters).into_iter();
        let used = types.filter_map(|(_, name)| Some(file_of_type.get(name)?.package()));
        uses.insert(&package.name, used.collect());
    }

    let imported: HashSet<&str> = sources.iter().flat_map(Source::imports).collect();
    let roots = sources
        .iter()
        .map(Source::name)
        .filter(|name| listed.contains(name) || !imported.contains(name));
    let imports = Imports::new(&sources);
    let exported = imports.with_public(roots);

    let named = sources
        .iter()
        .filter(|file| exported.contains(file.name()))
        .map(Source::package);
    let needed = reachable(named, |package| {
        uses.get(package).into_iter().flatten().copied()
    });

    let unused = packages
        .iter()
        .filter(|package| !needed.contains(package.name.as_str()))
        .map(|package| output::file_name(package, parameters));
    Ok(unused.collect())
}
