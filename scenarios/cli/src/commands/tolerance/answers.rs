//! The answers of both searches for topics that tolerate the same, and their verdict.

use std::cmp::Reverse;
use std::path::PathBuf;

use tribunal_checker::tolerance::{Acks, Counterexample, Settings};
use tribunal_drill::search::{self, Action, Doubt, Doubts, HARMS, Subject, Topic, TopicAnswers, Unit, Witness};
use tribunal_explain::Harm;
use tribunal_reports::words::count;

use super::defects::{self, Defect};
use super::error::CheckError;
use super::remedies::Remedies;
use super::{Searches, guesses, partitions};
use crate::commands::Exit;

/// Topics with the same settings and the same answers.
pub(super) struct Checked<'s> {
    /// The first one, whose partitions the counterexamples name.
    pub(super) topic: &'s Topic,
    pub(super) names: Vec<&'s str>,
    /// One for each harm that can concern the topics.
    pub(super) lines: Vec<Line>,
    /// The stop that its clients have without any fault, with the reason.
    pub(super) always: Option<(Harm, &'s str)>,
    /// Another deployment that the files allow, and in which the topics have another verdict.
    pub(super) doubt: Option<Doubt>,
    /// Whether the files leave any fact open. No more than the tolerated faults are then searched in every deployment.
    has_guesses: bool,
    /// A risk that the files show and no search can.
    pub(super) risk: Option<&'s str>,
    /// The states that the model checker had visited when it had these answers.
    pub(super) states: u64,
    pub(super) remedies: Remedies,
}

/// What is known about one harm.
pub(super) struct Line {
    pub(super) harm: Harm,
    pub(super) brokers: Cell,
    /// `None` without zones, and where a failed request does the harm, which any fault can cause.
    pub(super) zones: Option<Cell>,
    /// Whether it is part of the verdict. It is not if no client of the file needs transactions.
    pub(super) counts: bool,
    /// A single fault with which a sound cluster has this stop too.
    pub(super) by_design: Option<Witness>,
    /// The listed defects with which fewer faults do it.
    pub(super) defects: Vec<&'static Defect>,
}

/// The answer for one harm and one unit of faults.
pub(super) struct Cell {
    /// It does not happen with fewer faults than these.
    pub(super) needs_faults: u8,
    pub(super) is_cut_short: bool,
    pub(super) example: Option<Example>,
    /// The scenario of the example. Its page is beside it.
    pub(super) file: Option<PathBuf>,
    /// Each world that has run it, with the harm that showed there.
    pub(super) runs: Vec<(String, Option<String>)>,
}

/// A counterexample.
#[derive(Clone)]
pub(super) enum Example {
    Cluster(Witness),
    Partition(Settings, Counterexample),
}

pub(super) fn faults(number: u8) -> String {
    count(number.into(), "fault")
}

impl Example {
    pub(super) fn faults(&self) -> u8 {
        match self {
            Example::Cluster(witness) => witness.trial.faults.len() as u8,
            Example::Partition(_, way) => way.faults,
        }
    }
}

impl Cell {
    fn of(answer: &search::Answer) -> Cell {
        let example = answer.witness.clone().map(Example::Cluster);
        Cell {
            needs_faults: answer.needs_faults,
            is_cut_short: answer.is_cut_short,
            example,
            file: None,
            runs: Vec::new(),
        }
    }

    /// The faults of its counterexample.
    pub(super) fn faults(&self) -> Option<u8> {
        self.example.as_ref().map(Example::faults)
    }

    /// When the harm happens.
    pub(super) fn when(&self) -> String {
        let holds = faults(self.needs_faults.saturating_sub(1));
        match (self.faults(), self.is_cut_short) {
            (Some(found), _) if found <= self.needs_faults => format!("after {}", faults(found)),
            (Some(found), _) if self.needs_faults <= 1 => format!("after {}; fewer may suffice", faults(found)),
            (Some(found), _) => format!("after {}; fewer may suffice, but not {holds}", faults(found)),
            (None, false) => format!("never, with up to {holds}"),
            (None, true) if self.needs_faults <= 1 => "unknown: the search was cut short".to_owned(),
            (None, true) => format!("not with up to {holds}; the search with more was cut short"),
        }
    }
}

impl Line {
    pub(super) fn cells(&self) -> impl Iterator<Item = (Unit, &Cell)> {
        [(Unit::Brokers, &self.brokers)].into_iter().chain(self.zones.as_ref().map(|cell| (Unit::Zones, cell)))
    }

    /// The cell whose counterexample has the fewest faults.
    pub(super) fn worst(&self) -> Option<(Unit, &Cell)> {
        self.cells().filter(|(_, cell)| cell.example.is_some()).min_by_key(|(_, cell)| cell.faults())
    }

    pub(super) fn faults(&self) -> Option<u8> {
        self.worst()?.1.faults()
    }

    pub(super) fn needs_faults(&self) -> u8 {
        self.cells().map(|(_, cell)| cell.needs_faults).min().unwrap_or(0)
    }
}

/// The place of a topic in the output: its verdict, the fewest faults that harm it, and that harm. The worst topic is the least.
pub(super) type Rank = (u8, u8, Reverse<Harm>);

/// The lines of a topic. `bound` lowers that of the model checker.
pub(super) fn lines(
    subject: &Subject,
    topic: &Topic,
    of_cluster: &TopicAnswers,
    (searches, bound): (&mut Searches, Option<u8>),
) -> Result<Vec<Line>, CheckError> {
    let line = |harm: Harm| {
        let [brokers, zones] = [Unit::Brokers, Unit::Zones].map(|unit| of_cluster.get(&(harm, unit)));
        Some(Line {
            harm,
            brokers: Cell::of(brokers?),
            zones: zones.map(Cell::of),
            counts: topic.counts(harm),
            by_design: brokers.iter().chain(&zones).find_map(|answer| answer.by_design.clone()),
            defects: Vec::new(),
        })
    };
    let mut lines = Vec::from_iter(HARMS.into_iter().filter(|harm| topic.always(*harm).is_none()).filter_map(line));
    for settings in partitions::kinds(&subject.layout, topic) {
        for answer in searches.partitions.answers(settings, bound)?.iter() {
            let harm = partitions::harm_of(answer.harm);
            let Some(Line { brokers: cell, .. }) = lines.iter_mut().find(|line| line.harm == harm) else {
                continue;
            };
            // The checker's page has every log, but its brokers are not those of a replica list.
            let wins_tie = topic.stored.lists.is_none() && matches!(cell.example, Some(Example::Cluster(_)));
            let is_better =
                |way: &&Counterexample| cell.faults().is_none_or(|known| way.faults < known + u8::from(wins_tie));
            if let Some(way) = answer.counterexample.as_ref().filter(is_better) {
                cell.example = Some(Example::Partition(settings, way.clone()));
            }
            // A limit matters only in the search that has got less far.
            (cell.needs_faults, cell.is_cut_short) =
                (cell.needs_faults, cell.is_cut_short).min((answer.needs_faults, answer.is_cut_short));
        }
    }
    for line in &mut lines {
        line.brokers.is_cut_short &= line.brokers.faults().is_none_or(|found| found > line.brokers.needs_faults);
        // These need a request to be in flight, which a trial of the whole cluster does not wait for.
        let needs_request = match &line.brokers.example {
            Some(Example::Partition(settings, way)) if way.faults == 1 => {
                matches!(line.harm, Harm::Duplicated | Harm::Reordered)
                    || line.harm == Harm::Lost && settings.acks != Acks::All
            }
            Some(Example::Cluster(witness)) => witness.trial.faults[0].action == Action::FailedCommit,
            _ => false,
        };
        line.zones.take_if(|zones| needs_request && zones.faults() != Some(1));
        line.defects = defects::lowering(subject, topic, line.harm, line.needs_faults());
    }
    Ok(lines)
}

impl<'s> Checked<'s> {
    /// Searches a subject, and joins the topics that have the same settings, answers and doubt.
    pub(super) fn of(
        subject: &'s Subject,
        doubts: &Doubts,
        searches: &mut Searches,
    ) -> Result<Vec<Checked<'s>>, CheckError> {
        let of_cluster = searches.cluster.answers(subject)?;
        let mut all = Vec::<Checked<'s>>::new();
        for (topic, answers) in subject.topics.iter().zip(&of_cluster) {
            let lines = lines(subject, topic, answers, (searches, None))?;
            let checked = Checked {
                topic,
                names: vec![&topic.name],
                lines,
                always: topic.certain_stop(),
                doubt: doubts.get(&topic.name).cloned(),
                has_guesses: !subject.guesses.is_empty(),
                risk: subject.risks.first().map(String::as_str),
                states: searches.partitions.states,
                remedies: Remedies::default(),
            };
            match all.iter_mut().find(|known| known.is_like(&checked)) {
                Some(known) => known.names.push(&topic.name),
                None => all.push(checked),
            }
        }
        Ok(all)
    }

    fn is_like(&self, other: &Checked<'_>) -> bool {
        let settings = |Checked { topic, .. }: &Checked<'_>| {
            let clients = [&topic.writing_clients, &topic.reading_clients].map(Clone::clone);
            let sizes = [topic.stored.sizes(), topic.stored.in_sync_sizes()];
            (topic.stored.durability, sizes, topic.writers.clone(), topic.readers.clone(), clients)
        };
        let numbers = |Checked { lines, .. }: &Checked<'_>| {
            Vec::from_iter(lines.iter().flat_map(Line::cells).map(|(_, cell)| (cell.needs_faults, cell.faults())))
        };
        let doubt = |checked: &Checked<'_>| checked.doubt.as_ref().map(|doubt| (doubt.values.clone(), doubt.verdict));
        self.topic.stops == other.topic.stops
            && self.topic.bootstraps == other.topic.bootstraps
            && doubt(self) == doubt(other)
            && settings(self) == settings(other)
            && numbers(self) == numbers(other)
    }

    pub(super) fn counted(&self) -> impl Iterator<Item = &Line> {
        self.lines.iter().filter(|line| line.counts)
    }

    /// The line of the worst of the harms that need the fewest faults.
    pub(super) fn worst(&self) -> Option<&Line> {
        self.counted().filter(|line| line.faults().is_some()).min_by_key(|line| (line.faults(), Reverse(line.harm)))
    }

    /// No counted harm happens with fewer faults than these.
    fn needs_faults(&self) -> u8 {
        self.counted().map(Line::needs_faults).min().unwrap_or(0)
    }

    /// The number of faults that are known to do no harm. `None` if that is unknown, or if the topics have a stop without any fault.
    pub(super) fn harmless_faults(&self, tolerated: u8) -> Option<u8> {
        let is_open = self.verdict(tolerated).0 == Exit::Inconclusive;
        if is_open || self.always.is_some() {
            return None;
        }
        let harmless = self.needs_faults().saturating_sub(1);
        Some(if self.has_guesses { harmless.min(tolerated) } else { harmless })
    }

    /// The exit code, its word, and the reason. `tolerated` is the number of faults that must do no harm.
    pub(super) fn verdict(&self, tolerated: u8) -> (Exit, &'static str, String) {
        if let Some(doubt) = &self.doubt {
            return (Exit::Inconclusive, "INCONCLUSIVE", guesses::reason(doubt));
        }
        let as_written = self.verdict_as_written(tolerated);
        if as_written.0 == Exit::AllHeld && self.risk.is_some() {
            return (Exit::Inconclusive, "INCONCLUSIVE", "the files show a risk that is not simulated".to_owned());
        }
        as_written
    }

    /// The exit code, its word and the reason for the scenario itself, which has one value for each guess.
    pub(super) fn verdict_as_written(&self, tolerated: u8) -> (Exit, &'static str, String) {
        let needed = self.needs_faults();
        match self.worst().and_then(Line::faults) {
            _ if let Some((harm, _)) = self.always => {
                (Exit::Violation, "FAIL", format!("{} without any fault", harm.once()))
            }
            Some(fewest) if fewest <= tolerated => (Exit::Violation, "FAIL", format!("{} can do harm", faults(fewest))),
            _ if needed <= tolerated => {
                (Exit::Inconclusive, "INCONCLUSIVE", format!("the search with {} was cut short", faults(tolerated)))
            }
            _ if self.has_guesses => (Exit::AllHeld, "PASS", format!("tolerates {}", faults(tolerated))),
            _ => (Exit::AllHeld, "PASS", format!("tolerates {}", faults(needed - 1))),
        }
    }

    /// The key that sorts the worst topic first: by its verdict, then by the fewest faults that harm it, then by that harm.
    pub(super) fn rank(&self, tolerated: u8) -> Rank {
        let verdict = match self.verdict(tolerated).0 {
            Exit::Violation => 0,
            Exit::Inconclusive => 1,
            _ => 2,
        };
        let worst = self.worst();
        let faults = if self.always.is_some() { 0 } else { worst.and_then(Line::faults).unwrap_or(u8::MAX) };
        (verdict, faults, Reverse(worst.map_or(Harm::Lost, |line| line.harm)))
    }
}
