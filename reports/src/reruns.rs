//! Reruns of a failure that go on with other seeds from some time. They show when it became inevitable.

use serde::{Deserialize, Serialize};

use crate::charts::{Draw, Layer, Panel, axis};

/// The reruns from one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reruns {
    /// Until this many seconds after the workload's zero they equal the failing run.
    pub time_s: f64,
    /// The number of reruns of each kind.
    pub runs: u32,
    /// How many have failed in the same way, with the rest of the plan as written.
    pub failed: u32,
    /// How many have, when all faults and the workloads' sends ended at that time.
    pub failed_if_healed: u32,
}

/// The shares that fail, over the time of a run that ends at `end_s`.
pub(crate) fn panel(all: &[Reruns], end_s: f64) -> Option<Panel> {
    let title = format!("When it became inevitable: {} reruns with other seeds from each time", all.first()?.runs);
    let layer = |name: &str, colour, draw, failed: fn(&Reruns) -> u32| {
        let points = all.iter().map(|one| (one.time_s, 100.0 * f64::from(failed(one)) / f64::from(one.runs.max(1))));
        Layer { name: name.to_owned(), colour, draw, points: points.collect() }
    };
    let layers = vec![
        layer("faults and sends end at that time", 2, Draw::Line, |one| one.failed_if_healed),
        layer("the plan goes on", 0, Draw::Dashes, |one| one.failed),
    ];
    let (x, y) = (axis("simulated time (s)", 0.0, end_s), axis("still fail (%)", 0.0, 115.0));
    Some(Panel { timed: true, ..Panel::of_layers("reruns", &title, x, y, layers) })
}
