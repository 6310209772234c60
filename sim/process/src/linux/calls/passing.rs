//! Passing descriptors to another process with `SCM_RIGHTS`, as Python's fork server and Node's cluster do.

use std::fs::File;
use std::mem::offset_of;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;

use libc::{SCM_RIGHTS, SOL_SOCKET, cmsghdr};

use super::Halt::{self, Fails};
use super::{Buffer, Reply, int, set, word};
use crate::linux::Processes;
use crate::linux::objects::{Endpoint, Kind};

const HEADER: usize = size_of::<cmsghdr>();

impl Endpoint {
    /// Removes bytes that have been read. Returns the objects that were sent with them.
    pub(super) fn consume(&mut self, length: usize) -> Vec<u64> {
        self.received.drain(..length);
        let passed = self.passed.pop_front_if(|(place, _)| *place < length);
        for (place, _) in &mut self.passed {
            *place -= length;
        }
        passed.map(|(_, objects)| objects).unwrap_or_default()
    }
}

impl Processes {
    /// Lets the current call hold the objects that its control message names.
    pub(super) fn take_descriptors(&mut self, socket: i32, (address, length): Buffer) -> Result<(), Halt> {
        let control = self.load(address, length)?;
        let mut rest = &control[..];
        while let Some(header) = rest.get(..HEADER) {
            let data = rest.get(HEADER..word(header, 0) as usize).ok_or(Fails(libc::EINVAL))?;
            match (int(header, offset_of!(cmsghdr, cmsg_level)), int(header, offset_of!(cmsghdr, cmsg_type))) {
                (SOL_SOCKET, SCM_RIGHTS) if self.endpoint_of(socket)?.1.datagrams.is_none() => {
                    data.as_chunks::<4>().0.iter().try_for_each(|fd| self.take_descriptor(i32::from_ne_bytes(*fd)))?
                }
                (SOL_SOCKET, _) => {
                    return Err(self.unsupported("passes credentials, or a descriptor in a datagram, with `sendmsg`"));
                }
                _ => {}
            }
            rest = rest.get((HEADER + data.len()).next_multiple_of(8)..).unwrap_or_default();
        }
        Ok(())
    }

    /// The receiver opens a file anew, so it begins at the sender's offset and does not share it.
    fn take_descriptor(&mut self, fd: i32) -> Result<(), Halt> {
        let (offset, flags) = self.offset_and_flags(fd).ok_or(Fails(libc::EBADF))?;
        let known = self.object_of(fd).inspect(|object| self.objects[*object].references += 1);
        let object = known.unwrap_or_else(|| {
            self.objects.add(Kind::File { path: Vec::new(), written: None, on_disk: None, syncs_writes: false })
        });
        self.call().passed.push(object);
        if self.simulated(fd).is_none() {
            let file =
                File::options().read(true).custom_flags(libc::O_PATH).open(self.seen_from_here(fd as u64, &[]))?;
            self.objects.sent_files.insert(
                object,
                (file.into(), offset, flags & (libc::O_ACCMODE | libc::O_APPEND | libc::O_DIRECT | libc::O_SYNC)),
            );
        }
        Ok(())
    }

    fn open_received(&mut self, object: u64, flags: i32) -> Reply {
        let Some(&(ref file, offset, mode)) = self.objects.sent_files.get(&object) else {
            return self.open_existing(object, flags);
        };
        let name = self.page.put(0, format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd()).as_bytes());
        let fd = self.inject(libc::SYS_openat, [libc::AT_FDCWD as u64, name, (mode | flags) as u64, 0, 0, 0])?;
        // A device may have no offset.
        _ = self.inject(libc::SYS_lseek, [fd, offset, 0, 0, 0, 0]);
        self.bind_descriptor(fd, object, flags)
    }

    /// Attaches those objects to the next byte that an endpoint receives.
    pub(super) fn hand_over_descriptors(&mut self, peer: u64) {
        let passed = std::mem::take(&mut self.call().passed);
        if let Some(peer) = self.objects.endpoint(peer)
            && (!passed.is_empty() || peer.keeps_messages)
        {
            peer.passed.push_back((peer.received.len(), passed));
        }
    }

    /// Opens the objects that the current call has received, as far as a control message has space for them. Returns the
    /// length of that message.
    pub(super) fn give_descriptors(&mut self, (address, space): Buffer, flags: i32) -> Reply {
        let count = self.call().passed.len().min((space as usize).saturating_sub(HEADER) / 4);
        if count == 0 {
            return Ok(0);
        }
        let flags = if flags & libc::MSG_CMSG_CLOEXEC != 0 { libc::O_CLOEXEC } else { 0 };
        let mut control = vec![0; HEADER];
        set(&mut control, offset_of!(cmsghdr, cmsg_len), (HEADER + 4 * count).to_ne_bytes());
        set(&mut control, offset_of!(cmsghdr, cmsg_level), SOL_SOCKET.to_ne_bytes());
        set(&mut control, offset_of!(cmsghdr, cmsg_type), SCM_RIGHTS.to_ne_bytes());
        for _ in 0..count {
            let object = self.call().passed.remove(0);
            control.extend((self.open_received(object, flags)? as i32).to_ne_bytes());
        }
        self.call().is_free = false;
        self.store_bytes(address, &control)?;
        Ok(space.min(control.len().next_multiple_of(8) as u64))
    }
}
