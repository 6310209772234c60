//! Programs that run as another user than Tribunal, or that are to think so.

use super::Reply;
use crate::Tree;
use crate::linux::Processes;

/// The user `nobody`.
const NOBODY: u32 = 65_534;

impl Processes {
    /// Shows a tree the user `nobody` in place of root, for itself and for files. Its rights do not change.
    ///
    /// Some servers refuse to run as root. Tracing another user's process needs `CAP_SYS_PTRACE`, which containers lack.
    #[doc(hidden)]
    pub fn hide_root(&mut self, tree: Tree) {
        self.trees[tree.0].hides_root = true;
    }

    pub(super) fn visible_user(&mut self, user: u32) -> u32 {
        if user == 0 && self.tree().hides_root { NOBODY } else { user }
    }

    /// The new user gets the run's temporary folder, which root can use in any case.
    pub(super) fn change_user(&mut self) -> Reply {
        self.pass()?;
        let (tracee, stack) = (self.thread().tracee, self.call().registers.stack());
        if tracee.read(stack, 1).is_none() {
            return Err(self.unsupported("becomes another user while Tribunal lacks CAP_SYS_PTRACE"));
        }
        if let Some((user @ 1.., _)) = tracee.user_and_group() {
            self.files.give_to(user)?;
        }
        Ok(0)
    }
}
