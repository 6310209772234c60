//! The page of one run.

use maud::{Html, html};
use tribunal_contract::{SortedSet, StableSort};

use super::html::{command, folded, milliseconds, table};
use super::spacetime::SpaceTime;
use super::timeline::Timeline;
use super::{Cursor, PageData, Section, answer, charts, cycle, document, existing_charts};
use crate::figures::data::Data;
use crate::figures::operations::Outcome;
use crate::figures::series::{Distribution, QUANTILE_NAMES, Series};
use crate::files::steps::Steps;
use crate::pages::charts::{Overlay, Panel, SHARE_CHARTS, Scene};
use crate::words::{count, kind_of_note, shown_note, thousands};
use crate::{Answer, OutputLine, PropertyRecord, Reading, ViolationRecord};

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
    pub(crate) cursor: Option<Cursor>,
    pub(crate) panels: &'r [Panel],
    pub(crate) scene: &'r Scene,
}

impl RunPage<'_> {
    /// The text of the page.
    pub(crate) fn render(self) -> String {
        let RunPage { reading: Reading { data, series, excerpts }, mut answer, output, steps, cursor, panels, scene } =
            self;
        answer.findings = answer::findings(data, &answer);
        // A counterexample has an order of steps, but its times mean nothing.
        let is_timed = steps.steps.is_empty();
        let panels = if is_timed { panels } else { &[] };
        answer.findings.iter_mut().filter(|_| !is_timed).for_each(|finding| finding.steps.clear());
        answer.figures =
            answer.figures.or(answer.figures_so_far.take()).or_else(|| answer::figures_of(series).filter(|_| is_timed));
        let main = answer::main_chart(data, &answer, panels);
        // The main chart moves to the top from its section.
        let others =
            Vec::from_iter(panels.iter().filter(|panel| main.as_ref().is_none_or(|main| main.id != panel.id)).cloned());
        let panels =
            &Vec::from_iter(others.into_iter().chain(main.map(|panel| Panel { id: "main".to_owned(), ..panel })));
        let spacetime = excerpts.as_ref().map(|excerpts| SpaceTime::of(data, series, excerpts)).unwrap_or_default();
        let mut sections = vec![
            Section { id: "latency", title: "Latency", body: latency(series) },
            Section { id: "availability", title: "Availability", body: super::availability::section(data, series) },
            Section { id: "partitions", title: "Partitions", body: partitions(panels) },
            Section { id: "operations", title: "Operations", body: operations(series) },
            Section {
                id: "spacetime",
                title: "Space-time",
                body: if excerpts.is_none() { Html::default() } else { space_time(data) },
            },
            Section { id: "faults", title: "Faults", body: faults(data, series) },
            Section { id: "reached", title: "Reached", body: reached(data) },
            Section {
                id: "disks",
                title: "Disks and links",
                body: existing_charts(&["syncs", "sync-queue", "links"], panels),
            },
            Section { id: "plan", title: "Plan", body: plan(data) },
        ];
        if !is_timed {
            sections.retain(|section| ["reached", "plan"].contains(&section.id));
            sections.splice(0..0, super::steps::sections(steps));
        }
        if !answer.nodes.is_empty() {
            sections.insert(2, Section { id: "topology", title: "Topology", body: topology(&answer.nodes) });
        }
        if !data.conditions.objectives.is_empty() {
            sections.insert(0, Section { id: "objectives", title: "Objectives", body: objectives(data) });
        }
        if !output.is_empty() {
            sections.insert(
                0,
                Section { id: "output", title: "Output", body: super::output::section(data, &answer, output) },
            );
        }
        let json = PageData {
            from: 0.0,
            to: data.run.end_s.max(0.05),
            panels,
            scene,
            overlay: &Overlay::default(),
            timeline: Timeline::of(data),
            spacetime,
            cluster: cursor.filter(|_| is_timed),
        };
        let title = format!("{} {}: {}", data.verdict.scenario, origin(data), data.verdict.verdict);
        document(&title, &head(data, &answer, steps, json.cluster.is_some()), &sections, &json)
    }
}

/// What has decided the course of the run.
fn origin(data: &Data) -> String {
    if data.is_simulated() { format!("seed {}", data.verdict.seed) } else { "in real time".to_owned() }
}

/// The verdict, its reason, and the command that repeats the run.
fn head(data: &Data, answer: &Answer, steps: &Steps, has_cursor: bool) -> Html {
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
        @if let Some(first) = answer.findings.first() { p id="harm" { (first.harm) } }
        @if let Some(figures) = &answer.figures { (answer::figures(figures)) }
        (super::steps::faults(steps))
        @if has_cursor {
            div id="lanes-place" {}
            div id="story" { div id="cursor" {} div { (stories(data, answer)) } }
        } @else {
            (stories(data, answer))
        }
        (charts(if answer.reruns.is_empty() { &["main"] } else { &["reruns", "main"] }))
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
    let mut facts = vec![origin(data), length, operations, faults, format!("trace {}", verdict.trace_hash)];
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
        html! { @for note in notes { p class="note" { strong { "Note" } ": " (shown_note(note)) "." } } }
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
    let row = |one: &crate::ObjectiveRecord| {
        let shown = |value: f64| format!("{value} {}", one.unit);
        vec![one.name.clone(), one.measured.map_or("–".to_owned(), shown), shown(one.allowed), one.result().to_owned()]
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

fn latency(series: &Series) -> Html {
    let row = |name: String, distribution: &Distribution| {
        let mut row = vec![name, thousands(distribution.count), milliseconds(distribution.mean_ms)];
        row.extend(distribution.quantiles_ms.map(milliseconds));
        row
    };
    let latency = &series.latency;
    let mut rows = vec![row("send".into(), &latency.send), row("delivery".into(), &latency.delivery)];
    if latency.by_client.len() > 1 {
        rows.extend(latency.by_client.iter().map(|(client, of)| row(format!("send, {client}"), of)));
    }
    rows.retain(|row| row[1] != "0");
    if rows.is_empty() && latency.raw.is_empty() {
        return Html::default();
    }
    let names: Vec<String> = QUANTILE_NAMES.iter().map(|name| format!("#{name}")).collect();
    let mut header = vec!["operation", "#count", "#mean"];
    header.extend(names.iter().map(String::as_str));
    html! {
        p class="hint" {
            "A send is measured from when it was due to its outcome, a delivery from then to when a group or consumer "
            "first had the record. Drag to zoom, double-click for all; with a chart focused, + − ← → 0."
        }
        (table(&header, &rows))
        (charts(&["latency", "quantiles", "distribution"]))
    }
}

fn partitions(panels: &[Panel]) -> Html {
    let of_partitions = ["leaders", "isr", "offsets-", "owners", "group-lag", "lag", "internal-", SHARE_CHARTS[0]];
    if !panels.iter().any(|panel| of_partitions.iter().any(|id| panel.id.starts_with(id))) {
        return Html::default();
    }
    let has = |id: &str| panels.iter().any(|panel| panel.id == id);
    let internal = html! { (charts(&["internal-leaders", "internal-isr"])) div data-internal-offsets {} };
    html! {
        (charts(&["leaders", "isr"]))
        div data-offsets {}
        (charts(&["owners", "group-lag", "lag"]))
        @if has(SHARE_CHARTS[0]) { (charts(&SHARE_CHARTS)) }
        @if has("internal-leaders") { (folded("Internal topics", &internal)) }
    }
}

fn operations(series: &Series) -> Html {
    let rows = series.rate.totals.iter().map(|((kind, outcome), count)| {
        let meaning = match outcome {
            Outcome::Ok => "done",
            Outcome::Info => "outcome unknown",
            Outcome::Fail => "definitely not done",
        };
        vec![kind.clone(), format!("{}: {meaning}", outcome.name()), thousands(*count)]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    if rows.is_empty() {
        return Html::default();
    }
    let errors = series.rate.errors.iter().map(|(error, count)| vec![error.clone(), thousands(*count)]);
    let errors: Vec<Vec<String>> = errors.collect();
    html! {
        (table(&["operation", "outcome", "#records"], &rows))
        @if !errors.is_empty() { (table(&["error", "#operations"], &errors)) }
        div id="operations-place" {}
    }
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
            fault.kind.clone(),
            fault.whom(),
            lasted,
            did.join(" · "),
            fault.text.trim_end().replace('\n', " · "),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    let all = table(&["#at", "fault", "to", "#lasted", "meanwhile, with internal topics", "as written"], &rows);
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
