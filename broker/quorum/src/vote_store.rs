//! Making votes durable: one write at a time, without blocking.

use bytes::Bytes;
use tribunal_common::{DynIo, syncs};
use tribunal_contract::{DiskError, SyncOp};
use tribunal_log::Replace;

use crate::state_file::{self, QUORUM_STATE};
use crate::{Election, FOLDER};

/// The promises that a voter must remember.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Promises {
    pub(crate) election: Election,
    /// Whether the voter may have lost its disk and has not yet fetched what is committed.
    pub(crate) lost_disk: bool,
}

/// The election state on disk, and the write in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct VoteStore {
    /// The state that a power loss cannot undo. `None` at the start: if a process crashed between renaming the file and
    /// syncing the name, the file can be read but is not durable.
    durable: Option<Promises>,
    writing: Option<(Promises, Replace)>,
}

impl VoteStore {
    /// Whether every promise of `election` is durable.
    pub(crate) fn keeps(&self, election: &Election) -> bool {
        self.durable.is_some_and(|durable| durable.election.keeps(election))
    }

    /// Starts to write `promises`, unless they are on disk or another write is in flight. In the latter case, call again
    /// once that write is complete.
    pub(crate) fn persist(&mut self, promises: &Promises, io: &mut DynIo<'_>) -> Result<(), DiskError> {
        if self.writing.is_some() || self.durable == Some(*promises) {
            return Ok(());
        }
        let line = Bytes::from(state_file::encode(promises, &io.cfg.voters));
        let op = SyncOp { class: syncs::QUORUM_STATE, index: 0 };
        self.writing = Some((*promises, Replace::start(&path(), line, op, io.disk)?));
        Ok(())
    }

    /// Handles a completed sync.
    pub(crate) fn synced(&mut self, result: Result<(), DiskError>, io: &mut DynIo<'_>) -> Result<(), DiskError> {
        let Some((written, replace)) = &mut self.writing else { return Ok(()) };
        if replace.synced(result, io.disk)? {
            self.durable = Some(*written);
            self.writing = None;
        }
        Ok(())
    }
}

/// The path of the file.
pub(crate) fn path() -> String {
    format!("{FOLDER}/{QUORUM_STATE}")
}
