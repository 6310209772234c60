//! The section of a run's page on the availability of partitions, and their recovery from faults.

use maud::{Html, html};

use super::charts;
use super::html::{folded, table};
use crate::figures::data::Data;
use crate::figures::operations::is_internal;
use crate::figures::replicas::highest;
use crate::figures::series::{RecoveryRow, Series, UNAVAILABLE_AFTER_S};
use crate::words::count;

/// The number of rows of a table of partitions. The CSV files have all of them.
const MOST_ROWS: usize = 100;

/// The section. Empty for a run without sends and recoveries.
pub(super) fn section(data: &Data, series: &Series) -> Html {
    let availability = &series.availability;
    if availability.overall.total().is_none() && series.recovery.rows.is_empty() {
        return Html::default();
    }
    let share = |of: &crate::figures::series::Share| {
        of.prompt().map_or("–".to_owned(), |share| format!("{} %", (share * 1e6 + 1e-6).floor() / 1e4))
    };
    let windows = availability.windows_by_partition();
    let rows = availability.worst_partitions(MOST_ROWS).into_iter().map(|of| {
        let windows = windows.get(of.name.as_str()).map_or(&[][..], Vec::as_slice);
        let longest = windows.iter().map(|window| window.length_s()).reduce(f64::max);
        // An empty `sum` is a negative zero, which would be printed with its sign.
        let unavailable_s = windows.iter().fold(0.0, |sum, window| sum + window.length_s());
        vec![
            of.name.clone(),
            share(of),
            windows.len().to_string(),
            format!("{unavailable_s:.2} s"),
            longest.map_or("–".to_owned(), |longest| format!("{longest:.2} s")),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    html! {
        p { strong { (share(&availability.overall)) } " of all sends were acknowledged within " (UNAVAILABLE_AFTER_S) " s." }
        p class="hint" {
            "That share is the availability, here and in objectives. An outage is a time in which a partition "
            "acknowledges nothing while a record waits; those of at least " (UNAVAILABLE_AFTER_S) " s are counted below."
        }
        (charts(&["availability", "rate"]))
        (table(&["partition", "#availability", "#outages", "#in all", "#longest"], &rows))
        (only_the_worst(availability.partitions.len(), "partition", "availability.csv"))
        h3 { "From each fault to a leader, an acknowledgement, a full ISR" }
        (recovery(data, series))
    }
}

/// Says that a table has only the worst of `all` rows, and which CSV file has the others. Empty if the table has them all.
fn only_the_worst(all: usize, noun: &str, file: &str) -> Html {
    html! {
        @if all > MOST_ROWS {
            p class="hint" { "These are the worst " (MOST_ROWS) " of " (count(all as u64, noun)) ". csv/" (file) " has all." }
        }
    }
}

/// The recoveries from faults of the user's partitions, and folded those of internal topics.
fn recovery(data: &Data, series: &Series) -> Html {
    let (internal, own): (Vec<_>, Vec<_>) = series.recovery.rows.iter().partition(|row| is_internal(&row.partition));
    html! {
        @if own.is_empty() { p class="hint" { "No fault changed a leader of your topics." } } @else { (recoveries(data, &own)) }
        @if !internal.is_empty() { (folded("Internal topics", &recoveries(data, &internal))) }
    }
}

/// The table of these recoveries, or of the slowest ones if they are too many.
fn recoveries(data: &Data, all: &[&RecoveryRow]) -> Html {
    let time = |time: Option<f64>| time.map_or("–".to_owned(), |time| format!("{time:.3} s"));
    let slowest = highest(all, MOST_ROWS, |row| (row.acknowledged_s.unwrap_or(row.leader_s) * 1e3) as u64);
    let rows = slowest.into_iter().map(|row| {
        let fault = &data.faults[row.fault];
        let before = row.before.map_or("none".to_owned(), |before| format!("b{before}"));
        vec![
            format!("{:.3} s {}", fault.began_s, fault.title()),
            row.partition.clone(),
            format!("{before} → b{} epoch {}", row.leader, row.epoch),
            time(Some(row.leader_s)),
            time(row.acknowledged_s),
            time(row.full_isr_s),
        ]
    });
    html! {
        (table(&["fault", "partition", "leader", "#to leader", "#to ack", "#to full ISR"], &Vec::from_iter(rows)))
        (only_the_worst(all.len(), "election", "recovery.csv"))
    }
}
