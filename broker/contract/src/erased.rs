//! A disk and effects whose types are erased.
//!
//! Generic code is compiled again for every world that runs it. So the public functions of a large machine erase the types, and the
//! code behind them is compiled once, in its own crate.

use bytes::Bytes;

use crate::{Caller, ConnId, Disk, DiskError, Effects, FileId, Lane, NodeId, Span, SyncOp, TimerId};

/// Any disk. [`Disk::erased`] makes one.
pub struct DynDisk<'a>(pub(crate) &'a mut dyn Disk);

/// Any effects. [`Effects::erased`] makes them.
pub struct DynEffects<'a, M, O>(pub(crate) &'a mut dyn Effects<M, O>);

macro_rules! forward {
    ($($name:ident($($argument:ident: $kind:ty),*) $(-> $result:ty)?;)*) => {$(
        #[inline(always)]
        fn $name(&mut self, $($argument: $kind),*) $(-> $result)? {
            self.0.$name($($argument),*)
        }
    )*};
}

impl Disk for DynDisk<'_> {
    forward! {
        open(path: &str) -> Result<FileId, DiskError>;
        create(path: &str) -> Result<FileId, DiskError>;
        len(file: FileId) -> Result<u64, DiskError>;
        append(file: FileId, data: Bytes) -> Result<u64, DiskError>;
        write(file: FileId, position: u64, data: Bytes) -> Result<(), DiskError>;
        read(file: FileId, position: u64, len: usize) -> Result<Bytes, DiskError>;
        truncate(file: FileId, len: u64) -> Result<(), DiskError>;
        rename(from: &str, to: &str) -> Result<(), DiskError>;
        remove(path: &str) -> Result<(), DiskError>;
        list(dir: &str) -> Result<Vec<String>, DiskError>;
        close(file: FileId);
        sync(file: FileId, op: SyncOp);
        sync_dir(dir: &str, op: SyncOp);
    }

    #[inline(always)]
    fn erased(&mut self) -> DynDisk<'_> {
        DynDisk(self.0)
    }
}

impl<M, O> Effects<M, O> for DynEffects<'_, M, O> {
    forward! {
        send(conn: ConnId, msg: M);
        close(conn: ConnId);
        connect(peer: NodeId, lane: Lane);
        set_timer(id: TimerId, min: Span, max: Span);
        cancel_timer(id: TimerId);
        observe(observation: O);
        choose(n: u32) -> u32;
        rare(site: u8) -> bool;
        mark(site: u8);
        halt(reason: &'static str);
    }

    #[inline(always)]
    fn caller(&self, conn: ConnId) -> Caller<'_> {
        self.0.caller(conn)
    }

    #[inline(always)]
    fn erased(&mut self) -> DynEffects<'_, M, O> {
        DynEffects(self.0)
    }
}
