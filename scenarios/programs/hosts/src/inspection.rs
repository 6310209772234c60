//! Ends a replay at one moment, to take the stacks of its programs or a copy of their files.

use std::path::Path;
use std::process::Command;

use tribunal_process::Processes;

use crate::inspector::{CopyError, Mark, Moment, Stacks};
use crate::process::scratch;
use crate::{Programs, Role, at, clock};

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

    /// Copies the files of the brokers and of the apps into `folder`, and lists there the commands that the run has started.
    fn copy_files(&self, folder: &Path) -> Result<(), CopyError> {
        let of_brokers = self.inspector.of_brokers.borrow();
        let of_apps = [("apps".to_owned(), self.temporary.clone())];
        for (name, from) in of_brokers.iter().chain(&of_apps).filter(|(_, from)| from.exists()) {
            let to = folder.join(name);
            std::fs::create_dir_all(to.parent().unwrap_or(folder)).map_err(at(folder))?;
            copy_exactly(from, &to)?;
        }
        let started = self.started.borrow();
        let commands = String::from_iter(started.values().map(|one| format!("{}: {}\n", one.role, one.command)));
        let masked = tribunal_reports::secrets::mask(&commands);
        std::fs::write(folder.join("commands.txt"), &*masked).map_err(at(folder))?;
        Ok(())
    }
}

/// Copies with `cp`, which keeps the modes that PostgreSQL checks, and the holes of Kafka's indexes.
fn copy_exactly(from: &Path, to: &Path) -> Result<(), CopyError> {
    let copied = Command::new("cp").args(["-a", "--"]).args([from, to]).output().map_err(at("cp".as_ref()))?;
    if !copied.status.success() {
        return Err(CopyError::CopyFailed { printed: String::from_utf8_lossy(&copied.stderr).into_owned() });
    }
    Ok(())
}
