//! Measures how the cost of an event grows with brokers, partitions and groups.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use tribunal_language::Plan;
use tribunal_reports::charts::{self, Axis, Draw, Layer, Panel, Scene};
use tribunal_world::run::World;

use super::{BenchError, Figure, Goal};
use crate::error::Resource;
use crate::memory::peak_mebibytes;
use crate::scenarios::{OUT, STANDARD, parse, run};

/// Brokers, partitions, groups, and the most that an event may cost in relation to the first row.
const SIZES: [(u32, u32, u32, Option<f64>); 11] = [
    (3, 3, 0, None),
    (3, 30, 0, None),
    (3, 300, 0, None),
    (3, 1_000, 0, Some(2.0)),
    (3, 10_000, 0, Some(3.0)),
    (3, 30, 10, None),
    (3, 30, 100, None),
    (3, 300, 10, None),
    (100, 30, 0, None),
    (100, 300, 0, None),
    (100, 10_000, 0, None),
];

/// The standard scenario at another size. Each group has two members, and reads everything.
fn plan(brokers: u32, partitions: u32, groups: u32) -> Plan {
    let (path, text) = STANDARD;
    let group = |n| format!("[[workload]]\nkind = \"group\"\ngroup = \"g{n}\"\ntopics = [\"orders\"]\nmembers = 2\n");
    let text = text.replace("brokers = 3", &format!("brokers = {brokers}"));
    let mut text = text.replace("partitions = 3", &format!("partitions = {partitions}"));
    text.extend((0..groups).map(group));
    Plan::generate(&parse((path, &text)), 0)
}

pub(super) fn measure(rounds: usize, world: &dyn World, tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let (mut first, mut lines) = (None, Lines::new());
    for (brokers, partitions, groups, most) in SIZES {
        let (plan, mut costs) = (plan(brokers, partitions, groups), Vec::new());
        for _ in 0..rounds {
            let start = Instant::now();
            let events = run(world, &plan, None)?.events;
            costs.push(start.elapsed().as_nanos() as f64 / events as f64);
        }
        let name = format!("{brokers} brokers, {partitions} partitions, {groups} groups");
        let mut figure = Figure::new(name, "ns/event", costs, None);
        let first = *first.get_or_insert(figure.median());
        figure.goal = most.map(|times| Goal::AtMost((times * first).round()));
        lines.entry((brokers, groups)).or_default().push((f64::from(partitions), figure.median()));
        tell(&figure);
    }
    if let Some(peak) = peak_mebibytes() {
        tell(&Figure::new("the largest size, peak memory", "MiB", vec![peak], Some(Goal::AtMost(2_048.0))));
    }
    let path = Path::new(OUT).join("scale.png");
    let file = || Resource::File(path.clone());
    std::fs::create_dir_all(OUT).map_err(|error| file().failed(error))?;
    charts::png(&plot(&lines), &Scene::default(), &path).map_err(|error| file().failed(error))?;
    eprintln!("plot: {}", path.display());
    Ok(())
}

/// By brokers and groups: partitions, and the cost of an event in nanoseconds.
type Lines = BTreeMap<(u32, u32), Vec<(f64, f64)>>;

fn plot(lines: &Lines) -> Panel {
    let axis = |label: &str, from, to, log| Axis { log, ..charts::axis(label, from, to) };
    let most = lines.values().flatten().map(|point| point.1).fold(0.0, f64::max);
    let layers = lines.iter().zip(0..).map(|(((brokers, groups), points), colour)| Layer {
        name: format!("{brokers} brokers, {groups} groups"),
        colour,
        draw: match (points.len(), groups) {
            (1, _) => Draw::Triangles,
            (_, 0) => Draw::Line,
            _ => Draw::Dashes,
        },
        points: points.clone(),
    });
    let (x, y) = (axis("partitions", 2.0, 12_000.0, true), axis("ns an event", 0.0, most * 1.1, false));
    Panel::of_layers("scale", "Cost of an event in the standard scenario", x, y, layers.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_size_is_what_its_figure_says() {
        for (brokers, partitions, groups, _) in SIZES {
            let plan = plan(brokers, partitions, groups);
            let found = (plan.cluster.brokers, plan.topics[0].partitions, plan.workloads.len() as u32 - 2);
            assert_eq!(found, (brokers, partitions, groups));
        }
    }
}
