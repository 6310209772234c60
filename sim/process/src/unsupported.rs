//! Other platforms than Linux on x86-64. No [`Processes`] can be made there.
#![allow(missing_docs, clippy::missing_errors_doc, reason = "`linux` describes each function")]

use std::env::consts::{ARCH, OS};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_contract::Time;
use tribunal_sim::{DiskConfig, Fault};

use crate::{CallLog, Disconnect, Event, Host, Settings, Socket, SocketState, Tree, Unsupported};

pub enum Processes {}
pub enum Checkpoint {}
#[derive(Default)]
pub struct ParkedStarts {
    pub used: u32,
}

macro_rules! unreachable_methods {
    ($($name:ident($self:ty $(, $argument:ty)*) -> $result:ty;)*) => {
        $(pub fn $name(self: $self $(, _: $argument)*) -> $result { match *self {} })*
    };
}

impl Processes {
    pub fn check_platform() -> Result<(), Unsupported> {
        Err(Unsupported(format!("programs can be simulated only on Linux for x86-64, and this is {OS} on {ARCH}")))
    }

    pub fn new(_: Settings) -> Result<Processes, Unsupported> {
        Err(Processes::check_platform().expect_err("no platform of this file is supported"))
    }

    pub fn can_restore(_: &Path) -> bool {
        false
    }

    pub fn save(self, _: Tree, _: &Path) -> std::io::Result<()> {
        match self {}
    }

    pub(crate) fn with_effects<R>(&mut self, _: impl FnOnce(&mut Processes) -> R) -> (R, Vec<(Tree, crate::Effect)>) {
        match *self {}
    }

    unreachable_methods! {
        allow_images(&mut Self, Tree) -> ();
        add_alias(&mut Self, std::net::SocketAddrV4, std::net::SocketAddrV4) -> ();
        has_paused(&Self) -> bool;
        send_interrupt(&mut Self, Tree) -> ();
        restore_outside_files(&mut Self, &[&Checkpoint]) -> ();
        set_private_root(&mut Self, Tree, crate::PrivateRoot) -> ();
        set_replies(&mut Self, Vec<Option<crate::PauseAt>>) -> ();
        parked_starts(&mut Self) -> &mut Option<ParkedStarts>;
        has_started_early(&Self) -> bool;
        images_used(&Self) -> u32;
        spawn_app(&mut Self, &str, &Command) -> std::io::Result<Tree>;
        unfit_image(&Self) -> Option<u64>;
        accept_on(&mut Self, Host, Socket) -> Option<Socket>;
        add_host(&mut Self, &Path, DiskConfig, &[(String, PathBuf)]) -> std::io::Result<Host>;
        add_open_host(&mut Self, bool) -> Host;
        apply(&mut Self, Host, Fault) -> std::io::Result<()>;
        can_save(&Self, Tree) -> bool;
        checkpoint(&mut Self) -> Option<Checkpoint>;
        continue_from(&mut Self, &Checkpoint) -> std::io::Result<()>;
        folder_digest(&Self, Host) -> u64;
        memory_with(&Self, &[&Checkpoint]) -> u64;
        has_outside_state(&Self) -> bool;
        set_wants_images(&mut Self, bool) -> ();
        set_watchers_ahead(&mut Self, bool) -> ();
        show_effect(&mut Self, Tree, crate::Effect) -> Option<crate::PauseAt>;
        settings_digest(&Self) -> u64;
        work(&Self) -> u64;
        copy_in(&mut Self, PathBuf) -> Option<Processes>;
        slow_down(&mut Self, crate::Slowed) -> ();
        close_input(&mut Self, Tree) -> ();
        connect_to(&mut Self, u16) -> Option<Socket>;
        connected(&mut Self, Socket) -> ();
        delay_thread(&mut Self, Tree, &str, Time) -> ();
        digest(&Self) -> u64;
        disconnected(&mut Self, Socket, Disconnect) -> ();
        disk_files(&Self, Host) -> Vec<(String, u64, u64)>;
        end_receiving(&mut Self, Socket) -> ();
        files_read(&Self) -> Vec<PathBuf>;
        has_aborted(&mut Self, Socket) -> bool;
        has_looped(&Self) -> bool;
        has_processes(&Self, Tree) -> bool;
        has_used_outside(&Self) -> bool;
        hide_root(&mut Self, Tree) -> ();
        is_listening(&mut Self, u16) -> bool;
        keep_compiled_files(&Self) -> Option<String>;
        keep_files_in_tmp(&Self) -> Vec<String>;
        kill(&mut Self, Tree) -> ();
        long_computation(&Self) -> Option<(Time, String)>;
        note_changed_disk(&mut Self, Host) -> ();
        notes(&Self) -> Vec<String>;
        occupy(&mut Self, Host) -> ();
        place(&mut Self, Tree, Host) -> ();
        programs_from_path(&Self) -> Vec<String>;
        receive(&mut Self, Socket, &[u8]) -> ();
        reset(&mut Self, Socket) -> ();
        restore(&mut Self, Tree, &Path) -> std::io::Result<()>;
        run(&mut Self, Time) -> Result<Option<Time>, Unsupported>;
        set_address(&mut Self, Host, Ipv4Addr) -> ();
        set_clock(&mut Self, Tree, u64) -> ();
        set_name(&mut Self, &str, &[Ipv4Addr]) -> ();
        set_paused(&mut Self, Tree, bool) -> ();
        set_resolves_names(&mut Self, Tree, bool) -> ();
        set_send_buffer_full(&mut Self, Socket, bool) -> ();
        shared_file(&Self) -> Option<PathBuf>;
        spawn(&mut Self, &str, &Command) -> std::io::Result<Tree>;
        spawn_on(&mut Self, Host, &str, &Command) -> std::io::Result<Tree>;
        slow_writes(&mut Self, Host) -> ();
        stall_writes(&mut Self, Host) -> ();
        take_events(&mut Self) -> Vec<Event>;
        add_broker_address(&mut Self, std::net::SocketAddrV4) -> ();
        note_new_files(&mut Self, &Path) -> ();
        embedded_kafka(&Self) -> Option<(u16, u16)>;
        take_followed(&mut Self) -> crate::Followed;
        take_incidents(&mut Self) -> Vec<crate::Incident>;
        take_log(&mut Self) -> CallLog;
        take_sent(&mut Self, Socket) -> Vec<u8>;
        take_stacks(&mut Self, Tree) -> Vec<crate::ProcessStacks>;
        terminate(&mut Self, Tree) -> ();
        thread_names(&Self, Tree) -> Vec<String>;
        watch_effects(&mut Self, Tree, crate::EffectWatcher) -> ();
        watch_socket(&mut Self, Socket) -> Option<SocketState>;
        write_input(&mut Self, Tree, &[u8]) -> ();
    }
}
