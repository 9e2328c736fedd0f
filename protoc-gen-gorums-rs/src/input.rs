//! The input of one run of the generator.

use std::collections::HashSet;

use crate::check::{Coverage, check_paths, empty_input, missing_packages, skipped_files};
use crate::descriptor::Sources;
use crate::parameters::Parameters;
use crate::problem::Problem;
use crate::problems::Problems;

/// Decoded descriptors and valid parameters.
#[derive(Debug)]
pub(crate) struct Input {
    pub(crate) sources: Sources,
    pub(crate) parameters: Parameters,
}

impl Input {
    /// Takes the arguments of [`generate`](crate::generate). Fails with the problems of the
    /// parameters, or else with those of the descriptors' encoding.
    pub(crate) fn new<B: AsRef<[u8]>>(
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
        })
    }

    /// Returns the likely mistakes in `inputs`. A path is one only if it matches in none of the
    /// inputs that have it.
    pub(crate) fn warnings(inputs: &[&Self], coverage: Coverage) -> Vec<Problem> {
        let paths = inputs
            .iter()
            .flat_map(|input| check_paths(&input.sources, &input.parameters, coverage));
        let (unmatched, matched): (Vec<_>, Vec<_>) =
            paths.partition(|(_, warning)| warning.is_some());
        let mut settled: HashSet<_> = matched.into_iter().map(|(path, _)| path).collect();
        let unmatched = unmatched
            .into_iter()
            .filter_map(|(path, warning)| warning.filter(|_| settled.insert(path)));

        let mut seen = HashSet::new();
        let overridden = inputs
            .iter()
            .flat_map(|input| input.parameters.overridden_traits())
            .filter(|warning| seen.insert(warning.to_string()));

        let empty = inputs
            .iter()
            .filter_map(|input| empty_input(&input.sources, &input.parameters));
        let missing = inputs
            .iter()
            .flat_map(|input| missing_packages(&input.sources, &input.parameters).warnings);
        let skipped = inputs
            .iter()
            .flat_map(|input| skipped_files(&input.sources, &input.parameters));

        unmatched
            .chain(empty)
            .chain(skipped)
            .chain(overridden)
            .chain(missing)
            .collect()
    }
}
