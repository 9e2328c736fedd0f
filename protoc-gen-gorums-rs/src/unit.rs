//! Units of generation, which `gorums-build` merges when several of its calls write to one file.

use std::collections::HashSet;

use crate::check::{Coverage, check_paths, empty_input};
use crate::descriptor::{Source, Sources};
use crate::generate::generate_sources;
use crate::output::{Cache, GeneratedFile};
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;
use crate::redeclared::{Redeclared, Run};

/// Decoded descriptors and valid parameters.
#[derive(Debug)]
pub struct Unit {
    sources: Sources,
    parameters: Parameters,
    cache: Cache,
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

    /// Returns a function that finds the declarations of another unit that differ in this one. The
    /// declarations of `replacement` do not count as that unit's code.
    pub fn redeclarations(&self, replacement: Option<&Self>) -> impl Fn(&Self) -> Vec<Redeclared> {
        let (output, replacement) = (self.run(), replacement.map(Self::run));
        move |other| other.run().redeclared_by(&output, replacement.as_ref())
    }

    fn run(&self) -> Run<'_> {
        Run::new(&self.sources, &self.parameters)
    }

    /// Generates the unit's files, sorted by name.
    ///
    /// # Errors
    ///
    /// Returns every problem found in the input.
    pub fn generate(&self) -> Result<Vec<GeneratedFile>, Problems> {
        generate_sources(&self.sources, &self.parameters, &self.cache).map_err(|mut problems| {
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
        warnings.chain(empty).collect()
    }
}
