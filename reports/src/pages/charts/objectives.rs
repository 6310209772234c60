//! The charts of a scenario's objectives.

use super::panel::{Draw, Layer, Panel};
use super::parts::{BLUE, GREY, SKY, VERMILLION, level, lines, log_axis, values};
use crate::ObjectiveRecord;
use crate::figures::data::Data;

/// A chart for each objective.
pub(super) fn panels(data: &Data) -> impl Iterator<Item = Panel> {
    data.conditions.objectives.iter().map(|objective| panel(data, objective))
}

/// The measure over time, with its limit and its value over the whole run.
fn panel(data: &Data, objective: &ObjectiveRecord) -> Panel {
    let ObjectiveRecord { name, unit, allowed, measured, missed, series, .. } = objective;
    let mut layers = vec![
        Layer { name: "by time".to_owned(), colour: SKY, draw: Draw::Circles, points: series.clone() },
        level(data, format!("allowed: {}", objective.with_unit(*allowed)), GREY, *allowed),
    ];
    if let Some((value, text)) = measured.zip(objective.shown_value()) {
        layers.push(level(data, format!("whole run: {text}"), if *missed { VERMILLION } else { BLUE }, value));
    }
    let mut panel =
        lines(&objective.chart(), &format!("Objective for {name}: {}", objective.result()), unit, data, layers);
    if unit == "ms" {
        panel.y = log_axis(unit, values(&panel.layers));
    }
    panel
}
