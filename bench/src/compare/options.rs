//! Measures what a timeout, metrics and mutual TLS cost on node streams.

use super::measurer::Measurer;
use super::results::{Load, OptionCell, OptionRow};
use crate::args::{Compare, Setup, System};
use crate::error::Error;
use crate::servers::Servers;
use crate::stats::{Figure, Spread};
use crate::tls;

const REPLICAS: usize = 3;

/// A change to the setup of the other measurements.
struct Variant {
    name: &'static str,
    has_timeout: bool,
    has_metrics: bool,
    has_tls: bool,
}

/// Returns the variants that this build supports. The first is the baseline.
fn variants() -> impl Iterator<Item = Variant> {
    let all = [
        ("as above", true, false, false),
        ("without a timeout", false, false, false),
        ("with metrics", true, true, false),
        ("with mutual TLS", true, false, true),
        ("with metrics and mutual TLS", true, true, true),
    ];
    let all = all
        .into_iter()
        .map(|(name, has_timeout, has_metrics, has_tls)| Variant {
            name,
            has_timeout,
            has_metrics,
            has_tls,
        });
    all.filter(|it| cfg!(feature = "metrics") || !it.has_metrics)
}

/// Returns the number of measurements that [`measure`] makes.
pub(super) fn planned(args: &Compare) -> usize {
    variants().count() * args.payload.len() * usize::from(args.rounds)
}

/// Measures each variant for each payload size, with the most calls in flight.
pub(super) fn measure(measurer: &mut Measurer<'_>) -> Result<Vec<OptionCell>, Error> {
    let (args, certificate) = (measurer.args, tls::create()?);
    let (mut running, mut setups) = (Vec::new(), Vec::new());
    for variant in variants() {
        let setup = Setup {
            timeout: if variant.has_timeout {
                args.setup.timeout
            } else {
                0
            },
            metrics: args.setup.metrics || variant.has_metrics,
            tls: variant.has_tls.then(|| certificate.path().into()),
            ..args.setup.clone()
        };
        let servers = Servers::start(&setup, REPLICAS, 0)?;
        setups.push((variant.name, servers.setup(&setup)));
        running.push(servers);
    }
    let load = Load::Concurrency(args.concurrency.iter().copied().max().unwrap_or(1));
    let mut cells = Vec::new();
    for &payload in &args.payload {
        for (_, summaries) in measurer.interleaved(&[System::Streams], &setups, payload, load)? {
            let rows = setups.iter().zip(&summaries).map(|((name, _), summary)| {
                let ratio = |figure| Spread::of_ratio(summary, &summaries[0], figure);
                OptionRow {
                    name,
                    summary: summary.clone(),
                    per_second: ratio(Figure::PerSecond),
                    client_cpu: ratio(Figure::ClientCpu),
                    server_cpu: ratio(Figure::ServerCpu),
                }
            });
            cells.push(OptionCell {
                n: REPLICAS,
                payload,
                load,
                rows: rows.collect(),
            });
        }
    }
    running.iter_mut().try_for_each(Servers::check_running)?;
    Ok(cells)
}
