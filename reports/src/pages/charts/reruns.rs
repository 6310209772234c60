//! The chart that shows when a failure became inevitable.

use super::{Draw, Layer, Panel, axis};
use crate::Reruns;

/// The percentage of reruns that still fail, over the time of a run that ends at `end_s`. `None` without reruns.
pub(crate) fn reruns_panel(all: &[Reruns], end_s: f64) -> Option<Panel> {
    let title = format!("When it became inevitable: {} reruns with other seeds from each time", all.first()?.runs);
    let layer = |name: &str, colour, draw, failed: fn(&Reruns) -> u32| {
        let percent = |reruns: &Reruns| 100.0 * f64::from(failed(reruns)) / f64::from(reruns.runs.max(1));
        let points = all.iter().map(|reruns| (reruns.time_s, percent(reruns))).collect();
        Layer { name: name.to_owned(), colour, draw, points }
    };
    let layers = vec![
        layer("faults and sends end at that time", 2, Draw::Line, |reruns| reruns.failed_if_healed),
        layer("the plan goes on", 0, Draw::Dashes, |reruns| reruns.failed),
    ];
    let x = axis("simulated time (s)", 0.0, end_s);
    let y = axis("still fail (%)", 0.0, 115.0);
    Some(Panel { timed: true, ..Panel::of_layers("reruns", &title, x, y, layers) })
}
