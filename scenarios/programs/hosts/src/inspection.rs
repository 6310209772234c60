//! Ends a replay at one moment, to take the stacks of its programs or a copy of their files.
//!
//! Every run counts the moments that may explain a failure. A run repeats, so their numbers mean the same in a replay.

use std::cell::{OnceCell, RefCell};
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_contract::Time;
use tribunal_process::{ProcessStacks, Processes};

use crate::process::scratch;
use crate::{Programs, Role, at, clock};

/// The point at which a replay ends to be inspected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The one with this index in [`Inspector::marks`].
    Marked(usize),
    /// The end of a run that is cut short.
    EarlyEnd,
}

/// The kind of a moment that may explain a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// A fault is about to hit an app at one of its calls or requests.
    Fault,
    /// A service has stalled, or a command hangs.
    Stall,
}

/// The stacks of several processes, each with the role of its program.
pub type Stacks = Vec<(Role, ProcessStacks)>;

/// Counts a run's marked moments, and takes stacks and files at the chosen one.
#[derive(Default)]
pub struct Inspector {
    /// `None` for a run that is not inspected.
    pub moment: Option<Moment>,
    /// Says whose stacks to take at an early end.
    pub wants_stacks: Option<fn(&Role) -> bool>,
    /// The folder that gets the files.
    pub files: Option<PathBuf>,
    /// The files and folders of brokers, each after its path in that folder.
    pub of_brokers: RefCell<Vec<(String, PathBuf)>>,
    /// The moments marked so far, in order, each with its simulated time.
    pub marks: RefCell<Vec<(Time, Mark)>>,
    /// The stacks taken at the chosen moment, or why the files could not be copied. Unset until that moment.
    pub result: OnceCell<Result<Stacks, String>>,
}

impl Programs {
    /// Counts a moment of the current run, if that is simulated. It concerns the programs whose role `is_meant`.
    pub fn mark(mark: Mark, is_meant: &dyn Fn(&Role) -> bool) {
        let Some(programs) = Programs::current() else { return };
        let number = programs.inspector.marks.borrow().len();
        programs.inspector.marks.borrow_mut().push((clock::time_of(clock::now()).unwrap_or_default(), mark));
        programs.reach(Moment::Marked(number), is_meant);
        if mark == Mark::Stall && programs.wants_stall.get() {
            programs.at_stall.replace(programs.stacks_of_copy(is_meant));
        }
    }

    fn stacks_of_copy(&self, is_meant: &dyn Fn(&Role) -> bool) -> Option<Stacks> {
        let (folder, _removal) = scratch().ok()?;
        let mut copy = self.direct().copy_in(folder.path().to_owned())?;
        Some(self.take_stacks(&mut copy, is_meant))
    }

    /// No program may run afterwards.
    fn take_stacks(&self, processes: &mut Processes, is_meant: &dyn Fn(&Role) -> bool) -> Stacks {
        let mut stacks = Vec::new();
        for (&tree, started) in &*self.started.borrow() {
            if is_meant(&started.role) {
                stacks.extend(processes.take_stacks(tree).into_iter().map(|one| (started.role.clone(), one)));
            }
            processes.set_paused(tree, true);
        }
        stacks
    }

    pub(crate) fn reach(&self, moment: Moment, is_meant: &dyn Fn(&Role) -> bool) {
        if self.inspector.moment != Some(moment) {
            return;
        }
        self.inspector.result.get_or_init(|| {
            let mut processes = self.direct();
            self.inspector.files.iter().try_for_each(|folder| self.copy_files(folder))?;
            Ok(self.take_stacks(&mut processes, is_meant))
        });
    }

    fn copy_files(&self, folder: &Path) -> Result<(), String> {
        let started = self.started.borrow();
        let of_apps = [("apps".to_owned(), self.temporary.clone())];
        for (name, from) in self.inspector.of_brokers.borrow().iter().chain(&of_apps).filter(|(_, from)| from.exists())
        {
            let to = folder.join(name);
            std::fs::create_dir_all(to.parent().unwrap_or(folder)).map_err(at(folder))?;
            // It keeps modes, which PostgreSQL checks, and the holes of Kafka's indexes.
            let copied = Command::new("cp").args(["-a", "--"]).args([from, &to]).output().map_err(at("cp".as_ref()))?;
            if !copied.status.success() {
                return Err(String::from_utf8_lossy(&copied.stderr).into_owned());
            }
        }
        let commands = String::from_iter(started.values().map(|one| format!("{}: {}\n", one.role, one.command)));
        std::fs::write(folder.join("commands.txt"), &*tribunal_reports::secrets::mask(&commands)).map_err(at(folder))
    }
}
