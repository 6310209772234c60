//! A small plot for a row of a table: the slowest send or delivery over time, in front of the faults.

use plotters::prelude::*;

use super::draw::{Failure, colour};
use crate::figures::data::Data;
use crate::figures::operations::Kind;
use crate::figures::series::Latency;

const SIZE: (u32, u32) = (240, 56);
/// Every thumbnail has one logarithmic scale, from 1 ms to 100 s, so that rows can be compared.
const DECADES: f64 = 5.0;
const SLICES: usize = 60;

pub(crate) fn thumbnail(data: &Data, latency: &Latency) -> Result<String, Failure> {
    let (mut text, end_s) = (String::new(), data.run.healed_s.unwrap_or(data.run.end_s).max(1.0));
    {
        let root = SVGBackend::with_string(&mut text, SIZE).into_drawing_area();
        let mut chart = ChartBuilder::on(&root).margin(2).build_cartesian_2d(0.0..end_s, 0.0..DECADES)?;
        chart.draw_series(data.faults.iter().map(|fault| {
            let corners = [(fault.began_s, 0.0), (fault.ended_s.unwrap_or(fault.began_s), DECADES)];
            Rectangle::new(corners, colour(7).mix(0.18).filled())
        }))?;
        for (kind, index) in [(None, 1), (Some(Kind::Send), 0)] {
            let mut slowest = [None::<f64>; SLICES];
            for point in latency.raw.iter().filter(|point| point.kind == kind) {
                let slice = &mut slowest[((point.time_s / end_s * SLICES as f64) as usize).min(SLICES - 1)];
                *slice = Some(point.latency_ms.max(slice.unwrap_or(1.0)));
            }
            let point = |(slice, ms): (usize, &Option<f64>)| {
                Some(((slice as f64 + 0.5) * end_s / SLICES as f64, (*ms)?.log10().min(DECADES)))
            };
            let points = slowest.iter().enumerate().filter_map(point);
            chart.draw_series(LineSeries::new(points, colour(index).stroke_width(2)))?;
        }
        root.present()?;
    }
    Ok(text)
}
