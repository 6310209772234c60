//! The result of checking one configuration, as text and as JSON.

use std::num::NonZeroU64;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use tribunal_checker::Estimate;
use tribunal_checker::configuration::{Configuration, Subject};
use tribunal_language::command::CommandLine;
use tribunal_model::{Property, Violation};
use tribunal_reports::thousands;
use tribunal_world::Script;

use crate::commands::args::{MessageFormat, OutputArgs};
use crate::commands::output::{line_of, one_line};
use crate::commands::{Exit, json, print};

/// A search of either kind of machines.
pub(super) struct Searched {
    pub(super) config: Configuration,
    pub(super) counterexample: Option<Counterexample>,
    pub(super) is_exhausted: bool,
    pub(super) distinct: u64,
    pub(super) generated: u64,
    pub(super) depth: u64,
    pub(super) took: Duration,
    pub(super) never: Vec<&'static str>,
    pub(super) estimate: Option<Estimate>,
    pub(super) has_excused_loss: bool,
    pub(super) late_requests: u64,
}

pub(super) struct Counterexample {
    pub(super) violation: Violation,
    pub(super) script: Script,
    /// What has happened before the first step.
    pub(super) start: Vec<String>,
    pub(super) steps: Vec<String>,
    /// The nodes after the last step.
    pub(super) state: String,
    /// Each after the number of the step since which it is wrong.
    pub(super) wrong_beliefs: Vec<(usize, String)>,
}

impl Counterexample {
    /// Adds the violation to the wrong beliefs, unless the last step has made one of them wrong. A lack of progress
    /// is nobody's belief.
    pub(super) fn with_last_step(mut self) -> Counterexample {
        let last = self.steps.len();
        if self.violation.property != Property::NoProgress && self.wrong_beliefs.iter().all(|(step, _)| *step < last) {
            self.wrong_beliefs.push((last, one_line(&self.violation.detail).to_string()));
        }
        self
    }
}

/// The result of a search, as JSON.
#[derive(Serialize)]
struct CheckRecord<'c> {
    r#type: &'static str,
    configuration: &'c str,
    result: &'static str,
    distinct_states: u64,
    generated_states: u64,
    depth: u64,
    seconds: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    known_states: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    estimated_states: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    never: Vec<&'static str>,
    /// The number of variants that have held.
    variants: usize,
    /// The changed keys of the variant that has failed, as TOML.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    variant: &'c [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    property: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    events: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    wrong_beliefs: Vec<BeliefRecord<'c>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<String>,
    /// Whether some state has lost committed records by an unclean election.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    excused_loss: bool,
    /// The sequences, also of variants, that have ended with harm which the excuse `late-request` covers.
    #[serde(skip_serializing_if = "Option::is_none")]
    excused_late_requests: Option<NonZeroU64>,
}

#[derive(Serialize)]
struct BeliefRecord<'c> {
    since_step: usize,
    belief: &'c str,
}

/// Prints a result, and returns its text too. `variants` have held, and `plan` has the counterexample.
pub(super) fn report(
    found: &Searched,
    variants: &[Searched],
    plan: Option<&Path>,
    output: OutputArgs,
) -> (Exit, String) {
    let (config, seconds) = (&found.config, found.took.as_secs_f64());
    let mut record = CheckRecord {
        r#type: "check",
        configuration: config.name(),
        result: "held",
        distinct_states: found.distinct,
        generated_states: found.generated,
        depth: found.depth,
        seconds,
        known_states: config.states(),
        estimated_states: None,
        never: Vec::new(),
        variants: variants.len(),
        variant: config.changes(),
        property: None,
        detail: None,
        events: None,
        wrong_beliefs: Vec::new(),
        plan: plan.map(|path| path.display().to_string()),
        excused_loss: found.has_excused_loss,
        excused_late_requests: NonZeroU64::new(variants.iter().chain([found]).map(|one| one.late_requests).sum()),
    };
    let (distinct, generated) = (thousands(found.distinct), thousands(found.generated));
    let states = match config.subject() {
        Subject::Brokers(_) => format!("{distinct} sequences of events"),
        Subject::Parts(_) => format!("{distinct} distinct states, {generated} generated"),
    };
    let head = format!("{}: {states}, depth {}, {seconds:.1} s", config.name(), found.depth);
    let mut notes = of_variants(variants);
    if found.has_excused_loss {
        notes += "  note: committed records are lost in some states, which an unclean election or one of the last known leader \
                  excuses here; `tribunal check SCENARIO` excuses no loss\n";
    }
    if let Some(count) = record.excused_late_requests {
        notes += &format!(
            "  excused by late-request: in {count} of the sequences, a late request or marker ends another transaction, as in Kafka \
             without transaction_version = 2 (KIP-890)\n"
        );
    }
    let known = known_states(config);
    let (exit, text) = if let Some(counterexample) = &found.counterexample {
        let Counterexample { violation, steps, wrong_beliefs, .. } = counterexample;
        (record.result, record.events) = ("violated", Some(steps.len()));
        (record.property, record.detail) = (Some(violation.property.name()), Some(violation.detail.clone()));
        record.wrong_beliefs =
            wrong_beliefs.iter().map(|(step, belief)| BeliefRecord { since_step: *step, belief }).collect();
        (Exit::Violation, format!("FAIL {head}\n{}", in_words(counterexample, config, plan)))
    } else if !found.is_exhausted {
        let size = known.map(|states| (states as f64, "known".to_owned())).or_else(|| estimated(found));
        (record.result, record.estimated_states) = ("limit", size.as_ref().map(|(states, _)| *states as u64));
        let size = size.map_or_else(String::new, |(states, how)| {
            let time = duration(states * seconds.max(0.001) / found.distinct as f64);
            format!("  of about {} distinct states ({how}); all would take about {time}\n", thousands(states as u64))
        });
        (Exit::Inconclusive, format!("INCONCLUSIVE {head}; all of them held\n{size}{notes}"))
    } else if !found.never.is_empty() {
        (record.result, record.never) = ("never", found.never.clone());
        (Exit::Violation, format!("FAIL {head}\n  never reached: {}\n", found.never.join(", ")))
    } else {
        let changed = known.filter(|states| *states != found.distinct).map_or_else(String::new, |states| {
            format!("  its file says {} states: the configuration or the machines have changed\n", thousands(states))
        });
        (Exit::AllHeld, format!("PASS {head}\n{changed}  {}\n{notes}", what_held(config)))
    };
    match output.message_format {
        MessageFormat::Human => print(&text),
        MessageFormat::Json => json::print(&record),
    }
    (exit, text)
}

/// A planted bug changes the number.
pub(super) fn known_states(config: &Configuration) -> Option<u64> {
    config.states().filter(|_| config.bugs().is_empty())
}

fn estimated(found: &Searched) -> Option<(f64, String)> {
    let guess = found.estimate?;
    let (share, walks) = (100.0 * guess.covered, thousands(guess.walks.into()));
    // The estimate is at least the number of states that were seen.
    Some((
        guess.states.max(found.distinct as f64),
        format!("estimated: {share:.2} % of what {walks} random walks met was covered"),
    ))
}

fn what_held(config: &Configuration) -> String {
    let Subject::Parts(config) = config.subject() else {
        return "the invariants, the protocol rules and the specifications held; so did progress after the faults"
            .to_owned();
    };
    let invariants = Vec::from_iter(config.main_invariants().into_iter().map(Property::name)).join(", ");
    let progress = if config.liveness_every > 0 { "; so did progress after the faults" } else { "" };
    format!("{invariants}, the other invariants and the protocol rules held{progress}")
}

fn of_variants(variants: &[Searched]) -> String {
    let line = |one: &Searched| {
        let (changes, states) = (one.config.changes().join(", "), thousands(one.distinct));
        format!("  {} {states} states also held with {changes}\n", if one.is_exhausted { "all" } else { "the first" })
    };
    variants.iter().map(line).collect()
}

fn in_words(counterexample: &Counterexample, config: &Configuration, plan: Option<&Path>) -> String {
    let Counterexample { violation, start, steps, state, wrong_beliefs, .. } = counterexample;
    let mut lines = vec![format!("{}: {}", violation.property, one_line(&violation.detail))];
    lines
        .extend((!config.changes().is_empty()).then(|| format!("in the variant with {}", config.changes().join(", "))));
    lines.extend(start.iter().map(|step| format!("start: {step}")));
    lines.extend((1..).zip(steps).map(|(number, step)| format!("{number:>3}  {step}")));
    lines.extend(state.lines().map(|line| format!("     {line}")));
    let since = |step: usize| if step == 0 { "the start".to_owned() } else { format!("step {step}") };
    lines.extend(wrong_beliefs.iter().map(|(step, belief)| format!("wrong since {}: {belief}", since(*step))));
    lines.extend(plan.map(|plan| format!("replay: {}", CommandLine::new("replay").path(plan).finish())));
    lines.into_iter().map(|line| line_of(format!("  {line}"))).collect()
}

fn duration(seconds: f64) -> String {
    match seconds {
        ..120.0 => format!("{seconds:.0} s"),
        ..7_200.0 => format!("{:.0} minutes", seconds / 60.0),
        ..172_800.0 => format!("{:.0} hours", seconds / 3_600.0),
        _ => format!("{:.0} days", seconds / 86_400.0),
    }
}
