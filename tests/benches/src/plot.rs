//! Draws delays over rates, and bars.

use crate::load::Outcome;
use anyhow::Result;
use plotters::prelude::*;
use std::path::Path;

const SIZE: (u32, u32) = (900, 540);

/// A line of the plot.
pub struct Curve {
    name: String,
    /// Calls per second, and milliseconds.
    points: Vec<(f64, f64)>,
}

impl Curve {
    pub fn new(name: String, outcomes: &[Outcome], delay: impl Fn(&Outcome) -> f64) -> Self {
        let points = outcomes.iter().map(|it| (it.per_second, delay(it)));
        Self {
            name,
            points: points.collect(),
        }
    }
}

/// Writes an SVG with delays on a logarithmic scale.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn plot(path: &Path, title: &str, curves: &[Curve]) -> Result<()> {
    let points = || curves.iter().flat_map(|curve| &curve.points);
    let most = points().map(|point| point.0).fold(1.0, f64::max);
    let longest = points().map(|point| point.1).fold(0.1, f64::max);
    let shortest = points().map(|point| point.1).fold(longest, f64::min).max(0.001);
    let area = SVGBackend::new(path, SIZE).into_drawing_area();
    area.fill(&WHITE)?;
    let mut chart = ChartBuilder::on(&area)
        .caption(title, ("sans-serif", 20))
        .margin(16)
        .x_label_area_size(42)
        .y_label_area_size(64)
        .build_cartesian_2d(0.0..most * 1.05, (shortest * 0.8..longest * 1.3).log_scale())?;
    chart
        .configure_mesh()
        .x_desc("calls a second")
        .y_desc("milliseconds")
        .draw()?;
    for (number, curve) in curves.iter().enumerate() {
        let color = Palette99::pick(number).stroke_width(2);
        chart
            .draw_series(LineSeries::new(curve.points.iter().copied(), color))?
            .label(&curve.name)
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 18, y)], color));
    }
    chart
        .configure_series_labels()
        .position(SeriesLabelPosition::UpperLeft)
        .border_style(BLACK)
        .draw()?;
    area.present()?;
    Ok(())
}

/// Writes an SVG with a horizontal bar for each value, and its label above it.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn bars(path: &Path, title: &str, unit: &str, bars: &[(String, f64)]) -> Result<()> {
    const WIDTH: u32 = 640;
    const ROW: u32 = 38;
    const TITLE_AND_AXIS: u32 = 110;
    let most = bars.iter().map(|bar| bar.1).fold(1.0, f64::max);
    let area = SVGBackend::new(path, (WIDTH, TITLE_AND_AXIS + ROW * bars.len() as u32)).into_drawing_area();
    area.fill(&WHITE)?;
    let mut chart = ChartBuilder::on(&area)
        .caption(title, ("sans-serif", 20))
        .margin(18)
        .x_label_area_size(44)
        .build_cartesian_2d(0.0..most * 1.05, 0.0..bars.len() as f64)?;
    chart
        .configure_mesh()
        .disable_mesh()
        .x_desc(unit)
        .x_label_style(("sans-serif", 15))
        .x_label_formatter(&|value| format!("{value:.0}"))
        .draw()?;
    for (row, (label, value)) in bars.iter().rev().enumerate() {
        let bottom = row as f64;
        let color = if label.contains("muster") {
            RGBColor(37, 99, 235)
        } else {
            RGBColor(150, 150, 150)
        };
        chart.draw_series([Text::new(label.clone(), (0.0, bottom + 0.95), ("sans-serif", 16))])?;
        chart.draw_series([Rectangle::new(
            [(0.0, bottom + 0.55), (*value, bottom + 0.2)],
            color.filled(),
        )])?;
    }
    area.present()?;
    Ok(())
}
