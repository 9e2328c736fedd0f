//! The cargo features of packages.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::descriptor::{Source, Sources};
use crate::graph::reachable;
use crate::model::Package;
use crate::parameters::Parameters;

/// The feature that enables all packages.
pub(super) const ALL: &str = "proto_full";

/// Names that a package's feature cannot have.
pub(crate) const RESERVED: [&str; 2] = [ALL, "default"];

/// One cargo feature per package, each with the features that it enables.
#[derive(Debug)]
pub(crate) struct Features(BTreeMap<String, BTreeSet<String>>);

/// Returns the name of a package's feature. The unnamed package uses its file name.
pub(crate) fn feature_name(package: &str, parameters: &Parameters) -> String {
    match package {
        "" => parameters.default_package_filename.clone(),
        // Package names cannot contain dashes, so feature names stay unique.
        package => package.replace('.', "-"),
    }
}

impl Features {
    /// Creates a feature for each package in `with_code`.
    pub(crate) fn new(
        sources: &Sources,
        with_code: &[&Package<'_>],
        parameters: &Parameters,
    ) -> Self {
        let mut imports = imports(sources);
        for package in with_code {
            let imported = imports.entry(&package.name).or_default();
            imported.extend(custom_type_packages(package, sources));
        }

        let with_code: BTreeSet<&str> = with_code.iter().map(|package| &*package.name).collect();
        let features = with_code.iter().map(|package| {
            let needs = needs(package, &imports, &with_code);
            let needs = needs.into_iter().map(|name| feature_name(name, parameters));
            (feature_name(package, parameters), needs.collect())
        });
        Self(features.collect())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &BTreeSet<String>)> {
        self.0.iter().map(|(name, needs)| (name.as_str(), needs))
    }
}

/// Returns the packages that each package imports. The imports of gorums.proto do not affect
/// generated code.
fn imports(sources: &Sources) -> HashMap<&str, BTreeSet<&str>> {
    let package_of: HashMap<&str, &str> = sources
        .iter()
        .map(|file| (file.name(), file.package()))
        .collect();

    let mut imports = HashMap::<&str, BTreeSet<&str>>::new();
    for file in sources.iter().filter(|file| file.package() != "gorums") {
        let imported = file
            .proto
            .dependency
            .iter()
            .filter_map(|name| package_of.get(name.as_str()));
        imports.entry(file.package()).or_default().extend(imported);
    }
    imports
}

/// Returns the packages that declare the custom return types of `package`. The option is a string,
/// so protoc does not require an import for it.
fn custom_type_packages<'a>(package: &Package<'_>, sources: &'a Sources) -> Vec<&'a str> {
    let custom_types: HashSet<&str> = package
        .services
        .iter()
        .flat_map(|service| &service.methods)
        .filter_map(|method| method.custom_message()?.strip_prefix('.'))
        .collect();
    if custom_types.is_empty() {
        return Vec::new();
    }

    let declaring_files = sources.iter().filter(|file| {
        let mut messages = file.element().all_messages().into_iter();
        messages.any(|message| custom_types.contains(&*message.full_name))
    });
    declaring_files.map(Source::package).collect()
}

/// Returns the generated packages that `package` imports, directly or through packages without
/// code. Cargo resolves the remaining transitive imports.
fn needs<'a>(
    package: &'a str,
    imports: &HashMap<&'a str, BTreeSet<&'a str>>,
    with_code: &BTreeSet<&str>,
) -> HashSet<&'a str> {
    let imports_of = |importer| imports.get(importer).into_iter().flatten().copied();
    let mut needs = reachable(imports_of(package), |import| {
        // The search ends at a package with code.
        let has_code = with_code.contains(import);
        imports_of(import).filter(move |_| !has_code)
    });
    needs.retain(|import| with_code.contains(import) && *import != package);
    needs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{file, package, sources};

    #[test]
    fn features_enable_imported_packages() {
        let files = [
            file("descriptor.proto", "google.protobuf", &[]),
            file("gorums.proto", "gorums", &["descriptor.proto"]),
            file("base.proto", "", &["gorums.proto"]),
            file("types.proto", "acme.types.v1", &["base.proto"]),
            file("more.proto", "acme.types.v1", &["types.proto"]),
            file("public.proto", "public", &["more.proto", "a.proto"]),
            file("a.proto", "a", &["public.proto"]),
            file("b.proto", "b", &["a.proto"]),
        ];
        let sources = sources(&files, &[]);
        let with_code = ["", "acme.types.v1", "a", "b", "google.protobuf"].map(package);
        let parameters = Parameters::new().default_package_filename("root");

        let features = Features::new(&sources, &with_code.each_ref(), &parameters);
        let features: Vec<_> = features
            .iter()
            .map(|(name, needs)| (name, needs.iter().map(String::as_str).collect()))
            .collect();
        let expected: [(&str, Vec<&str>); 5] = [
            ("a", vec!["acme-types-v1"]),
            ("acme-types-v1", vec!["root"]),
            ("b", vec!["a"]),
            ("google-protobuf", vec![]),
            ("root", vec![]),
        ];
        assert_eq!(features, expected);
    }
}
