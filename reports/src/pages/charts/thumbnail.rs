//! A small plot for a row of a table: the slowest send or delivery over time, in front of the faults.

use plotters::prelude::*;

use super::draw::{Failure, colour};
use crate::figures::data::Data;
use crate::figures::selection::NumberedScope;
use crate::figures::series::{Latency, Timings};

const SIZE: (u32, u32) = (240, 56);
/// Every thumbnail has one logarithmic scale, from 1 ms to 100 s, so that rows can be compared.
const DECADES: f64 = 5.0;
const LOWEST_MS: f64 = 1.0;

const SEND_COLOUR: u8 = 0;
const DELIVERY_COLOUR: u8 = 1;
const FAULT_COLOUR: u8 = 7;

/// The SVG of a run's thumbnail, up to the time at which its faults were healed.
pub(crate) fn thumbnail(data: &Data) -> Result<String, Failure> {
    let latency = Latency::of(data, NumberedScope::Cluster);
    let end_s = data.run.healed_s.unwrap_or(data.run.end_s).max(1.0);
    let mut text = String::new();
    {
        let root = SVGBackend::with_string(&mut text, SIZE).into_drawing_area();
        let mut chart = ChartBuilder::on(&root).margin(2).build_cartesian_2d(0.0..end_s, 0.0..DECADES)?;
        chart.draw_series(data.faults.iter().map(|fault| {
            let corners = [(fault.began_s, 0.0), (fault.ended_s.unwrap_or(fault.began_s), DECADES)];
            Rectangle::new(corners, colour(FAULT_COLOUR).mix(0.18).filled())
        }))?;
        // Sends are drawn last, so that they lie in front.
        let deliveries = slowest_over_time(&latency.delivery, data, end_s);
        chart.draw_series(LineSeries::new(deliveries, colour(DELIVERY_COLOUR).stroke_width(2)))?;
        let sends = slowest_over_time(&latency.send, data, end_s);
        chart.draw_series(LineSeries::new(sends, colour(SEND_COLOUR).stroke_width(2)))?;
        root.present()?;
    }
    Ok(text)
}

/// A point for each bin with operations before `end_s`: its middle, and its greatest latency on the logarithmic scale.
fn slowest_over_time(timings: &Timings, data: &Data, end_s: f64) -> Vec<(f64, f64)> {
    let mut points = Vec::new();
    for bin in timings.by_bin.iter().filter(|bin| data.bins.middle_s(bin.bin) <= end_s) {
        let [.., slowest_ms] = bin.quantiles_ms;
        points.push((data.bins.middle_s(bin.bin), slowest_ms.max(LOWEST_MS).log10().min(DECADES)));
    }
    points
}
