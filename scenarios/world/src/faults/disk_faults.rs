//! Disk faults, as far as the atlas allows them.

use std::ops::Range;

use tribunal_contract::{DiskError, NodeId, Span};
use tribunal_language::{
    Corrupt, Corruption, Crash, DetachDisk, DiskErrorKind, DiskFault, DiskLoss, DiskOperation, FullDisk, Power,
};
use tribunal_log::{RECOVERY_POINT, parse_partition_folder};
use tribunal_records::BatchHeaders;
use tribunal_sim::{DiskOp, Fault as KernelFault, Mode, Repeat, Seed, stable_hash};

use crate::faults::Faults;
use crate::faults::actions::Injection;
use crate::faults::atlas::Damage;
use crate::kernel::SimKernel;
use crate::node::Node;

/// The position of the base offset in a batch of format 2.
const BASE_OFFSET: Range<u64> = 0..8;
/// The position of the leader epoch in a batch of format 2.
const LEADER_EPOCH: Range<u64> = 12..16;
/// The distance from a byte of the leader epoch to a byte that the checksum covers.
const PAST_THE_CHECKSUM: u64 = 9;
/// The folder of the metadata log and of the votes, which is on a disk of its own unless a fault says otherwise.
const METADATA: &str = "__cluster_metadata-0/";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DiskState {
    Failing,
    Repaired,
}

impl Faults {
    pub(super) fn corrupt_disks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, corrupt: &Corrupt) {
        for node in self.present_nodes(kernel, injection, &corrupt.broker) {
            self.corrupt(kernel, node, corrupt.how, injection.chance);
        }
    }

    /// Limits the free space of disks. A node that the atlas spares is paused for that time instead.
    pub(super) fn fill_disks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, full: &FullDisk) {
        for node in self.present_nodes(kernel, injection, &full.broker) {
            if self.may_damage(kernel, node, Damage::Unclean) {
                self.expect_halt(kernel, node);
                let capacity = kernel.disk(node).used().saturating_add(full.free);
                self.impose(kernel, [KernelFault::DiskCapacity { node, bytes: Some(capacity) }], injection.end());
            } else {
                self.pause_instead(kernel, node, injection.fault.lasts.unwrap_or_default());
            }
        }
    }

    /// Makes every operation of disks fail. Syncs fail too, which can lose data, so a node that the atlas spares is paused instead.
    pub(super) fn detach_disks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, detach: &DetachDisk) {
        let lasts = injection.fault.lasts;
        for node in self.present_nodes(kernel, injection, &detach.broker) {
            if !self.may_damage(kernel, node, Damage::SyncFailure) {
                self.pause_instead(kernel, node, lasts.unwrap_or_default());
                continue;
            }
            self.expect_halt(kernel, node);
            for op in DiskOperation::ALL.map(kernel_operation) {
                let failure = KernelFault::DiskFail { node, op, error: DiskError::Io, repeat: Repeat::UntilHealed };
                self.impose_disk_error(kernel, failure, lasts);
            }
        }
    }

    pub(super) fn fail_disks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, disk: &DiskFault) {
        for node in self.present_nodes(kernel, injection, &disk.broker) {
            self.fail_disk(kernel, node, disk, injection.fault.lasts);
        }
    }

    /// Makes operations of a disk fail from now on.
    fn fail_disk(&mut self, kernel: &mut SimKernel, node: NodeId, disk: &DiskFault, lasts: Option<Span>) {
        let op = kernel_operation(disk.fail);
        let error = match disk.error {
            DiskErrorKind::Io => DiskError::Io,
            DiskErrorKind::NoSpace => DiskError::NoSpace,
        };
        let repeat = if disk.once { Repeat::Once } else { Repeat::UntilHealed };
        let damage = if op == DiskOp::Sync { Damage::SyncFailure } else { Damage::Unclean };
        if self.may_damage(kernel, node, damage) {
            self.expect_halt(kernel, node);
            self.impose_disk_error(kernel, KernelFault::DiskFail { node, op, error, repeat }, lasts);
        } else if op == DiskOp::Sync && self.atlas.allows(kernel, node, Damage::Unclean) {
            // A failed append stops the broker too, and loses nothing that it has acknowledged.
            self.log.weaken(node, tribunal_explain::evidence::Weakening::FailedAppend);
            self.expect_halt(kernel, node);
            self.impose_disk_error(kernel, KernelFault::DiskFail { node, op: DiskOp::Append, error, repeat }, lasts);
        }
    }

    /// Notes that a node's disk begins to fail.
    pub(super) fn expect_halt(&mut self, kernel: &SimKernel, node: NodeId) {
        self.atlas.doom(kernel, node, true);
        if self.brokers.contains(&node) {
            self.failed_disks.insert(node, DiskState::Failing);
        }
    }

    pub(super) fn on_disk_repaired(&mut self, kernel: &mut SimKernel, node: NodeId) {
        self.atlas.spare(kernel, node);
        self.failed_disks.get_mut(&node).into_iter().for_each(|state| *state = DiskState::Repaired);
        self.restart_repaired(kernel);
    }

    /// Starts the brokers that their disks have halted, as the operator would who has repaired these. A served run repeats this,
    /// because a real broker's exit may become known only after the repair.
    pub(crate) fn restart_repaired(&mut self, kernel: &mut SimKernel) {
        for (node, state) in Vec::from_iter(self.failed_disks.iter().map(|(node, state)| (*node, *state))) {
            if state == DiskState::Repaired && !self.absent.contains(&node) && kernel.mode(node) == Mode::Down {
                self.failed_disks.remove(&node);
                // Counted as a stop, so that another fault may keep it down.
                *self.stops.entry(node).or_default() += 1;
                self.restart(kernel, node);
            }
        }
    }

    /// Whether the atlas allows what the crash takes from the disk.
    pub(crate) fn may_lose(&mut self, kernel: &SimKernel, node: NodeId, crash: &Crash) -> bool {
        match (crash.disk, crash.power) {
            (DiskLoss::Kept, Power::Kept) => self.atlas.allows(kernel, node, Damage::Unclean),
            (DiskLoss::Kept, Power::Lost) => self.atlas.allows(kernel, node, Damage::PowerLoss),
            (DiskLoss::Old | DiskLoss::Wiped, _) if crash.metadata => {
                let may = self.atlas.may_forget(kernel, node) && self.atlas.allows(kernel, node, Damage::Lost);
                if may {
                    self.atlas.forgets(kernel, node);
                }
                may
            }
            (DiskLoss::Old | DiskLoss::Wiped, _) => self.atlas.allows(kernel, node, Damage::Lost),
        }
    }

    /// Replaces the disk of a stopped broker by an empty or an old one. With `metadata`, the metadata log is on it too.
    pub(crate) fn lose_disk(&self, kernel: &mut SimKernel, node: NodeId, loss: DiskLoss, metadata: bool) {
        let kept = if metadata { "" } else { METADATA };
        if metadata && loss != DiskLoss::Kept {
            kernel.observer_mut().checks.invariants.on_votes_lost(node);
        }
        if metadata && !kernel.observer().hears_brokers() {
            let observer = kernel.observer_mut();
            observer.checks.invariants.on_metadata_lost(node);
            observer.checks.service.iter_mut().for_each(|service| service.on_metadata_lost(node));
        }
        match loss {
            DiskLoss::Kept => {}
            DiskLoss::Old => {
                kernel.apply(KernelFault::DiskRestore { node, kept });
            }
            DiskLoss::Wiped => {
                self.upgrades.borrow_mut().entry(node).or_default().new_disks += 1;
                kernel.apply(KernelFault::DiskWipe { node, kept });
            }
        }
    }

    /// Corrupts bytes of a partition's log, now or at the next write.
    pub(crate) fn corrupt(&mut self, kernel: &mut SimKernel, node: NodeId, how: Corruption, chance: u64) {
        let draws = Seed(chance).fork("corrupt");
        if how == Corruption::RecoveryPoint {
            return rot_points(kernel, node, draws);
        }
        let logs = record_files(kernel, node);
        if logs.is_empty() || !self.may_damage(kernel, node, Damage::Corruption) {
            return;
        }
        let (name, len) = &logs[draws.below(0, logs.len() as u64) as usize];
        let position = draws.below(1, (*len).max(1));
        let path = stable_hash(name);
        if how == Corruption::Misdirected {
            let (from, _) = &logs[draws.below(3, logs.len() as u64) as usize];
            let from = stable_hash(from);
            kernel.apply(KernelFault::DiskMisdirect { node, from, to: path, position });
        } else {
            let of_real = kernel.observer().outside.real.as_ref().and_then(|real| real.read_file(node, name));
            let log = of_real.map(Into::into).or_else(|| kernel.disk(node).contents(name)).unwrap_or_default();
            let position = under_a_checksum(&log, position, may_have_gaps(kernel, node, name));
            let bits = 1 << draws.below(2, 8);
            kernel.apply(KernelFault::DiskCorrupt { node, path, position, bits });
        }
    }
}

pub(super) fn kernel_operation(operation: DiskOperation) -> DiskOp {
    match operation {
        DiskOperation::Append => DiskOp::Append,
        DiskOperation::Create => DiskOp::Create,
        DiskOperation::Open => DiskOp::Open,
        DiskOperation::Read => DiskOp::Read,
        DiskOperation::Remove => DiskOp::Remove,
        DiskOperation::Rename => DiskOp::Rename,
        DiskOperation::Sync => DiskOp::Sync,
        DiskOperation::Truncate => DiskOp::Truncate,
    }
}

/// Flips a bit in each recovery point of a broker. That costs no record, so the atlas is not asked. It is one of the low
/// bits, so that a digit mostly stays a digit.
fn rot_points(kernel: &mut SimKernel, node: NodeId, draws: Seed) {
    let is_point = |(path, _): &(String, u64)| {
        path.ends_with(RECOVERY_POINT) || path.ends_with("/recovery-point-offset-checkpoint")
    };
    for (path, len) in files(kernel, node).into_iter().filter(is_point).map(|(path, len)| (stable_hash(&path), len)) {
        let (position, bits) = (draws.below(path, len.max(1)), 1 << draws.below(!path, 3));
        kernel.apply(KernelFault::DiskCorrupt { node, path, position, bits });
    }
}

/// Moves the position to a byte whose corruption can be detected: in Kafka's format the checksum of a batch does not
/// cover its leader epoch, nor its base offset. In a log with gaps only two neighbours that both meet the batch vouch for
/// the offset.
fn under_a_checksum(log: &[u8], position: u64, has_gaps: bool) -> u64 {
    let batches: Vec<_> = BatchHeaders::new(log).map_while(Result::ok).collect();
    let Some(at) = batches.iter().rposition(|(start, _)| *start as u64 <= position) else { return position };
    let start = batches[at].0 as u64;
    let meets_next =
        |at: usize| batches.get(at + 1).is_some_and(|next| next.1.base_offset == batches[at].1.next_offset());
    let is_vouched_for = !has_gaps || at > 0 && meets_next(at - 1) && meets_next(at);
    match position - start {
        within if LEADER_EPOCH.contains(&within) => position + PAST_THE_CHECKSUM,
        within if BASE_OFFSET.contains(&within) && !is_vouched_for => position + LEADER_EPOCH.start + PAST_THE_CHECKSUM,
        _ => position,
    }
}

/// Whether the log of this file is compacted, or its broker cannot tell now.
fn may_have_gaps(kernel: &SimKernel, node: NodeId, file: &str) -> bool {
    let Some(Node::Broker(broker)) = kernel.machine(node) else { return true };
    let folder = file.split_once('/').map(|(folder, _)| folder);
    let mut logs = broker.replicas().into_iter().flat_map(|replicas| replicas.iter()).map(|partition| &partition.log);
    logs.find(|log| Some(log.dir()) == folder).is_none_or(|log| log.config().gaps)
}

/// The log files of all partitions, with their lengths.
fn record_files(kernel: &SimKernel, node: NodeId) -> Vec<(String, u64)> {
    let in_use = |path: &str| path.rsplit('/').nth(1).is_some_and(|folder| parse_partition_folder(folder).is_some());
    let has_records =
        |(path, len): &(String, u64)| path.ends_with(".log") && !path.contains(METADATA) && in_use(path) && *len > 0;
    files(kernel, node).into_iter().filter(has_records).collect()
}

/// The files on a node's disk, or on that of the real broker for which it stands, with their lengths.
fn files(kernel: &SimKernel, node: NodeId) -> Vec<(String, u64)> {
    let disk = kernel.disk(node);
    let own = disk.paths().filter_map(|path| Some((path.to_owned(), disk.lengths(path)?.0)));
    own.chain(kernel.observer().outside.real.iter().flat_map(|real| real.files(node))).collect()
}
