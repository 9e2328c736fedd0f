//! Units of generation, which `gorums-build` merges when several of its calls write to one file.

use crate::check::{Coverage, empty_input, unmatched_paths};
use crate::descriptor::{Source, Sources};
use crate::generate::generate_sources;
use crate::output::{Cache, GeneratedFile};
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;

/// Decoded descriptors and valid parameters.
#[derive(Debug)]
pub struct Unit {
    sources: Sources,
    parameters: Parameters,
    cache: Cache,
}

/// The reason why units cannot be merged.
#[derive(Debug)]
pub enum MergeError {
    /// Two units give this full name to different declarations.
    Conflict(String),
    /// The units have different parameters.
    Parameters,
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

    /// Returns a unit with the files of `earlier` and `self`. It reuses the code that they have generated.
    ///
    /// # Errors
    ///
    /// Returns a conflict in preference to a difference in the parameters.
    pub fn merge(&self, earlier: &[&Self]) -> Result<Self, MergeError> {
        let units = || earlier.iter().copied().chain([self]);
        let is_generated = |name: &str| units().all(|unit| !unit.parameters.is_extern(name));
        let sources = Sources::union(units().map(|unit| &unit.sources), is_generated)
            .map_err(MergeError::Conflict)?;
        if units().any(|unit| unit.parameters != self.parameters) {
            return Err(MergeError::Parameters);
        }
        Ok(Self {
            sources,
            parameters: self.parameters.clone(),
            cache: Cache::union(units().map(|unit| &unit.cache)),
        })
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

    /// Returns the likely mistakes in `units`, which together are the whole input.
    pub fn warnings(units: &[&Self]) -> Vec<Problem> {
        Self::warnings_for(units, Coverage::Whole)
    }

    pub(crate) fn warnings_for(units: &[&Self], coverage: Coverage) -> Vec<Problem> {
        let sources: Vec<_> = units.iter().flat_map(|unit| unit.sources.iter()).collect();
        let mut warnings = Vec::new();
        for (index, unit) in units.iter().enumerate() {
            let is_repeated = (units[..index].iter()).any(|it| it.parameters == unit.parameters);
            let paths =
                (!is_repeated).then(|| unmatched_paths(&sources, &unit.parameters, coverage));
            for warning in
                (paths.into_iter().flatten()).chain(empty_input(&unit.sources, &unit.parameters))
            {
                if !warnings.contains(&warning) {
                    warnings.push(warning);
                }
            }
        }
        warnings
    }
}
