//! A drill before it runs: the cluster, its differences from the sound one, and the failures.

use clap::ValueEnum;
use tribunal_language::{Diagnostics, Scenario, Seeds, Source};

use crate::base::Base;
use crate::changes::Changes;
use crate::failures::{self, Failure, Kind};
use crate::not_run::NotRun;
use crate::origin::Origin;
use crate::schedule::Pace;
use crate::variant::Variant;

/// A cluster, and the failures that it is to face.
pub struct Drill {
    pub(crate) base: Base,
    /// The base with its present damage, which is what the rows of the user's cluster run.
    pub(crate) present: Variant,
    pub(crate) changes: Changes,
    pub(crate) pace: Pace,
    pub(crate) failures: Vec<Failure>,
    pub(crate) has_real_brokers: bool,
    /// What it was made of. The other deployments that the guesses allow are drilled in the same way.
    pub(crate) input: Input,
}

/// The arguments of a drill.
pub(crate) struct Input {
    pub(crate) source: Source,
    pub(crate) origin: Origin,
    pub(crate) is_whole: bool,
    /// The kinds of failures that are selected, also those for which the cluster has no target.
    pub(crate) kinds: Vec<Kind>,
}

impl Drill {
    /// A drill with every failure. With `is_whole`, a large cluster or load is not reduced. `has_real_brokers` says that the
    /// brokers will run in child processes.
    pub fn new(source: Source, origin: Origin, is_whole: bool, has_real_brokers: bool) -> Result<Drill, Diagnostics> {
        Drill::keeping(source, origin, is_whole, has_real_brokers, &[])
    }

    /// A drill as [`Drill::new`] makes it, in which the `required` topics stay even if a large cluster is reduced.
    pub(crate) fn keeping(
        source: Source,
        origin: Origin,
        is_whole: bool,
        has_real_brokers: bool,
        required: &[String],
    ) -> Result<Drill, Diagnostics> {
        let base = Base::of(source.clone(), origin, is_whole, required)?;
        let present = Variant::unchanged(&base)?;
        let (changes, sound) = Changes::of(&base, has_real_brokers);
        let pace = Pace::of([&base.scenario, &sound], has_real_brokers);
        let mut failures = failures::all(&present.scenario);
        // The lists of the runs lack the lagging replicas, so a rolling restart would not wait for them.
        if base.lagging.partitions().next().is_some() {
            for failure in failures.iter_mut().filter(|failure| failure.kind == Kind::BrokerRollingRestart) {
                failure.refusal = Some(NotRun::NeverInSync.to_string());
            }
        }
        let input = Input { source, origin, is_whole, kinds: Kind::value_variants().to_vec() };
        Ok(Drill { base, present, changes, pace, failures, has_real_brokers, input })
    }

    /// The scenario's name.
    pub fn name(&self) -> &str {
        &self.base.name
    }

    /// The release of Kafka that the user's cluster runs.
    pub fn release(&self) -> Option<&str> {
        self.base.scenario.cluster.stated_release()
    }

    /// Keeps only these kinds of failures.
    pub fn select(&mut self, kinds: &[Kind]) {
        self.failures.retain(|failure| kinds.contains(&failure.kind));
        self.input.kinds.retain(|kind| kinds.contains(kind));
    }

    /// Asks the world about each failure that applies to the cluster. `refusal` gets the failure's scenario, and returns why the
    /// world cannot inject it, if it cannot. Such a failure is then not run.
    pub fn admit<E>(
        &mut self,
        seeds: Seeds,
        refusal: impl Fn(Result<Scenario, Diagnostics>) -> Result<Option<String>, E>,
    ) -> Result<(), E> {
        let name = &self.base.name;
        let Variant { draft, scenario, .. } = &self.present;
        for failure in &mut self.failures {
            if let Ok(schedule) = failure.schedule(scenario, self.pace) {
                let file = failure.draft(&schedule, name, (draft, scenario), seeds);
                failure.refusal = refusal(file.parse(&failure.name))?;
            }
        }
        Ok(())
    }

    /// The simulated seconds of each failure that can run. If none can, the error is the reason of the first.
    pub fn durations(&self) -> Result<Vec<u64>, NotRun> {
        let schedules = || self.failures.iter().map(|failure| failure.schedule(&self.present.scenario, self.pace));
        let durations = Vec::from_iter(schedules().flatten().map(|schedule| schedule.duration()));
        if durations.is_empty() {
            return Err(schedules().find_map(Result::err).unwrap_or(NotRun::NoTarget));
        }
        Ok(durations)
    }

    /// The number of brokers and dedicated controllers.
    pub fn nodes(&self) -> u32 {
        self.base.scenario.cluster.nodes()
    }

    /// Whether the cluster has the sound settings, so that its runs are also those of the sound cluster.
    pub fn is_sound(&self) -> bool {
        self.changes.resets().is_empty()
    }
}
