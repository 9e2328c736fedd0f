//! Measures majority calls on three replicas behind links with a limited rate and a delay, and
//! under overload.

mod cluster;
mod results;
mod scenarios;
mod svg;

use crate::args::links::{Links, Scenario, System};
use crate::error::Error;
use crate::report;
use cluster::{Network, Setup, Tuning};
use results::{Results, Row, Table};

/// Runs the selected scenarios, and prints each table as soon as it is complete.
pub(crate) fn run(args: &Links) -> Result<(), Error> {
    let network = if args.tcp {
        Network::Tcp
    } else {
        Network::Simulated
    };
    let mut tables = Vec::new();
    for scenario in args.scenarios()? {
        let table = measure(scenario, &args.systems, network)?;
        println!("{table}");
        if let (Scenario::Load, Some(path)) = (scenario, &args.svg) {
            svg::write(path, &table)?;
        }
        tables.push(table);
    }
    match &args.json {
        Some(path) => report::write(path, &Results { network, tables }),
        None => Ok(()),
    }
}

/// Measures every case of a scenario on every system.
fn measure(scenario: Scenario, systems: &[System], network: Network) -> Result<Table, Error> {
    let plan = scenarios::plan(scenario);
    let mut systems = systems.to_vec();
    systems.retain(|system| plan.tuning.is_some() || !system.is_tuned());
    // Only the scenarios about overload use the semaphore.
    systems
        .retain(|it| plan.tuning == Some(Tuning::AdmissionControl) || *it != System::StreamsMutex);
    let mut rows = Vec::new();
    for case in plan.cases {
        let values = systems.iter().map(|&system| {
            case.measure(Setup {
                network,
                system,
                tuning: plan.tuning.filter(|_| system.is_tuned()),
            })
        });
        rows.push(Row {
            values: values.collect::<Result<_, _>>()?,
            case: case.name,
        });
    }
    Ok(Table {
        scenario,
        title: plan.title,
        tuning: plan.tuning.map(|tuning| tuning.to_string()),
        systems,
        rows,
    })
}
