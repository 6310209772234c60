//! Runs a failure in a variant of the cluster, once for each seed however often it is asked for.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};

use tribunal_explain::Harm;
use tribunal_language::{Scenario, Seeds};
use tribunal_world::run::{RunError, World};

use crate::changes::Set;
use crate::draft::Draft;
use crate::drill::Drill;
use crate::failures::Failure;
use crate::measure::{measure, record};
use crate::options::Options;
use crate::parallel;
use crate::run::Run;
use crate::runs::Runs;
use crate::schedule::Schedule;
use crate::variant::Variant;

pub(crate) struct Runner<'r> {
    pub(crate) drill: &'r Drill,
    pub(crate) options: &'r Options<'r>,
    world: &'r dyn World,
    /// Whether a run takes a minute or more.
    pub(crate) is_slow: bool,
    /// Tribunal's brokers in simulated time, which can stand in for slow ones in experiments.
    pub(crate) quick: Option<Box<Runner<'r>>>,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    stage: String,
    started: usize,
    variants: BTreeMap<Set, Option<Arc<Variant>>>,
    /// By the changes, the failure's name and stretch, and the seed.
    runs: BTreeMap<(Set, String, u64, u64), Arc<Run>>,
    /// The stops that a longer failure has confirmed, by the changes and the failure's name.
    stops: BTreeSet<(Set, String, Harm)>,
}

impl<'r> Runner<'r> {
    pub(crate) fn new(drill: &'r Drill, options: &'r Options<'r>) -> Runner<'r> {
        let on = |world, is_slow, quick| Runner { drill, options, world, is_slow, quick, known: Mutex::default() };
        let (scenario, is_slow) = (&drill.base.scenario, drill.has_real_brokers || options.world.runs_in_real_time());
        let fits = scenario.cluster.log_dirs.is_none() && scenario.workloads.iter().all(|one| one.driver().is_none());
        let simulator: &dyn World = &tribunal_world::KernelWorld;
        on(options.world, is_slow, (is_slow && fits).then(|| Box::new(on(simulator, false, None))))
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("no thread of the drill has panicked")
    }

    /// Says what the following runs are for.
    pub(crate) fn begin(&self, stage: String) {
        self.quick.iter().for_each(|quick| quick.begin(format!("{stage}, on Tribunal's brokers")));
        (self.options.progress)(&stage);
        self.known().stage = stage;
    }

    /// None if Kafka would refuse these settings together.
    pub(crate) fn variant(&self, changes: &Set) -> Option<Arc<Variant>> {
        let build = || Variant::of(&self.drill.base, self.drill.changes.of_set(changes)).map(Arc::new);
        self.known().variants.entry(changes.clone()).or_insert_with(build).clone()
    }

    /// The scenario file of a failure. None if the variant is invalid, or the failure does not apply to it.
    pub(crate) fn draft(&self, changes: &Set, failure: &Failure, seeds: Seeds) -> Option<(Draft, Schedule)> {
        let variant = self.variant(changes)?;
        let schedule = failure.schedule(&variant.scenario, self.drill.pace).ok()?;
        Some((failure.draft(&schedule, self.drill.name(), (&variant.draft, &variant.scenario), seeds), schedule))
    }

    /// None as for [`Runner::draft`].
    pub(crate) fn run(&self, changes: &Set, failure: &Failure, seed: u64) -> Result<Option<Arc<Run>>, RunError> {
        let key = (changes.clone(), failure.name.clone(), failure.stretch, seed);
        if let Some(run) = self.known().runs.get(&key) {
            return Ok(Some(run.clone()));
        }
        let Some((mut draft, schedule)) = self.draft(changes, failure, self.options.seeds) else { return Ok(None) };
        let number = self.count(failure);
        if !changes.is_empty() && self.world.runs_in_real_time() {
            // Such a run has a folder, which must not replace that of the row.
            draft.head.insert("name", format!("{}-trial-{number}", failure.name).into());
        }
        let scenario = match self.parse(&draft, failure) {
            Err(_) if !changes.is_empty() => return Ok(None),
            parsed => parsed?,
        };
        // A slow run is not repeated for its report.
        let run = if self.is_slow && changes.is_empty() { record } else { measure };
        let mut run = Run::of(run(&scenario, seed, self.world, self.options.out)?, &scenario, &schedule, failure);
        self.confirm_stops(changes, failure, &mut run)?;
        let run = Arc::new(run);
        self.known().runs.insert(key, run.clone());
        Ok(Some(run))
    }

    /// Keeps only the stops of a run that are no long waits.
    fn confirm_stops(&self, changes: &Set, failure: &Failure, run: &mut Run) -> Result<(), RunError> {
        let stretch = failure.telling_stretch(&self.drill.base.scenario);
        if run.could_not_fail_over || failure.stretch >= stretch || failure.kind.seeks_loss() {
            return Ok(());
        }
        // Where every cluster may stop, one confirmation serves all variants.
        let key =
            |harm| (if failure.kind.may_stop() { Set::new() } else { changes.clone() }, failure.name.clone(), harm);
        if run.stops.iter().all(|harm| self.known().stops.contains(&key(*harm))) {
            return Ok(());
        }
        // On slow brokers it has a folder, which must not replace that of the row.
        let name = if self.is_slow { format!("{}-longer", failure.name) } else { failure.name.clone() };
        let longer = self.run(changes, &Failure { name, stretch, ..failure.clone() }, run.seed())?;
        let Some(longer) = longer.filter(|longer| longer.no_result().is_none()) else { return Ok(()) };
        run.has_cut_wait = run.stops.iter().any(|harm| !longer.stops.contains(harm));
        run.stops.retain(|harm| longer.stops.contains(harm));
        self.known().stops.extend(run.stops.iter().copied().map(key));
        Ok(())
    }

    /// Shows the progress, and returns the number of the run that starts.
    fn count(&self, failure: &Failure) -> usize {
        let mut known = self.known();
        known.started += 1;
        (self.options.progress)(&format!("{} (run {}, {})", known.stage, known.started, failure.name));
        known.started
    }

    pub(crate) fn runs(&self, changes: &Set, failure: &Failure, seeds: &[u64]) -> Result<Runs, RunError> {
        seeds
            .iter()
            .filter_map(|seed| self.run(changes, failure, *seed).transpose())
            .collect::<Result<_, _>>()
            .map(Runs)
    }

    /// So many seeds, from the drill's first one on.
    pub(crate) fn seeds(&self, count: usize) -> Vec<u64> {
        (self.options.seeds.start..u64::MAX).take(count).collect()
    }

    pub(crate) fn parse(&self, draft: &Draft, failure: &Failure) -> Result<Arc<Scenario>, RunError> {
        draft.parse(&self.file(&failure.name).to_string_lossy()).map(Arc::new).map_err(RunError::new)
    }

    /// The scenario file of this name.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        tribunal_reports::own_file::scenario_place(&self.options.out.join(name).with_extension("toml"))
    }

    /// Works on several items at a time. `work` also gets the item's number, from 1.
    pub(crate) fn each<I: Sync, T: Send + Sync>(
        &self,
        items: &[I],
        work: impl Fn(usize, &I) -> Result<T, RunError> + Sync,
    ) -> Result<Vec<T>, RunError> {
        parallel::each(self.options.jobs, items, work)
    }
}
