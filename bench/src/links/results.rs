//! The results of `links`, and their text form.

use std::fmt;

use serde::Serialize;

use super::cluster::Network;
use crate::args::links::{Scenario, System};

#[derive(Serialize)]
pub(super) struct Results {
    pub(super) network: Network,
    pub(super) tables: Vec<Table>,
}

/// The results of one scenario.
#[derive(Serialize)]
pub(super) struct Table {
    pub(super) scenario: Scenario,
    /// The measured quantity and its unit.
    pub(super) title: &'static str,
    /// The option that the tuned systems use.
    pub(super) tuning: Option<String>,
    pub(super) systems: Vec<System>,
    pub(super) rows: Vec<Row>,
}

#[derive(Serialize)]
pub(super) struct Row {
    pub(super) case: String,
    /// One value per system, or `None` if the system did not complete the case.
    pub(super) values: Vec<Option<f64>>,
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.title)?;
        if let Some(tuning) = &self.tuning {
            writeln!(f, "tuned: with {tuning}")?;
        }
        let case_width = self
            .rows
            .iter()
            .map(|row| row.case.len())
            .max()
            .unwrap_or(0);
        let width = |system: &System| system.name().len() + 4;
        write!(f, "{:case_width$}", "")?;
        for system in &self.systems {
            write!(f, "{:>1$}", system.name(), width(system))?;
        }
        for row in &self.rows {
            write!(f, "\n{:case_width$}", row.case)?;
            for (system, value) in self.systems.iter().zip(&row.values) {
                let width = width(system);
                match value {
                    Some(value) => write!(f, "{value:width$.2}")?,
                    None => write!(f, "{:>width$}", "failed")?,
                }
            }
        }
        writeln!(f)
    }
}
