//! The processes of `[[app]]`.

use std::io;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_language::internal::{Action, After, Target};
use tribunal_language::live::App;

use crate::dock::real;
use crate::process::Process;

/// The shortest time between the end of a process and its next start.
const RESTART_AFTER: Duration = Duration::from_millis(200);
/// The time from SIGTERM to SIGKILL.
const TERM_WITHIN: Duration = Duration::from_secs(10);

/// The variables that tell a program where the cluster is.
pub type Environment = Vec<(&'static str, String)>;

#[derive(Default)]
pub(crate) struct Apps {
    instances: Vec<Instance>,
    /// When the last process started or resumed.
    pub(super) started: Option<Instant>,
}

struct Instance {
    /// Such as `billing/0`.
    name: String,
    command: Command,
    expires_sessions: bool,
    process: Option<Process>,
    state: State,
}

/// `None` stands for never.
#[derive(Clone, Copy)]
enum State {
    Running,
    Paused { until: Option<Instant> },
    Stopping { since: Instant, down: Option<Duration> },
    Down { until: Option<Instant> },
}

/// A process that has ended.
pub(super) struct Ended {
    /// A description, if it failed without a signal of ours.
    pub(super) failure: Option<String>,
    pub(super) expires_sessions: bool,
}

/// Whether `app:TARGET` means this instance.
fn means(target: &str, instance: &str) -> bool {
    target == instance || instance.split_once('/').is_some_and(|(app, _)| app == target)
}

/// Whether `app:TARGET` means a declared process.
pub(crate) fn is_declared(apps: &[App], target: &str) -> bool {
    apps.iter().any(|app| (0..app.instances).any(|number| means(target, &format!("{}/{number}", app.name))))
}

impl Apps {
    /// Processes that [`Apps::supervise`] starts. With `one_stream` their standard error goes to standard output.
    pub(super) fn new(apps: &[App], environment: &Environment, one_stream: bool) -> Apps {
        let instance = |app: &App, number: u32| {
            let mut ours = environment.clone();
            ours.push(("TRIBUNAL_INSTANCE", number.to_string()));
            let expand = |text: &String| {
                ours.iter().fold(text.clone(), |text, (name, value)| text.replace(&format!("${{{name}}}"), value))
            };
            let mut command = Command::new(&app.command[0]);
            command.args(app.command[1..].iter().map(expand)).stdin(Stdio::null()).envs(ours.clone());
            command.envs(app.env.iter().map(|(name, value)| (name, expand(value))));
            if one_stream {
                command.stderr(io::stdout());
            }
            let (name, state) = (format!("{}/{number}", app.name), State::Down { until: Some(Instant::now()) });
            Instance { name, command, expires_sessions: app.expire_sessions, process: None, state }
        };
        let instances = apps.iter().flat_map(|app| (0..app.instances).map(move |number| instance(app, number)));
        Apps { instances: instances.collect(), started: None }
    }

    /// Starts, resumes and kills the processes that are due. One that fails starts again, as under any supervisor.
    pub(super) fn supervise(&mut self) -> Result<Vec<Ended>, String> {
        let (now, mut ended) = (Instant::now(), Vec::new());
        for instance in &mut self.instances {
            let name = &instance.name;
            if let Some(status) = instance.process.as_mut().and_then(Process::ended) {
                let (down, failure) = match instance.state {
                    State::Stopping { down, .. } => (down, None),
                    _ if status.success() => (None, None),
                    _ => (Some(RESTART_AFTER), Some(format!("app {name} has failed: {status}"))),
                };
                instance.process = None;
                instance.state = State::Down { until: down.map(|down| now + down.max(RESTART_AFTER)) };
                ended.push(Ended { failure, expires_sessions: instance.expires_sessions });
            }
            match (instance.state, &instance.process) {
                (State::Down { until: Some(until) }, _) if until <= now => {
                    let process = Process::spawn(&mut instance.command).map_err(|error| {
                        let program = instance.command.get_program().display();
                        format!("cannot run {program} for app {name}: {error}; check its `command`")
                    })?;
                    (instance.process, instance.state, self.started) = (Some(process), State::Running, Some(now));
                }
                (State::Paused { until: Some(until) }, Some(process)) if until <= now => {
                    process.signal(Signal::CONT);
                    (instance.state, self.started) = (State::Running, Some(now));
                }
                (State::Stopping { since, .. }, Some(process)) if since + TERM_WITHIN <= now => {
                    process.signal(Signal::KILL)
                }
                _ => {}
            }
        }
        Ok(ended)
    }

    /// Whether no process is paused, stopping or about to start.
    pub(super) fn are_steady(&self) -> bool {
        self.instances.iter().all(|instance| matches!(instance.state, State::Running | State::Down { until: None }))
    }

    /// Whether every process has ended for good.
    pub(super) fn are_over(&self) -> bool {
        self.instances.iter().all(|instance| matches!(instance.state, State::Down { until: None }))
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
    pub(crate) fn signal(&mut self, instances: &[usize], signal: Signal, down: Option<Duration>) -> Option<String> {
        let (now, mut names) = (Instant::now(), Vec::new());
        for &index in instances {
            let instance = &mut self.instances[index];
            let Some(process) = &instance.process else { continue };
            process.signal(signal);
            instance.state = match signal == Signal::STOP {
                true => State::Paused { until: down.map(|down| now + down) },
                false => State::Stopping { since: now, down },
            };
            names.push(instance.name.clone());
        }
        (!names.is_empty()).then(|| format!("app {}", names.join(", ")))
    }

    /// Performs an action if it is aimed at a process.
    pub(crate) fn act(&mut self, action: &Action) -> Option<Result<String, String>> {
        let (target, signal, down) = aimed_at_process(action)?;
        let down = if let After::Span(down) = down { Some(real(down)) } else { None };
        let meant: Vec<usize> =
            (0..self.instances.len()).filter(|at| means(target, &self.instances[*at].name)).collect();
        let names = self.signal(&meant, signal, down).ok_or_else(|| format!("`app:{target}` is down"));
        Some(names.map(|names| format!("{} {names}", action.name())))
    }
}

/// The target, signal and down time of an action that stops or pauses an app.
pub(crate) fn aimed_at_process(action: &Action) -> Option<(&str, Signal, After)> {
    let (target, signal, down): (&Target, _, _) = match action {
        Action::Crash { what, restart } => (&what.broker, Signal::KILL, *restart),
        Action::Shutdown { what, restart } => (&what.broker, Signal::TERM, *restart),
        Action::Pause { what, lasts } => (&what.broker, Signal::STOP, After::Span(*lasts)),
        _ => return None,
    };
    Some((target.app()?, signal, down))
}
