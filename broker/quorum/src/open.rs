//! Recovery: a node's state after a restart, from its disk.

use tribunal_common::{Fx, Io, erase};
use tribunal_contract::{Disk, DiskError, DynDisk};

use crate::metadata_log::MetadataLog;
use crate::role::{Following, Resigned, Role};
use crate::snapshot_fetch::Fetching;
use crate::snapshots::Snapshots;
use crate::vote_store::{self, Promises, VoteStore};
use crate::voters::{MAX_VOTERS, VoterSet};
use crate::{Election, Quorum, QuorumError, state_file};

impl Quorum {
    /// Recovers the metadata log, its snapshots and `quorum-state` from the folder [`crate::FOLDER`]. Creates what is
    /// missing.
    pub fn open<D: Disk, F: Fx>(io: &mut Io<'_, D, F>) -> Result<Quorum, QuorumError> {
        erase!(io);
        let voters = &io.cfg.voters;
        if voters.is_empty() || voters.len() > MAX_VOTERS || !voters.is_sorted_by(|a, b| a < b) || voters[0] < 0 {
            return Err(QuorumError::Voters);
        }
        // The vote is read first, so that an error leaves the disk unchanged.
        let (promises, theirs) = read_promises(io.disk)?.unzip();
        if let Some(theirs) = theirs.filter(|theirs| !theirs.is_empty() && theirs != voters) {
            return Err(QuorumError::OtherVoters { theirs, ours: voters.clone() });
        }
        let (mut snapshots, damaged) = Snapshots::open(io)?;
        let (mut log, found) = MetadataLog::open(io)?;
        // A snapshot that was fetched from a leader is ahead of the log, and the leader may have counted its
        // acknowledgement.
        let ahead = damaged.iter().find(|id| id.log_end() > log.end());
        let hw = match (begin_after_snapshot(&mut log, &mut snapshots, io.disk), ahead.or(damaged.last())) {
            (Err(QuorumError::SnapshotMissing(_)), Some(id)) => return Err(id.damaged()),
            (_, Some(id)) if ahead.is_some() => return Err(id.damaged()),
            (hw, _) => hw?,
        };
        log.opened(found, io);
        let newest = snapshots.fetching.map_or(0, |f| f.id.epoch).max(log.end().epoch);
        let election = match promises {
            Some(Promises { election, .. }) if election.epoch >= newest => election,
            // This node has fetched records of a later epoch without voting in it.
            _ => Election::unknown(newest),
        };
        let (election, role) = role_after_restart(election, voters, io.cfg.node_id);
        let is_new = || newest == 0 && log.end().offset == 0;
        let lost_disk = io.cfg.distrusts_empty_log()
            && io.cfg.is_voter()
            && promises.map_or_else(is_new, |promises| promises.lost_disk);
        Ok(Quorum {
            log,
            snapshots,
            election,
            store: VoteStore::default(),
            role,
            hw,
            held: Vec::new(),
            backoff: VoterSet::default(),
            fetch_backoff: VoterSet::default(),
            reported: None,
            stopping: false,
            lost_disk,
            failed: false,
        })
    }
}

/// Moves the log start to where the snapshots say that the log begins. Returns the high watermark that is certain,
/// since a snapshot covers only committed records.
fn begin_after_snapshot(
    log: &mut MetadataLog,
    snapshots: &mut Snapshots,
    disk: &mut DynDisk<'_>,
) -> Result<i64, QuorumError> {
    let mut fetched = None;
    if let Some(latest) = snapshots.latest()
        && latest.log_end() > log.end()
    {
        // The snapshot came from a leader and was to replace the log. Its name may not be durable yet, so the log is
        // kept for now.
        snapshots.kept.pop();
        fetched = Some(Fetching::named(latest));
    }
    // A snapshot beyond the log end is of no use either: the log was emptied for `fetched`.
    let in_log = snapshots.kept.partition_point(|id| id.log_end() <= log.end());
    // The log begins after the second last snapshot, or later if its first segments are already gone.
    let second_last = in_log.checked_sub(2).map(|at| snapshots.kept[at].end);
    let start = log.start().max(second_last.unwrap_or(0));
    if start > 0 {
        match snapshots.kept[..in_log].iter().find(|id| id.end >= start) {
            Some(first) => {
                log.begin_after(*first);
            }
            None if fetched.is_some() => {}
            None => return Err(QuorumError::SnapshotMissing(start)),
        }
        snapshots.remove_before(log.start(), disk)?;
    }
    snapshots.fetching = fetched;
    let covered = snapshots.kept.iter().rev().find(|id| id.log_end() <= log.end());
    Ok(covered.map_or(log.start(), |id| id.end))
}

/// Reads the last promises, and the voters at that time. `None` if there is no file.
fn read_promises(disk: &mut DynDisk<'_>) -> Result<Option<(Promises, Vec<i32>)>, QuorumError> {
    let file = match disk.open(&vote_store::path()) {
        Ok(file) => file,
        Err(DiskError::NotFound) => return Ok(None),
        Err(DiskError::NotAFile) => return Err(QuorumError::QuorumState("a folder is in the place of the file")),
        Err(e) => return Err(e.into()),
    };
    let bytes = disk.len(file).and_then(|len| disk.read(file, 0, len as usize));
    disk.close(file);
    state_file::decode(&bytes?).map(Some).map_err(QuorumError::QuorumState)
}

/// The role of a node that made this promise before it went down.
///
/// In Kafka a node that voted for itself continues as candidate of that epoch, because its raft thread blocks until it
/// has written its leadership. This machine does not wait for that write. So such a node may have led the epoch and
/// lost records of it in the power loss. It must not lead that epoch again, and waits for the next one.
fn role_after_restart(election: Election, voters: &[i32], me: i32) -> (Election, Role) {
    let is_voter = voters.contains(&me);
    match election.leader {
        Some(leader) if leader == me && is_voter => {
            let mut unacknowledged = VoterSet::all(voters.len());
            voters.iter().position(|id| *id == me).iter().for_each(|at| unacknowledged.remove(*at));
            (election, Role::Resigned(Resigned { unacknowledged, successors: Vec::new() }))
        }
        Some(leader) if leader != me && voters.contains(&leader) => {
            (election, Role::Follower(Following { heard: false, leader_hw: -1 }))
        }
        _ => (Election { leader: None, ..election }, Role::Unattached),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::QuorumRole;

    fn role(leader: Option<i32>, voted: Option<i32>, me: i32) -> QuorumRole {
        role_after_restart(Election { epoch: 4, leader, voted }, &[1, 2, 3], me).1.kind()
    }

    #[test]
    fn a_leader_restarts_as_resigned_and_a_follower_follows() {
        assert_eq!(role(Some(1), Some(1), 1), QuorumRole::Resigned);
        assert_eq!(role(Some(2), Some(1), 1), QuorumRole::Follower);
        assert_eq!(role(Some(2), None, 9), QuorumRole::Follower);
        assert_eq!(role(None, Some(2), 1), QuorumRole::Unattached);
    }

    #[test]
    fn a_candidate_does_not_resume_an_epoch_it_may_have_led() {
        let (election, role) = role_after_restart(Election { epoch: 4, leader: None, voted: Some(1) }, &[1, 2, 3], 1);
        assert_eq!(role, Role::Unattached);
        assert_eq!(election.voted, Some(1));
    }

    #[test]
    fn a_leader_that_is_no_voter_is_forgotten() {
        assert_eq!(role(Some(9), None, 1), QuorumRole::Unattached);
        assert_eq!(role(Some(9), None, 9), QuorumRole::Unattached);
    }
}
