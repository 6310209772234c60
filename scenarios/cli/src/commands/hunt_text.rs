//! The text of hunts on a terminal, and the small records of their JSON lines.

use std::time::Duration;

use serde::Serialize;
use tribunal_reports::hunt::{FailureRecord, HuntRecord, ShrinkRecord};
use tribunal_reports::thousands;
use tribunal_reports::words::count;

use super::output::{line_of, one_line};

/// A summary has at most this many lines about excuses.
const MOST_SHARES: usize = 4;

#[derive(Serialize)]
pub(super) struct Started {
    pub(super) r#type: &'static str,
    pub(super) from: String,
    pub(super) until: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) budget_s: Option<f64>,
}

#[derive(Serialize)]
pub(super) struct Progress {
    pub(super) r#type: &'static str,
    pub(super) seeds: u64,
    pub(super) marks: usize,
    pub(super) failures: usize,
}

#[derive(Serialize)]
pub(super) struct ShrunkLine<'a> {
    r#type: &'static str,
    #[serde(flatten)]
    record: &'a ShrinkRecord,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    notes: &'a [String],
}

impl<'a> ShrunkLine<'a> {
    pub(super) fn of(record: &'a ShrinkRecord, notes: &'a [String]) -> ShrunkLine<'a> {
        ShrunkLine { r#type: "shrunk", record, notes }
    }
}

/// The progress line of a hunt.
pub(super) fn progress(record: &HuntRecord, done: u64, seeds: Option<u64>, elapsed: Duration) -> String {
    let rate = done as f64 / elapsed.as_secs_f64().max(0.001);
    let of = seeds.map(|seeds| format!(" of {}", thousands(seeds))).unwrap_or_default();
    let behaviours = count(record.marks.len() as u64, "distinct behaviour");
    let mut text = format!("{}{of} seeds ({rate:.0}/s) · {behaviours}", thousands(done));
    if !record.failures.is_empty() {
        text += &format!(" · {}", count(record.failures.len() as u64, "distinct failure"));
    }
    text
}

/// The text of a failure with a new signature.
pub(super) fn failure(failure: &FailureRecord) -> String {
    let first = &failure.first;
    let mut text = format!("FAIL {} seed {}\n", one_line(&failure.signature), first.seed);
    text.extend(failure.lines().iter().map(line_of));
    text + &line_of(format!("  replay: {}", first.replay))
}

/// The line for a shrunk failure.
pub(super) fn shrunk(shrunk: &ShrinkRecord) -> String {
    let arrow = |name: &str, [before, after]: [u64; 2]| match before == after {
        true => count(before, name),
        false => format!("{} → {}", count(before, name), thousands(after)),
    };
    line_of(format!(
        "SHRINK {} · {} · {}  ({}, {:.1} s)  saved {}",
        arrow("fault", shrunk.faults),
        arrow("operation", shrunk.operations),
        arrow("broker", shrunk.brokers),
        count(shrunk.runs, "run"),
        shrunk.wall_s,
        shrunk.path,
    ))
}

/// The summary of a hunt.
pub(super) fn summary(record: &HuntRecord, single_faults: Option<String>) -> String {
    let runs = record.runs_done();
    let wall = record.shards.values().map(|shard| shard.wall_s).fold(0.0, f64::max);
    let failed: u64 = record.shards.values().map(|shard| shard.violated).sum();
    let rate = runs as f64 / wall.max(0.001);
    let inconclusive: u64 = record.shards.values().map(|shard| shard.inconclusive).sum();
    let mut failures = match record.failures.len() {
        0 if runs == 0 || inconclusive > 0 => "inconclusive".to_owned(),
        0 => "nothing found".to_owned(),
        1 => format!("1 failure in {}", count(failed, "seed")),
        n => format!("{n} distinct failures in {}", count(failed, "seed")),
    };
    let doubt = (inconclusive > 0).then(|| count(inconclusive, "inconclusive run"));
    failures.extend(doubt.iter().chain(&single_faults).flat_map(|part| [" · ", part]));
    let mut text = format!("HUNT {wall:.0}s  {} ({rate:.0}/s)  {failures}\n", count(runs, "seed"));
    if inconclusive > 0 {
        text += "  an inconclusive run has ended at a limit or an error, or has not tested its file; `tribunal run` with its seed says which\n";
    }
    for (nth, failure) in record.failures_in_order().into_iter().enumerate() {
        let seeds = thousands(failure.seeds.len() as u64);
        let letter = letter(nth);
        text += &line_of(format!("  {letter} {} ×{seeds} (first {})", failure.signature, failure.first.seed));
    }
    let curve = record.curve();
    if let Some(last) = curve.last() {
        let half = curve.iter().find(|point| point.marks * 2 >= last.marks).map_or(0, |point| point.seed);
        text += &format!(
            "  coverage: {}, half of them by seed {half:#x}, the last new one at seed {:#x}\n",
            count(last.marks, "distinct behaviour"),
            last.seed
        );
    }
    let properties = record.properties();
    if !properties.is_empty() {
        text += &format!("  properties: {}\n", tribunal_reports::PropertyRecord::summary(&properties));
    }
    let never = record.never_reached();
    // A hunt that ends within its first round has reached next to nothing.
    if !never.is_empty() && record.runs_done() >= tribunal_hunt::ROUND as u64 {
        let (named, others) = never.split_at(never.len().min(3));
        let more = if others.is_empty() {
            String::new()
        } else {
            format!(" and {} more, which the report lists", others.len())
        };
        text += &format!("  never reached: {}{more}\n", named.join(", "));
    }
    text
}

/// A line for each excuse that the hunt has used, with its share of the cases. Many excuses are only named.
pub(super) fn excused(shares: Vec<(&str, String)>) -> String {
    if shares.len() > MOST_SHARES {
        let names = Vec::from_iter(shares.iter().map(|(name, _)| *name)).join(", ");
        return line_of(format!("  excused by {names}; the report has the share of each"));
    }
    shares.into_iter().map(|(name, share)| line_of(format!("  excused by {name}: {share}"))).collect()
}

/// The label of the `nth` failure: A, B, …, Z, AA, AB, …
fn letter(nth: usize) -> String {
    let last = char::from(b'A' + (nth % 26) as u8);
    if nth < 26 { last.to_string() } else { format!("{}{last}", letter(nth / 26 - 1)) }
}
