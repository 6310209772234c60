//! The page of one run.

use std::fmt::Write as _;

use tribunal_contract::{SortedSet, StableSort};

use super::html::{escaped, milliseconds, table, thousands};
use super::spacetime::SpaceTime;
use super::timeline::Timeline;
use super::{Cursor, PageData, Section, answer, charts, cycle, document, existing_charts};
use crate::charts::{Overlay, Panel, Scene};
use crate::data::Data;
use crate::operations::{Outcome, is_internal};
use crate::series::{Distribution, QUANTILE_NAMES, Series};
use crate::steps::Steps;
use crate::words::{count, kind_of_note, shown_note};
use crate::{Answer, OutputLine, PropertyRecord, ViolationRecord};

/// Further notes, and longer tables of faults, are folded.
const MOST_NOTES: usize = 3;
const MOST_FAULTS: usize = 12;

/// The page of a run.
///
/// # Errors
/// If this version cannot read the trace.
pub fn run_page(
    data: &Data,
    series: &Series,
    panels: &[Panel],
    scene: &Scene,
    trace: &[u8],
) -> Result<String, tribunal_sim::trace::TraceError> {
    answered_page(Answer::default(), (&[], &Steps::default(), None), data, series, panels, scene, trace)
}

/// The same, with the run's key figures, its findings, its programs' output, the steps of a counterexample and the cursor.
pub(crate) fn answered_page(
    mut answer: Answer,
    (output, steps, cursor): (&[OutputLine], &Steps, Option<Cursor>),
    data: &Data,
    series: &Series,
    panels: &[Panel],
    scene: &Scene,
    trace: &[u8],
) -> Result<String, tribunal_sim::trace::TraceError> {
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
    let panels = &Vec::from_iter(others.into_iter().chain(main.map(|panel| Panel { id: "main".to_owned(), ..panel })));
    let spacetime = if trace.is_empty() { SpaceTime::default() } else { SpaceTime::of(data, series, trace)? };
    let mut sections = vec![
        Section { id: "latency", title: "Latency", body: latency(series) },
        Section { id: "availability", title: "Availability", body: availability(data, series) },
        Section { id: "partitions", title: "Partitions", body: partitions(panels) },
        Section { id: "operations", title: "Operations", body: operations(series) },
        Section {
            id: "spacetime",
            title: "Space-time",
            body: if trace.is_empty() { String::new() } else { space_time(data) },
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
        sections
            .insert(0, Section { id: "output", title: "Output", body: super::output::section(data, &answer, output) });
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
    Ok(document(&title, &head(data, &answer, steps, json.cluster.is_some()), &sections, &json))
}

/// What has decided the course of the run.
fn origin(data: &Data) -> String {
    if data.is_simulated() { format!("seed {}", data.verdict.seed) } else { "in real time".to_owned() }
}

/// The verdict, its reason, and the command that repeats the run.
fn head(data: &Data, answer: &Answer, steps: &Steps, has_cursor: bool) -> String {
    let verdict = &data.verdict;
    let (word, class) = match verdict.verdict.as_str() {
        "held" => ("PASS", ""),
        "inconclusive" => ("INCONCLUSIVE", " warn"),
        _ => ("FAIL", " bad"),
    };
    let mut out =
        format!("<h1><span class=\"badge{class}\" id=\"verdict\">{word}</span>{}</h1>", escaped(&verdict.scenario));
    let mut facts = format!(
        "<p class=\"facts\">{} · {:.1} s{} · {} · {} · trace {}{}</p>",
        escaped(&origin(data)),
        verdict.simulated_s,
        if data.is_simulated() { " simulated" } else { "" },
        count(verdict.operations, "operation"),
        count(verdict.faults, "fault"),
        escaped(&verdict.trace_hash),
        if verdict.bugs.is_empty() {
            String::new()
        } else {
            format!(" · planted: {}", escaped(&verdict.bugs.join(", ")))
        },
    );
    if !steps.steps.is_empty() {
        let planted = String::from_iter(verdict.bugs.iter().map(|bug| format!(" · planted: {}", escaped(bug))));
        let (steps, faults) = (count(steps.steps.len() as u64, "step"), count(verdict.faults, "fault"));
        facts = format!("<p class=\"facts\">a counterexample of the model checker · {steps} · {faults}{planted}</p>");
    }
    if !data.run.about.is_empty() {
        let _ = write!(facts, "<p id=\"about\">{}</p>", escaped(&data.run.about));
    }
    match verdict.verdict.as_str() {
        "inconclusive" => {
            let _ = write!(out, "<p>Inconclusive: {}</p>", escaped(verdict.limit.as_deref().unwrap_or("unknown")));
        }
        "held" | "violated" => {}
        other => {
            let hash = escaped(verdict.other_hash.as_deref().unwrap_or("unknown"));
            let _ = write!(out, "<p>{}: the other trace is {hash}.</p>", escaped(other));
        }
    }
    out.extend(answer.findings.first().map(|first| format!("<p id=\"harm\">{}</p>", escaped(&first.harm))));
    out.extend(answer.figures.as_ref().map(answer::figures));
    out += &super::steps::faults(steps);
    let mut stories = String::new();
    for (nth, finding) in answer.findings.iter().enumerate() {
        let own = verdict.violations.iter().filter(|violation| finding.properties.contains(&violation.property));
        let cycles: String = own.map(|violation| cycle::drawing(&violation.cycle)).collect();
        let harm = if nth == 0 { String::new() } else { format!("<p><strong>{}</strong></p>", escaped(&finding.harm)) };
        let _ = write!(stories, "<div class=\"violation\">{harm}{cycles}{}</div>", answer::steps(finding, true));
    }
    if let Some(outage) = &answer.outage {
        let _ = write!(
            stories,
            "<div id=\"outage\"><p><strong>{}</strong></p>{}</div>",
            escaped(&outage.harm),
            answer::steps(outage, true)
        );
    }
    if has_cursor {
        stories = format!(
            "<div id=\"lanes-place\"></div><div id=\"story\"><div id=\"cursor\"></div><div>{stories}</div></div>"
        );
    }
    out += &stories;
    out += &charts(if answer.reruns.is_empty() { &["main"] } else { &["reruns", "main"] });
    let summaries = answer.errors_line().into_iter().chain(crate::ExcuseRecord::line(&answer.excused));
    out += &notes(summaries.chain(answer.cautions.iter().chain(&verdict.notes).cloned()));
    out += &facts;
    let _ = write!(
        out,
        "<div class=\"replay\"><code id=\"replay\">{}</code><button class=\"copy\" type=\"button\" data-of=\"replay\">copy\
         </button></div>",
        escaped(&verdict.replay)
    );
    out += &wanted(data);
    for (title, violations) in [("As the scenario expects", &verdict.expected), ("Allowed", &verdict.allowed)] {
        if !violations.is_empty() {
            let all: String = violations.iter().map(tolerated).collect();
            let open = if violations.iter().all(|violation| violation.cycle.is_empty()) { "" } else { " open" };
            let _ = write!(out, "<details{open}><summary>{title}: {}</summary>{all}</details>", violations.len());
        }
    }
    let timeouts = if steps.steps.is_empty() { timeouts(data) } else { String::new() };
    out + &properties(&data.properties) + &timeouts + &readers(data)
}

/// The first note of each kind, and the rest folded.
fn notes(all: impl Iterator<Item = String>) -> String {
    let (mut texts, mut kinds, mut shown, mut rest) = (SortedSet::new(), SortedSet::new(), Vec::new(), Vec::new());
    for note in all.filter(|note| texts.insert(note.clone())) {
        let list = if kinds.insert(kind_of_note(&note)) && shown.len() < MOST_NOTES { &mut shown } else { &mut rest };
        list.push(format!("<p class=\"note\"><strong>Note</strong>: {}.</p>", escaped(&shown_note(&note))));
    }
    if !rest.is_empty() {
        shown.push(folded(&count(rest.len() as u64, "more note"), &rest.concat()));
    }
    shown.concat()
}

/// The observations that the scenario must reach over its seeds.
fn wanted(data: &Data) -> String {
    let is_reached = |name: &String| data.run.reached.contains_key(name) || data.verdict.reached.contains(name);
    let all = &data.run.sometimes;
    let chips = String::from_iter(all.iter().map(|name| {
        let (class, sign) = if is_reached(name) { ("reached", "✓") } else { ("missed", "✗") };
        format!("<li class=\"{class}\">{sign} {}</li>", escaped(name))
    }));
    if chips.is_empty() {
        return chips;
    }
    let (reached, wanted) = (all.iter().filter(|name| is_reached(name)).count(), all.len());
    let summary =
        format!("Expected observations: this run reached {reached} of the {wanted} that the seeds must reach together");
    folded(&summary, &format!("<ul class=\"chips\">{chips}</ul>"))
}

fn topology(nodes: &[crate::NodePlacement]) -> String {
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

fn readers(data: &Data) -> String {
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
        return String::new();
    }
    format!(
        "<details id=\"readers\"><summary>Readers: every acknowledged record</summary>{}</details>",
        table(&["reader", "polled", "#records", "cause"], &rows)
    )
}

fn timeouts(data: &Data) -> String {
    let crate::Conditions { defaults, timeouts, .. } = &data.conditions;
    let rows: Vec<_> =
        timeouts.iter().map(|(whose, name, millis)| vec![whose.clone(), name.clone(), thousands(*millis)]).collect();
    match rows.is_empty() {
        true => "<p class=\"hint\" id=\"timeouts\">Timeouts: not recorded, except in the plan below.</p>".to_owned(),
        false => format!(
            "<details id=\"timeouts\"><summary>Timeouts: {}</summary>{}</details>",
            escaped(defaults),
            table(&["of", "setting", "#value"], &rows)
        ),
    }
}

fn objectives(data: &Data) -> String {
    let all = &data.conditions.objectives;
    let row = |one: &crate::ObjectiveRecord| {
        let shown = |value: f64| format!("{value} {}", one.unit);
        vec![one.name.clone(), one.measured.map_or("–".to_owned(), shown), shown(one.allowed), one.result().to_owned()]
    };
    let rows: Vec<_> = all.iter().map(row).collect();
    all.iter().fold(table(&["objective", "#measured", "#allowed", "result"], &rows), |out, one| {
        out + &charts(&[&one.chart()])
    })
}

pub(super) fn properties(all: &[PropertyRecord]) -> String {
    if all.is_empty() {
        return String::new();
    }
    let row = |record: &PropertyRecord| {
        let (name, outcome, detail) = (escaped(&record.property), record.outcome.text(), escaped(&record.detail));
        format!("<tr><td>{name}</td><td>{outcome}</td><td>{detail}</td></tr>")
    };
    let (summary, rows) = (PropertyRecord::summary(all), all.iter().map(row).collect::<String>());
    format!(
        "<details id=\"properties\"><summary>Properties: {summary}</summary><div class=\"wide\"><table><thead><tr><th>property</th>\
         <th>outcome</th><th>checked on, or why</th></tr></thead><tbody>{rows}</tbody></table></div></details>"
    )
}

/// A violation that does not fail the run.
fn tolerated(violation: &ViolationRecord) -> String {
    let finding = answer::finding_of(violation);
    let (harm, cycle) = (escaped(&finding.harm), cycle::drawing(&violation.cycle));
    format!("<div class=\"violation quiet\"><p>{harm}</p>{cycle}{}</div>", answer::steps(&finding, true))
}

fn latency(series: &Series) -> String {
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
        return String::new();
    }
    let names: Vec<String> = QUANTILE_NAMES.iter().map(|name| format!("#{name}")).collect();
    let mut header = vec!["operation", "#count", "#mean"];
    header.extend(names.iter().map(String::as_str));
    let hint = "<p class=\"hint\">A send is measured from when it was due to its outcome, a delivery from then to \
                when a group or consumer first had the record. Drag to zoom, double-click for all; with a chart focused, + − ← → 0.</p>";
    format!("{hint}{}{}", table(&header, &rows), charts(&["latency", "quantiles", "distribution"]))
}

fn availability(data: &Data, series: &Series) -> String {
    let availability = &series.availability.prompt(data);
    if availability.overall.total().is_none() && series.recovery.rows.is_empty() {
        return String::new();
    }
    let share = |of: &crate::series::Share| {
        of.total().map_or("–".to_owned(), |share| format!("{} %", (share * 1e6 + 1e-6).floor() / 1e4))
    };
    let mut out = format!(
        "<p><strong>{}</strong> of all sends were acknowledged within {limit} s.</p><p class=\"hint\">That share is the availability, \
         here and in objectives. An outage is a time in which a partition acknowledges nothing while a record waits; those of at \
         least {limit} s are counted below.</p>",
        share(&availability.overall),
        limit = crate::series::UNAVAILABLE_AFTER_S,
    );
    out += &charts(&["availability", "rate"]);
    let rows = availability.partitions.iter().map(|of| {
        let windows: Vec<_> = availability.windows.iter().filter(|window| window.partition == of.name).collect();
        let longest = windows.iter().map(|window| window.length_s()).reduce(f64::max);
        vec![
            of.name.clone(),
            share(of),
            windows.len().to_string(),
            format!("{:.2} s", availability.unavailable_s(&of.name)),
            longest.map_or("–".to_owned(), |longest| format!("{longest:.2} s")),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    out += &table(&["partition", "#availability", "#outages", "#in all", "#longest"], &rows);
    out += "<h3>From each fault to a leader, an acknowledgement, a full ISR</h3>";
    out += &recovery(data, series);
    out
}

fn recovery(data: &Data, series: &Series) -> String {
    let time = |time: Option<f64>| time.map_or("–".to_owned(), |time| format!("{time:.3} s"));
    let rows = series.recovery.rows.iter().map(|row| {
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
    let (internal, own): (Vec<_>, Vec<_>) = rows.partition(|row| is_internal(&row[1]));
    let table = |rows| table(&["fault", "partition", "leader", "#to leader", "#to ack", "#to full ISR"], rows);
    let own = if own.is_empty() {
        "<p class=\"hint\">No fault changed a leader of your topics.</p>".to_owned()
    } else {
        table(&own)
    };
    if internal.is_empty() { own } else { own + &folded("Internal topics", &table(&internal)) }
}

fn folded(summary: &str, body: &str) -> String {
    format!("<details><summary>{summary}</summary>{body}</details>")
}

fn partitions(panels: &[Panel]) -> String {
    let of_partitions =
        ["leaders", "isr", "offsets-", "owners", "group-lag", "lag", "internal-", crate::shares::CHARTS[0]];
    if !panels.iter().any(|panel| of_partitions.iter().any(|id| panel.id.starts_with(id))) {
        return String::new();
    }
    let own =
        format!("{}<div data-offsets></div>{}", charts(&["leaders", "isr"]), charts(&["owners", "group-lag", "lag"]));
    let own = if panels.iter().any(|panel| panel.id == crate::shares::CHARTS[0]) {
        own + &charts(&crate::shares::CHARTS)
    } else {
        own
    };
    let has_internal = panels.iter().any(|panel| panel.id == "internal-leaders");
    if has_internal {
        own + &folded(
            "Internal topics",
            &(charts(&["internal-leaders", "internal-isr"]) + "<div data-internal-offsets></div>"),
        )
    } else {
        own
    }
}

fn operations(series: &Series) -> String {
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
        return String::new();
    }
    let errors = series.rate.errors.iter().map(|(error, count)| vec![error.clone(), thousands(*count)]);
    let errors: Vec<Vec<String>> = errors.collect();
    let mut out = table(&["operation", "outcome", "#records"], &rows);
    if !errors.is_empty() {
        out += &table(&["error", "#operations"], &errors);
    }
    out + "<div id=\"operations-place\"></div>"
}

fn space_time(data: &Data) -> String {
    let what = if data.verdict.violations.is_empty() {
        "Messages around each fault."
    } else {
        "It opens on what led to the violation; <em>more</em> widens it. Numbered steps are the causal chain."
    };
    format!(
        "<p class=\"hint\">{what} An arrow is a message, coloured by its API; a cross is one that never arrived; a small \
         tick below a lane is a sync; a gap is a crash; a lane's colour is the leader epoch it knows, thick where it \
         leads.</p><div id=\"spacetime-place\"></div>"
    )
}

fn faults(data: &Data, series: &Series) -> String {
    if data.faults.is_empty() {
        return String::new();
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

fn reached(data: &Data) -> String {
    let mut all: Vec<(&String, &u64)> = data.run.reached.iter().collect();
    all.stable_sort_by(|a, b| b.1.cmp(a.1).then(a.0.cmp(b.0)));
    let rows: Vec<Vec<String>> = all.into_iter().map(|(name, count)| vec![name.clone(), thousands(*count)]).collect();
    if rows.is_empty() {
        return String::new();
    }
    folded(&format!("{} of observations", count(rows.len() as u64, "kind")), &table(&["observation", "#times"], &rows))
}

fn plan(data: &Data) -> String {
    let rows: Vec<Vec<String>> = data
        .run
        .topics
        .iter()
        .map(|t| {
            let numbers = [t.partitions, t.replication, t.min_insync].map(|n| n.to_string());
            [vec![t.name.clone()], numbers.to_vec()].concat()
        })
        .collect();
    format!(
        "{}<p class=\"hint\">{}, {}. Made by tribunal {} from {}.</p><details><summary>The plan: every \
         setting and fault</summary><pre>{}</pre></details>",
        table(&["topic", "#partitions", "#replication", "#min.insync.replicas"], &rows),
        count(data.brokers().count() as u64, "node"),
        count(
            data.run.nodes.iter().filter(|n| matches!(n.role, crate::Role::Producer | crate::Role::Consumer)).count()
                as u64,
            "client"
        ),
        escaped(&data.verdict.tribunal),
        escaped(&data.verdict.path),
        escaped(&data.plan),
    )
}
