//! The plot of successful calls against offered load.

use std::path::Path;

use plotters::prelude::*;

use super::results::Table;
use super::scenarios::OFFERED_LOADS;
use crate::args::links::System;
use crate::error::Error;

const SIZE: (u32, u32) = (760, 400);
const FONT: (&str, u32) = ("sans-serif", 16);

/// Plots the table of the load scenario.
pub(super) fn write(path: &Path, table: &Table) -> Result<(), Error> {
    draw(path, table).map_err(|error| Error::Plot(error.to_string()))
}

fn draw(path: &Path, table: &Table) -> Result<(), Box<dyn std::error::Error>> {
    let area = SVGBackend::new(path, SIZE).into_drawing_area();
    area.fill(&WHITE)?;
    let [.., max_load] = OFFERED_LOADS;
    let mut chart = ChartBuilder::on(&area)
        .margin(16)
        .x_label_area_size(44)
        .y_label_area_size(56)
        .build_cartesian_2d(0.0..max_load, -0.03..1.15)?;
    chart
        .configure_mesh()
        .max_light_lines(0)
        .label_style(FONT)
        .x_desc("offered load / capacity")
        .y_desc("successful calls / capacity")
        .draw()?;
    for (column, &system) in table.systems.iter().enumerate() {
        let rows = OFFERED_LOADS.into_iter().zip(&table.rows);
        let points = rows.filter_map(|(load, row)| Some((load, row.values[column]?)));
        let style = style(system);
        chart
            .draw_series(LineSeries::new(points, style))?
            .label(system.name().replace("tuned", "admission control"))
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
    }
    chart
        .configure_series_labels()
        .position(SeriesLabelPosition::MiddleRight)
        .label_font(FONT)
        .border_style(BLACK)
        .background_style(WHITE)
        .draw()?;
    Ok(area.present()?)
}

/// Returns a system's line style. Later lines are thinner, so that coinciding lines stay visible.
fn style(system: System) -> ShapeStyle {
    match system {
        System::Streams => RGBColor(0, 114, 178).stroke_width(5),
        System::StreamsTuned => RGBColor(0, 158, 115).stroke_width(4),
        System::StreamsMutex => RGBColor(213, 94, 0).stroke_width(3),
        System::Grpc => RGBColor(86, 180, 233).stroke_width(3),
        System::GrpcTuned => RGBColor(204, 121, 167).stroke_width(2),
        System::Tonic => RGBColor(230, 159, 0).stroke_width(2),
        System::TonicAdaptive => BLACK.stroke_width(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::links::Scenario;
    use crate::links::results::Row;

    #[test]
    fn plot_names_its_axes_and_systems() {
        let rows = OFFERED_LOADS.map(|load| Row {
            case: load.to_string(),
            values: vec![Some(load.min(1.0)), None],
        });
        let table = Table {
            scenario: Scenario::Load,
            title: "",
            tuning: None,
            systems: vec![System::StreamsTuned, System::Tonic],
            rows: rows.into(),
        };
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        write(file.path(), &table).expect("the plot is drawn");
        let svg = std::fs::read_to_string(file.path()).expect("the file exists");
        for text in ["offered load", "node streams, admission control", "tonic"] {
            assert!(svg.contains(text), "{text}");
        }
    }
}
