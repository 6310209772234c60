//! The record of a hunt while it grows, which every job may add to.

use std::sync::{Mutex, MutexGuard};

use tribunal_host::lock;
use tribunal_reports::program_hunt::{Outcome, ProgramHunt};

use crate::fault::attempt;
use crate::options::Progress;

pub(crate) struct Record<'p> {
    hunt: Mutex<ProgramHunt>,
    counts: Mutex<Counts>,
    progress: Progress<'p>,
}

/// What the progress shows beyond the record.
#[derive(Default)]
struct Counts {
    /// The single faults with or without a result, and the combinations that wait.
    singles: usize,
    combinations: usize,
    /// The faults that have passed in this round, and are not yet in the record.
    passed: usize,
    /// How long the hunt will take, in words.
    outlook: Option<String>,
}

impl<'p> Record<'p> {
    pub(crate) fn new(hunt: ProgramHunt, progress: Progress<'p>) -> Record<'p> {
        Record { hunt: Mutex::new(hunt), counts: Mutex::default(), progress }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, ProgramHunt> {
        lock(&self.hunt)
    }

    pub(crate) fn warn(&self, warning: String) {
        let warnings = &mut self.lock().warnings;
        warnings.extend((!warnings.contains(&warning)).then_some(warning));
    }

    /// All results so far are in the record.
    pub(crate) fn set_counts(&self, singles: usize, combinations: usize, outlook: Option<String>) {
        *lock(&self.counts) = Counts { singles, combinations, passed: 0, outlook };
    }

    pub(crate) fn count_passed(&self, faults: usize) {
        lock(&self.counts).passed += faults;
    }

    pub(crate) fn report(&self, activity: &str) {
        let (hunt, counts) = (&mut *self.lock(), lock(&self.counts));
        let (settled, singles) =
            (hunt.attempts.len(), counts.singles.saturating_sub(hunt.coverage.possible() + counts.passed));
        // The progress is the number of attempts.
        hunt.attempts.resize(settled + counts.passed, attempt(&[], Outcome::Passed, ""));
        let parts = counts.outlook.as_deref().into_iter().chain([activity]).filter(|part| !part.is_empty());
        (self.progress)(hunt, singles + counts.combinations, &Vec::from_iter(parts).join("; "));
        hunt.attempts.truncate(settled);
    }
}

/// Why a finished hunt has no verdict, if it has injected less than this percentage of its single faults.
pub(crate) fn shortfall(record: &ProgramHunt, least: u8) -> Option<String> {
    let coverage = &record.coverage;
    let percent = (100 * coverage.injected()).checked_div(coverage.possible())?;
    if percent >= usize::from(least) {
        return None;
    }
    let help = match (coverage.untried(), coverage.too_slow) {
        (0, 0) => "the calls of the others did not come, so lower it",
        (0, _) => "raise --max-delay",
        (_, _) => "raise --budget, or leave it out",
    };
    Some(format!("only {percent} % of the single faults were injected, and --min-coverage asks for {least} %; {help}"))
}
