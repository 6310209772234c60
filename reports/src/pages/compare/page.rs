//! The page of a comparison.

use std::path::Path;

use maud::{Html, html};
use tribunal_contract::SortedSet;

use super::charts::Charts;
use super::metrics::METRICS;
use super::{Comparison, Figures};
use crate::pages::page::{Part, Section, charts, existing_charts, folded, page_of_charts, paragraphs, scoped, table};
use crate::text::cells;
use crate::{ReportError, Scope};

/// More figures do not fit side by side.
const FIGURES_OF_A_TABLE: usize = 6;
/// More different settings are folded, so that the conclusion is in view.
const SHOWN_SETTINGS: usize = 10;
/// Scripts may read the columns of a CSV file by position, so the violations keep this one.
const VIOLATIONS_COLUMN: usize = 8;
/// The charts over time.
const OVER_TIME: [&str; 2] = ["overlay", "availability"];

impl Comparison {
    pub(super) fn page(&self, drawn: &Charts) -> String {
        let scopes = self.scopes();
        let chosen = if Scope::are_several_of_a_kind(&scopes) { Part::chosen(&scopes) } else { Vec::new() };
        let of_parts = Vec::from_iter(chosen.iter().map(|(scope, _)| self.of_part(scope)));
        let drawn_parts = Vec::from_iter(of_parts.iter().map(Comparison::charts));
        let versions = Vec::from_iter([(self, drawn)].into_iter().chain(of_parts.iter().zip(&drawn_parts)));
        let by_scope = |piece: fn(&Comparison, &Charts) -> Html| {
            scoped(versions.iter().map(|(comparison, drawn)| (&comparison.scope, piece(comparison, drawn))))
        };
        let mut sections = [
            Section {
                id: "over-time",
                title: "Latency and availability over time",
                body: by_scope(|_, drawn| over_time(drawn)),
            },
            Section {
                id: "tail",
                title: "Tail of latency",
                body: by_scope(|_, drawn| existing_charts(&["tail"], &drawn.panels)),
            },
            Section { id: "figures", title: "Figures", body: by_scope(|comparison, _| comparison.figures()) },
            Section { id: "charts", title: "Charts of the figures", body: by_scope(Comparison::other_charts) },
            Section { id: "runs", title: "Runs", body: by_scope(|comparison, _| comparison.runs()) },
        ];
        if self.is_sweep() {
            sections[..3].rotate_right(1);
        }
        let head = self.head(&by_scope(Comparison::headline));
        let part = |((scope, of_its_kind), drawn): ((&Scope, usize), Charts)| Part {
            scope: scope.clone(),
            panels: drawn.panels,
            scene: drawn.scene,
            partition: None,
            of_its_kind,
        };
        let parts = Vec::from_iter(chosen.into_iter().zip(drawn_parts).map(part));
        page_of_charts(&self.title, &head, &sections, &drawn.panels, Some((&drawn.scene, &parts)))
    }

    /// The conclusions, with the line and the chart of a sweep's leading figure.
    fn headline(&self, drawn: &Charts) -> Html {
        html! {
            @if self.scope != Scope::Cluster { h2 { (self.scope.to_string()) } }
            (paragraphs("conclusion", self.line().as_slice()))
            (existing_charts(self.leading().map(|metric| metric.id).as_slice(), &drawn.panels))
            (paragraphs("conclusion", &self.conclusions()))
        }
    }

    /// The placeholders of the charts that have no place of their own.
    fn other_charts(&self, drawn: &Charts) -> Html {
        let leading = self.leading().map(|metric| metric.id);
        let has_own_place = |id: &str| OVER_TIME.contains(&id) || id == "tail" || Some(id) == leading;
        charts(&Vec::from_iter(drawn.panels.iter().map(|panel| panel.id.as_str()).filter(|id| !has_own_place(id))))
    }

    /// The `result`, and the settings that differ.
    fn head(&self, result: &Html) -> Html {
        html! {
            h1 {
                @if !self.is_conclusive() { span class="badge warn" id="verdict" { "INCONCLUSIVE" } }
                (self.title)
            }
            (paragraphs("conclusion", self.doubt().as_slice()))
            (paragraphs("note", &self.reasons()))
            (result)
            @if !self.about.is_empty() { p { (self.about) } }
            @if self.is_sweep() && self.groups.len() > 1 {
                (folded("Each value against the first", &paragraphs("note", &self.against_first())))
            }
            (self.settings_table())
            p class="hint" {
                "Figures are medians over " (self.seeds()) ". "
                "A difference is beyond chance if a t-test of the paired seeds says so at 1%, or if the 95% confidence intervals of the means do not overlap."
            }
        }
    }

    fn settings_table(&self) -> Html {
        let labels = self.groups.iter().filter(|group| !group.runs.is_empty()).map(|group| group.label.as_str());
        let rows = self.different_settings();
        let settings = table(&Vec::from_iter(["setting that differs"].into_iter().chain(labels)), &rows);
        match rows.len() {
            // The settings are read from the runs.
            0 if self.groups.iter().any(|group| group.runs.is_empty()) => Html::default(),
            0 => html! { p { "No setting differs." } },
            _ if self.is_sweep() => folded("The settings that differ", &settings),
            1..=SHOWN_SETTINGS => settings,
            many => folded(&format!("{many} settings differ"), &settings),
        }
    }

    fn figures(&self) -> Html {
        let mut tables = Vec::new();
        for rows in [true, false].map(|key| self.rows(key)) {
            let figures = rows[0].len() - 1;
            let each = figures.div_ceil(figures.div_ceil(FIGURES_OF_A_TABLE).max(1)).max(1);
            for from in (1..=figures).step_by(each) {
                let part = |row: &Vec<String>| [&row[..1], &row[from..row.len().min(from + each)]].concat();
                tables.push(numbers(&Vec::from_iter(rows.iter().map(part))));
            }
        }
        let defaults: SortedSet<&str> = self
            .groups
            .iter()
            .map(|group| if group.defaults.is_empty() { "not recorded" } else { &group.defaults })
            .collect();
        html! {
            @for table in tables { (table) }
            p class="hint" {
                "Medians over the runs, with the range in parentheses. A dash means that it was not observed."
            }
            p class="hint" { "Timeouts: " (Vec::from_iter(defaults).join(" · ")) "." }
        }
    }

    fn runs(&self) -> Html {
        let (metrics, has_doubts) = (&self.metrics(true), !self.is_conclusive());
        let header = [self.first_column(), "seed"]
            .into_iter()
            .chain(metrics.iter().map(|metric| metric.name))
            .chain(["violated"])
            .chain(has_doubts.then_some("inconclusive"));
        let rows = self.groups.iter().flat_map(|group| {
            group.runs.iter().map(move |run| {
                let figures =
                    metrics.iter().map(|metric| metric.value(run).map_or("–".into(), |value| metric.shown(value)));
                [group.label.clone(), run.seed.clone()]
                    .into_iter()
                    .chain(figures)
                    .chain([run.broken.join(", ")])
                    .chain(has_doubts.then(|| why(run)))
                    .collect()
            })
        });
        let table = numbers(&Vec::from_iter([header.map(str::to_owned).collect()].into_iter().chain(rows)));
        folded("The key figures of each run; compare.csv has all", &table)
    }

    /// Writes the figures of every run as CSV, with units in the header.
    pub(super) fn write_csv(&self, path: &Path) -> Result<(), ReportError> {
        write_rows(path, [self.csv_header()].into_iter().chain(self.csv_rows()))
    }

    /// Writes the same columns for each topic and consumer group, and two that say whose a row is.
    pub(super) fn write_csv_of_parts(&self, path: &Path) -> Result<(), ReportError> {
        let mut rows = vec![[self.csv_header(), vec!["of".to_owned(), "name".to_owned()]].concat()];
        for scope in self.scopes() {
            let whose = scope.columns().map(str::to_owned).to_vec();
            rows.extend(self.of_part(&scope).csv_rows().into_iter().map(|row| [row, whose.clone()].concat()));
        }
        write_rows(path, rows)
    }

    fn csv_header(&self) -> Vec<String> {
        let mut header = vec![self.first_column(), "seed"];
        header.extend(METRICS.iter().map(|metric| metric.column));
        header.insert(VIOLATIONS_COLUMN, "did_not_hold");
        header.push("inconclusive");
        header.into_iter().map(str::to_owned).collect()
    }

    /// A row for each run.
    fn csv_rows(&self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        for group in &self.groups {
            for run in &group.runs {
                let mut row = vec![group.label.clone(), run.seed.clone()];
                row.extend(
                    METRICS
                        .iter()
                        .map(|metric| metric.value(run).map_or_else(String::new, |value| format!("{value:.6}"))),
                );
                row.insert(VIOLATIONS_COLUMN, run.broken.join(" "));
                row.push(why(run));
                rows.push(row);
            }
        }
        rows
    }
}

/// Writes a CSV file.
fn write_rows(path: &Path, rows: impl IntoIterator<Item = Vec<String>>) -> Result<(), ReportError> {
    let mut out = csv::Writer::from_writer(Vec::new());
    for row in rows {
        out.write_record(cells(row)).map_err(|error| ReportError::csv(path, error))?;
    }
    let bytes = out.into_inner().map_err(csv::IntoInnerError::into_error);
    bytes.and_then(|bytes| crate::files::whole_file::write(path, bytes)).map_err(ReportError::io(path))
}

/// The placeholders of the charts over time.
fn over_time(drawn: &Charts) -> Html {
    let has_charts = drawn.panels.iter().any(|panel| OVER_TIME.contains(&panel.id.as_str()));
    html! {
        (existing_charts(&OVER_TIME, &drawn.panels))
        @if drawn.has_other_faults && has_charts {
            p class="hint" { "Faults whose times differ between the seeds are not drawn." }
        }
    }
}

/// Why a run is inconclusive. Empty if it is not.
fn why(run: &Figures) -> String {
    run.doubt.as_ref().map(|doubt| doubt.why.clone()).unwrap_or_default()
}

/// A table whose first row is its header, with figures between the labels and the violated properties.
fn numbers(rows: &[Vec<String>]) -> Html {
    let header = rows[0].iter().enumerate().map(|(nth, name)| {
        if nth == 0 || ["violated", "inconclusive"].contains(&name.as_str()) {
            name.clone()
        } else {
            format!("#{name}")
        }
    });
    table(&Vec::from_iter(Vec::from_iter(header).iter().map(String::as_str)), &rows[1..])
}
