//! Shows the caller the sends and file changes of a program before they happen, so that a fault can be placed exactly there.

use std::collections::VecDeque;
use std::mem::offset_of;

use tribunal_contract::{SortedMap, SortedSet, Span};

use super::{Arguments, Halt, word};
use crate::linux::early_starts::Shown;
use crate::linux::objects::{Address, Kind, Peer};
use crate::linux::{Id, Processes};
use crate::{Effect, EffectWatcher, PauseAt, Socket, Tree};

/// The number of bytes of a send that a watcher gets.
const SHOWN: u64 = 2_048;
/// The shortest timeout that a watcher gets. Shorter ones belong to loops that poll.
const SHORTEST_TIMEOUT: Span = Span::from_millis(190);

#[derive(Default)]
pub(in crate::linux) struct Watchers {
    pub(in crate::linux) of_trees: SortedMap<Tree, EffectWatcher>,
    /// What they have seen, while a run is recorded.
    seen: Option<Vec<(Tree, Effect)>>,
    /// Whether they have seen the effects already, in the record of an earlier run.
    are_ahead: bool,
    /// Their replies to the next effects, which they have seen in such a record.
    replies: VecDeque<Option<PauseAt>>,
    has_paused: bool,
}

#[derive(Clone, Default)]
pub(in crate::linux) struct WatchedThreads {
    /// The threads whose last call was a write at a position. A database writes the pages of one transaction in a row.
    writing: SortedSet<Id>,
    /// The socket on which each thread has sent since its last wait.
    sent: SortedMap<Id, Socket>,
    /// The threads that stand where a watcher has paused them.
    pub(in crate::linux) paused: SortedSet<Id>,
}

impl Processes {
    /// Shows the effects of a tree to a watcher. If that pauses the tree, [`Processes::set_paused`] lets it go on.
    pub fn watch_effects(&mut self, tree: Tree, watcher: EffectWatcher) {
        self.watchers.of_trees.insert(tree, watcher);
    }

    /// Calls `act`, and returns the effects that watchers have seen meanwhile.
    pub(crate) fn with_effects<R>(&mut self, act: impl FnOnce(&mut Processes) -> R) -> (R, Vec<(Tree, Effect)>) {
        self.watchers.seen = Some(Vec::new());
        (act(self), self.watchers.seen.take().unwrap_or_default())
    }

    pub(crate) fn set_watchers_ahead(&mut self, are_ahead: bool) {
        self.watchers.are_ahead = are_ahead;
    }

    pub(crate) fn set_replies(&mut self, replies: Vec<Option<PauseAt>>) {
        self.watchers.replies = replies.into();
    }

    /// Whether a watcher has ever paused a program.
    pub(crate) fn has_paused(&self) -> bool {
        self.watchers.has_paused
    }

    pub(crate) fn show_effect(&mut self, tree: Tree, effect: Effect) -> Option<PauseAt> {
        self.note_shown_by_start(|| {
            if let Effect::Wait(timeout, None) = effect { Some(Shown::Wait(timeout)) } else { None }
        });
        let watcher = self.watchers.of_trees.get_mut(&tree).filter(|_| !self.watchers.are_ahead)?;
        self.watchers.seen.iter_mut().for_each(|seen| seen.push((tree, effect.clone())));
        let pause = self.watchers.replies.pop_front().unwrap_or_else(|| watcher(tree, effect));
        self.watchers.has_paused |= pause.is_some();
        pause
    }

    /// A file that a program has opened for writing, and that other runs would write too.
    pub fn shared_file(&self) -> Option<std::path::PathBuf> {
        self.files.first_shared.clone()
    }

    /// Whether the current thread's turn ends at the call that it has just entered.
    pub(in crate::linux) fn pauses_at_effect(&mut self) -> Result<bool, Halt> {
        self.follow_entry();
        let tree = self.thread().tree;
        if !self.watchers.of_trees.contains_key(&tree) {
            return Ok(false);
        }
        let effect = self.effect();
        if let Some(Effect::Send(socket, _)) = effect {
            self.watched.sent.insert(self.current, socket);
        }
        let pause = effect.and_then(|effect| self.show_effect(tree, effect));
        self.tree().is_paused |= pause.is_some();
        self.watched.paused.remove(&self.current);
        self.watched.paused.extend(pause.map(|_| self.current));
        if pause == Some(PauseAt::After) {
            self.serve()?;
        }
        pause.iter().for_each(|_| self.note_act(tree, crate::Act::Paused(true)));
        Ok(pause.is_some())
    }

    /// The current thread waits, at most until this time.
    pub(in crate::linux) fn show_wait(&mut self, until: Option<u64>) {
        let tree = self.thread().tree;
        if !self.watchers.of_trees.contains_key(&tree) {
            return;
        }
        let sent = self.watched.sent.remove(&self.current);
        let timeout = Span(until.unwrap_or(0).saturating_sub(self.now));
        if timeout >= SHORTEST_TIMEOUT {
            self.show_effect(tree, Effect::Wait(timeout, sent));
        }
    }

    fn effect(&mut self) -> Option<Effect> {
        let (registers, tracee) = (self.call().registers, self.thread().tracee);
        let (number, arguments) = (registers.number(), registers.arguments());
        if matches!(number, libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2) {
            return self.watched.writing.insert(self.current).then(|| self.effect_of_write(number, arguments))?;
        }
        self.watched.writing.remove(&self.current);
        match number {
            libc::SYS_sendmsg | libc::SYS_sendto | libc::SYS_write | libc::SYS_writev => {
                self.effect_of_write(number, arguments)
            }
            libc::SYS_fdatasync | libc::SYS_fsync => {
                let id = self.object_of(arguments[0] as i32)?;
                if let Kind::File { path, .. } = &self.objects[id].kind {
                    Some(Effect::Sync(path.clone()))
                } else {
                    None
                }
            }
            libc::SYS_rename => tracee.read_string(arguments[1]).map(Effect::Rename),
            libc::SYS_renameat | libc::SYS_renameat2 => tracee.read_string(arguments[3]).map(Effect::Rename),
            libc::SYS_unlink => tracee.read_string(arguments[0]).map(Effect::Remove),
            libc::SYS_unlinkat => tracee.read_string(arguments[1]).map(Effect::Remove),
            _ => None,
        }
    }

    fn effect_of_write(&mut self, number: i64, arguments: Arguments) -> Option<Effect> {
        let id = self.object_of(arguments[0] as i32)?;
        match &self.objects[id].kind {
            Kind::File { path, .. } => Some(Effect::Write(path.clone())),
            Kind::Endpoint(endpoint) => match (&endpoint.peer, &endpoint.remote) {
                (Peer::Remote(_), _) => {
                    Some(Effect::Send(Socket(id), self.first_bytes(number, arguments, SHOWN).ok()?))
                }
                (Peer::Outside(_), Some(Address::Inet(to))) => {
                    Some(Effect::SendOutside(Socket(id), *to, self.first_bytes(number, arguments, SHOWN).ok()?))
                }
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn first_bytes(
        &self,
        number: i64,
        [_, address, length, ..]: Arguments,
        most: u64,
    ) -> Result<Vec<u8>, Halt> {
        let buffers = match number {
            libc::SYS_recvmsg | libc::SYS_sendmsg => {
                let header = self.load(address, size_of::<libc::msghdr>() as u64)?;
                self.buffers(
                    word(&header, offset_of!(libc::msghdr, msg_iov)),
                    word(&header, offset_of!(libc::msghdr, msg_iovlen)),
                )?
            }
            libc::SYS_pwritev | libc::SYS_pwritev2 | libc::SYS_readv | libc::SYS_writev => {
                self.buffers(address, length)?
            }
            _ => vec![(address, length)],
        };
        let mut bytes = Vec::new();
        for (address, length) in buffers {
            if let wanted @ 1.. = length.min(most - bytes.len() as u64) {
                bytes.extend(self.load(address, wanted)?);
            }
        }
        Ok(bytes)
    }
}
