//! The results of `links`, and their text form.

use std::fmt;
use std::iter::once;

use serde::Serialize;

use super::cluster::Network;
use crate::aligned::aligned;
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

        let mut table = comfy_table::Table::new();
        let names = self.systems.iter().map(|system| system.name());
        table.add_row(once("").chain(names));
        for row in &self.rows {
            let values = row.values.iter().map(|value| match value {
                Some(value) => format!("{value:.2}"),
                None => "failed".to_string(),
            });
            table.add_row(once(row.case.clone()).chain(values));
        }
        f.write_str(&aligned(table, 1))
    }
}
