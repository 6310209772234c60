//! A shell script under the simulation, in which `$PROGRAM` and `$CALLS` are the compiled `program.c` and `calls.c`.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::LazyLock;
use std::time::Duration;

use tempfile::TempDir;
use tribunal_contract::Time;
use tribunal_process::{Event, Host, Processes, Settings, Tree, Unsupported};
use tribunal_sim::{DiskConfig, Fault, Seed};

pub const SECOND: u64 = 1_000_000_000;
pub const REMOTE: &str = "198.18.0.1:9092";

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| compile("program"));
static CALLS: LazyLock<PathBuf> = LazyLock::new(|| compile("calls"));
pub static WORKERS: LazyLock<PathBuf> = LazyLock::new(|| compile("workers"));

pub fn compile(name: &str) -> PathBuf {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/processes/{name}.c"));
    // Another test process may be running the last version.
    let folder = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (new, program) =
        (folder.path().join("program"), Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("simulated-{name}")));
    assert!(Command::new("cc").args(["-w", "-pthread", "-o"]).args([&new, &source]).status().unwrap().success());
    std::fs::rename(new, &program).unwrap();
    program
}

fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]).env("PROGRAM", &*PROGRAM).env("CALLS", &*CALLS).env("LC_ALL", "C");
    command
}

pub struct Run {
    pub processes: Processes,
    pub tree: Tree,
    pub host: Option<Host>,
    pub now: Time,
    pub output: String,
    pub status: Option<ExitStatus>,
    /// The events other than output and exit.
    pub events: Vec<Event>,
    pub folder: TempDir,
}

impl Run {
    pub fn start(seed: u64, script: &str) -> Run {
        Run::new(seed, script, false, |_| {})
    }

    /// A script whose working folder is the disk of a host.
    pub fn on_host(script: &str) -> Run {
        Run::new(1, script, true, |_| {})
    }

    pub fn for_snapshot(script: &str) -> Run {
        Run::new(1, script, true, |settings| settings.is_for_snapshot = true)
    }

    pub fn apply(&mut self, fault: Fault) {
        self.processes.apply(self.host.unwrap(), fault).unwrap();
    }

    pub fn new(seed: u64, script: &str, has_host: bool, change: impl FnOnce(&mut Settings)) -> Run {
        let (folder, mut command) = (TempDir::new().unwrap(), shell(script));
        let mut settings = Settings::new(Seed(seed), folder.path().into());
        settings.hosts.push(("broker1".into(), [198, 18, 0, 1].into()));
        settings.remote.push(REMOTE.parse().unwrap());
        settings.spin_limit = Duration::from_millis(500);
        change(&mut settings);
        let mut processes = Processes::new(settings).unwrap();
        let host = has_host.then(|| {
            let disk = folder.path().join("disk");
            std::fs::create_dir(&disk).unwrap();
            processes.add_host(&disk, DiskConfig::default(), &[("/volume".to_owned(), disk.clone())]).unwrap()
        });
        let tree = match host {
            Some(host) => processes.spawn_on(host, "script", command.current_dir("/volume")).unwrap(),
            None => processes.spawn("script", &command).unwrap(),
        };
        Run { processes, tree, host, now: Time(0), output: String::new(), status: None, events: Vec::new(), folder }
    }

    /// A script that has ended with success.
    pub fn finished(seed: u64, script: &str) -> Run {
        let mut run = Run::start(seed, script);
        run.finish();
        run
    }

    pub fn finish(&mut self) {
        self.advance(100_000 * SECOND).unwrap();
        assert!(self.status.is_some_and(|status| status.success()), "{:?}: {}", self.status, self.output);
    }

    /// Runs until so many nanoseconds after the start.
    pub fn advance(&mut self, until: u64) -> Result<(), Unsupported> {
        loop {
            let next = self.processes.run(self.now)?;
            for event in self.processes.take_events() {
                match event {
                    Event::Printed(.., bytes) => self.output += &String::from_utf8_lossy(&bytes),
                    Event::Exited(_, status) => self.status = Some(status),
                    other => self.events.push(other),
                }
            }
            self.now = next.unwrap_or(Time(until)).min(Time(until));
            if self.now == Time(until) {
                return Ok(());
            }
        }
    }
}

pub fn output_of(script: &str) -> String {
    Run::finished(1, script).output
}

/// The output of a script, which must be the same on Linux itself.
pub fn on_both(script: &str) -> String {
    let (folder, simulated) = (TempDir::new().unwrap(), output_of(script));
    let native = shell(script).env("TMPDIR", folder.path()).output().unwrap();
    assert_eq!(simulated, String::from_utf8_lossy(&native.stdout), "the simulation and Linux differ");
    simulated
}
