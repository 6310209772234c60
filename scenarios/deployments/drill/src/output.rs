//! The result of a drill as text, as JSON and as test cases.

use serde_json::{Value, json};
use tribunal_explain::Harm;
use tribunal_reports::budget::{ErrorBudget, Standing};
use tribunal_reports::words::{count, describe_world, duration, list, shown_note};

use crate::causes::Cause;
use crate::confirmed::Confirmed;
use crate::distinct::distinct;
use crate::doubt::Doubt;
use crate::harm::{MEASURED, stored_name};
use crate::options::Stops;
use crate::risks::{self, Risk, assumptions};
use crate::row::{Row, Rows};
use crate::runner::Runner;
use crate::runs::Runs;
use crate::table;

/// The most names and failures of a risk that the terminal lists. The page and the JSON have all.
const IN_TERMINAL: [usize; 2] = [20, 3];
pub(crate) const ALL: [usize; 2] = [usize::MAX; 2];

const NO_CAUSE: &str = "interrupted before the cause was found";

/// How a drill or a row ends, from good to bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// No run has shown a harm that the sound cluster lacks.
    Held,
    /// A run has no result, or a guess decides.
    Inconclusive,
    /// A run has shown a risk that loses no record, such as a stop.
    AtRisk,
    /// A record is lost, a property is violated, an error budget is missed, or a stop counts as a failure.
    Violated,
}

impl Outcome {
    /// That of a harm. `fail_on_stop` are the stops that fail the drill.
    pub(crate) fn of_harm(harm: Harm, is_by_design: bool, fail_on_stop: Option<Stops>) -> Outcome {
        match (harm, fail_on_stop) {
            (Harm::Lost | Harm::Violation | Harm::Objective, _) => Outcome::Violated,
            (_, Some(stops)) if harm.is_stop() && (stops == Stops::Any || !is_by_design) => Outcome::Violated,
            (Harm::Unknown, _) => Outcome::Inconclusive,
            _ if is_by_design => Outcome::Held,
            _ => Outcome::AtRisk,
        }
    }

    /// That of a topic's error budget.
    fn of_standing(standing: Standing) -> Outcome {
        match standing {
            Standing::NoObjective | Standing::Met | Standing::MetOnAverage => Outcome::Held,
            Standing::Inconclusive => Outcome::Inconclusive,
            Standing::Missed => Outcome::Violated,
        }
    }
}

/// What a drill has found.
pub struct Report<'d> {
    pub(crate) runner: Runner<'d>,
    pub(crate) rows: Rows,
    pub(crate) risks: Vec<Risk>,
    /// The stops that the sound cluster has too.
    pub(crate) by_design: Vec<Risk>,
    pub(crate) not_shown: Vec<String>,
    pub(crate) shorter_waits: Option<Confirmed>,
    pub(crate) is_interrupted: bool,
    /// The guess that decides between harm and none, if one does.
    pub(crate) doubt: Option<Doubt>,
    /// `None` if the scenario has none, or the drill was interrupted.
    pub(crate) budget: Option<ErrorBudget>,
    /// A last line for the summary.
    pub advice: Option<String>,
    /// What an import has understood, assumed and left out. These lines come before the notes.
    pub imported: Vec<String>,
}

/// A title, and lines with a label each.
type Paragraph = (String, Vec<(&'static str, String)>);

pub(crate) fn first_of<'t>(items: impl IntoIterator<Item = &'t str>, most: usize, separator: &str) -> String {
    let all = Vec::from_iter(items);
    match all.len().saturating_sub(most) {
        0 | 1 => all.join(separator),
        more => format!("{}{separator}and {more} more", all[..most].join(separator)),
    }
}

fn note_line(note: &str) -> String {
    format!("note: {}", shown_note(note))
}

fn indented((title, lines): Paragraph) -> impl Iterator<Item = String> {
    let lines = lines.into_iter().map(|(label, text)| format!("     {:8}{text}", format!("{label}:")));
    [format!("  {title}")].into_iter().chain(lines)
}

impl Confirmed {
    /// Its steps, and the grave harm that it makes easier.
    fn in_short(&self) -> String {
        let steps = self.steps.join(", ");
        match self.worse.first() {
            Some(gravest) if self.eases_harm => format!("{steps}, but then {gravest}"),
            _ => steps,
        }
    }

    fn lines(&self, gain: &str) -> Vec<(&'static str, String)> {
        let worse = if self.worse.is_empty() { ", and none is worse" } else { "" };
        let mut lines = vec![("tried", format!("{gain}; rerun in {}{worse}", count(self.tried as u64, "failure")))];
        lines.extend(self.worse.iter().map(|worse| ("worse", worse.clone())));
        lines.extend((!self.costs.is_empty()).then(|| ("mind", self.costs.join("; "))));
        lines.extend(self.riskier.iter().map(|riskier| ("or", riskier.in_short())));
        lines
    }
}

impl Risk {
    /// Its harms for the title, and its other harms.
    fn harms(&self) -> (Vec<Harm>, Vec<Harm>) {
        let all = distinct([self.harm].into_iter().chain(self.effects.iter().map(|(_, effect)| effect.harm)));
        let new = all.iter().filter(|harm| !all.iter().any(|graver| harm.follows_from(*graver)));
        new.partition(|harm| [self.harm, Harm::Skipped, Harm::WritesStop].contains(harm))
    }

    fn title(&self) -> String {
        format!("{}: {}", list(self.harms().0.into_iter().map(Harm::in_general)), self.reason())
    }
}

impl Report<'_> {
    pub(crate) fn outcome_of_harm(&self, harm: Harm, is_by_design: bool) -> Outcome {
        Outcome::of_harm(harm, is_by_design, self.runner.options.fail_on_stop)
    }

    fn outcome_of(&self, row: &Row) -> Outcome {
        let explained = row.effects.iter().map(|effect| self.outcome_of_harm(effect.harm, effect.is_by_design));
        // A stop without a known cause may be by design.
        let others =
            row.unexplained.iter().map(|(harm, _)| self.outcome_of_harm(*harm, true).max(Outcome::Inconclusive));
        let outcome = explained.chain(others).fold(Outcome::Held, Ord::max);
        if self.doubt.is_some() { outcome.min(Outcome::Inconclusive) } else { outcome }
    }

    pub(crate) fn outcome_of_budget(&self, standing: Standing) -> Outcome {
        let outcome = Outcome::of_standing(standing);
        if self.doubt.is_some() { outcome.min(Outcome::Inconclusive) } else { outcome }
    }

    /// That of the worst row, of the error budget, or of the partitions that have stopped before any fault. It is inconclusive if a guess decides.
    pub fn outcome(&self) -> Outcome {
        if self.doubt.is_some() {
            return Outcome::Inconclusive;
        }
        let least = if self.risks.iter().any(|risk| risk.cause == Cause::StoppedAlready) {
            self.outcome_of_harm(Harm::WritesStop, false)
        } else if self.is_interrupted {
            Outcome::Inconclusive
        } else {
            Outcome::Held
        };
        let of_budget = self.budget.iter().map(|budget| self.outcome_of_budget(budget.standing()));
        self.rows.tried().map(|row| self.outcome_of(row)).chain(of_budget).fold(least, Ord::max)
    }

    /// Whether every risk has had its search for a remedy.
    fn has_tried_remedies(&self) -> bool {
        self.runner.options.tries_remedies && !self.is_interrupted
    }

    pub(crate) fn verdict(&self) -> &'static str {
        match self.outcome() {
            Outcome::Held if !self.risks.is_empty() => "AT RISK",
            Outcome::Held if !self.by_design.is_empty() => "AS DESIGNED",
            Outcome::Held => "PASS",
            Outcome::AtRisk => "AT RISK",
            Outcome::Inconclusive => "INCONCLUSIVE",
            Outcome::Violated => "FAIL",
        }
    }

    /// The answer, and then what it is about.
    pub(crate) fn summary(&self) -> Vec<String> {
        let Runner { drill, options, .. } = self.runner;
        let rows = |harm| {
            self.rows
                .tried()
                .filter(|row| row.has(harm) || row.own.stops(harm) > 0 && !row.failure.kind.seeks_loss())
                .count()
        };
        let all = match self.rows.tried().count() + self.rows.fruitless.len() {
            0 if self.is_interrupted => "0 failures".to_owned(),
            0 => "the searched faults that a sound cluster tolerates".to_owned(),
            failures => count(failures as u64, "failure"),
        };
        let mut answer = match rows(Harm::Lost) {
            0 => format!("no record is lost in {all}"),
            lost => format!("records are lost in {lost} of {all}"),
        };
        let others = MEASURED.into_iter().filter(|harm| *harm != Harm::Lost && rows(*harm) > 0);
        answer.extend(others.map(|harm| format!("; {} in {}", harm.in_general(), rows(harm))));
        if let Some(clause) = self.budget.as_ref().and_then(ErrorBudget::clause) {
            answer += &format!("; {clause}");
        }
        answer.extend(self.is_interrupted.then_some("; the drill was interrupted"));
        if let Some(doubt) = &self.doubt {
            answer += &format!("; {}", doubt.reservation());
        }
        let (cluster, topics) = (&drill.base.scenario.cluster, &drill.base.scenario.topics);
        let combined = match cluster.controllers {
            0 => String::new(),
            1 => " (1 also a controller)".to_owned(),
            voters => format!(" ({voters} also controllers)"),
        };
        let dedicated = cluster
            .dedicated_controllers
            .map_or(String::new(), |voters| format!(", {}", count(voters.into(), "dedicated controller")));
        let about = format!(
            "{}{combined}{dedicated}, {}, {}; {}; {}",
            count(cluster.brokers.into(), "broker"),
            count(topics.len() as u64, "topic"),
            count(topics.iter().map(|topic| u64::from(topic.partitions)).sum(), "partition"),
            describe_world(options.world_name, !options.world.runs_in_real_time()),
            if options.seeds.count() == 1 {
                "1 seed".to_owned()
            } else {
                format!("median (worst) of {} seeds", options.seeds.count())
            },
        );
        let mut lines = vec![answer, about];
        lines.extend(self.doubt.as_ref().map(Doubt::advice));
        let assumed = assumptions(cluster, |_| true);
        lines.extend(
            (!assumed.is_empty()).then(|| format!("assumed, because the files do not say: {}", assumed.join("; "))),
        );
        lines.extend(self.advice.clone());
        lines
    }

    fn when(&self, risk: &Risk, most: usize) -> String {
        first_of(risk.rows().iter().map(|at| self.rows.all[*at].failure.title.as_str()), most, "; ")
    }

    pub(crate) fn paragraph(&self, risk: &Risk, [topics, failures]: [usize; 2]) -> Paragraph {
        let Some((at, worst)) = risk.effects.first() else { return (risk.title(), Vec::new()) };
        let has_topics = !risk.topics.is_empty() && !self.runner.drill.base.has_example_topic();
        let mut lines = Vec::from_iter(
            has_topics.then(|| ("topics", first_of(risk.topics.iter().map(String::as_str), topics, ", "))),
        );
        lines.push(("when", self.when(risk, failures)));
        lines.extend(
            (!worst.harm.is_stop()).then(|| ("seen", format!("{} ({})", worst.what, self.rows.all[*at].failure.title))),
        );
        let (_, others) = risk.harms();
        lines.extend((!others.is_empty()).then(|| ("also", list(others.into_iter().map(Harm::in_general)))));
        match &risk.remedy {
            Some(remedy) => {
                lines.push(("remedy", remedy.steps.join("; ")));
                lines.extend(remedy.lines(&match &remedy.remains[..] {
                    [] if remedy.needs_others.is_empty() => "the risk is gone".to_owned(),
                    [] => format!(
                        "another risk still does this harm in {} ({})",
                        count(remedy.needs_others.len() as u64, "failure"),
                        first_of(remedy.needs_others.iter().map(String::as_str), failures, "; ")
                    ),
                    rows => {
                        format!("the risk remains in {} ({})", count(rows.len() as u64, "failure"), rows.join("; "))
                    }
                }));
            }
            None if self.has_tried_remedies() => {
                lines.push(("remedy", "none found that you can apply and that removes it".to_owned()))
            }
            None => {}
        }
        (risk.title(), lines)
    }

    /// The line after the ranked risks.
    pub(crate) fn not_simulated(&self, [names, _]: [usize; 2]) -> Option<String> {
        let all = first_of(risks::not_simulated(self.runner.drill).iter().map(String::as_str), names, ", ");
        (!all.is_empty()).then(|| format!("not simulated, and so of unknown risk: {all}"))
    }

    /// The results that are no risks.
    pub(crate) fn other_results(&self, [_, failures]: [usize; 2]) -> Vec<Paragraph> {
        let mut all = Vec::from_iter(self.not_shown.iter().map(|line| (format!("not shown: {line}"), Vec::new())));
        for Row { failure, unconfirmed, unexplained, .. } in self.rows.tried() {
            all.extend(
                unexplained.iter().map(|(_, what)| (format!("{NO_CAUSE}: {what} ({})", failure.title), Vec::new())),
            );
            all.extend(
                unconfirmed
                    .iter()
                    .map(|what| (format!("too rare to tell from chance: {what} ({})", failure.title), Vec::new())),
            );
        }
        all.extend(
            self.by_design.iter().map(|stop| {
                (format!("by Kafka's design, {}", stop.title()), vec![("when", self.when(stop, failures))])
            }),
        );
        all.extend(self.shorter_waits.iter().map(|remedy| {
            let before =
                duration(remedy.helps.iter().map(|(at, _)| self.rows.all[*at].own.longest_wait()).fold(0.0, f64::max));
            let after = duration(remedy.helps.iter().map(|(_, runs)| runs.longest_wait()).fold(0.0, f64::max));
            let gain = format!(
                "the longest wait of {} falls from {before} to {after}",
                count(remedy.helps.len() as u64, "row")
            );
            (format!("for shorter waits: {}", remedy.steps.join("; ")), remedy.lines(&gain))
        }));
        all
    }

    /// What the failure of a row does and why, a line for each risk.
    pub(crate) fn findings(&self, at: usize) -> Vec<String> {
        let lines = self.risks.iter().chain(&self.by_design).filter_map(|risk| {
            let what =
                distinct(risk.effects.iter().filter(|(own, _)| *own == at).map(|(_, effect)| effect.what.as_str()));
            let has_topics = !risk.topics.is_empty() && !self.runner.drill.base.has_example_topic();
            let topics = if has_topics { format!(" ({})", list(&risk.topics)) } else { String::new() };
            (!what.is_empty()).then(|| format!("{}{topics}: {}", what.join("; "), risk.reason()))
        });
        lines.chain(self.rows.all[at].unexplained.iter().map(|(_, what)| format!("{what}: {NO_CAUSE}"))).collect()
    }

    /// The first remedy that helps in a row, and the row's reruns with it.
    pub(crate) fn remedy_of(&self, at: usize) -> Option<(&Confirmed, &Runs)> {
        let mut all = self.risks.iter().flat_map(|risk| &risk.remedy).chain(&self.shorter_waits);
        all.find_map(|remedy| Some((remedy, &remedy.helps.iter().find(|(own, _)| *own == at)?.1)))
    }

    /// What the sound cluster has instead of the user's settings.
    fn sound_steps(&self) -> Vec<String> {
        distinct(self.runner.variant(&self.runner.drill.changes.resets()).iter().flat_map(|sound| sound.steps.clone()))
    }

    /// How the drill differs from the input, and what every run has noted.
    pub(crate) fn notes(&self) -> Vec<String> {
        let (base, mut runs) = (&self.runner.drill.base, self.rows.tried().map(|row| &row.worst().measured.run.notes));
        let mut shared = runs.next().cloned().unwrap_or_default();
        runs.for_each(|notes| shared.retain(|note| notes.contains(note)));
        shared.extend(tribunal_explain::cautions::longer_stalls_of_java(&base.scenario.workloads));
        let sound = match &self.sound_steps()[..] {
            [] => "note: your settings are those of the sound cluster, so it has the same figures".to_owned(),
            steps => format!("note: the sound cluster is yours with {}", steps.join("; ")),
        };
        let own = base.unused_keys.iter().chain(&base.notes).chain(&shared).map(|note| note_line(note));
        [sound].into_iter().chain(self.imported.iter().cloned()).chain(own).collect()
    }

    /// The ranked risks and the other results, each block after an empty line.
    fn details(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (rank, (title, rest)) in (1..).zip(self.risks.iter().map(|risk| self.paragraph(risk, IN_TERMINAL))) {
            lines.push(String::new());
            lines.extend(indented((format!("{rank}. {title}"), rest)));
        }
        let others = self.other_results(IN_TERMINAL);
        lines.extend((!others.is_empty()).then(String::new));
        lines.extend(others.into_iter().flat_map(indented));
        lines
    }

    /// The notes that stand beside the verdict.
    fn unused_keys(&self) -> Vec<String> {
        self.runner.drill.base.unused_keys.iter().map(|note| note_line(note)).collect()
    }

    /// The verdict, a line for each risk with its remedy, and what the verdict does not cover.
    pub(crate) fn conclusion(&self) -> Vec<String> {
        let summary = self.summary();
        let risks = (1..).zip(&self.risks).map(|(rank, risk)| {
            let remedy = match &risk.remedy {
                Some(remedy) => format!("; remedy: {}", remedy.in_short()),
                None if self.has_tried_remedies() && !risk.effects.is_empty() => "; no remedy found".to_owned(),
                None => String::new(),
            };
            format!("risk {rank}: {}{remedy}", risk.title())
        });
        let rest = risks
            .chain(self.budget.iter().flat_map(ErrorBudget::conclusion))
            .chain(self.not_simulated(IN_TERMINAL))
            .chain(self.unused_keys())
            .chain(summary[2..].iter().cloned());
        let verdict = format!("{} {}: {}", self.verdict(), self.runner.drill.name(), summary[0]);
        [verdict].into_iter().chain(rest.map(|line| format!("  {line}"))).collect()
    }

    /// The lines of the terminal.
    pub fn lines(&self) -> Vec<String> {
        let about = vec![format!("drill of {}: {}", self.runner.drill.name(), self.summary()[1])];
        let unused = self.unused_keys();
        let notes = self.notes().iter().filter(|note| !unused.contains(note)).map(|note| format!("  {note}")).collect();
        let mut files = vec![format!("scenario files: {}", self.runner.options.out.display())];
        if self.budget.is_some() {
            files.push(format!("error budget as CSV and SVG: {}", self.budget_folder().display()));
        }
        files.push(format!("report: {}", self.page_path().display()));
        let budget = self.budget.as_ref().map(ErrorBudget::lines).unwrap_or_default();
        let table =
            if self.rows.all.is_empty() { Vec::new() } else { table::lines(&self.rows, !self.runner.drill.is_sound()) };
        let mut blocks = vec![[about, self.details()].concat(), table, budget, notes, files, self.conclusion()];
        blocks.retain(|block| !block.is_empty());
        blocks.join(&String::new())
    }

    fn remedy_json(&self, remedy: &Confirmed) -> Value {
        json!({
            "changes": remedy.steps, "failures_tried": remedy.tried, "worse": remedy.worse, "costs": remedy.costs,
            "riskier": remedy.riskier.as_ref().map(|other| json!({ "changes": other.steps, "worse": other.worse })),
            "remains": remedy.remains, "needs_other_remedies": remedy.needs_others,
            "scenario": self.runner.file(&remedy.name).to_string_lossy(),
        })
    }

    fn risk_json(&self, risk: &Risk) -> Value {
        let drill = self.runner.drill;
        let edits = drill.changes.of_set(&risk.differences).flat_map(|change| &change.edits);
        json!({
            "harm": stored_name(risk.harm), "cause": risk.cause, "text": risk.title(), "topics": risk.topics, "assumes": risk.assumes,
            "settings": distinct(edits.flat_map(|edit| edit.names(&drill.base))),
            "rows": Vec::from_iter(risk.rows().iter().map(|at| &self.rows.all[*at].failure.name)),
            "remedy": risk.remedy.as_ref().map(|remedy| self.remedy_json(remedy)),
            "report": self.report_of(risk).as_ref().map(|path| path.to_string_lossy()),
        })
    }

    /// An object for each row, and one for the whole. `code` gives the exit code of an outcome.
    pub fn json(&self, code: fn(Outcome) -> u8) -> Vec<Value> {
        let (drill, file) = (self.runner.drill, |name: &str| self.runner.file(name).to_string_lossy().into_owned());
        let rows = self.rows.all.iter().enumerate().map(|(at, row)| {
            let (name, title) = (&row.failure.name, &row.failure.title);
            if let Some(why) = &row.not_run {
                return json!({ "type": "drill-row", "name": name, "failure": title, "not_run": why.to_string() });
            }
            let remedy = self.remedy_of(at).map(|(remedy, runs)| {
                let scenario = file(&format!("{name}-remedy"));
                json!({ "changes": remedy.steps, "worse": remedy.worse, "figures": table::json(runs), "scenario": scenario })
            });
            let (mut figures, seed) = (table::json(&row.own), row.worst().seed());
            figures["worst_seed"] = format!("{seed:#x}").into();
            json!({
                "type": "drill-row", "name": name, "failure": title, "exit": code(self.outcome_of(row)),
                "figures": figures, "sound_figures": table::json(&row.sound), "findings": self.findings(at),
                "unconfirmed": row.unconfirmed, "remedy": remedy, "scenario": file(name),
                "report": self.folder(row, seed).join("report.html").to_string_lossy(),
            })
        });
        let [risks, by_design] =
            [&self.risks, &self.by_design].map(|all| Vec::from_iter(all.iter().map(|risk| self.risk_json(risk))));
        // The manual gives this word for the JSON.
        let verdict = if self.outcome() == Outcome::Inconclusive { "NO RESULT" } else { self.verdict() };
        let whole = json!({
            "type": "drill", "name": drill.name(), "exit": code(self.outcome()), "verdict": verdict,
            "summary": self.summary()[0], "guess": self.doubt, "risks": risks, "by_design": by_design, "not_shown": self.not_shown,
            "not_simulated": risks::not_simulated(drill), "sound_changes": self.sound_steps(),
            "shorter_waits": self.shorter_waits.as_ref().map(|remedy| self.remedy_json(remedy)),
            "release": drill.release(), "assumes": assumptions(&drill.base.scenario.cluster, |_| true),
            "notes": self.notes(), "report": self.page_path().to_string_lossy(), "budget": self.budget,
        });
        rows.chain([whole]).collect()
    }

    /// The name, outcome and lines of a test case with the ranked answer, of one for each row, and of one for each topic
    /// of the error budget.
    pub fn cases(&self) -> Vec<(String, Outcome, Vec<String>)> {
        let rows = self.rows.all.iter().enumerate().filter(|(_, row)| row.not_run.is_none()).map(|(at, row)| {
            let mut lines = self.findings(at);
            lines.push(format!("replay: {}", row.worst().measured.run.replay_command()));
            (row.failure.title.clone(), self.outcome_of(row), lines)
        });
        let answer = [self.conclusion(), vec![format!("  {}", self.summary()[1])], self.details()].concat();
        [("risks".to_owned(), self.outcome(), answer)].into_iter().chain(rows).chain(self.budget_cases()).collect()
    }

    fn budget_cases(&self) -> Vec<(String, Outcome, Vec<String>)> {
        let Some(budget) = &self.budget else { return Vec::new() };
        let cases = budget.topics.iter().map(|topic| {
            let lines = [topic.sentence()].into_iter().chain(budget.gaps.iter().cloned());
            (format!("error budget of {}", topic.topic), self.outcome_of_budget(topic.result), lines.collect())
        });
        cases.collect()
    }
}
