//! The runs that make a comparison inconclusive.

use super::{Comparison, Figures, Group};
use crate::figures::data::Data;
use crate::words::{count, kind_of_note, list};
use crate::{Answer, thousands};

/// Why a run supports no conclusion.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Doubt {
    /// False for a run that reached its end, but did not test what its scenario asks for.
    pub(super) is_cut_short: bool,
    pub(super) why: String,
}

impl Doubt {
    /// The reason to doubt a run: it reached a limit, crashed, or ended early. `None` for a complete run.
    ///
    /// `knows_its_end` is false for a run whose answer would not say that it was cut short.
    pub(super) fn of(data: &Data, answer: &Answer, knows_its_end: bool) -> Option<Doubt> {
        let verdict = &data.verdict;
        // A simulated run with a violation has ended early if it never healed.
        let seems_cut_short =
            !knows_its_end && data.is_simulated() && data.run.healed_s.is_none() && !verdict.violations.is_empty();
        let cut_short_s = answer.cut_short_s.or(seems_cut_short.then_some(data.run.end_s));
        if let Some(limit) = &verdict.limit {
            let is_cut_short = cut_short_s.is_some() || answer.figures.is_none();
            return Some(Doubt { is_cut_short, why: limit.clone() });
        }
        let crash = verdict.violations.iter().find(|violation| ["panic", "program"].contains(&&*violation.property));
        if let Some(crash) = crash {
            return Some(Doubt { is_cut_short: true, why: format!("the run ended early: {}", crash.detail) });
        }
        let end_s = cut_short_s?;
        let why = match verdict.violations.first() {
            Some(first) => format!("a violation of {} ended the run at {end_s:.1} s", first.property),
            None => format!("the run was stopped at {end_s:.1} s"),
        };
        Some(Doubt { is_cut_short: true, why })
    }
}

impl Figures {
    pub(super) fn is_cut_short(&self) -> bool {
        self.doubt.as_ref().is_some_and(|doubt| doubt.is_cut_short)
    }
}

impl Group {
    /// The runs that were cut short or never began.
    pub fn cut_short(&self) -> usize {
        self.not_run + self.runs.iter().filter(|run| run.is_cut_short()).count()
    }

    /// Marks its runs as inconclusive, because together they have not tried what their scenario asks for.
    pub fn mark_untested(&mut self, why: &str) {
        for run in &mut self.runs {
            run.doubt.get_or_insert_with(|| Doubt { is_cut_short: false, why: why.to_owned() });
        }
    }

    pub(super) fn requested(&self) -> usize {
        self.not_run + self.runs.len()
    }

    pub(super) fn is_conclusive(&self) -> bool {
        self.not_run == 0 && self.runs.iter().all(|run| run.doubt.is_none())
    }
}

impl Comparison {
    /// Whether every run was made and reached its end.
    pub fn is_conclusive(&self) -> bool {
        self.groups.iter().all(Group::is_conclusive)
    }

    /// How many runs make the comparison inconclusive. `None` if it is conclusive.
    pub fn doubt(&self) -> Option<String> {
        let sum = |of: fn(&Group) -> usize| self.groups.iter().map(of).sum::<usize>() as u64;
        let (cut, all) = (sum(Group::cut_short), count(sum(Group::requested), "run"));
        let doubted = sum(|group| group.runs.iter().filter(|run| run.doubt.is_some()).count());
        match (cut, doubted) {
            (0, 0) => None,
            (0, _) => Some(format!("{} of {all} did not test what the scenario asks for.", thousands(doubted))),
            (1, _) => Some(format!("1 of {all} was cut short. The medians leave it out, except for harmed records.")),
            _ => Some(format!(
                "{} of {all} were cut short. The medians leave them out, except for harmed records.",
                thousands(cut)
            )),
        }
    }

    /// A line for each group and cause, with its seeds. Of causes that differ only in their figures, it has the first.
    pub fn reasons(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for group in &self.groups {
            let mut causes: Vec<(&str, Vec<&str>)> = Vec::new();
            for (run, doubt) in group.runs.iter().filter_map(|run| Some((run, run.doubt.as_ref()?))) {
                match causes.iter_mut().find(|(why, _)| kind_of_note(why) == kind_of_note(&doubt.why)) {
                    Some((_, seeds)) => seeds.push(&run.seed),
                    None => causes.push((&doubt.why, vec![&run.seed])),
                }
            }
            let name = self.name_of(group);
            lines.extend(causes.into_iter().map(|(why, seeds)| match seeds[..] {
                // The run has no seed.
                [""] => format!("{name}: {why}"),
                [only] => format!("{name}, seed {only}: {why}"),
                _ => format!("{name}, seed {}: {why} (also {})", seeds[0], list(&seeds[1..])),
            }));
            if group.not_run > 0 {
                lines.push(format!("{name}: the command ended before {}", count(group.not_run as u64, "run")));
            }
        }
        lines
    }
}
