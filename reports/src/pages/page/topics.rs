//! The section of a run's page with the tables of its topics, groups and partitions, each with the worst first.

use maud::{Html, html};

use super::Part;
use super::html::{only_the_worst, table};
use crate::figures::selection::Worst;
use crate::figures::series::{PartitionHarm, Series};
use crate::files::key_figures::{FIGURES, Figure, Kind};
use crate::pages::charts::View;
use crate::words::{duration, percent};
use crate::{KeyFigures, Scope, thousands};

/// The number of rows of a table of topics or groups.
const MOST_PARTS: usize = 200;
/// The number of rows of a table of partitions, besides those that have lost records.
const MOST_PARTITIONS: usize = 25;
/// The number of those.
const MOST_WITH_LOSSES: usize = 500;

/// The tables of the topics and of the groups. The name of each one in `parts` chooses its charts.
pub(super) fn parts(series: &Series, parts: &[Part]) -> Html {
    let Some(run) = series.key_figures.as_ref().filter(|_| series.has_distinct_parts()) else { return Html::default() };
    let mut measured = Vec::new();
    for scope in &series.parts {
        match run.of(scope) {
            Some(figures) => measured.push((scope, figures.into_owned())),
            // A topic that no client uses has no figures, but its partitions may have suffered.
            None if !scope.is_group() && !run.topics.is_empty() => measured.push((scope, KeyFigures::default())),
            None => {}
        }
    }
    html! {
        @for same_kind in measured.chunk_by(|(a, _), (b, _)| a.is_group() == b.is_group()) {
            (table_of_parts(same_kind, parts))
        }
    }
}

/// The table of some topics, or of some groups. It has a column for each figure that any of them has.
fn table_of_parts(all: &[(&Scope, KeyFigures)], parts: &[Part]) -> Html {
    let [kind, _] = all[0].0.columns();
    let is_shown = |figure: &&Figure| {
        let mut values = all.iter().filter_map(|(scope, figures)| figure.value(figures, scope));
        values.any(|value| figure.kind != Kind::Rare || value > 0.0)
    };
    let columns = Vec::from_iter(FIGURES.iter().filter(is_shown));
    let worst = Worst::of(all, MOST_PARTS, |_| ());
    let row = |(scope, figures): &&(&Scope, KeyFigures)| {
        let mut cells = vec![name_cell(scope, parts)];
        if !scope.is_group() {
            cells.push(html! { (thousands(figures.acknowledged)) });
        }
        let text = |figure: &Figure| figure.value(figures, scope).map_or("–".to_owned(), |value| figure.shown(value));
        cells.extend(columns.iter().map(|figure| html! { (text(figure)) }));
        cells
    };
    let mut header = vec![kind.to_owned()];
    if !all[0].0.is_group() {
        header.push("#acknowledged".to_owned());
    }
    header.extend(columns.iter().map(|figure| format!("#{}", figure.name)));
    html! {
        (table(&Vec::from_iter(header.iter().map(String::as_str)), &Vec::from_iter(worst.shown.iter().map(row))))
        (only_the_worst(&worst.note(&format!("{kind}s")), "figures.csv"))
    }
}

/// The name of a topic or a group. It is a button if the page has its charts.
fn name_cell(scope: &Scope, parts: &[Part]) -> Html {
    let [_, name] = scope.columns();
    let has_charts = parts.iter().any(|part| part.scope == *scope);
    html! { @if has_charts { button type="button" class="link" data-choose=(scope.to_string()) { (name) } } @else { (name) } }
}

/// The table of the worst partitions of a topic or of the cluster. Empty if it has none.
pub(super) fn partitions(view: View<'_>) -> Html {
    let all = view.scope().partitions_of(&view.series.harms, |harm| &harm.partition);
    if all.is_empty() {
        return Html::default();
    }
    let with_losses = all.iter().filter(|harm| harm.lost > Some(0)).count();
    let worst = view.worst_partitions(with_losses.clamp(MOST_PARTITIONS, MOST_WITH_LOSSES));
    let header = [
        "partition",
        "#lost",
        "#availability",
        "#outages",
        "#in all",
        "#longest",
        "#under-replicated",
        "#under minimum",
        "#offline",
    ];
    html! {
        (table(&header, &Vec::from_iter(worst.shown.iter().map(|harm| partition_row(harm)))))
        (only_the_worst(&worst.note("partitions"), "partitions.csv"))
    }
}

fn partition_row(harm: &PartitionHarm) -> Vec<String> {
    let dash = || "–".to_owned();
    let length = |seconds: f64| if seconds > 0.0 { duration(seconds) } else { dash() };
    let availability = (harm.sends.sends > 0).then(|| harm.sends.available as f64 / harm.sends.sends as f64);
    let mut row = vec![
        harm.partition.clone(),
        harm.lost.map_or_else(dash, thousands),
        availability.map_or_else(dash, percent),
        harm.outages_s.len().to_string(),
        length(harm.outages_in_all_s()),
        length(harm.outages_s.iter().copied().fold(0.0, f64::max)),
    ];
    row.extend(harm.unhealthy_s.map(length));
    row
}
