//! The worlds of this build, and what a command can ask of the one that `world_choice.rs` has chosen.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_clusters::deterministic::DeterministicWorld;
use tribunal_clusters::processes::{Brokers, RealWorld};
use tribunal_common::Bug;
use tribunal_language::command::CommandLine;
use tribunal_language::{Scenario, ScenarioFault, Source};
use tribunal_reports::ReportError;
use tribunal_reports::words::{describe_brokers, describe_world};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::hosted::WORLD_FILE;
use tribunal_world::run::{RunRequest, Subject, World};

use super::output::note;
use super::world_args::{SIM, SIMULATORS};
use super::wrong::{Cause, Wrong};

/// The seeds of a scenario whose plans are inspected before the first run. A later one is refused when its turn comes.
const INSPECTED: usize = 1_000;

/// Whether this process's runs take wall-clock time.
static RUNS_IN_REAL_TIME: AtomicBool = AtomicBool::new(false);
/// Whether its programs are simulated, so that every command may read the tables of programs.
static IS_DETERMINISTIC: AtomicBool = AtomicBool::new(false);

/// The simulators of this build.
#[derive(Clone, Copy)]
pub struct Worlds<'w> {
    /// The world of `--world sim`.
    pub sim: &'w dyn World,
    /// The world of `--world madsim`, which only the build of `cargo madsim` has.
    pub madsim: Option<&'w dyn World>,
}

impl Default for Worlds<'_> {
    fn default() -> Self {
        Worlds { sim: &tribunal_world::KernelWorld, madsim: None }
    }
}

/// The world of a command.
pub(super) enum Chosen<'w> {
    Simulator(&'static str, &'w dyn World),
    Real(Box<RealWorld>),
    Deterministic(Box<DeterministicWorld>),
}

impl<'w> Worlds<'w> {
    /// The simulator of this name, if this build has it.
    pub(super) fn get(self, name: &str) -> Option<&'w dyn World> {
        match name {
            SIM => Some(self.sim),
            #[cfg(feature = "turmoil")]
            "turmoil" => Some(&tribunal_turmoil::Turmoil),
            "madsim" => self.madsim,
            _ => None,
        }
    }

    pub(super) fn all(self) -> Vec<(&'static str, &'w dyn World)> {
        SIMULATORS.into_iter().filter_map(|name| Some((name, self.get(name)?))).collect()
    }
}

/// A file as this process's world reads it.
pub(super) fn for_world(source: Source) -> Source {
    if is_deterministic() { source.for_simulated_processes() } else { source }
}

pub(super) fn read_files_as_deterministic() {
    IS_DETERMINISTIC.store(true, Ordering::Relaxed);
}

/// Makes this process read files, and print commands, as it did before it chose `--deterministic`.
pub(super) fn leave_deterministic() {
    IS_DETERMINISTIC.store(false, Ordering::Relaxed);
    CommandLine::set_world("tribunal", Vec::new());
}

pub(super) fn is_deterministic() -> bool {
    IS_DETERMINISTIC.load(Ordering::Relaxed)
}

/// The world of a run's folder.
pub(super) fn stored(folder: &Path) -> Option<String> {
    folder
        .is_dir()
        .then(|| std::fs::read_to_string(folder.join(WORLD_FILE)).map_or(SIM.to_owned(), |text| text.trim().to_owned()))
}

/// Notes that the runs of this process take wall-clock time.
pub(super) fn enter_real_time() {
    RUNS_IN_REAL_TIME.store(true, Ordering::Relaxed);
}

pub(super) fn runs_in_real_time() -> bool {
    RUNS_IN_REAL_TIME.load(Ordering::Relaxed)
}

impl Chosen<'_> {
    pub(super) fn world(&self) -> &dyn World {
        match self {
            Chosen::Simulator(_, world) => *world,
            Chosen::Real(world) => &**world,
            Chosen::Deterministic(world) => &**world,
        }
    }

    pub(super) fn deterministic(&self) -> Option<&DeterministicWorld> {
        if let Chosen::Deterministic(world) = self { Some(world) } else { None }
    }

    pub(super) fn brokers(&self) -> Option<&Brokers> {
        if let Chosen::Real(world) = self { Some(world.brokers()) } else { self.deterministic()?.brokers() }
    }

    pub(super) fn name(&self) -> &str {
        match self {
            Chosen::Simulator(name, _) => name,
            Chosen::Real(world) => world.brokers().name(),
            Chosen::Deterministic(world) => world.brokers().map_or(DeterministicWorld::NAME, Brokers::name),
        }
    }

    /// Whose brokers run, and in which time.
    pub(super) fn description(&self) -> String {
        describe_world(self.name(), !matches!(self, Chosen::Real(_)))
    }

    /// Installs the brokers, and the drivers of `--client` and of these scenarios. A signal ends a long download at once.
    pub(super) fn install(&self, scenarios: &[Arc<Scenario>]) -> Result<(), Cause> {
        super::interrupt::preparing(|| self.download(scenarios))
    }

    fn download(&self, scenarios: &[Arc<Scenario>]) -> Result<(), Cause> {
        let world = self.world();
        if !world.starts_programs() {
            return Ok(());
        }
        if let Some(simulated) = self.deterministic() {
            simulated.install()?;
        } else if let Some(brokers) = self.brokers() {
            brokers.install()?;
        }
        // Both calls install drivers. The run reports a driver that does not start.
        _ = world.hunt_scope();
        for scenario in scenarios {
            _ = RealWorld::driver_refusal(&Subject::Seed(scenario.clone(), 0).plan());
        }
        Ok(())
    }

    /// On real brokers, keeps only the first seed of each scenario unless seeds `are_given`: its own are meant for the simulator's
    /// speed. As in the simulator, `must` and `sometimes` decide the verdict if all of them run.
    pub(super) fn with_own_seeds(&self, mut runs: Vec<RunRequest>, are_given: bool) -> Vec<RunRequest> {
        let Some(brokers) = self.brokers() else { return runs };
        let mut seen = std::collections::BTreeSet::new();
        runs.retain_mut(|run| {
            let is_first = seen.insert(run.subject.path().to_owned());
            if let (Subject::Seed(scenario, _), true) = (&mut run.subject, is_first || are_given) {
                run.required &= are_given || scenario.seeds.count() == 1;
                let sometimes = &mut Arc::make_mut(scenario).expect.sometimes;
                for kind in
                    sometimes.extract_if(.., |kind| !brokers.capabilities().observes(*kind)).filter(|_| is_first)
                {
                    note(format!(
                        "note: `sometimes` is not checked for `{}`, which cannot be observed on {}",
                        kind.name(),
                        describe_brokers(brokers.name())
                    ));
                }
            }
            is_first || are_given
        });
        runs
    }

    /// A stored run with its planted bugs, as far as they carry over to this world.
    pub(super) fn admit(
        &self,
        request: RunRequest,
        mut bugs: Vec<Bug>,
        from: &Path,
    ) -> Result<(RunRequest, Vec<Bug>), Wrong> {
        let mut request = self.supported(vec![request], false)?.remove(0);
        let own = self.deterministic().map_or(self.name().to_owned(), DeterministicWorld::stored_name);
        let is_of_other_world = stored(from).map_or(self.brokers().is_some(), |world| world != own);
        request.recorded.take_if(|_| matches!(self, Chosen::Real(_)) || is_of_other_world);
        if self.brokers().is_some_and(|brokers| !brokers.are_ours()) && !std::mem::take(&mut bugs).is_empty() {
            note(format!(
                "note: the plan's planted bugs are left out, so this shows whether the bug exists in {}",
                describe_brokers(self.name())
            ));
        }
        Ok((request, bugs))
    }

    /// Refuses a scenario that the world cannot run. With `skip`, leaves such scenarios out and says how many.
    pub(super) fn supported(&self, mut requests: Vec<RunRequest>, skip: bool) -> Result<Vec<RunRequest>, Wrong> {
        let can = match self {
            Chosen::Simulator(SIM, _) => Capabilities::SIMULATOR,
            Chosen::Simulator(..) => Capabilities::HOSTED,
            Chosen::Real(world) => world.brokers().capabilities(),
            Chosen::Deterministic(world) => world.capabilities(),
        };
        // Random faults need nothing that the simulator lacks, so it need not draw their plans.
        let is_unsupported =
            |fault: &ScenarioFault| matches!(fault, ScenarioFault::Once(one) if can.of_fault(one).is_some());
        let is_plain = |run: &RunRequest| match &run.subject {
            Subject::Seed(own, _) => {
                own.workloads.iter().all(|one| one.driver().is_none())
                    && !own.faults.iter().any(is_unsupported)
                    && own.cluster.log_dirs.is_none()
                    && !own.has_unsimulated_settings()
            }
            Subject::Plan(..) => false,
        };
        if can == Capabilities::SIMULATOR && requests.iter().all(is_plain) {
            return Ok(requests);
        }
        let why = |run: &RunRequest| {
            let plan = run.subject.plan();
            // The run reports a driver that does not start.
            let of_driver = || {
                let refusal = self
                    .deterministic()
                    .map_or_else(|| RealWorld::driver_refusal(&plan).ok(), |world| world.refusal(&plan).ok());
                Some(ReportError::Corrupt { path: plan.path.clone().into(), why: refusal?? })
            };
            can.error(self.name(), &plan).or_else(of_driver)
        };
        let refusal =
            |runs: &[RunRequest]| Some((runs[0].subject.path().to_owned(), runs.iter().take(INSPECTED).find_map(why)?));
        let files = requests.chunk_by(|a, b| a.subject.path() == b.subject.path());
        let mut refused: BTreeMap<_, _> = files.filter_map(refusal).collect();
        if skip && !refused.is_empty() {
            requests.retain(|run| !refused.contains_key(run.subject.path()));
            note(format!(
                "note: {} built-in files need faults that are not supported on {}, and are left out",
                refused.len(),
                self.description()
            ));
        } else if let Some((_, error)) = refused.pop_first() {
            return Err(Wrong::Record(error));
        }
        Ok(requests)
    }
}
