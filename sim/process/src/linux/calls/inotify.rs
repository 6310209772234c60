//! Watching files. This process holds the real inotify instance, and moves its events to a datagram socket between turns.

use std::fs::File;
use std::io::Read;
use std::mem::offset_of;
use std::sync::Arc;

use libc::{EINVAL, inotify_event};

use super::Halt::{self, Fails};
use super::{Reply, int, set};
use crate::linux::Processes;
use crate::linux::objects::{Endpoint, Family, Peer};
use crate::linux::tracee;

/// Other runs read the same files at times of their own, so these events are never reported.
const OF_READING: u32 = libc::IN_ACCESS | libc::IN_CLOSE_NOWRITE | libc::IN_OPEN;
/// Linux's default for the events that an instance keeps.
const QUEUED_EVENTS: usize = 16_384;

#[derive(Clone)]
pub(in crate::linux) struct Inotify {
    real: Arc<File>,
    /// The real cookie of the last move, and the number of moves. Linux counts those of the whole machine.
    cookie: (i32, u32),
}

impl Processes {
    pub(in crate::linux) fn inotify_init(&mut self, flags: i32) -> Reply {
        // The limit on instances counts those of other runs too, so a failure must not reach the program.
        let real = tracee::inotify().map_err(|error| self.unsupported(&format!("watches files ({error})")))?;
        let endpoint = Endpoint::new(self.thread().tree, Family::Unix, Peer::None);
        let id = self.objects.add_endpoint(Endpoint { datagrams: Some(Default::default()), ..endpoint });
        self.objects.inotify.insert(id, Inotify { real: real.into(), cookie: (0, 0) });
        self.open_existing(id, flags)
    }

    fn inotify_of(&mut self, fd: i32) -> Result<&File, Halt> {
        let id = self.object_of(fd).ok_or(Fails(libc::EBADF))?;
        Ok(&self.objects.inotify.get(&id).ok_or(Fails(EINVAL))?.real)
    }

    pub(in crate::linux) fn inotify_add_watch(&mut self, fd: i32, address: u64, events: u32) -> Reply {
        let (_, real) = self.load_real_path(address, 0)?;
        let file = self.seen_from_here(libc::AT_FDCWD as u64, &real);
        // Linux wants at least one event, and always reports this one.
        let events = events & !OF_READING | libc::IN_UNMOUNT;
        Ok(tracee::add_watch(self.inotify_of(fd)?, &file, events)? as u64)
    }

    pub(in crate::linux) fn inotify_rm_watch(&mut self, fd: i32, watch: i32) -> Reply {
        tracee::remove_watch(self.inotify_of(fd)?, watch)?;
        Ok(0)
    }

    /// Reports what the last turn has done to watched files.
    pub(in crate::linux) fn report_file_changes(&mut self) {
        let events = self.objects.inotify.iter_mut().map(|(id, inotify)| (*id, inotify.take_events()));
        for (id, events) in Vec::from_iter(events.filter(|(_, events)| !events.is_empty())) {
            if let Some(Endpoint { datagrams: Some(queue), .. }) = self.objects.endpoint(id) {
                queue.extend(events.into_iter().map(|event| (None, event)));
                queue.truncate(QUEUED_EVENTS);
            }
            self.changed(id);
        }
    }
}

impl Inotify {
    fn take_events(&mut self) -> Vec<Vec<u8>> {
        const COOKIE: usize = offset_of!(inotify_event, cookie);
        let (mut events, mut buffer) = (Vec::new(), [0; 4_096]);
        while let Ok(length @ 1..) = self.real.read(&mut buffer) {
            let mut rest = &buffer[..length];
            while !rest.is_empty() {
                let length = size_of::<inotify_event>() + int(rest, offset_of!(inotify_event, len)) as usize;
                let mut event = rest[..length].to_vec();
                let cookie = int(&event, COOKIE);
                if cookie != 0 {
                    self.cookie = (cookie, self.cookie.1 + u32::from(cookie != self.cookie.0));
                    set(&mut event, COOKIE, self.cookie.1.to_ne_bytes());
                }
                events.push(event);
                rest = &rest[length..];
            }
        }
        events
    }
}
