//! What a program does that others can see: its sends, and its changes of files.

use std::net::SocketAddrV4;

use crate::{Socket, Tree};

/// A system call that a thread has entered, and that has had no effect yet. Paths are those that the program has given.
#[derive(Clone, Debug)]
pub enum Effect {
    /// The removal of the file with this path.
    Remove(Vec<u8>),
    /// The path is the new one.
    Rename(Vec<u8>),
    /// The first bytes of a send on a connection that the caller carries.
    Send(Socket, Vec<u8>),
    /// The same for a server outside the run.
    SendOutside(Socket, SocketAddrV4, Vec<u8>),
    /// A sync of the file with this path.
    Sync(Vec<u8>),
    /// A write to the file with this path.
    Write(Vec<u8>),
    /// A thread has begun a wait with this timeout, and cannot be paused there. The socket is that of a send just before.
    Wait(tribunal_contract::Span, Option<Socket>),
}

/// When a tree is paused at an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PauseAt {
    /// Before the call has its effect.
    Before,
    /// Once the call has had its effect.
    After,
}

/// Sees the effects of a tree, and says whether it is paused there.
pub type EffectWatcher = Box<dyn FnMut(Tree, Effect) -> Option<PauseAt>>;
