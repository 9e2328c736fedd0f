//! Units of generation, which `gorums-build` merges when several of its calls write to one file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use super::dependencies::{Dependencies, Dependency};
use super::redeclared::{Declarations, Item, Redeclared};
use crate::check::Coverage;
use crate::descriptor::Source;
use crate::generate::generate_input;
use crate::input::Input;
use crate::output::{Cache, GeneratedFile, HEADER, source_file_name};
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;

/// The input of one call, with the results that later merges reuse.
#[derive(Debug)]
pub struct Unit {
    input: Input,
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
        Ok(Self {
            input: Input::new(files, files_to_generate, parameters)?,
            cache: Cache::default(),
            declarations: OnceLock::new(),
            dependencies: OnceLock::new(),
        })
    }

    /// Returns the parameters.
    pub fn parameters(&self) -> &Parameters {
        &self.input.parameters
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
            let writer = writer(&source_file_name(ours, &self.input.parameters)).unwrap_or(output);
            let namesake = writer
                .input
                .sources
                .iter()
                .find(|it| it.name() == ours.name());
            self.input.parameters == writer.input.parameters
                && namesake.is_some_and(|it| it.proto == ours.proto && it.mirror == ours.mirror)
        };
        if self.input.sources.iter().all(is_unchanged) {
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
        self.input.parameters.included_by()
    }

    /// Returns the file names of the unit's packages, including those without code.
    pub fn package_files(&self) -> BTreeSet<String> {
        let sources = self
            .input
            .sources
            .packages(&self.input.parameters)
            .into_values()
            .flatten();
        sources
            .map(|it| source_file_name(it, &self.input.parameters))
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
        let new = || {
            Dependencies::new(
                &self.input.sources,
                &self.input.parameters,
                self.declarations(),
            )
        };
        self.dependencies.get_or_init(new)
    }

    fn declarations(&self) -> &Declarations {
        (self.declarations)
            .get_or_init(|| Declarations::new(&self.input.sources, &self.input.parameters))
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
        generate_input(&self.input, omitted, &self.cache)
    }

    /// Returns the likely mistakes in `units`.
    pub fn warnings(units: &[&Self], coverage: Coverage) -> Vec<Problem> {
        let inputs: Vec<_> = units.iter().map(|unit| &unit.input).collect();
        Input::warnings(&inputs, coverage)
    }
}
