//! Units of generation, which `gorums-build` merges when several of its calls write to one file.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::OnceLock;

use super::cache::Cache;
use super::dependencies::{Dependencies, Dependency};
use super::redeclared::{Declarations, Item, Redeclared};
use crate::check::{Coverage, check_paths, empty_input, missing_packages, skipped_files};
use crate::descriptor::{Source, Sources};
use crate::generate::generate_sources;
use crate::output::{GeneratedFile, HEADER, source_file_name};
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;

/// Decoded descriptors and valid parameters.
#[derive(Debug)]
pub struct Unit {
    sources: Sources,
    parameters: Parameters,
    cache: Cache,
    declarations: OnceLock<Declarations>,
    dependencies: OnceLock<Dependencies>,
}

impl Unit {
    /// Takes the arguments of [`generate`](crate::generate).
    ///
    /// # Errors
    ///
    /// Returns the problems of the parameters, or else those of the descriptors' encoding.
    pub fn new<B: AsRef<[u8]>>(
        files: &[B],
        files_to_generate: &[String],
        parameters: &Parameters,
    ) -> Result<Self, Problems> {
        let errors = parameters.check();
        let problems = errors.iter().map(|error| Problem::new(error.to_string()));
        problems.collect::<Problems>().into_result()?;
        Ok(Self {
            sources: Sources::decode(files, files_to_generate)?,
            parameters: parameters.clone(),
            cache: Cache::default(),
            declarations: OnceLock::new(),
            dependencies: OnceLock::new(),
        })
    }

    /// Returns the parameters.
    pub fn parameters(&self) -> &Parameters {
        &self.parameters
    }

    /// Speeds up [`generate`](Self::generate) with the code that `others` have generated. Their
    /// parameters must equal those of this unit.
    pub fn reuse_code(&mut self, others: [&Self; 2]) {
        self.cache = Cache::union(others.into_iter().map(|unit| &unit.cache));
    }

    /// Returns the declarations of this unit that differ once `output` is written. `writer` returns
    /// the unit that a file then comes from.
    pub fn redeclared_by<'a>(
        &'a self,
        output: &'a Self,
        writer: impl Fn(&str) -> Option<&'a Self>,
    ) -> Vec<Redeclared> {
        let is_unchanged = |ours: &Source| {
            let writer = writer(&source_file_name(ours, &self.parameters)).unwrap_or(output);
            let namesake = writer.sources.iter().find(|it| it.name() == ours.name());
            self.parameters == writer.parameters
                && namesake.is_some_and(|it| it.proto == ours.proto && it.mirror == ours.mirror)
        };
        if self.sources.iter().all(is_unchanged) {
            return Vec::new();
        }
        let writer = |file: &str| writer(file).map(Self::declarations);
        self.declarations()
            .redeclared_by(output.declarations(), writer)
    }

    /// Returns whether this unit writes the message, enum or service `name` to `file`.
    pub fn generates(&self, name: &str, file: &str) -> bool {
        self.declarations().generates(name, file)
    }

    /// Returns the name of the unit's include file, if it has one.
    pub fn include_file(&self) -> Option<&str> {
        self.parameters.included_by()
    }

    /// Returns the file names of the unit's packages, including those without code.
    pub fn package_files(&self) -> BTreeSet<String> {
        let sources = self
            .sources
            .packages(&self.parameters)
            .into_values()
            .flatten();
        sources
            .map(|it| source_file_name(it, &self.parameters))
            .collect()
    }

    /// Returns each use of a generated type by one of the unit's items.
    pub fn dependencies(&self) -> &[Dependency] {
        &self.graph().all
    }

    /// Returns whether this unit writes a type with which the user in `dependency` compiles.
    pub fn satisfies(&self, dependency: &Dependency) -> bool {
        let target = &dependency.target;
        self.generates(&target.name, &target.file) && self.graph().has_derives(dependency)
    }

    fn graph(&self) -> &Dependencies {
        let new = || Dependencies::new(&self.sources, &self.parameters, self.declarations());
        self.dependencies.get_or_init(new)
    }

    fn declarations(&self) -> &Declarations {
        (self.declarations).get_or_init(|| Declarations::new(&self.sources, &self.parameters))
    }

    /// Generates the unit's files, sorted by name.
    ///
    /// # Errors
    ///
    /// Returns every problem found in the input.
    pub fn generate(&self) -> Result<Vec<GeneratedFile>, Problems> {
        self.generate_files(&BTreeSet::new())
    }

    /// Generates the files of the `omitted` items without them, and returns their code by name. No
    /// other item in such a file may [depend](Self::dependencies) on them.
    ///
    /// # Errors
    ///
    /// Returns every problem found in the input.
    pub fn generate_without(
        &self,
        omitted: &[&Item],
    ) -> Result<BTreeMap<String, String>, Problems> {
        // A package without any code has no file.
        let empty = omitted
            .iter()
            .map(|it| (it.file.clone(), HEADER.to_owned()));
        let mut files: BTreeMap<_, _> = empty.collect();
        let names = omitted.iter().map(|it| it.name.clone());
        for file in self.generate_files(&names.collect())? {
            files.entry(file.name).and_modify(|it| *it = file.content);
        }
        Ok(files)
    }

    /// Generates the [include file](Self::include_file) without the omitted files.
    ///
    /// # Errors
    ///
    /// Returns every problem found in the input.
    pub fn include_without(&self, is_omitted: impl Fn(&str) -> bool) -> Result<String, Problems> {
        let items = self
            .declarations()
            .items()
            .filter(|it| is_omitted(&it.file));
        let mut files = self
            .generate_files(&items.map(|it| it.name).collect())?
            .into_iter();
        let root = files.find(|it| Some(&*it.name) == self.include_file());
        Ok(root.map(|it| it.content).unwrap_or_default())
    }

    fn generate_files(&self, omitted: &BTreeSet<String>) -> Result<Vec<GeneratedFile>, Problems> {
        let files = generate_sources(&self.sources, &self.parameters, omitted, &self.cache);
        files.map_err(|mut problems| {
            problems.sort(self.sources.iter().map(Source::name));
            problems
        })
    }

    /// Returns the likely mistakes in `units`. A path is one only if it matches in none of the
    /// units that have it.
    pub fn warnings(units: &[&Self], coverage: Coverage) -> Vec<Problem> {
        let paths = units
            .iter()
            .flat_map(|it| check_paths(&it.sources, &it.parameters, coverage));
        let (unmatched, matched): (Vec<_>, Vec<_>) = paths.partition(|(_, it)| it.is_some());
        let mut settled: HashSet<_> = matched.into_iter().map(|(path, _)| path).collect();
        let unmatched = unmatched.into_iter();
        let warnings = unmatched.filter_map(|(path, it)| it.filter(|_| settled.insert(path)));
        let empty = units
            .iter()
            .filter_map(|it| empty_input(&it.sources, &it.parameters));
        let mut seen = HashSet::new();
        let overridden = units
            .iter()
            .flat_map(|it| it.parameters.overridden_traits());
        let overridden = overridden.filter(|it| seen.insert(it.to_string()));
        let missing = units
            .iter()
            .flat_map(|it| missing_packages(&it.sources, &it.parameters).warnings);
        let skipped = units
            .iter()
            .flat_map(|unit| skipped_files(&unit.sources, &unit.parameters));
        warnings
            .chain(empty)
            .chain(skipped)
            .chain(overridden)
            .chain(missing)
            .collect()
    }
}
