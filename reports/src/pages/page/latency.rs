//! The section of a run's page on latency.

use maud::{Html, html};

use super::charts;
use super::html::{milliseconds, table};
use crate::figures::selection::Worst;
use crate::figures::series::{Distribution, QUANTILE_NAMES};
use crate::pages::charts::View;
use crate::thousands;

/// The number of clients with a row.
const MOST_CLIENTS: usize = 10;

/// The section. Empty without sends and deliveries.
pub(super) fn section(view: View<'_>) -> Html {
    let latency = &view.sums.latency;
    let mut named = vec![("send".to_owned(), &latency.send.whole), ("delivery".to_owned(), &latency.delivery.whole)];
    let slowest_clients = Worst::of(&latency.by_client, MOST_CLIENTS, |(_, own)| (own.mean_ms * 1e3) as u64);
    if latency.by_client.len() > 1 {
        named.extend(slowest_clients.shown.iter().map(|(client, own)| (format!("send, {client}"), *own)));
    }
    named.retain(|(_, distribution)| distribution.count > 0);
    if named.is_empty() {
        return Html::default();
    }
    let quantile_columns = QUANTILE_NAMES.map(|name| format!("#{name}"));
    let mut header = vec!["operation", "#count", "#mean"];
    header.extend(quantile_columns.iter().map(String::as_str));
    html! {
        p class="hint" {
            "A send is measured from when it was due to its outcome, a delivery from then to when a group or consumer "
            "first had the record. Drag to zoom, double-click for all; with a chart focused, + − ← → 0."
        }
        (table(&header, &Vec::from_iter(named.into_iter().map(row))))
        @if latency.by_client.len() > MOST_CLIENTS { p class="hint" { "These are " (slowest_clients.note("clients")) "." } }
        (charts(&["latency", "quantiles", "latency-by-topic", "delivery", "delivery-quantiles", "distribution"]))
    }
}

fn row((name, distribution): (String, &Distribution)) -> Vec<String> {
    let mut row = vec![name, thousands(distribution.count), milliseconds(distribution.mean_ms)];
    row.extend(distribution.quantiles_ms.map(milliseconds));
    row
}
