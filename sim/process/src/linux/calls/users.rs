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
    pub fn hide_root(&mut self, tree: Tree) {
        self.trees[tree.0].hides_root = true;
    }

    pub(super) fn visible_user(&mut self, user: u32) -> u32 {
        let is_portable = self.settings.is_portable && !self.is_sealed();
        if user == 0 && self.tree().hides_root || is_portable && [0, self.files.owner.0].contains(&user) {
            NOBODY
        } else {
            user
        }
    }

    pub(super) fn visible_group(&mut self, group: u32) -> u32 {
        if self.settings.is_portable && !self.is_sealed() && [0, self.files.owner.1].contains(&group) {
            NOBODY
        } else {
            group
        }
    }

    /// The user and the group of the current thread, as it sees them.
    pub(in crate::linux) fn visible_ids(&mut self) -> (u32, u32) {
        let (user, group) = self.thread().tracee.user_and_group().unwrap_or(self.files.owner);
        (self.visible_user(user), self.visible_group(group))
    }

    /// `getresuid` and `getresgid`.
    pub(super) fn get_three_ids(&mut self, addresses: [u64; 3], visible: fn(&mut Processes, u32) -> u32) -> Reply {
        self.pass()?;
        for address in addresses {
            let real = super::int(&self.load(address, 4)?, 0) as u32;
            let id = visible(self, real);
            self.store_bytes(address, &id.to_ne_bytes())?;
        }
        Ok(0)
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
