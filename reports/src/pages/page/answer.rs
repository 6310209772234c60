//! The key figures and the findings at the top of a page.

use maud::{Html, html};

use super::html::with_code;
use crate::figures::data::Data;
use crate::figures::series::{Series, UNAVAILABLE_AFTER_S};
use crate::{Answer, Finding, KeyFigures, Outage, Scope, ViolationRecord};

/// For a run whose folder has none: the figures that its operations give.
pub(super) fn figures_of(series: &Series) -> Option<KeyFigures> {
    let (sends, longest_s) = (&series.whole.latency.send.whole, series.availability.longest_s(&Scope::Cluster));
    (sends.count > 0).then(|| KeyFigures {
        acknowledged: series.whole.sends.sum().acknowledged,
        // A run that was cut short has measured no outages.
        write_outage: (longest_s > 0.0).then(|| Outage { length_s: longest_s, ..Outage::default() }),
        send_p50_s: Some(sends.quantiles_ms[0] / 1e3),
        send_p99_s: Some(sends.quantiles_ms[2] / 1e3),
        ..KeyFigures::default()
    })
}

/// The findings of a run, or its violations if its folder has no findings.
pub(super) fn findings(data: &Data, answer: &Answer) -> Vec<Finding> {
    match answer.findings.is_empty() {
        true => data.verdict.violations.iter().map(finding_of).collect(),
        false => answer.findings.clone(),
    }
}

pub(super) fn finding_of(violation: &ViolationRecord) -> Finding {
    let cause = Some(violation.cause.clone()).filter(|cause| violation.chain.is_empty() && !cause.is_empty());
    let details = cause
        .into_iter()
        .chain(violation.line.map(|line| format!("the fault at line {line} of the scenario")))
        .collect();
    Finding { details, ..Finding::of_violation(&violation.property, &violation.detail, &violation.chain) }
}

/// The key figures of the cluster, a topic or a group.
pub(super) fn figures(figures: &KeyFigures, scope: &Scope) -> Html {
    let is_harm = |name: &str| match name {
        "lost" => figures.lost.is_some_and(|lost| lost > 0),
        // These figures are listed only if they are above zero.
        "replaced clients" | "skipped" | "unsent" | "vanished topics" => true,
        _ => false,
    };
    html! {
        dl class="key-figures" id=[(*scope == Scope::Cluster).then_some("key-figures")] {
            @if *scope != Scope::Cluster { @let [kind, name] = scope.columns(); div { dt { (kind) } dd { (name) } } }
            @for (name, value) in figures.named(scope) {
                div class=[is_harm(name).then_some("bad")] { dt { (name) } dd { (value) } }
            }
        }
    }
}

/// The steps of a finding, its remedy and its properties. A step of a page with charts over time is a button.
pub(super) fn steps(finding: &Finding, has_charts: bool) -> Html {
    html! {
        ol class="cause" data-partition=(finding.partition.as_deref().unwrap_or_default()) {
            @for step in &finding.steps {
                @let time = format!("{:.3} s", step.time_s);
                li {
                    @if has_charts {
                        button type="button" data-at=(step.time_s) aria-pressed="false" title="move the cursor here" {
                            (time)
                        }
                    } @else {
                        span { (time) }
                    }
                    span {
                        (with_code(&step.text))
                        @if let Some(line) = step.line { " " span class="hint" { "(line " (line) ")" } }
                    }
                }
            }
        }
        @if let Some(path) = &finding.path { (super::sequence::diagram(path)) }
        @for stack in &finding.stacks { pre class="stack" { (Vec::from_iter(stack.lines()).join("\n")) } }
        @for remedy in finding.known_bug.iter().chain(&finding.remedy) { p class="remedy" { (with_code(remedy)) } }
        @for detail in finding.details.iter().chain(&finding.acceptance) { p class="hint" { (with_code(detail)) } }
        @if let Some(first) = finding.properties.first() {
            p class="hint" {
                "Violated: " (finding.properties.join(", ")) ". "
                code { "tribunal explain " (first) } " says what it means."
            }
        }
    }
}

/// The chart at the top of a page.
pub(super) enum MainChart {
    /// The path of a record says more than any chart.
    None,
    /// The offsets of the finding's partition.
    Offsets,
    /// The panel with this id.
    Panel(&'static str),
}

/// The chart that shows what mattered most in a run.
pub(super) fn main_chart(data: &Data, answer: &Answer) -> MainChart {
    let finding = answer.findings.first();
    let property = finding.and_then(|finding| finding.properties.first()).map_or("", String::as_str);
    let length = |wait: &Option<Outage>| wait.as_ref().map_or(0.0, |wait| wait.length_s);
    let readers_waited = answer
        .figures
        .as_ref()
        .is_some_and(|run| length(&run.consumer_stall) > length(&run.write_outage) + UNAVAILABLE_AFTER_S);
    let is_of_groups = ["commit", "group", "member", "owner", "rebalance"].iter().any(|word| property.contains(word))
        && !property.contains("record");
    match finding.and_then(|finding| finding.partition.as_ref()) {
        _ if finding.is_some_and(|finding| finding.path.is_some()) => MainChart::None,
        _ if is_of_groups => MainChart::Panel("owners"),
        _ if property == "lag-objective" || property.is_empty() && readers_waited => MainChart::Panel("lag"),
        Some(partition) if !property.ends_with("-objective") && data.replicas.partitions.contains(partition) => {
            MainChart::Offsets
        }
        _ => MainChart::Panel("latency"),
    }
}
