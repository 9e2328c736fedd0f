//! A plot of the load against the read fraction.

use std::path::Path;

use gorums_quorums::{Bounds, Metric, Question, ReadFractions, Rounded, Strategy, System};
use plotters::coord::Shift;
use plotters::prelude::*;

use crate::failure::CliError;

const SIZE_PIXELS: (u32, u32) = (640, 420);

/// The number of intervals between the read fractions 0 and 1.
const STEPS: u32 = 20;

/// The top of the load axis as a multiple of the highest load, which leaves room above the lines.
const HEADROOM_FACTOR: f64 = 1.15;

// These colours are distinguishable with red-green colour blindness.
const ORANGE: RGBColor = RGBColor(230, 159, 0);
const DARK_BLUE: RGBColor = RGBColor(0, 114, 178);

type DrawResult = Result<(), Box<dyn std::error::Error>>;

/// A read fraction and the load at that fraction.
type Point = (f64, f64);

/// Plots the load of `strategy`, and the lowest load that any strategy achieves at each read
/// fraction if the bounds are ignored.
pub(super) fn write(
    path: &Path,
    system: &System<String>,
    question: &Question,
    strategy: &Strategy<String>,
) -> Result<(), CliError> {
    let mut optimal = Vec::new();
    let mut actual = Vec::new();
    for step in 0..=STEPS {
        let fraction = f64::from(step) / f64::from(STEPS);
        let reads = ReadFractions::always(fraction).map_err(CliError::Analysis)?;
        actual.push((fraction, strategy.load(&reads)));

        let at_fraction = Question {
            optimize: Metric::Load,
            bounds: Bounds::default(),
            reads: reads.clone(),
            ..question.clone()
        };
        let best = at_fraction.best(system).map_err(CliError::Analysis)?;
        optimal.push((fraction, best.load(&reads)));
    }

    let area = SVGBackend::new(path, SIZE_PIXELS).into_drawing_area();
    draw(&area, &optimal, &actual).map_err(|error| CliError::Plot(error.to_string()))
}

fn draw(
    area: &DrawingArea<SVGBackend<'_>, Shift>,
    optimal: &[Point],
    actual: &[Point],
) -> DrawResult {
    area.fill(&WHITE)?;

    let all = optimal.iter().chain(actual);
    let max_load = all.map(|(_, load)| *load).fold(0.0, f64::max);
    let mut chart = ChartBuilder::on(area)
        .caption("load by read fraction", ("sans-serif", 16))
        .margin(12)
        .x_label_area_size(40)
        .y_label_area_size(72)
        .build_cartesian_2d(0.0..1.0, 0.0..max_load * HEADROOM_FACTOR)?;
    chart
        .configure_mesh()
        .x_desc("fraction of the commands that are reads")
        .max_light_lines(1)
        .y_desc("load, seconds per command")
        .y_label_formatter(&|load| Rounded(*load).to_string())
        .draw()?;

    for (line, name, color) in [
        (actual, "this strategy", ORANGE),
        (optimal, "best strategy for each fraction", DARK_BLUE),
    ] {
        chart
            .draw_series(LineSeries::new(line.to_vec(), color.stroke_width(2)))?
            .label(name)
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 14, y)], color.stroke_width(2)));
    }

    chart
        .configure_series_labels()
        .position(SeriesLabelPosition::LowerRight)
        .border_style(BLACK)
        .background_style(WHITE)
        .draw()?;

    area.present()?;
    Ok(())
}
