//! The processes of `[[app]]`.

use std::cell::{Cell, RefCell};
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_hosts::process::Process;
use tribunal_hosts::{Environment, Launch, Mark, Programs, Role, clock};
use tribunal_language::App;
use tribunal_reports::cluster::ProcessState;
use tribunal_world::external::{self, AppChange};

use super::places::Places;
use crate::app_faults::means;

/// The shortest time between the end of a process and its next start.
const RESTART_AFTER: Duration = Duration::from_millis(200);
/// The longest such time for a process that keeps failing within an episode.
const LONGEST_BACKOFF: Duration = Duration::from_secs(16);
/// The time from SIGTERM to SIGKILL.
const TERM_WITHIN: Duration = Duration::from_secs(10);

/// The default of an app's `starts_within`.
pub(crate) const STARTS_WITHIN: Duration = Duration::from_secs(60);

/// Why an app is not started.
#[derive(Debug, thiserror::Error)]
pub enum AppStartError {
    /// Its command cannot be run.
    #[error("cannot run {program} for app {app}: {error}; check its `command`")]
    NotRun {
        /// The name of the app.
        app: String,
        /// The name or path of the executable.
        program: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// It waits for an app that neither ends nor says that it is ready.
    #[error("app {app} starts after app {other}, which has not ended within {limit:?}; give that a `ready` command")]
    AwaitsOther {
        /// The name of the app.
        app: String,
        /// The name of the app that it waits for.
        other: String,
        /// The time that it had.
        limit: Duration,
    },
}

#[derive(Default)]
pub(crate) struct Apps {
    instances: Vec<Instance>,
    /// Whether a process has failed, without a signal of ours.
    pub(crate) has_any_failed: bool,
    pub(crate) places: Rc<RefCell<Places>>,
    /// The number of times that an instance was added, signalled, started or resumed, or was seen to have ended.
    changes: u64,
    /// The stops and starts that the run has not been told yet.
    pub(crate) untold: Vec<Untold>,
}

/// The time, the name and the new state of an instance, and the cause of that state if findings tell it.
type Untold = (Instant, String, ProcessState, Option<AppChange>);

pub(crate) struct Instance {
    /// Such as `billing/0`.
    pub(crate) name: String,
    pub(crate) app: App,
    pub(crate) environment: Environment,
    launch: Launch,
    one_stream: bool,
    process: Option<Process>,
    state: State,
    /// Whether a fault has sent SIGKILL to its process.
    is_killed: bool,
    /// When its process last started or resumed.
    pub(crate) runs_since: Instant,
    pub(crate) starts: u32,
    /// Whether this process is known to be ready.
    pub(crate) is_ready: Cell<bool>,
    /// The description of its exit with code 0, after which it stays down.
    exit: Option<String>,
    /// The time that it stays down after its next failure. `None` if that does not grow.
    backoff: Option<Duration>,
}

impl Instance {
    fn new(app: &App, number: u32, environment: &Environment, one_stream: bool) -> Instance {
        let mut ours = environment.clone();
        ours.push(("TRIBUNAL_INSTANCE", number.to_string()));
        let command = tribunal_hosts::command(&app.command, &app.env, &ours);
        let (name, state) = (format!("{}/{number}", app.name), State::Down { until: Some(clock::now()) });
        let mut launch = Launch::new(Role::App(name.clone()), command);
        launch.refuses_root = app.server.is_some();
        let (process, starts, is_ready, exit) = Default::default();
        Instance {
            name,
            app: app.clone(),
            environment: ours,
            launch,
            one_stream,
            process,
            state,
            is_killed: false,
            runs_since: clock::now(),
            starts,
            is_ready,
            exit,
            backoff: None,
        }
    }

    fn untold(&self, at: Instant, change: Option<AppChange>) -> Untold {
        let state = match self.state {
            State::Running => ProcessState::Running,
            State::Paused { .. } => ProcessState::Paused,
            State::Stopping { .. } if !self.is_killed => ProcessState::Stopping,
            State::Stopping { .. } | State::Down { .. } => ProcessState::Down,
        };
        (at, self.name.clone(), state, change)
    }

    /// The time that its process has to become ready.
    pub(crate) fn allowance(&self) -> Duration {
        self.app.starts_within.map_or(STARTS_WITHIN, tribunal_hosts::clock::duration)
    }

    pub(crate) fn is_young(&self) -> bool {
        clock::since(self.runs_since) < self.allowance()
    }

    pub(crate) fn ports(&self) -> Vec<u16> {
        self.process.as_ref().map(Process::ports).unwrap_or_default()
    }
}

/// `None` stands for never.
#[derive(Clone, Copy)]
enum State {
    Running,
    Paused { until: Option<Instant> },
    Stopping { until: Option<Instant> },
    Down { until: Option<Instant> },
}

/// A process that has ended.
pub(crate) struct Ended {
    /// A description, if it failed without a signal of ours.
    pub(crate) failure: Option<String>,
    /// The same if it has exited with code 0.
    pub(crate) exit: Option<String>,
    pub(crate) expires_sessions: bool,
}

impl Apps {
    /// Adds the processes of an app, which [`Apps::supervise`] starts. With `one_stream` their standard error goes to standard output.
    pub(crate) fn add(&mut self, app: &App, environment: &Environment, one_stream: bool) {
        for instance in (0..app.instances).map(|number| Instance::new(app, number, environment, one_stream)) {
            self.untold.push(instance.untold(clock::now(), None));
            self.instances.push(instance);
        }
    }

    /// Has one more instance of an app start, unless that runs already. Returns its name.
    pub(crate) fn start_extra(&mut self, app: &str) -> Option<String> {
        let first = self.instances.iter().find(|one| one.app.name == app)?;
        let (_, shared) = first.environment.split_last()?;
        let extra = Instance {
            backoff: Some(RESTART_AFTER),
            ..Instance::new(&first.app, first.app.instances, &shared.to_vec(), first.one_stream)
        };
        let (name, untold) = (extra.name.clone(), extra.untold(clock::now(), None));
        self.changes += 1;
        match self.instances.iter_mut().find(|one| one.name == name) {
            Some(earlier @ Instance { state: State::Down { until: None }, .. }) => *earlier = extra,
            Some(_) => return None,
            None => self.instances.push(extra),
        }
        self.untold.push(untold);
        Some(name)
    }

    /// From now on a process that keeps failing starts less and less often, as under Kubernetes. Starts would otherwise be most
    /// of the cost of an outage.
    pub(crate) fn reset_backoff(&mut self) {
        self.instances.iter_mut().for_each(|one| one.backoff = Some(RESTART_AFTER));
    }

    /// Lets an instance go on from a place, unless a fault has paused it.
    pub(crate) fn resume(&mut self, instance: &str) {
        let own =
            self.instances.iter_mut().filter(|one| one.name == instance && !matches!(one.state, State::Paused { .. }));
        own.filter_map(|one| one.process.as_mut()).for_each(|process| process.signal(Signal::CONT));
    }

    /// Starts, resumes and kills the processes that are due. One that fails starts again, as under any supervisor.
    pub(crate) fn supervise(&mut self) -> Result<Vec<Ended>, AppStartError> {
        let (now, mut ended) = (clock::now(), Vec::new());
        for index in 0..self.instances.len() {
            if let Some(other) = self.awaited_by(&self.instances[index]) {
                let (waiting, limit) = (&self.instances[index].name, other.allowance());
                if other.starts > 0 && other.app.ready.is_none() && !other.is_young() {
                    return Err(AppStartError::AwaitsOther { app: waiting.clone(), other: other.name.clone(), limit });
                }
                continue;
            }
            let instance = &mut self.instances[index];
            let name = &instance.name;
            if let Some(status) = instance.process.as_mut().and_then(Process::supervise) {
                let (until, failure) = match instance.state {
                    State::Stopping { until } => (until, None),
                    _ if status.success() => {
                        instance.exit = Some(format!("app {name} has ended with exit code 0"));
                        (None, None)
                    }
                    _ => {
                        let down = instance.backoff.unwrap_or(RESTART_AFTER);
                        instance.backoff = instance.backoff.map(|last| (4 * last).min(LONGEST_BACKOFF));
                        (Some(now + down), Some(format!("app {name} has failed: {status}")))
                    }
                };
                self.has_any_failed |= failure.is_some();
                self.places.borrow_mut().see_exit(&instance.app.name);
                (instance.process, self.changes) = (None, self.changes + 1);
                instance.state = State::Down { until: until.map(|until| until.max(now + RESTART_AFTER)) };
                self.untold.push(instance.untold(now, failure.is_some().then_some(AppChange::Failed)));
                ended.push(Ended {
                    failure,
                    exit: instance.exit.clone(),
                    expires_sessions: instance.app.expire_sessions,
                });
            }
            match (instance.state, &mut instance.process) {
                (State::Down { until: Some(until) }, _) if until <= now => {
                    let process =
                        Process::start_program(&mut instance.launch, instance.one_stream).map_err(|error| {
                            let program = instance.launch.command.get_program().into();
                            AppStartError::NotRun { app: name.clone(), program, error }
                        })?;
                    if let Some(simulated) = process.simulated().filter(|_| instance.app.server.is_none()) {
                        Places::watch(&self.places, simulated, name);
                    }
                    (instance.process, instance.state, instance.runs_since) = (Some(process), State::Running, now);
                    (instance.starts, self.changes) = (instance.starts + 1, self.changes + 1);
                    instance.is_ready.set(false);
                    instance.is_killed = false;
                    self.untold.push(instance.untold(now, (instance.starts > 1).then_some(AppChange::Running)));
                }
                (State::Paused { until: Some(until) }, Some(process)) if until <= now => {
                    process.signal(Signal::CONT);
                    self.changes += 1;
                    (instance.state, instance.runs_since) = (State::Running, now);
                    self.untold.push(instance.untold(now, Some(AppChange::Running)));
                }
                _ => {}
            }
        }
        Ok(ended)
    }

    /// The instance for which the first start of this one waits.
    fn awaited_by(&self, waiting: &Instance) -> Option<&Instance> {
        let names = waiting.app.starts_after.as_ref().filter(|_| waiting.starts == 0)?;
        let is_done = |one: &Instance| one.exit.is_some() || one.app.ready.is_some() && one.is_ready.get();
        self.instances.iter().find(|one| names.contains(&one.app.name) && !is_done(one))
    }

    /// Whether `starts_after` has kept any from starting so far.
    pub(crate) fn is_any_waiting(&self) -> bool {
        self.instances.iter().any(|one| one.starts == 0 && one.app.starts_after.is_some())
    }

    /// Whether any has a `ready` command.
    pub(crate) fn have_probes(&self) -> bool {
        self.instances.iter().any(|instance| instance.app.ready.is_some())
    }

    /// Whether no process is paused, stopping or about to start.
    pub(crate) fn are_steady(&self) -> bool {
        self.instances.iter().all(|instance| matches!(instance.state, State::Running | State::Down { until: None }))
    }

    /// The simulated processes whose command has ended, although [`Apps::supervise`] has not seen their end.
    fn ended(&self) -> usize {
        self.instances.iter().filter_map(|one| one.process.as_ref()?.simulated()).filter(|one| one.has_exited()).count()
    }

    /// A number that differs after any change of a process.
    pub(crate) fn changes(&self) -> u64 {
        self.changes << 16 | self.ended() as u64
    }

    /// The time until the next start or the next end of a pause.
    pub(crate) fn next_due(&self) -> Option<Duration> {
        let due = self.instances.iter().filter_map(|one| match one.state {
            State::Down { until } | State::Paused { until } => until?.checked_duration_since(clock::now()),
            State::Running | State::Stopping { .. } => None,
        });
        // A start that is overdue waits for another app.
        due.filter(|wait| !wait.is_zero()).min()
    }

    /// Whether [`Apps::supervise`] has nothing to do until a change.
    pub(crate) fn are_calm(&self) -> bool {
        self.are_steady() && self.ended() == 0
    }

    /// Whether every process but those of servers has ended for good.
    pub(crate) fn are_over(&self) -> bool {
        self.instances
            .iter()
            .all(|instance| instance.app.server.is_some() || matches!(instance.state, State::Down { until: None }))
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Instance> {
        self.instances.iter().filter(|instance| matches!(instance.state, State::Running))
    }

    /// A sentence for each process that has ended by itself and stays down.
    pub(crate) fn ended_for_good(&self) -> Vec<String> {
        let is_awaited = |one: &Instance| {
            self.instances
                .iter()
                .flat_map(|other| other.app.starts_after.iter().flatten())
                .any(|name| *name == one.app.name)
        };
        self.instances
            .iter()
            .filter(|one| one.app.ready.is_some() || !is_awaited(one))
            .filter_map(|instance| instance.exit.clone())
            .collect()
    }

    /// The instance that has connected from this port, with all of its ports. Where the system cannot tell, every instance.
    pub(crate) fn owning(&self, port: Option<u16>) -> (Vec<usize>, Vec<u16>) {
        if !cfg!(target_os = "linux") {
            return ((0..self.instances.len()).collect(), port.into_iter().collect());
        }
        let owner = self.instances.iter().enumerate().find_map(|(index, instance)| {
            let ports = instance.process.as_ref()?.ports();
            ports.contains(&port?).then_some((vec![index], ports))
        });
        owner.unwrap_or_default()
    }

    /// Stops or pauses instances for the time `down`. Returns their names, if any of them ran.
    pub(crate) fn signal(
        &mut self,
        instances: &[usize],
        signal: external::Signal,
        down: Option<Duration>,
    ) -> Option<String> {
        let (now, mut names) = (clock::now(), Vec::new());
        self.changes += 1;
        // Of two faults, the one that ends later decides.
        let later = |other: Option<Instant>| other.zip(down).map(|(other, down)| other.max(now + down));
        for &index in instances {
            let instance = &mut self.instances[index];
            instance.state = match (instance.state, signal) {
                (State::Down { until: None }, _)
                | (State::Down { .. } | State::Stopping { .. }, external::Signal::Pause) => continue,
                (State::Down { until }, _) => State::Down { until: later(until) },
                (State::Paused { until }, external::Signal::Pause) => State::Paused { until: later(until) },
                (State::Running, external::Signal::Pause) => State::Paused { until: later(Some(now)) },
                (State::Stopping { until }, _) => State::Stopping { until: later(until) },
                _ => State::Stopping { until: later(Some(now)) },
            };
            instance.process.iter_mut().for_each(|process| match signal {
                external::Signal::Kill => process.signal(Signal::KILL),
                external::Signal::Pause => process.signal(Signal::STOP),
                external::Signal::Terminate => process.terminate(TERM_WITHIN),
            });
            instance.is_killed |= matches!(signal, external::Signal::Kill);
            self.untold.push(instance.untold(now, instance.process.is_some().then_some(AppChange::Signalled(signal))));
            names.push(instance.name.clone());
        }
        (!names.is_empty()).then(|| format!("app {}", names.join(", ")))
    }

    /// Counts a moment at which a replay can take the stacks of these instances, or else of all programs of the user's own.
    pub(crate) fn mark(&self, mark: Mark, instances: Option<&[usize]>) {
        let meant = self
            .instances
            .iter()
            .enumerate()
            .filter(|(index, one)| instances.map_or(one.app.server.is_none(), |all| all.contains(index)));
        Programs::mark(mark, &|role| {
            meant.clone().any(|(_, one)| one.launch.role == *role) || *role == Role::Command && instances.is_none()
        });
    }

    /// The instances that `app:TARGET` means.
    pub(crate) fn meant(&self, target: &str) -> Vec<usize> {
        (0..self.instances.len()).filter(|at| means(target, &self.instances[*at].name)).collect()
    }
}
