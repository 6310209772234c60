//! Notes the data of followed programs' calls. It only reads, so the run stays the same.

use std::rc::Rc;

use tribunal_contract::{SortedMap, SortedSet, Time};

use super::{Arguments, Halt, Reply};
use crate::linux::objects::{Address, Kind};
use crate::linux::{Id, Processes};
use crate::{Act, Activity, FileCall, Followed, Link, SendKey, Transfer, Tree};

/// The most bytes of a run that are kept, and of one call on a file.
const MOST_BYTES: usize = 256 << 20;
const MOST_OF_FILE: u64 = 1 << 20;
/// The most keys whose first send gets its stacks, and the most later sends that do. Each costs a copy of a process.
const MOST_KEYS: usize = 20;
const MOST_REPEATS: usize = 16;

#[derive(Clone, Default)]
pub(in crate::linux) struct Follower {
    noted: Followed,
    bytes: usize,
    calls: u64,
    /// The number of activities whose time is certain.
    dated: usize,
    /// The number of each thread's present call, and the object of its first argument, which `close` removes.
    entered: SortedMap<Id, (u64, Option<u64>)>,
    links: SortedMap<u64, Link>,
    /// The number of sends with each key whose stacks were taken.
    keys: SortedMap<u64, usize>,
    /// Programs also read their own code, so only these files' reads count.
    written: SortedSet<String>,
}

impl Follower {
    /// Returns whether a send with this key gets its stacks.
    fn count_sample(&mut self, key: SendKey) -> bool {
        let taken = self.keys.get(&key.hash).copied().unwrap_or(0);
        let repeats = self.keys.values().sum::<usize>() - self.keys.len();
        let has_room = if taken == 0 { self.keys.len() < MOST_KEYS } else { repeats < MOST_REPEATS };
        if taken >= key.samples || !has_room {
            return false;
        }
        self.keys.insert(key.hash, taken + 1);
        true
    }
}

impl Processes {
    /// Takes what was recorded of the followed commands, without the kills that end the run.
    pub fn take_followed(&mut self) -> Followed {
        // What follows the last turn is the end of the run, which kills its processes.
        self.follower.noted.activities.truncate(self.follower.dated);
        std::mem::take(&mut self.follower.noted)
    }

    fn is_followed(&self, tree: Tree) -> bool {
        self.settings.following.commands.iter().any(|name| self.trees[tree.0].name.starts_with(name))
    }

    pub(in crate::linux) fn note_act(&mut self, tree: Tree, what: Act) {
        self.note_call(tree, (0, 0), what);
    }

    /// A kill or a signal comes between two turns, while the time is still that of the earlier one.
    pub(in crate::linux) fn date_acts(&mut self) {
        self.follower.noted.activities.iter_mut().skip(self.follower.dated).for_each(|one| one.at = Time(self.now));
    }

    pub(in crate::linux) fn end_dated_acts(&mut self) {
        self.follower.dated = self.follower.noted.activities.len();
    }

    fn note_call(&mut self, tree: Tree, (call, clock_ms): (u64, i64), what: Act) {
        self.follower.noted.is_cut = self.follower.bytes > MOST_BYTES;
        if self.is_followed(tree) && !self.follower.noted.is_cut {
            let (at, command, thread) = (Time(self.now), Rc::from(&*self.trees[tree.0].name), self.current);
            self.follower.bytes += size_of::<Activity>();
            self.follower.noted.activities.push(Activity { at, clock_ms, tree, command, call, thread, what });
        }
    }

    /// The current thread has entered a call.
    pub(in crate::linux) fn follow_entry(&mut self) {
        let (tree, thread, [fd, ..]) = (self.thread().tree, self.current, self.call().registers.arguments());
        if !self.is_followed(tree) {
            return;
        }
        self.follower.calls += 1;
        let (call, object) = (self.follower.calls, self.process().descriptors.get(&(fd as i32)).map(|own| own.object));
        self.follower.entered.insert(thread, (call, object));
        if self.settings.following.stacks_at.contains(&call)
            || self.key_of_send(object).is_some_and(|key| self.follower.count_sample(key))
        {
            let folder = self.settings.following.copies.join(call.to_string());
            let copy = std::fs::create_dir(&folder)
                .ok()
                .and_then(|()| self.copy_of_process(self.threads[thread].process, folder.clone()));
            self.follower.noted.stacks.extend(copy.and_then(|mut copy| Some((call, copy.stacks_at_call(thread)?))));
            _ = std::fs::remove_dir_all(folder);
            self.current = thread;
        }
    }

    /// The key of the present call, if that is a send to a broker.
    fn key_of_send(&mut self, object: Option<u64>) -> Option<SendKey> {
        let key_of = self.settings.following.key_for_stacks?;
        let (number, arguments) = (self.call().registers.number(), self.call().registers.arguments());
        let is_send = matches!(number, libc::SYS_sendmsg | libc::SYS_sendto | libc::SYS_write | libc::SYS_writev);
        let is_to_broker = self.follower.links.get(&object?)?.is_to_broker;
        if !is_send || !is_to_broker {
            return None;
        }
        let sent = self.first_bytes(number, arguments, MOST_OF_FILE).ok()?;
        let runtime = self.follower.noted.stacks.values().next_back().and_then(|stacks| stacks.runtime);
        key_of(&sent, runtime)
    }

    /// That call has this result, or must wait.
    pub(super) fn follow_result(&mut self, number: i64, arguments: Arguments, reply: &Reply) -> Option<()> {
        let (call, object) = *self.follower.entered.get(&self.current)?;
        if number == libc::SYS_connect && !matches!(reply, Err(Halt::Ended)) {
            self.add_link(object?);
        }
        let result = match reply {
            Ok(value) => Ok(*value),
            Err(Halt::Fails(error)) => Err(*error),
            Err(_) => return None,
        };
        let (tree, when) = (self.thread().tree, (call, (self.wall_clock() / 1_000_000) as i64));
        let Some(link) = object.and_then(|id| self.follower.links.get(&id)).cloned() else {
            let what = self.file_call_of(number, arguments, result)?;
            let synced = match &what {
                Act::File(path, FileCall::Written { .. }) if self.syncs_write(arguments[0] as i32) => {
                    Some(path.clone())
                }
                _ => None,
            };
            self.note_call(tree, when, what);
            return synced.map(|path| self.note_call(tree, when, Act::File(path, FileCall::Synced)));
        };
        // A child that closes the descriptors it has inherited ends no connection.
        if number == libc::SYS_close && self.has_descriptor(link.id) {
            return None;
        }
        let transfer = self.transfer_of(number, arguments, result)?;
        // The bytes of a failed send say which request it was.
        if result.is_err()
            && let Some(sent @ Transfer::Sent(_)) = self.transfer_of(number, arguments, Ok(MOST_OF_FILE))
        {
            self.note_call(tree, when, Act::Connection(link.clone(), sent));
        }
        self.note_call(tree, when, Act::Connection(link, transfer));
        Some(())
    }

    fn has_descriptor(&self, object: u64) -> bool {
        self.processes.values().any(|process| process.descriptors.values().any(|own| own.object == object))
    }

    fn add_link(&mut self, id: u64) -> Option<()> {
        let endpoint = self.objects.endpoint(id).filter(|endpoint| endpoint.datagrams.is_none())?;
        let Some(Address::Inet(to)) = endpoint.remote else { return None };
        let host = self.name_of_address(*to.ip()).to_string().into();
        self.follower.links.insert(id, Link { id, host, is_to_broker: self.settings.brokers.contains(&to) });
        Some(())
    }

    fn data_of(&mut self, number: i64, arguments: Arguments, length: u64) -> Option<Vec<u8>> {
        self.first_bytes(number, arguments, length).ok().inspect(|bytes| self.follower.bytes += bytes.len())
    }

    fn transfer_of(&mut self, number: i64, arguments: Arguments, result: Result<u64, i32>) -> Option<Transfer> {
        use libc::*;
        let peeks = |place: usize| arguments[place] as i32 & MSG_PEEK != 0;
        Some(match (number, result) {
            (_, Err(error @ (ECONNREFUSED | ECONNRESET | EPIPE | ETIMEDOUT))) => Transfer::Failed(error),
            (libc::SYS_close, _) => Transfer::Closed,
            (libc::SYS_getsockopt, Ok(_)) if [arguments[1] as i32, arguments[2] as i32] == [SOL_SOCKET, SO_ERROR] => {
                let error = i32::from_ne_bytes(self.load(arguments[3], 4).ok()?.try_into().ok()?);
                (error != 0).then_some(Transfer::Failed(error))?
            }
            (libc::SYS_recvfrom, _) if peeks(3) => return None,
            (libc::SYS_recvmsg, _) if peeks(2) => return None,
            (libc::SYS_read | libc::SYS_recvfrom, _) if arguments[2] == 0 => return None,
            (libc::SYS_read | libc::SYS_readv | libc::SYS_recvfrom | libc::SYS_recvmsg, Ok(length)) => {
                Transfer::Received(self.data_of(number, arguments, length)?)
            }
            (libc::SYS_sendmsg | libc::SYS_sendto | libc::SYS_write | libc::SYS_writev, Ok(length @ 1..)) => {
                Transfer::Sent(self.data_of(number, arguments, length)?)
            }
            _ => return None,
        })
    }

    fn file_call_of(&mut self, number: i64, arguments: Arguments, result: Result<u64, i32>) -> Option<Act> {
        let tracee = self.thread().tracee;
        let name = |place: usize| Some(String::from_utf8_lossy(&tracee.read_string(arguments[place])?).into_owned());
        let (place, call) = match number {
            libc::SYS_openat if arguments[2] as i32 & libc::O_TRUNC != 0 => (1, FileCall::Truncated),
            libc::SYS_rename => (0, FileCall::RenamedTo(name(1)?)),
            libc::SYS_renameat | libc::SYS_renameat2 => (1, FileCall::RenamedTo(name(3)?)),
            libc::SYS_unlink => (0, FileCall::Removed),
            libc::SYS_unlinkat => (1, FileCall::Removed),
            _ => return self.descriptor_call_of(number, arguments, result),
        };
        let path = name(place).filter(|_| result.is_ok())?;
        if let FileCall::RenamedTo(new) = &call {
            self.follower.written.insert(new.clone());
        }
        Some(Act::File(path, call))
    }

    fn descriptor_call_of(&mut self, number: i64, arguments: Arguments, result: Result<u64, i32>) -> Option<Act> {
        let id = self.process().descriptors.get(&(arguments[0] as i32))?.object;
        let Kind::File { path, .. } = &self.objects[id].kind else { return None };
        let path = String::from_utf8_lossy(path).into_owned();
        let call = match (number, result.map(|length| length.min(MOST_OF_FILE))) {
            (_, Err(error @ (libc::EIO | libc::ENOSPC))) => FileCall::Failed(error),
            (libc::SYS_fdatasync | libc::SYS_fsync, Ok(_)) => FileCall::Synced,
            (libc::SYS_ftruncate, Ok(_)) if arguments[1] == 0 => FileCall::Truncated,
            (libc::SYS_read, Ok(length @ 1..)) if self.follower.written.contains(&path) => {
                FileCall::Read(self.data_of(number, arguments, length)?)
            }
            (
                libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2 | libc::SYS_write | libc::SYS_writev,
                Ok(length),
            ) => {
                self.follower.written.insert(path.clone());
                let in_place = !matches!(number, libc::SYS_write | libc::SYS_writev) && arguments[3] != u64::MAX;
                FileCall::Written { bytes: self.data_of(number, arguments, length)?, in_place }
            }
            _ => return None,
        };
        Some(Act::File(path, call))
    }
}
