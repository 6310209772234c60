//! Requests that wait at a partition. They are checked again when the partition changes, and forgotten with their
//! connection.

use tribunal_common::{DynIo, Fx, Io, erase};
use tribunal_contract::{ConnId, Disk};

use crate::partition::Partition;
use crate::replicas::Replicas;

impl Replicas {
    /// Forgets the requests that were parked on a closed connection of a client or follower.
    pub fn on_conn_down<D: Disk, F: Fx>(&mut self, conn: ConnId, io: &mut Io<'_, D, F>) {
        erase!(io);
        self.forget_fetch(conn, io);
        self.close_session(conn, io);
        self.forget_produce(conn, io);
        self.forget_deletion(conn, io);
        self.sessions.on_conn_down(conn);
    }

    /// Checks every request again that is parked on a partition, after its leader has changed.
    pub(crate) fn recheck_all(&mut self, at: u32, io: &mut DynIo<'_>) {
        self.recheck_append(at, io);
        self.recheck_commit(at, io);
    }

    /// Checks parked follower fetches again, after the log has grown.
    pub(crate) fn recheck_append(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let mut watchers = std::mem::take(&mut partition.append_watchers);
        watchers.retain(|&conn| self.sleeps_through(conn, at, io.cfg.bugs) || self.recheck_fetch(conn, io));
        self.put_back(at, watchers, |partition| &mut partition.append_watchers);
        self.tell_sessions(at, io);
    }

    /// Checks parked produces, deletions and consumer fetches again, after the high watermark, the flushed offset or the ISR has
    /// changed.
    pub(crate) fn recheck_commit(&mut self, at: u32, io: &mut DynIo<'_>) {
        self.notice(at);
        self.recheck_deletions(io);
        let Some(partition) = self.partitions[at as usize].as_mut() else { return };
        let mut watchers = std::mem::take(&mut partition.commit_watchers);
        watchers.retain(|&conn| {
            self.sleeps_through(conn, at, io.cfg.bugs) || self.settle_one(conn, at, io) || self.recheck(conn, io)
        });
        self.put_back(at, watchers, |partition| &mut partition.commit_watchers);
        self.tell_sessions(at, io);
    }

    /// Puts the list back, which keeps its allocation, and adds the connections that began to watch meanwhile.
    fn put_back(&mut self, at: u32, mut watchers: Vec<ConnId>, list: fn(&mut Partition) -> &mut Vec<ConnId>) {
        if let Some(partition) = self.partitions[at as usize].as_mut() {
            let list = list(partition);
            watchers.append(list);
            *list = watchers;
        }
    }

    /// Checks a connection's parked requests again. Returns whether `conn` still waits.
    pub(crate) fn recheck(&mut self, conn: ConnId, io: &mut DynIo<'_>) -> bool {
        self.recheck_fetch(conn, io) || self.recheck_produce(conn, io)
    }
}
