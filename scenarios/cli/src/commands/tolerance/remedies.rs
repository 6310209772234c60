//! Finds the fewest changes with which a topic tolerates more, and confirms them by both searches.

use tribunal_drill::search::{Change, Harm, Limits, Subject, Whose, candidates};

use super::answers::{self, Checked, faults};
use super::{Context, Searches};
use crate::commands::{Exit, progress};

/// The runs that the remedies of all topics may take.
const RUNS: u64 = 1_500;

/// What helps some topics.
#[derive(Default)]
pub(super) struct Remedies {
    /// Alternatives, each with its changes in Kafka's terms.
    pub(super) found: Vec<Vec<String>>,
    /// What both searches have shown for each of them.
    pub(super) effect: String,
    /// Whether a limit has ended a search for them.
    pub(super) is_cut_short: bool,
}

/// Harms that so many faults must not do.
type Goal = (Vec<Harm>, u8);

struct Trials<'t> {
    subject: Subject,
    goals: Vec<Goal>,
    searches: &'t mut Searches,
    is_cut_short: bool,
}

/// A topic that fails gets changes with which it passes. One that passes gets the usual settings, if two faults lose a record without them.
pub(super) fn find(all: &mut [Checked<'_>], context: &Context<'_>, searches: &mut Searches) -> Result<(), String> {
    let limits = &mut searches.cluster.limits;
    (limits.runs, limits.further_work) = (limits.runs.min(RUNS), 0);
    searches.cluster.limits.runs += searches.cluster.runs();
    for checked in all {
        progress::stage(format!("trying remedies for {}", checked.topic.name));
        let (subject, tolerated) = (context.subject.with_only(checked.topic), context.tolerated);
        let counts = |harm: &Harm| *harm != Harm::TransactionsStop || checked.topic.needs_transactions();
        let mut goals = vec![(Vec::from_iter(Harm::ALL.into_iter().filter(counts)), tolerated)];
        let (ways, effect) = match checked.verdict(tolerated).0 {
            Exit::Violation => (
                candidates(&subject, tolerated, &context.deployment.unchangeable),
                format!("it then tolerates {}", faults(tolerated)),
            ),
            Exit::AllHeld
                if checked.lines.iter().any(|line| line.harm == Harm::Lost && line.brokers.faults() == Some(2)) =>
            {
                goals.push((vec![Harm::Lost], 2));
                let usual = [Change::CleanElections(Whose::Topic), Change::MinInsync(Whose::Topic, 2)];
                let set = [&usual[..], &[Change::Replicas(Whose::Topic, 3), Change::EligibleLeaders]].concat();
                (vec![vec![set]], "2 faults then lose no record".to_owned())
            }
            _ => continue,
        };
        let mut trials = Trials { subject, goals, searches, is_cut_short: false };
        let mut found = Vec::new();
        for sets in ways {
            found.extend(trials.fewest(sets)?.filter(|steps| !found.contains(steps)));
        }
        checked.remedies = Remedies { found, effect, is_cut_short: trials.is_cut_short };
    }
    Ok(())
}

impl Trials<'_> {
    /// The changes of the first set that helps, without those that it does not need.
    fn fewest(&mut self, sets: Vec<Vec<Change>>) -> Result<Option<Vec<String>>, String> {
        for mut set in sets {
            if self.helps(&set)? {
                // A change may be needed only because of one that is left out after it.
                let mut before = usize::MAX;
                while set.len() < before {
                    before = set.len();
                    for at in (0..set.len()).rev() {
                        let left_out = set.remove(at);
                        if !self.helps(&set)? {
                            set.insert(at, left_out);
                        }
                    }
                }
                return Ok(Some(self.apply(&set).1));
            }
        }
        Ok(None)
    }

    fn apply(&self, changes: &[Change]) -> (Subject, Vec<String>) {
        let mut subject = self.subject.clone();
        let steps = changes.iter().filter_map(|change| change.apply(&mut subject)).collect();
        (subject, steps)
    }

    fn helps(&mut self, changes: &[Change]) -> Result<bool, String> {
        let (subject, _) = self.apply(changes);
        let topic = &subject.topics[0];
        if topic.certain_stop().is_some()
            || topic.stored.replication > tribunal_checker::tolerance::Settings::MOST_REPLICAS.into()
        {
            return Ok(false);
        }
        for (harms, most) in &self.goals {
            let Limits { required, faults, .. } = &mut self.searches.cluster.limits;
            (*required, *faults) = (*most, *most);
            let of_cluster =
                self.searches.cluster.answers_until(&subject, harms).map_err(|error| error.to_string())?.remove(0);
            let asked = || of_cluster.iter().filter(|((harm, _), _)| harms.contains(harm)).map(|(_, answer)| answer);
            if asked().any(|answer| answer.needs_faults <= *most) {
                self.is_cut_short |= asked().all(|answer| answer.witness.is_none());
                return Ok(false);
            }
            let lines = answers::lines(&subject, topic, &of_cluster, (self.searches, Some(*most)))?;
            if let Some(line) = lines.iter().find(|line| harms.contains(&line.harm) && line.needs_faults() <= *most) {
                self.is_cut_short |= line.faults().is_none();
                return Ok(false);
            }
        }
        Ok(true)
    }
}
