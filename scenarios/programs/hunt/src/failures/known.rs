//! The mistakes that need no further finding: those that are confirmed, here or by another shard, and those that `--accept` lists.

use tribunal_contract::SortedSet;
use tribunal_host::lock;
use tribunal_reports::program_hunt::SAME_AS;

use crate::accepted_by_fault;
use crate::fault::{Episode, Fault};
use crate::meaning::Meaning;
use crate::mistake::Mistake;
use crate::options::Problem;
use crate::queue::Queue;
use crate::runner::Runner;
use crate::trial::Trial;

/// The most trials for one entry that names a fault in place of a call.
const TRIALS_PER_ENTRY: usize = 3;

pub(crate) struct Known<'k> {
    runner: &'k Runner<'k>,
    /// Each with the note for its further failures.
    mistakes: Vec<(Mistake, String)>,
    /// The entries of `--accept` that have covered a failure.
    pub(crate) used_entries: SortedSet<String>,
    /// Whether the last accepted failure has had another harm, which the same faults will show from now on.
    pub(super) has_hidden_harm: bool,
}

impl<'k> Known<'k> {
    pub(super) fn new(runner: &'k Runner<'k>) -> Known<'k> {
        Known { runner, mistakes: Vec::new(), used_entries: SortedSet::new(), has_hidden_harm: false }
    }

    /// Returns the note of the failure that has become its finding.
    pub(super) fn confirm(&mut self, mistake: Mistake) -> String {
        let name = mistake.to_string();
        self.mistakes.push((mistake, format!("{SAME_AS}{name}")));
        name
    }

    /// The note for a failure with a known mistake.
    pub(super) fn note(&mut self, mistake: &Mistake, trial: &Trial) -> Option<String> {
        let options = self.runner.options;
        if let Some(entry) = options.accepted.entries().find(|(cause, _)| mistake.is_named(cause)) {
            return Some(self.accept(entry, mistake, trial));
        }
        let of_others = lock(&options.found_elsewhere).get(&mistake.to_string()).map(|name| format!("{SAME_AS}{name}"));
        self.mistakes.iter().find(|(known, _)| known.covers(mistake)).map(|(_, note)| note.clone()).or(of_others)
    }

    /// The note for a failure that needs these faults, if it is known. An entry of `--accept` may name the faults.
    pub(super) fn with_faults(&mut self, queue: &Queue<'_>, faults: &[Fault], trial: &Trial) -> Option<String> {
        let (mistake, accepted) = (Mistake::of(self.runner.options, trial, faults), &self.runner.options.accepted);
        if let Some(Meaning::NoHarm(name)) = trial.meaning
            && let Some(entry) = accepted.entry(name)
        {
            return Some(self.accept(entry, &mistake, trial));
        }
        let entry = accepted_by_fault::covering(accepted, &queue.profile, &queue.all, (faults, trial));
        match entry.or_else(|| accepted_by_fault::at_same_request(accepted, &queue.all, (faults, trial), &mistake)) {
            Some(entry) => Some(self.accept_by_fault(entry, &mistake, trial)),
            None => self.note(&mistake, trial),
        }
    }

    /// An entry that names a fault has the one that its hunt met first, and this hunt may have met another. So the faults of
    /// such entries are tried, to see whether they end at the same call.
    pub(super) fn by_trying_named_faults(
        &mut self,
        queue: &Queue<'_>,
        mistake: &Mistake,
        trial: &Trial,
    ) -> Result<Option<String>, Problem> {
        let (runner, Some(symptom)) = (self.runner, trial.symptom().filter(|_| mistake.has_call())) else {
            return Ok(None);
        };
        for (words, entry) in accepted_by_fault::of_symptom(&runner.options.accepted, &symptom) {
            for fault in accepted_by_fault::named(words, &queue.all).into_iter().take(TRIALS_PER_ENTRY) {
                let tried = match runner.run_again(&[Episode::of(fault.clone())]) {
                    Err(Problem::Usage(_)) => None,
                    tried => tried?,
                };
                if tried.is_some_and(|other| Mistake::of_records(runner.options, &other).as_ref() == Some(mistake)) {
                    return Ok(Some(self.accept_by_fault(entry, mistake, trial)));
                }
            }
        }
        Ok(None)
    }

    /// Without a call, nothing shows that other faults end in the same mistake. The entry then covers only what it has always covered.
    fn accept_by_fault(&mut self, entry: (&str, &str), mistake: &Mistake, trial: &Trial) -> String {
        let note = self.accept(entry, mistake, trial);
        if mistake.has_call() && self.mistakes.iter().all(|(own, _)| own != mistake) {
            self.runner.record.warn(format!(
                "`{}` now stands for every fault that ends in `{mistake}`; write that as its cause",
                entry.0
            ));
            self.mistakes.push((mistake.clone(), note.clone()));
        }
        note
    }

    /// The first failure of an entry becomes a warning.
    fn accept(&mut self, (cause, reason): (&str, &str), mistake: &Mistake, trial: &Trial) -> String {
        if self.used_entries.insert(cause.to_owned()) {
            self.runner
                .record
                .warn(format!("accepted `{cause}` ({reason}): {}", trial.failure().unwrap_or_default().1));
        }
        let accepted = &mut *lock(&self.runner.starts.accepted);
        let harm = trial.symptom().and_then(|symptom| Some((symptom.delivery?, symptom.kind)));
        if let Some(harm) = harm.filter(|harm| !accepted.contains(harm)) {
            accepted.push(harm);
            self.has_hidden_harm = trial.observed.diagnosis.harms.iter().any(|one| !accepted.contains(one));
        }
        format!("accepted: {mistake}")
    }
}
