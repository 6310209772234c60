//! The page of one run.

use maud::{Html, html};
use tribunal_contract::{SortedSet, StableSort};

use super::answer::MainChart;
use super::html::{command, folded, milliseconds, table, with_code};
use super::spacetime::SpaceTime;
use super::timeline::Timeline;
use super::{Cursor, PageData, Part, Section, answer, charts, cycle, document, existing_charts, scoped, topics};
use crate::figures::data::Data;
use crate::figures::operations::{Kind, Outcome};
use crate::figures::series::{Series, Sums};
use crate::files::steps::Steps;
use crate::pages::charts::{Panel, SHARE_CHARTS, Scene, View, offsets};
use crate::words::{count, kind_of_note, shown_note, thousands};
use crate::{Answer, OutputLine, PropertyRecord, Reading, ReportError, ViolationRecord};

/// Further notes, and longer tables of faults, are folded.
const MOST_NOTES: usize = 3;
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

/// The placeholder of the chart of the chosen partition's offsets, at the top of the page or else in its section.
fn offsets_place(is_main: bool) -> Html {
    html! { div data-offsets=(if is_main { "main" } else { "" }) {} }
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

/// The verdict, its reason, and the command that repeats the run.
fn head(views: &[View<'_>], answer: &Answer, steps: &Steps, has_cursor: bool, offsets_are_main: bool) -> Html {
    let data = views[0].data;
    let key_figures = |view: &View<'_>| {
        let own = answer.figures.as_ref().and_then(|figures| figures.of(view.scope()));
        own.map(|own| answer::figures(&own, view.scope())).unwrap_or_default()
    };
    let verdict = &data.verdict;
    let (word, class) = match verdict.verdict.as_str() {
        "held" => ("PASS", "badge"),
        "inconclusive" => ("INCONCLUSIVE", "badge warn"),
        _ => ("FAIL", "badge bad"),
    };
    let summaries = answer.errors_line().into_iter().chain(crate::ExcuseRecord::line(&answer.excused));
    html! {
        h1 { span class=(class) id="verdict" { (word) } (verdict.scenario) }
        @match verdict.verdict.as_str() {
            "inconclusive" => p { "Inconclusive: " (verdict.limit.as_deref().unwrap_or("unknown")) },
            "held" | "violated" => {},
            other => p { (other) ": the other trace is " (verdict.other_hash.as_deref().unwrap_or("unknown")) "." },
        }
        @if let Some(first) = answer.findings.first() { p id="harm" { (with_code(&first.harm)) } }
        (scoped(views.iter().map(|view| (view.scope(), key_figures(view)))))
        @if let ("held", Some(sentence)) = (verdict.verdict.as_str(), answer.unjudged_availability()) {
            p class="hint" { (sentence) }
        }
        (super::steps::faults(steps))
        @if has_cursor {
            div id="lanes-place" {}
            div id="story" { div id="cursor" {} div { (stories(data, answer)) } }
        } @else {
            (stories(data, answer))
        }
        (scoped(views.iter().map(|view| (view.scope(), charts(&["reruns", "main"])))))
        @if offsets_are_main { (offsets_place(true)) }
        (notes(summaries.chain(answer.cautions.iter().chain(&verdict.notes).cloned())))
        p class="facts" { (facts(data, steps).join(" · ")) }
        @if !data.run.about.is_empty() { p id="about" { (data.run.about) } }
        (command("replay", &verdict.replay))
        (wanted(data))
        (tolerated("As the scenario expects", &verdict.expected))
        (tolerated("Allowed", &verdict.allowed))
        (properties(&data.properties))
        @if steps.steps.is_empty() { (timeouts(data)) }
        (readers(data))
    }
}

/// The origin and the size of a run, and its planted bugs.
fn facts(data: &Data, steps: &Steps) -> Vec<String> {
    let verdict = &data.verdict;
    let faults = count(verdict.faults, "fault");
    if !steps.steps.is_empty() {
        let steps = count(steps.steps.len() as u64, "step");
        let mut facts = vec!["a counterexample of the model checker".to_owned(), steps, faults];
        facts.extend(verdict.bugs.iter().map(|bug| format!("planted: {bug}")));
        return facts;
    }
    let length = format!("{:.1} s{}", verdict.simulated_s, if data.is_simulated() { " simulated" } else { "" });
    let operations = count(verdict.operations, "operation");
    let mut facts = vec![data.origin(), length, operations, faults, format!("trace {}", verdict.trace_hash)];
    if !verdict.bugs.is_empty() {
        facts.push(format!("planted: {}", verdict.bugs.join(", ")));
    }
    facts
}

/// The steps of each finding, and of the longest outage.
fn stories(data: &Data, answer: &Answer) -> Html {
    html! {
        @for (nth, finding) in answer.findings.iter().enumerate() {
            div class="violation" {
                // The first harm stands below the title.
                @if nth > 0 { p { strong { (finding.harm) } } }
                @for violation in &data.verdict.violations {
                    @if finding.properties.contains(&violation.property) { (cycle::drawing(&violation.cycle)) }
                }
                (answer::steps(finding, true))
            }
        }
        @if let Some(outage) = &answer.outage {
            div id="outage" { p { strong { (outage.harm) } } (answer::steps(outage, true)) }
        }
    }
}

/// The first note of each kind, and the rest folded.
fn notes(all: impl Iterator<Item = String>) -> Html {
    let (mut texts, mut kinds, mut shown, mut rest) = (SortedSet::new(), SortedSet::new(), Vec::new(), Vec::new());
    for note in all.filter(|note| texts.insert(note.clone())) {
        let list = if kinds.insert(kind_of_note(&note)) && shown.len() < MOST_NOTES { &mut shown } else { &mut rest };
        list.push(note);
    }
    let paragraphs = |notes: &[String]| {
        html! { @for note in notes { p class="note" { strong { "Note" } ": " (with_code(&shown_note(note))) "." } } }
    };
    html! {
        (paragraphs(&shown))
        @if !rest.is_empty() { (folded(&count(rest.len() as u64, "more note"), &paragraphs(&rest))) }
    }
}

/// The observations that the scenario must reach over its seeds.
fn wanted(data: &Data) -> Html {
    let is_reached = |name: &String| data.run.reached.contains_key(name) || data.verdict.reached.contains(name);
    let all = &data.run.sometimes;
    if all.is_empty() {
        return Html::default();
    }
    let (reached, wanted) = (all.iter().filter(|name| is_reached(name)).count(), all.len());
    let summary =
        format!("Expected observations: this run reached {reached} of the {wanted} that the seeds must reach together");
    folded(&summary, &html! { ul class="chips" { @for name in all { (chip(name, is_reached(name))) } } })
}

/// An observation in a list of chips.
pub(super) fn chip(name: &str, is_reached: bool) -> Html {
    let (class, sign) = if is_reached { ("reached", "✓") } else { ("missed", "✗") };
    html! { li class=(class) { (sign) " " (name) } }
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

fn readers(data: &Data) -> Html {
    let mut rows = Vec::new();
    for one in &data.conditions.readers {
        rows.push(vec![one.reader.clone(), "once".to_owned(), thousands(one.once), String::new()]);
        for (what, causes) in [("again", &one.repeated), ("never", &one.missed)] {
            rows.extend(
                causes
                    .iter()
                    .map(|(cause, count)| vec![one.reader.clone(), what.to_owned(), thousands(*count), cause.clone()]),
            );
        }
    }
    if rows.is_empty() {
        return Html::default();
    }
    html! {
        details id="readers" {
            summary { "Readers: every acknowledged record" }
            (table(&["reader", "polled", "#records", "cause"], &rows))
        }
    }
}

fn timeouts(data: &Data) -> Html {
    let crate::Conditions { defaults, timeouts, .. } = &data.conditions;
    let rows: Vec<_> =
        timeouts.iter().map(|(whose, name, millis)| vec![whose.clone(), name.clone(), thousands(*millis)]).collect();
    if rows.is_empty() {
        return html! { p class="hint" id="timeouts" { "Timeouts: not recorded, except in the plan below." } };
    }
    html! { details id="timeouts" { summary { "Timeouts: " (defaults) } (table(&["of", "setting", "#value"], &rows)) } }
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

pub(super) fn properties(all: &[PropertyRecord]) -> Html {
    if all.is_empty() {
        return Html::default();
    }
    let row = |one: &PropertyRecord| vec![one.property.clone(), one.outcome.text().to_owned(), one.detail.clone()];
    html! {
        details id="properties" {
            summary { "Properties: " (PropertyRecord::summary(all)) }
            (table(&["property", "outcome", "checked on, or why"], &Vec::from_iter(all.iter().map(row))))
        }
    }
}

/// Violations that do not fail the run. They are folded unless one has a cycle to show.
fn tolerated(title: &str, violations: &[ViolationRecord]) -> Html {
    if violations.is_empty() {
        return Html::default();
    }
    let has_cycle = violations.iter().any(|violation| !violation.cycle.is_empty());
    html! {
        details open[has_cycle] {
            summary { (title) ": " (violations.len()) }
            @for violation in violations {
                @let finding = answer::finding_of(violation);
                div class="violation quiet" {
                    p { (finding.harm) }
                    (cycle::drawing(&violation.cycle))
                    (answer::steps(&finding, true))
                }
            }
        }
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
    let has_owners = owners.iter().any(|owned| view.scope().has_reading(Some(&owned.group), &owned.partition));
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
