//! The page of one run.

use maud::{Html, html};
use tribunal_contract::StableSort;

use super::answer::MainChart;
use super::head::{head, offsets_place};
use super::html::{folded, milliseconds, table};
use super::spacetime::SpaceTime;
use super::timeline::Timeline;
use super::{Cursor, PageData, Part, Section, answer, charts, document, existing_charts, scoped, topics};
use crate::figures::data::Data;
use crate::figures::operations::{Kind, Outcome};
use crate::figures::series::{Series, Sums};
use crate::files::steps::Steps;
use crate::pages::charts::{Panel, SHARE_CHARTS, Scene, View, offsets};
use crate::words::{count, thousands};
use crate::{Answer, OutputLine, Reading, ReportError};

/// Longer tables of faults are folded.
const MOST_FAULTS: usize = 12;

/// What the page of a run shows.
pub(crate) struct RunPage<'r> {
    pub(crate) reading: &'r Reading,
    pub(crate) answer: Answer,
    /// The output of the run's programs.
    pub(crate) output: &'r [OutputLine],
    /// Empty unless the run is a counterexample.
    pub(crate) steps: &'r Steps,
    /// The charts of the cluster.
    pub(crate) panels: Vec<Panel>,
    pub(crate) scene: &'r Scene,
}

impl RunPage<'_> {
    /// The text of the page.
    pub(crate) fn render(mut self) -> Result<String, ReportError> {
        let Reading { data, series, excerpts } = self.reading;
        let cursor = Cursor::read(self.reading, &self.answer)?.filter(|_| self.is_timed());
        self.complete_answer();
        let offsets_are_main = self.choose_panels(cursor.is_some());
        let chosen =
            if series.has_distinct_parts() && self.is_timed() { Part::chosen(&series.parts) } else { Vec::new() };
        let sums = Vec::from_iter(chosen.iter().map(|(scope, _)| series.sums_of(data, scope)));
        let views = Vec::from_iter([&series.whole].into_iter().chain(&sums).map(|sums| View { data, series, sums }));
        let parts =
            Vec::from_iter(views[1..].iter().zip(chosen).map(|(view, (_, of_its_kind))| part(*view, of_its_kind)));
        let partitions = cursor.iter().flat_map(Cursor::partitions);
        let json = PageData {
            from: 0.0,
            to: data.run.end_s.max(0.05),
            panels: &self.panels,
            scene: self.scene,
            timeline: Timeline::of(data),
            spacetime: excerpts.as_ref().map(|excerpts| SpaceTime::of(data, series, excerpts)).unwrap_or_default(),
            parts: &parts,
            offsets: &Vec::from_iter(partitions.map(|partition| (partition.to_owned(), offsets(data, partition)))),
            cluster: cursor,
        };
        let title = format!("{} {}: {}", data.verdict.scenario, data.origin(), data.verdict.verdict);
        let head = head(&views, &self.answer, self.steps, json.cluster.is_some(), offsets_are_main);
        Ok(document(&title, &head, &self.sections(&views, &parts, offsets_are_main), &json))
    }

    /// Whether the times of the run mean anything. A counterexample has only an order of steps.
    fn is_timed(&self) -> bool {
        self.steps.steps.is_empty()
    }

    /// Gives the answer the findings and figures that its folder lacks.
    fn complete_answer(&mut self) {
        let Reading { data, series, .. } = self.reading;
        self.answer.findings = answer::findings(data, &self.answer);
        self.answer.figures = series.key_figures.clone();
        if self.is_timed() {
            self.answer.figures = self.answer.figures.take().or_else(|| answer::figures_of(series));
        } else {
            self.answer.findings.iter_mut().for_each(|finding| finding.steps.clear());
        }
    }

    /// Moves the chart that matters most to the top of the page. A counterexample has no charts. Returns whether that chart is
    /// the one of offsets, which is no panel, because it follows the partition of the cursor.
    fn choose_panels(&mut self, has_cursor: bool) -> bool {
        if !self.is_timed() {
            self.panels.clear();
            return false;
        }
        match answer::main_chart(&self.reading.data, &self.answer) {
            MainChart::Offsets => return has_cursor,
            MainChart::Panel(id) => {
                let place = self.panels.iter().position(|panel| panel.id == id).unwrap_or(0);
                if let Some(main) = self.panels.get_mut(place) {
                    "main".clone_into(&mut main.id);
                }
            }
            MainChart::None => {}
        }
        false
    }

    /// The sections. `views` are those of the cluster and of the `parts`.
    fn sections(&self, views: &[View<'_>], parts: &[Part], offsets_are_main: bool) -> Vec<Section> {
        let Reading { data, series, excerpts } = self.reading;
        let mut sections = Vec::new();
        let mut add = |id, title, body| sections.push(Section { id, title, body });
        let by_scope = |piece: fn(View<'_>) -> Html| scoped(views.iter().map(|view| (view.scope(), piece(*view))));
        if !self.output.is_empty() {
            add("output", "Output", super::output::section(data, &self.answer, self.output));
        }
        add("objectives", "Objectives", objectives(data));
        if self.is_timed() {
            add("topics", "Topics", html! { (topics::parts(series, parts)) (by_scope(topics::partitions)) });
            add("latency", "Latency", by_scope(super::latency::section));
            add("availability", "Availability", by_scope(super::availability::section));
            add("topology", "Topology", topology(&self.answer.nodes));
            let of_partitions = html! { (by_scope(replica_charts)) @if !offsets_are_main { (offsets_place(false)) } };
            add("partitions", "Partitions", partitions(&of_partitions, &self.panels));
            add(
                "consumers",
                "Consumers",
                html! { (by_scope(consumer_charts)) (existing_charts(&SHARE_CHARTS, &self.panels)) },
            );
            add("operations", "Operations", operations(&by_scope(operation_tables)));
            add("spacetime", "Space-time", if excerpts.is_some() { space_time(data) } else { Html::default() });
            add("faults", "Faults", faults(data, series));
        } else {
            super::steps::sections(self.steps).into_iter().for_each(|Section { id, title, body }| add(id, title, body));
        }
        add("reached", "Reached", reached(data));
        add("disks", "Disks, links", existing_charts(&["syncs", "sync-queue", "links"], &self.panels));
        add("plan", "Plan", plan(data));
        sections
    }
}

/// The charts of a topic or a group. `of_its_kind` is the number of the run's topics, or else of its groups.
fn part(view: View<'_>, of_its_kind: usize) -> Part {
    let mut panels = view.panels();
    let main_id = if view.scope().is_group() { "lag" } else { "latency" };
    if let Some(main) = panels.iter_mut().find(|panel| panel.id == main_id) {
        "main".clone_into(&mut main.id);
    }
    let partition = view.worst_partitions(1).shown.first().map(|harm| harm.partition.clone());
    Part { scope: view.scope().clone(), panels, scene: Scene::of_run(view.data, view.scope()), partition, of_its_kind }
}

fn topology(nodes: &[crate::NodePlacement]) -> Html {
    const LISTED: usize = 12;
    if nodes.is_empty() {
        return Html::default();
    }
    let mut rows = Vec::from_iter(nodes.iter().map(|node| {
        let topics = node.replicas.iter().map(|(topic, partitions)| match partitions.len() {
            ..=LISTED => format!("{topic}: {}", Vec::from_iter(partitions.iter().map(i32::to_string)).join(", ")),
            many => format!("{topic}: {}", count(many as u64, "partition")),
        });
        let (rack, votes) = (node.rack.as_deref().unwrap_or("none"), if node.votes { "yes" } else { "no" });
        vec![rack.to_owned(), node.name.clone(), votes.to_owned(), Vec::from_iter(topics).join(" · ")]
    }));
    rows.stable_sort_by(|a, b| a[0].cmp(&b[0]));
    table(&["rack", "node", "voter", "replicas at the end"], &rows)
}

fn objectives(data: &Data) -> Html {
    let all = &data.conditions.objectives;
    if all.is_empty() {
        return Html::default();
    }
    let row = |one: &crate::ObjectiveRecord| {
        let measured = one.shown_value().unwrap_or_else(|| "–".to_owned());
        vec![one.name.clone(), measured, one.with_unit(one.allowed), one.result().to_owned()]
    };
    let rows: Vec<_> = all.iter().map(row).collect();
    html! {
        (table(&["objective", "#measured", "#allowed", "result"], &rows))
        @for one in all { (charts(&[&one.chart()])) }
    }
}

/// The placeholders of the charts of leaders and ISRs. Empty without partitions.
fn replica_charts(view: View<'_>) -> Html {
    let has_partitions = !view.series.health.of_scope(view.scope()).is_empty();
    charts(if has_partitions { &["replication", "broker-leaders", "isr", "leaders"] } else { &[] })
}

/// The section with the charts of the user's partitions, and folded those of the internal topics.
fn partitions(own_charts: &Html, panels: &[Panel]) -> Html {
    let has = |id: &str| panels.iter().any(|panel| panel.id == id);
    html! {
        @if has("isr") { (own_charts) }
        @if has("internal-isr") { (folded("Internal topics", &charts(&["internal-leaders", "internal-isr"]))) }
    }
}

/// The placeholders of the charts of lag and owners. Empty without readers.
fn consumer_charts(view: View<'_>) -> Html {
    let owners = &view.series.groups.owners;
    let has_owners = owners.iter().any(|owned| view.scope().includes_reader(Some(&owned.group), &owned.partition));
    charts(if has_owners || !view.sums.lags.is_empty() { &["lag", "group-lag", "owners"] } else { &[] })
}

/// The counts of records and errors, and the placeholder of the chart of rates. Empty without operations.
fn operation_tables(View { sums: Sums { rate, latency, .. }, .. }: View<'_>) -> Html {
    if rate.totals.is_empty() {
        return Html::default();
    }
    let mut rows = Vec::new();
    // Polls also return the prober's records, so the deliveries stand for them.
    for ((kind, outcome), count) in rate.totals.iter().filter(|((kind, _), _)| *kind != Kind::Poll) {
        let meaning = match outcome {
            Outcome::Ok => "done",
            Outcome::Info => "outcome unknown",
            Outcome::Fail => "definitely not done",
        };
        rows.push(vec![kind.name().to_owned(), format!("{}: {meaning}", outcome.name()), thousands(*count)]);
    }
    if latency.delivery.whole.count > 0 {
        let meaning = "ok: first poll of an acknowledged record by a reader";
        rows.push(vec!["poll".to_owned(), meaning.to_owned(), thousands(latency.delivery.whole.count)]);
    }
    let errors = Vec::from_iter(rate.errors.iter().map(|(error, count)| vec![error.clone(), thousands(*count)]));
    html! {
        (table(&["operation", "outcome", "#records"], &rows))
        @if !errors.is_empty() { (table(&["error", "#operations"], &errors)) }
        (charts(&["rate"]))
    }
}

/// The section with those `operation_tables` and the timeline.
fn operations(operation_tables: &Html) -> Html {
    html! { @if !operation_tables.clone().into_string().is_empty() { (operation_tables) div id="operations-place" {} } }
}

fn space_time(data: &Data) -> Html {
    html! {
        p class="hint" {
            @if data.verdict.violations.is_empty() {
                "Messages around each fault."
            } @else {
                "It opens on what led to the violation; " em { "more" } " widens it. Numbered steps are the causal chain."
            }
            " An arrow is a message, coloured by its API; a cross is one that never arrived; a small tick below a lane "
            "is a sync; a gap is a crash; a lane's colour is the leader epoch it knows, thick where it leads."
        }
        div id="spacetime-place" {}
    }
}

fn faults(data: &Data, series: &Series) -> Html {
    if data.faults.is_empty() {
        return Html::default();
    }
    let rows = data.faults.iter().zip(&series.recovery.effects).map(|(fault, effect)| {
        let lasted = fault.ended_s.map_or("a moment".to_owned(), |ended| format!("{:.3} s", ended - fault.began_s));
        let mut did = Vec::new();
        if !fault.happened() {
            did.push("left out by the fault atlas: the replication could not survive it".to_owned());
        }
        let mut say = |count: usize, one: &str, many: &str| {
            if count > 0 {
                did.push(format!("{count} {}", if count == 1 { one } else { many }));
            }
        };
        say(effect.elections, "partition changed its leader", "partitions changed their leaders");
        say(effect.isr_shrinks, "ISR shrank", "ISRs shrank");
        say(effect.failed, "send failed", "sends failed");
        say(effect.unknown, "send unknown", "sends unknown");
        if effect.unavailable_s > 0.0 {
            did.push(format!("outages of {:.2} s, added over partitions", effect.unavailable_s));
        }
        if effect.slowest_ms > 0.0 {
            did.push(format!("slowest send {}", milliseconds(effect.slowest_ms)));
        }
        vec![
            format!("{:.3} s", fault.began_s),
            fault.written_title(),
            fault.whom(),
            lasted,
            did.join(" · "),
            fault.text.trim_end().replace('\n', " · "),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    let all =
        table(&["#at", "fault", "to", "#lasted", "meanwhile, in all topics and internal ones", "as written"], &rows);
    if rows.len() > MOST_FAULTS { folded(&count(rows.len() as u64, "fault"), &all) } else { all }
}

fn reached(data: &Data) -> Html {
    let mut all: Vec<(&String, &u64)> = data.run.reached.iter().collect();
    all.stable_sort_by(|a, b| b.1.cmp(a.1).then(a.0.cmp(b.0)));
    let rows: Vec<Vec<String>> = all.into_iter().map(|(name, count)| vec![name.clone(), thousands(*count)]).collect();
    if rows.is_empty() {
        return Html::default();
    }
    folded(&format!("{} of observations", count(rows.len() as u64, "kind")), &table(&["observation", "#times"], &rows))
}

fn plan(data: &Data) -> Html {
    let rows: Vec<Vec<String>> = data
        .run
        .topics
        .iter()
        .map(|t| {
            let numbers = [t.partitions, t.replication, t.min_insync].map(|n| n.to_string());
            [vec![t.name.clone()], numbers.to_vec()].concat()
        })
        .collect();
    let nodes = count(data.brokers().count() as u64, "node");
    let clients =
        data.run.nodes.iter().filter(|node| matches!(node.role, crate::Role::Producer | crate::Role::Consumer));
    let clients = count(clients.count() as u64, "client");
    html! {
        (table(&["topic", "#partitions", "#replication", "#min.insync.replicas"], &rows))
        p class="hint" {
            (nodes) ", " (clients) ". Made by tribunal " (data.verdict.tribunal) " from " (data.verdict.path) "."
        }
        (folded("The plan: every setting and fault", &html! { pre { (data.plan) } }))
    }
}
