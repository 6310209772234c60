//! What the page shows of a hunt over seeds.

use std::path::{Path, PathBuf};

use maud::{Html, html};
use tribunal_contract::StableSort;

use super::{HuntPage, ShownFinding};
use crate::ReportError;
use crate::files::hunt::{FailureRecord, HuntRecord};
use crate::pages::charts::{Axis, Draw, Layer, Panel, Scene, write_pictures};
use crate::pages::page::html::{folded, milliseconds, table};
use crate::pages::page::{Section, answer, charts, head};
use crate::pages::report_options::ReportOptions;
use crate::words::{count, thousands};

/// The hunt record at a path, which is the file itself or its folder. `None` if there is none.
pub fn hunt_file(path: &Path) -> Option<PathBuf> {
    let file = if path.is_dir() { path.join("hunt.json") } else { path.to_owned() };
    let named = file.file_name().is_some_and(|name| name == "hunt.json");
    (named && file.is_file()).then_some(file)
}

/// Writes the page of a hunt and a picture of each chart beside its record. Returns the path of the page.
///
/// # Errors
/// If the record cannot be read or a file cannot be written.
pub fn write_hunt_page(record: &Path, options: ReportOptions) -> Result<PathBuf, ReportError> {
    write(record, options, None)
}

/// Writes the page and the pictures of a hunt that has not used its seeds or its budget. Returns the path of the page.
///
/// # Errors
/// As for [`write_hunt_page`].
pub fn write_interrupted_hunt_page(record: &Path, options: ReportOptions) -> Result<PathBuf, ReportError> {
    write(record, options, Some(crate::pages::overview::INTERRUPTED))
}

fn write(record: &Path, options: ReportOptions, problem: Option<&str>) -> Result<PathBuf, ReportError> {
    let hunt = HuntRecord::read(record)?;
    let panels = panels(&hunt);
    // The shards of a hunt may share a folder.
    let pictures =
        if record.ends_with("hunt.json") { record.with_file_name("charts") } else { record.with_extension("charts") };
    write_pictures(&panels, &Scene::default(), &pictures, options.png)?;
    let page = HuntPage {
        subject: "Hunt",
        facts: facts(&hunt),
        problem,
        findings: hunt.failures_in_order().into_iter().map(finding).collect(),
        coverage: &hunt.coverage(),
        warnings: &[],
        sections: sections(&hunt, &panels),
        panels: &panels,
    };
    page.write(record)
}

fn sections(hunt: &HuntRecord, panels: &[Panel]) -> Vec<Section> {
    let checked = html! {
        (head::properties(&hunt.properties()))
        @for (name, share) in hunt.excused_shares() { p { code { (name) } " excused " (share) "." } }
    };
    let ids: Vec<&str> = panels.iter().map(|panel| panel.id.as_str()).collect();
    vec![
        Section { id: "behaviour", title: "Behaviour and time", body: charts(&ids) },
        Section { id: "checked", title: "What was checked", body: checked },
        Section { id: "never", title: "Never reached", body: never(hunt) },
        Section { id: "shards", title: "What was hunted", body: shards(hunt) },
    ]
}

fn facts(hunt: &HuntRecord) -> String {
    let distinct = hunt.failures.len();
    let failing: usize = hunt.failures.values().map(|failure| failure.seeds.len()).sum();
    let bugs: Vec<&str> = hunt.bugs.iter().map(String::as_str).collect();
    let planted = if bugs.is_empty() { String::new() } else { format!(" · planted: {}", bugs.join(", ")) };
    format!(
        "{} · {} in {} · {}{planted}",
        count(hunt.runs_done(), "run"),
        count(distinct as u64, "distinct failure"),
        count(failing as u64, "seed"),
        count(hunt.marks.len() as u64, "distinct behaviour"),
    )
}

fn finding(failure: &FailureRecord) -> ShownFinding<'_> {
    let (first, finding) = (&failure.first, failure.finding());
    let mut seeds: Vec<&str> = failure.seeds.iter().map(String::as_str).collect();
    // They are in the order of their texts, in which 0x10 comes before 0x2.
    seeds.stable_sort_by_key(|seed| seed.len());
    seeds.truncate(200);
    let change = |[before, after]: [u64; 2]| format!("{} → {}", thousands(before), thousands(after));
    let details = html! {
        @if let Some(shrunk) = &first.shrunk {
            p {
                "Shrunk: faults " (change(shrunk.faults)) " · operations " (change(shrunk.operations))
                " · brokers " (change(shrunk.brokers)) ", in " (count(shrunk.runs, "run")) ": " code { (shrunk.path) }
            }
        }
        (folded("seeds", &html! { p { code { (seeds.join(" ")) } } }))
    };
    ShownFinding {
        steps: answer::steps(&finding, false),
        harm: finding.harm,
        signature: &failure.signature,
        frequency: format!("in {}", count(failure.seeds.len() as u64, "seed")),
        replay: &first.replay,
        report: Some(Path::new(&first.folder).join("report.html")),
        details,
    }
}

fn panels(hunt: &HuntRecord) -> Vec<Panel> {
    let axis = |label: &str, from: f64, to: f64, log: bool| Axis { log, ..crate::pages::charts::axis(label, from, to) };
    let layer = |name: &str, colour, draw, points| Layer { name: name.to_owned(), colour, draw, points };
    // Fresh seeds have 16 digits, which no label has room for.
    let first = hunt.curve().first().map_or(0, |point| point.seed);
    let (seeds, from) = (&format!("seeds after {first:#x}"), 0.0);
    let curve: Vec<(f64, f64)> =
        hunt.curve().iter().map(|point| ((point.seed - first) as f64, point.marks as f64)).collect();
    let last = hunt.shards.values().map(|shard| shard.done_until.saturating_sub(first) as f64).fold(from, f64::max);
    let most = curve.last().map_or(1.0, |last| last.1);
    let mut marks = curve.clone();
    marks.push((last, most));
    let new = Panel::of_layers(
        "new-behaviour",
        "New behaviour over seeds",
        axis(seeds, from, last, false),
        axis("behaviours", 0.0, most * 1.05, false),
        vec![layer("distinct behaviours", 0, Draw::Steps, if curve.is_empty() { Vec::new() } else { marks })],
    );
    let seed =
        |text: &str| u64::from_str_radix(text.trim_start_matches("0x"), 16).unwrap_or(0).saturating_sub(first) as f64;
    let points = |of: fn(&crate::files::hunt::HuntRun) -> Option<f64>| -> Vec<(f64, f64)> {
        hunt.runs.iter().filter_map(|(name, run)| Some((seed(name), of(run)?.max(1e-3)))).collect()
    };
    let (medians, slowest) = (points(|run| run.ack_median_ms), points(|run| run.ack_max_ms));
    let values: Vec<f64> = medians.iter().chain(&slowest).map(|(_, ms)| *ms).collect();
    let (low, high) = values.iter().fold((f64::INFINITY, 1.0f64), |(low, high), ms| (low.min(*ms), high.max(*ms)));
    let low = 10f64.powf(low.clamp(1e-3, 1e6).log10().floor());
    let high = 10f64.powf((high * 1.01).log10().ceil()).max(low * 10.0);
    let latency = Panel::of_layers(
        "latency-over-seeds",
        "Acknowledgement latency across seeds: max includes the failover",
        axis(seeds, from, last, false),
        axis("latency (ms)", low, high, true),
        vec![layer("max", 3, Draw::Crosses, slowest.clone()), layer("p50", 0, Draw::Circles, medians.clone())],
    );
    let share = |mut points: Vec<(f64, f64)>| -> Vec<(f64, f64)> {
        points.stable_sort_by(|a, b| a.1.total_cmp(&b.1));
        let count = points.len() as f64;
        points.iter().enumerate().map(|(n, (_, ms))| (*ms, (n + 1) as f64 / count)).collect()
    };
    let distribution = Panel::of_layers(
        "latency-distribution",
        "Runs by p50 and max acknowledgement latency",
        axis("latency (ms)", low, high, true),
        axis("share of runs", 0.0, 1.0, false),
        vec![layer("max", 3, Draw::Dashes, share(slowest)), layer("p50", 0, Draw::Line, share(medians))],
    );
    let mut panels = vec![new, latency, distribution];
    panels.retain(|panel| panel.layers.iter().any(|layer| !layer.points.is_empty()));
    panels
}

fn never(hunt: &HuntRecord) -> Html {
    let reached = html! { ul class="chips" { @for name in hunt.reached.keys() { (head::chip(name, true)) } } };
    html! {
        ul class="chips" { @for name in hunt.never_reached() { (head::chip(name, false)) } }
        (folded("reached", &reached))
    }
}

fn shards(hunt: &HuntRecord) -> Html {
    let rows: Vec<Vec<String>> = hunt
        .shards
        .iter()
        .map(|(name, shard)| {
            let counts = [shard.runs, shard.violated, shard.inconclusive].map(thousands);
            let speed = if shard.wall_s > 0.0 { shard.runs as f64 / shard.wall_s } else { 0.0 };
            let times =
                [format!("{:.1} s", shard.wall_s), format!("{speed:.0} /s"), format!("{:.0} s", shard.simulated_s)];
            [vec![name.clone()], counts.to_vec(), times.to_vec()].concat()
        })
        .collect();
    let header = ["seeds", "#runs", "#violated", "#inconclusive", "#wall", "#speed", "#simulated"];
    let median = crate::figures::statistics::Mean::of(hunt.runs.values().filter_map(|run| run.ack_median_ms));
    html! {
        (table(&header, &rows))
        @if let Some(median) = median {
            p { "Median acknowledgement over sampled runs: " (milliseconds(median.mean)) "." }
        }
        ul class="chips" { @for path in &hunt.paths { li { (path) } } }
    }
}
