//! Trials from `#[test]`: a scenario over many seeds, with applications and properties of the test.
//!
//! ```no_run
//! use tribunal_testing::Trials;
//!
//! // #[test]
//! fn orders_survive() {
//!     Trials::of_file("tests/orders-survive.toml").seeds(0..50).run();
//! }
//! ```
//!
//! `TRIBUNAL_SEED` runs only one seed, and `TRIBUNAL_SEEDS=A..B` a range, whatever the test says. A failure names the
//! command that repeats it. For a test with its own applications or properties, that is the test itself with
//! `TRIBUNAL_SEED`.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use tribunal_app::{Application, Context, Outcome};
use tribunal_contract::{Machine, Span};
use tribunal_language::command::CommandLine;
use tribunal_language::{Plan, Scenario, Seeds, Source, files};
use tribunal_protocol::Message;
use tribunal_reports::Answer;
use tribunal_world::run::{How, Untested, Violation, findings_text, judge, run_caught};
use tribunal_world::{App, AppSpec, Extras, KernelWithExtras, WatchSpec};

/// What an application may use, for tests of applications that are async functions.
pub use tribunal_app as app;
pub use tribunal_common::{Bug, ClientObs, Obs};
pub use tribunal_contract::{NodeId, Time};
pub use tribunal_world::Watch;
/// The node ids of the brokers, ascending. Clients in an application use them to find the cluster.
pub use tribunal_world::broker_nodes;

/// Runs of a scenario. Configure them, and then [run](Trials::run) them.
#[derive(Clone, Debug)]
#[must_use = "nothing is run before `run`"]
pub struct Trials {
    scenario: Arc<Scenario>,
    seeds: Seeds,
    bugs: Vec<Bug>,
    extras: Extras,
    twice: bool,
}

/// A run that failed, or runs that all held but did not show what the scenario requires.
#[derive(Clone, Debug)]
pub struct Failed {
    /// The seed of the failed run; none if no run failed.
    pub seed: Option<u64>,
    /// The first violation of the run.
    pub violation: Option<Violation>,
    /// The complete message, with the line that repeats the run.
    pub message: String,
}

impl Trials {
    fn new(scenario: Scenario) -> Trials {
        let seeds = scenario.seeds;
        Trials { scenario: Arc::new(scenario), seeds, bugs: Vec::new(), extras: Extras::default(), twice: false }
    }

    /// Trials of the text of a scenario file.
    ///
    /// # Panics
    /// If the text is no valid scenario. The message has the place and the reason.
    #[track_caller]
    pub fn of_text(text: &str) -> Trials {
        match Scenario::parse_for_apps(Source::new("scenario in a test", text)) {
            Ok(scenario) => Trials::new(scenario),
            Err(wrong) => panic!("{wrong}"),
        }
    }

    /// Trials of a scenario file, or of a built-in scenario by its path.
    ///
    /// # Panics
    /// If the file cannot be read or is no valid scenario. The message has the place and the reason.
    #[track_caller]
    pub fn of_file(path: impl AsRef<Path>) -> Trials {
        let source = files::load(path.as_ref()).unwrap_or_else(|wrong| panic!("{wrong}"));
        match Scenario::parse_for_apps(source) {
            Ok(scenario) => Trials::new(scenario),
            Err(wrong) => panic!("{wrong}"),
        }
    }

    /// Uses these seeds instead of the scenario's own.
    pub fn seeds(mut self, seeds: Range<u64>) -> Trials {
        self.seeds = Seeds { start: seeds.start, end: seeds.end };
        self
    }

    /// Plants a bug of Kafka's history in every broker.
    pub fn bug(mut self, bug: Bug) -> Trials {
        self.bugs.push(bug);
        self
    }

    /// Adds an application: an async function, which is called at each start of its process. Its context gives it clients of
    /// the cluster, a disk and time. It starts with the workload, and ends with the faults unless it returns before. A panic
    /// or an error that it returns is a violation.
    ///
    /// ```
    /// # use tribunal_testing::Trials;
    /// # use tribunal_testing::app::{ProducerRecord, Span};
    /// # let text = "name = \"payments\"\nseeds = \"0..1\"\nduration = \"2s\"\n[[topic]]\nname = \"payments\"\n";
    /// Trials::of_text(text)
    ///     .app("payments", |ctx| async move {
    ///         let producer = ctx.producer();
    ///         for number in 0.. {
    ///             let payment = format!("payment {number}");
    ///             producer.send(ProducerRecord::new("payments", payment)).await.expect("it is acknowledged");
    ///             ctx.sleep(Span::from_millis(50)).await;
    ///         }
    ///     })
    ///     .run();
    /// ```
    pub fn app<T>(mut self, name: &str, main: impl Fn(Context) -> T + Send + Sync + 'static) -> Trials
    where
        T: Future<Output: Outcome> + 'static,
    {
        let brokers = broker_nodes(self.scenario.cluster.brokers);
        let main = Arc::new(main);
        let make = Arc::new(move |_| {
            let main = main.clone();
            App::function(Application::new(move |context| main(context), brokers.clone()))
        });
        self.extras.apps.push(AppSpec { name: name.to_owned(), make, crashes: Vec::new() });
        self
    }

    /// Adds an application that is a state machine of the contract. `make` creates it at each start of its process; its
    /// argument is the number of earlier starts. The application starts with the workload and ends with the faults.
    pub fn machine<M>(mut self, name: &str, make: impl Fn(u32) -> M + Send + Sync + 'static) -> Trials
    where
        M: Machine<Msg = Message, Input = (), Obs = Obs> + 'static,
    {
        let make = Arc::new(move |incarnation| App::machine(make(incarnation), incarnation));
        self.extras.apps.push(AppSpec { name: name.to_owned(), make, crashes: Vec::new() });
        self
    }

    /// Kills the process of the last added application at a time after the workload's zero, and restarts it after
    /// `down`.
    ///
    /// # Panics
    /// If there is no application yet.
    #[track_caller]
    pub fn crash_app(mut self, at: Span, down: Span) -> Trials {
        let app = self.extras.apps.last_mut().expect("an application is added before it is killed");
        app.crashes.push((at, down));
        self
    }

    /// Lets the applications go on for so long after the faults have ended, so that they can finish what they have begun.
    /// Without this, they end with the faults.
    pub fn settle(mut self, span: impl Into<Span>) -> Trials {
        self.extras.settle = span.into();
        self
    }

    /// Runs every seed twice, and fails if the two runs differ. They do if an application takes time, chance or data from
    /// elsewhere than its context: from a clock, a static, or the order of a `HashMap`.
    pub fn twice(mut self) -> Trials {
        self.twice = true;
        self
    }

    /// Adds a property. `make` creates its state for a run.
    pub fn property<W: Watch + 'static>(mut self, name: &str, make: impl Fn() -> W + Send + Sync + 'static) -> Trials {
        let make = Arc::new(move || Box::new(make()) as Box<dyn Watch>);
        self.extras.watches.push(WatchSpec { name: name.to_owned(), make });
        self
    }

    /// The number of seeds that will be run, after `TRIBUNAL_SEED` and `TRIBUNAL_SEEDS` have had their say.
    ///
    /// # Panics
    /// If one of them is invalid.
    pub fn runs(&self) -> u64 {
        chosen(self.seeds).count()
    }

    /// Runs every seed; every run must hold, and each written fault must happen in one of them. If the seeds include all of the scenario's own, at least one run must show
    /// each of `sometimes` and `must`.
    ///
    /// # Panics
    /// If that is not so. The message says what happened and has the line that repeats it.
    #[track_caller]
    pub fn run(self) {
        if let Err(failed) = self.outcome() {
            panic!("{}", failed.message);
        }
    }

    /// Runs every seed until a run fails, and judges like [`Trials::run`].
    ///
    /// # Errors
    /// The first run that failed, or what none of the runs showed.
    ///
    /// # Panics
    /// If `TRIBUNAL_SEED` is not a seed, or `TRIBUNAL_SEEDS` not a range of seeds, or a fault strikes an application that
    /// the test does not have, or there are neither clients nor applications.
    pub fn outcome(&self) -> Result<(), Box<Failed>> {
        for app in self.scenario.apps() {
            let there = self.extras.apps.iter().any(|known| known.name == app);
            assert!(there, "{}: a fault targets the application `{app}`; add it with `.app`", self.scenario.name);
        }
        let idle = self.scenario.workloads.is_empty() && self.extras.apps.is_empty();
        assert!(!idle, "{}: there is no [[workload]] and no application; add one with `.app`", self.scenario.name);
        let seeds = chosen(self.seeds);
        let world = KernelWithExtras(&self.extras);
        let (mut shown, mut reached) = (BTreeSet::new(), BTreeSet::new());
        let (mut untested, mut inconclusive) = (Vec::new(), None);
        for seed in seeds.iter() {
            let plan = Plan::generate(&self.scenario, seed);
            let how = How { bugs: &self.bugs, ..How::default() };
            let mut trial = run_caught(&world, &plan, &how).unwrap_or_else(|error| panic!("{error}"));
            if self.twice && run_caught(&world, &plan, &how).is_ok_and(|again| again.trace_hash != trial.trace_hash) {
                let name = &self.scenario.name;
                let message = format!(
                    "{name} seed {seed:#x}: two runs differ, so an application takes time, chance or data from elsewhere \
                     than its context"
                );
                return Err(Box::new(Failed { seed: Some(seed), violation: None, message }));
            }
            trial.untested.add_undrawn(&self.scenario, &plan);
            untested.push(trial.untested);
            let [violations, expected, _] = judge(&plan.expect, trial.violations);
            shown.extend(expected.iter().map(|violation| violation.property));
            reached.extend(trial.reached);
            let Some(first) = violations.into_iter().next() else {
                if let Some(limit) = trial.limit.filter(|_| plan.cluster.predicts_kafka()) {
                    inconclusive.get_or_insert(format!("seed {seed:#x} is inconclusive: {limit}"));
                }
                continue;
            };
            // The run is repeated to find out what led to the violation. The same plan gives the same run.
            let again = run_caught(&world, &plan, &How { explain: true, answer: true, ..how }).unwrap_or_default();
            let explained = judge(&plan.expect, again.violations)[0].first().cloned();
            return Err(Box::new(self.failed(seed, explained.unwrap_or(first), &again.answer)));
        }
        if let Some(why) = inconclusive.or_else(|| Untested::of_all(&untested).reason()) {
            let message = format!("{}: {why}", self.scenario.name);
            return Err(Box::new(Failed { seed: None, violation: None, message }));
        }
        let own = self.scenario.seeds;
        if seeds.start > own.start || seeds.end < own.end {
            return Ok(());
        }
        let expect = &self.scenario.expect;
        let never_shown = expect.must.iter().filter(|name| !shown.contains(*name)).map(|name| name.name());
        let never_reached = expect.sometimes.iter().filter(|kind| !reached.contains(*kind)).map(|kind| kind.name());
        let missing: Vec<&str> = never_shown.chain(never_reached).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let message = format!("{}: no run of seeds {seeds} showed {}", self.scenario.name, missing.join(", "));
        Err(Box::new(Failed { seed: None, violation: None, message }))
    }

    fn failed(&self, seed: u64, violation: Violation, answer: &Answer) -> Failed {
        let found = findings_text(answer, std::slice::from_ref(&violation), &self.scenario.path);
        let mut message = format!("{} seed {seed:#x}\n{found}", self.scenario.name);
        let own = !self.extras.apps.is_empty() || !self.extras.watches.is_empty();
        let test = std::thread::current().name().unwrap_or_default().to_owned();
        message += &match Path::new(&self.scenario.path).exists() && !own {
            true => {
                let line = CommandLine::new("replay").word(&self.scenario.path).option("--seed", &format!("{seed:#x}"));
                format!("  replay: {}", line.bugs(&self.bugs).finish())
            }
            false => format!("  replay: TRIBUNAL_SEED={seed:#x} cargo test {test}"),
        };
        Failed { seed: Some(seed), violation: Some(violation), message }
    }
}

/// The seeds of the environment variables, or else those of the test.
fn chosen(own: Seeds) -> Seeds {
    let seeds = tribunal_world::run::seeds(own.start..own.end);
    Seeds { start: seeds.start, end: seeds.end }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_that_never_happens_fails_the_test() {
        let text = "name = 'idle'\nseeds = '0..2'\ntopic = [{ name = 't' }]\n\
                    workload = [{ kind = 'producer', topic = 't', rate = '10/s', for = '1s' }]\n\
                    fault = [{ when = { acknowledged = 't/0', at_least = 99 }, pause = { broker = 'any' } }]";
        let failed = Trials::of_text(text).outcome().expect_err("there are only ten records");
        assert!(failed.message.contains("not tested: the fault at line 5 was not injected"), "{}", failed.message);
    }

    #[test]
    fn only_the_scenarios_own_seeds_must_show_everything() {
        let text = "name = \"calm\"\nseeds = \"0..2\"\nduration = \"1s\"\n[[topic]]\nname = \"orders\"\n[[workload]]\n\
                    kind = \"producer\"\ntopic = \"orders\"\nrate = \"10/s\"\nfor = \"1s\"\n\
                    [expect]\nsometimes = [\"record-sent\", \"isr-shrunk\"]\nmust = [\"lost-write\"]\n";
        let failed = Trials::of_text(text).outcome().expect_err("nothing is lost, no replica leaves");
        assert_eq!(failed.message, "calm: no run of seeds 0..2 showed lost-write, isr-shrunk");
        assert_eq!((failed.seed, failed.violation), (None, None));
        Trials::of_text(text).seeds(0..1).run();
    }
}
