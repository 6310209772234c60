//! Named pipes. One that the run has made is a simulated pipe, because a real one would block the only thread that runs.

use libc::{O_ACCMODE, O_NONBLOCK};

use super::Halt::{self, Fails};
use super::{FileId, Reply};
use crate::linux::Processes;
use crate::linux::objects::{Endpoint, Family, Peer};

impl Processes {
    pub(super) fn open_fifo(&mut self, file: FileId, flags: i32) -> Reply {
        let id = match self.call().held {
            Some(id) => id,
            None => self.join_fifo(file, flags)?,
        };
        let is_alone = self.objects.endpoint(id).is_some_and(|endpoint| matches!(endpoint.peer, Peer::None));
        if is_alone && flags & O_NONBLOCK == 0 {
            self.hold(id);
            self.call().is_restartable = true;
            return self.wait_until(None);
        }
        self.objects[id].references += 1;
        self.open_existing(id, flags)
    }

    /// Lets the current call hold one end of a FIFO. All readers share one end, and all writers the other.
    fn join_fifo(&mut self, file: FileId, flags: i32) -> Result<u64, Halt> {
        let is_writer = match flags & O_ACCMODE {
            libc::O_RDONLY => false,
            libc::O_WRONLY => true,
            _ => return Err(self.unsupported("opens a FIFO for both reading and writing")),
        };
        let [own, other] = [is_writer, !is_writer].map(|side| self.objects.fifos.get(&(file, side)).copied());
        if is_writer && other.is_none() && flags & O_NONBLOCK != 0 {
            return Err(Fails(libc::ENXIO));
        }
        let tree = self.thread().tree;
        let id = own
            .unwrap_or_else(|| self.objects.add_endpoint(Endpoint::new(tree, Family::Pipe { is_writer }, Peer::None)));
        self.hold(id);
        if own.is_none() {
            self.release(id);
            self.objects.fifos.insert((file, is_writer), id);
        }
        if let Some(other) = other {
            for (end, peer) in [(id, other), (other, id)] {
                if let Some(endpoint) = self.objects.endpoint(end) {
                    (endpoint.peer, endpoint.has_ended) = (Peer::Local(peer), false);
                }
            }
            self.changed(other);
        }
        Ok(id)
    }
}
