//! The top of a run's page: its verdict, key figures, findings and notes.

use maud::{Html, html};
use tribunal_contract::SortedSet;

use super::html::{command, folded, table, with_code};
use super::{answer, charts, cycle, scoped};
use crate::figures::data::Data;
use crate::files::steps::Steps;
use crate::pages::charts::View;
use crate::words::{count, kind_of_note, shown_note, thousands};
use crate::{Answer, PropertyRecord, ViolationRecord};

/// Further notes are folded.
const MOST_NOTES: usize = 3;

/// The verdict, its reason, and the command that repeats the run.
pub(super) fn head(
    views: &[View<'_>],
    answer: &Answer,
    steps: &Steps,
    has_cursor: bool,
    offsets_are_main: bool,
) -> Html {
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

/// The placeholder of the chart of the chosen partition's offsets, at the top of the page or else in its section.
pub(super) fn offsets_place(is_main: bool) -> Html {
    html! { div data-offsets=(if is_main { "main" } else { "" }) {} }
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
