//! The section of a run's page on availability, and on the recovery of partitions from faults.

use maud::{Html, html};

use super::charts;
use super::html::{folded, only_the_worst, table};
use crate::figures::data::Data;
use crate::figures::operations::is_internal;
use crate::figures::selection::Worst;
use crate::figures::series::{RecoveryRow, UNAVAILABLE_AFTER_S};
use crate::pages::charts::View;
use crate::words::percent;

/// The number of rows of a table of recoveries. The CSV file has all of them.
const MOST_ROWS: usize = 25;

/// The section. Empty without sends and recoveries.
pub(super) fn section(View { data, series, sums }: View<'_>) -> Html {
    let recoveries = series.recovery.rows.iter().filter(|row| sums.scope.has_partition(&row.partition));
    let (internal, own): (Vec<_>, Vec<_>) = recoveries.partition(|row| is_internal(&row.partition));
    let availability = sums.sends.availability();
    if availability.is_none() && own.is_empty() && internal.is_empty() {
        return Html::default();
    }
    html! {
        @if let Some(share) = availability {
            p { strong { (percent(share)) } " of the sends were acknowledged within " (data.available_within_s()) " s." }
            p class="hint" {
                "That share is the availability, here and in objectives. An outage is a time in which a partition "
                "acknowledges nothing while a record waits; those of at least " (UNAVAILABLE_AFTER_S) " s are counted."
            }
        }
        (charts(&["availability", "outages"]))
        h3 { "From each fault to a leader, an acknowledgement, a full ISR" }
        @if own.is_empty() { p class="hint" { "No fault changed a leader of your topics." } } @else { (slowest(data, own)) }
        @if !internal.is_empty() { (folded("Internal topics", &slowest(data, internal))) }
    }
}

/// The table of these recoveries, the slowest first.
fn slowest(data: &Data, all: Vec<&RecoveryRow>) -> Html {
    let time = |time: Option<f64>| time.map_or("–".to_owned(), |time| format!("{time:.3} s"));
    let worst = Worst::of(all, MOST_ROWS, |row| (row.acknowledged_s.unwrap_or(row.leader_s) * 1e3) as u64);
    let rows = worst.shown.iter().map(|row| {
        let before = row.before.map_or("none".to_owned(), |before| format!("b{before}"));
        vec![
            format!("{:.3} s {}", row.began_s, data.faults[row.fault].title()),
            row.partition.clone(),
            format!("{before} → b{} epoch {}", row.leader, row.epoch),
            time(Some(row.leader_s)),
            time(row.acknowledged_s),
            time(row.full_isr_s),
        ]
    });
    html! {
        (table(&["fault", "partition", "leader", "#to leader", "#to ack", "#to full ISR"], &Vec::from_iter(rows)))
        (only_the_worst(&worst.note("elections"), "recovery.csv"))
    }
}
