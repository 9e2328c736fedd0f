//! Measures the overhead of metrics, by alternating runs with and without them.

use crate::args::{self, Call, Run, Setup, System, majority};
use crate::error::Error;
use crate::process;
use crate::servers::Servers;
use crate::stats::{Figure, Measured, Spread};

/// The statistics to compare.
const FIGURES: [Figure; 4] = [
    Figure::PerSecond,
    Figure::P50,
    Figure::ClientCpu,
    Figure::ServerCpu,
];

/// Prints the ratios of the results with metrics to those without.
pub(crate) fn run(args: &args::Metrics) -> Result<(), Error> {
    let names = FIGURES.map(Figure::name).join(" | ");
    println!("| n | in flight | {names} |\n|---|---|---|---|---|---|");
    for &n in &args.n {
        let servers = [false, true].map(|metrics| {
            let servers = Servers::start(&setup(args, metrics), n.into(), 0);
            servers.map(|servers| (metrics, servers))
        });
        let [without, with] = servers;
        let mut servers = [without?, with?];
        for &concurrency in &args.concurrency {
            let ratios = compare(args, &servers, concurrency)?;
            for (_, servers) in &mut servers {
                servers.check_running()?;
            }
            println!("| {n} | {concurrency} | {} |", ratios.join(" | "));
        }
    }
    Ok(())
}

fn setup(args: &args::Metrics, metrics: bool) -> Setup {
    Setup {
        threads: args.threads,
        metrics,
        ..Setup::local(args.duration, args.warmup)
    }
}

/// Alternates runs with and without metrics. Returns the median and interquartile range of each
/// ratio.
fn compare(
    args: &args::Metrics,
    servers: &[(bool, Servers); 2],
    concurrency: u32,
) -> Result<Vec<String>, Error> {
    let mut ratios = FIGURES.map(|_| Vec::new());
    for round in 0..args.rounds {
        let mut measured = [None, None];
        // Alternate the order to avoid bias.
        for place in [usize::from(round % 2), usize::from(1 - round % 2)] {
            let (metrics, servers) = &servers[place];
            let n = servers.grpc.len();
            let run = Run {
                setup: servers.setup(&setup(args, *metrics)),
                system: System::Streams,
                call: Call::Quorum,
                n: n as u16,
                quorum: Some(majority(n) as u16),
                payload: args.payload,
                concurrency,
                rate: None,
                slow: 0,
                json: false,
            };
            measured[place] = Some(process::run::<Measured>(&run)?);
        }
        let [Some(without), Some(with)] = measured else {
            continue;
        };
        for (figure, ratios) in FIGURES.into_iter().zip(&mut ratios) {
            let measured = figure.of(&with).zip(figure.of(&without));
            ratios.extend(measured.map(|(with, without)| with / without));
        }
    }
    let shown = ratios.into_iter().map(|mut ratios| {
        ratios.sort_by(f64::total_cmp);
        let quarter = ratios.len() / 4;
        let middle = ratios.get(quarter..ratios.len() - quarter);
        let spread = Spread::of(middle.unwrap_or_default().iter().copied());
        spread.map_or_else(
            || "unknown".to_string(),
            |it| format!("{:.3} ({:.3} to {:.3})", it.median, it.min, it.max),
        )
    });
    Ok(shown.collect())
}
