//! The calls that a record can have.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "`Processes` describes each function")]

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_contract::Time;
use tribunal_sim::{DiskConfig, Fault, stable_hash};

use super::Resumable;
use crate::{Disconnect, EffectWatcher, Event, Host, Processes, Socket, SocketState, Tree};

/// The arguments in brackets are borrowed, and a deferred call needs a copy of them.
macro_rules! recorded {
    ($($name:ident($($argument:ident: $type:ty),*) $([$($borrowed:ident)*])? $(-> $result:ty)?;)*) => {
        $(pub fn $name(&mut self, $($argument: $type),*) $(-> $result)? {
            if self.space == 0 {
                return self.direct().$name($($argument),*);
            }
            let key = stable_hash(&(stringify!($name), $($argument),*));
            $($(
                self.space = self.space.saturating_sub(size_of_val($borrowed));
                let $borrowed = $borrowed.to_owned();
            )*)?
            self.call(key, move |all| {
                $($(let $borrowed = &*$borrowed;)*)?
                all.$name($($argument),*)
            })
        })*
    };
}

impl Resumable {
    recorded! {
        accept_on(host: Host, caller: Socket) -> Option<Socket>;
        add_alias(alias: std::net::SocketAddrV4, target: std::net::SocketAddrV4);
        add_open_host(has_disk: bool) -> Host;
        allow_images(tree: Tree);
        close_input(tree: Tree);
        connect_to(port: u16) -> Option<Socket>;
        connected(socket: Socket);
        delay_thread(tree: Tree, name: &str, until: Time) [name];
        disconnected(socket: Socket, why: Disconnect);
        disk_files(host: Host) -> Vec<(String, u64, u64)>;
        end_receiving(socket: Socket);
        has_aborted(socket: Socket) -> bool;
        has_processes(tree: Tree) -> bool;
        hide_root(tree: Tree);
        is_listening(port: u16) -> bool;
        kill(tree: Tree);
        note_changed_disk(host: Host);
        occupy(host: Host);
        place(tree: Tree, host: Host);
        receive(socket: Socket, bytes: &[u8]) [bytes];
        reset(socket: Socket);
        send_interrupt(tree: Tree);
        set_address(host: Host, address: Ipv4Addr);
        set_clock(tree: Tree, offset: u64);
        set_name(name: &str, addresses: &[Ipv4Addr]) [name addresses];
        set_paused(tree: Tree, is_paused: bool);
        set_resolves_names(tree: Tree, resolves: bool);
        set_send_buffer_full(socket: Socket, is_full: bool);
        slow_down(slowed: crate::Slowed);
        slow_writes(host: Host);
        stall_writes(host: Host);
        add_broker_address(address: std::net::SocketAddrV4);
        embedded_kafka() -> Option<(u16, u16)>;
        take_events() -> Vec<Event>;
        terminate(tree: Tree);
        thread_names(tree: Tree) -> Vec<String>;
        watch_socket(socket: Socket) -> Option<SocketState>;
        write_input(tree: Tree, bytes: &[u8]) [bytes];
    }

    pub fn set_private_root(&mut self, tree: Tree, root: crate::PrivateRoot) {
        self.call(stable_hash(&("set_private_root", tree, &root)), move |all| all.set_private_root(tree, root));
    }

    pub fn take_sent(&mut self, socket: Socket) -> Vec<u8> {
        let sent = self.call(("take_sent", socket), move |all| all.take_sent(socket));
        self.space = self.space.saturating_sub(sent.len());
        sent
    }

    /// While the run follows a record, the watcher sees the recorded effects. A pause ends the record.
    pub fn watch_effects(&mut self, tree: Tree, watcher: EffectWatcher) {
        self.hash = stable_hash(&(self.hash, "watch_effects", tree));
        self.processes.watch_effects(tree, watcher);
    }

    /// Has the caller write files into the temporary folder, unless a checkpoint has them. `key` must cover their contents.
    pub fn write_files(
        &mut self,
        key: &str,
        write: impl FnOnce() -> Result<(), String> + 'static,
    ) -> Result<(), String> {
        self.call(("write_files", key), |_| write())
    }

    /// The same for one file or folder, while programs run. `path` is its real one, which differs between runs.
    pub fn write_file(
        &mut self,
        key: u64,
        path: PathBuf,
        write: impl FnOnce(&Path) -> Result<(), String> + 'static,
    ) -> Result<(), String> {
        self.call(("write_file", key), move |all| write(&path).map(|()| all.note_new_files(&path)))
    }

    /// It is never deferred, because a checkpoint is restored into the folders of this run. Sealed hosts must come before all others.
    pub fn add_host(&mut self, disk: &Path, device: DiskConfig, mounts: &[(String, PathBuf)]) -> io::Result<Host> {
        let names = mounts.iter().map(|(visible, real)| (visible, disk.strip_prefix(real).unwrap_or(real)));
        self.hash = stable_hash(&(self.hash, &device, Vec::from_iter(names)));
        self.processes.add_host(disk, device, mounts)
    }

    pub fn apply(&mut self, host: Host, fault: Fault) -> io::Result<()> {
        self.fallible(stable_hash(&("apply", host, fault)), move |all| all.apply(host, fault))
    }

    pub fn restore(&mut self, tree: Tree, folder: &Path) -> io::Result<()> {
        let folder = folder.to_owned();
        self.fallible(stable_hash(&("restore", tree, &folder)), move |all| all.restore(tree, &folder))
    }

    /// [`Processes::spawn_on`], or without a host [`Processes::spawn`].
    pub fn spawn(&mut self, host: Option<Host>, name: &str, command: &Command) -> io::Result<Tree> {
        let (name, copy) = (name.to_owned(), copy_of(command));
        let unused = host.filter(|host| self.space > 0 && self.used_hosts.insert(*host));
        let files = unused.map(|host| self.processes.folder_digest(host));
        self.fallible(stable_hash(&("spawn", host, &name, format!("{copy:?}"), files)), move |all| match host {
            Some(host) => all.spawn_on(host, &name, &copy),
            None => all.spawn(&name, &copy),
        })
    }

    pub fn spawn_app(&mut self, name: &str, command: &Command) -> io::Result<Tree> {
        let (name, copy) = (name.to_owned(), copy_of(command));
        self.fallible(stable_hash(&("spawn_app", &name, format!("{copy:?}"))), move |all| all.spawn_app(&name, &copy))
    }

    fn fallible<R: Clone + 'static>(
        &mut self,
        key: u64,
        act: impl FnOnce(&mut Processes) -> io::Result<R> + 'static,
    ) -> io::Result<R> {
        let result = self.call(key, |all| act(all).map_err(|error| (error.kind(), error.to_string())));
        result.map_err(|(kind, text)| io::Error::new(kind, text))
    }
}

fn copy_of(command: &Command) -> Command {
    let mut copy = Command::new(command.get_program());
    copy.args(command.get_args());
    command.get_current_dir().into_iter().for_each(|folder| _ = copy.current_dir(folder));
    for (variable, value) in command.get_envs() {
        match value {
            Some(value) => copy.env(variable, value),
            None => copy.env_remove(variable),
        };
    }
    copy
}
