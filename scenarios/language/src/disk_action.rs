//! Actions of faults on disks.

use toml::Spanned;
use toml::de::DeValue;

use super::action::{defaults, tables};
use super::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use super::target::Target;
use super::units::{quote, read_str, word_value};

/// How bytes of a log become corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Corruption {
    /// A write lands in another file of the broker, over its contents.
    Misdirected,
    /// A bit flips in the recovery point of each of the broker's logs.
    RecoveryPoint,
    /// A bit flips.
    #[default]
    Rot,
}

/// How a disk operation fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum DiskErrorKind {
    /// EIO.
    #[default]
    Io,
    /// ENOSPC.
    NoSpace,
}

/// The state of a broker's disk at the restart after a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum DiskLoss {
    /// As it was at the crash.
    #[default]
    Kept,
    /// As it was when the workload began.
    Old,
    /// Empty.
    Wiped,
}

/// A disk operation that can be made to fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum DiskOperation {
    /// A write.
    #[default]
    Append,
    /// The creation of a file.
    Create,
    /// The opening of a file.
    Open,
    /// A read.
    Read,
    /// The removal of a file or folder.
    Remove,
    /// The renaming of a file or folder.
    Rename,
    /// A sync.
    Sync,
    /// The truncation of a file.
    Truncate,
}

/// `corrupt = { broker, how }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Corrupt {
    /// The broker.
    pub broker: Target,
    /// How the bytes become corrupt.
    pub how: Corruption,
}

/// `disk = { broker, fail, error, once }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DiskFault {
    /// The broker.
    pub broker: Target,
    /// The operation that fails.
    pub fail: DiskOperation,
    /// The error.
    pub error: DiskErrorKind,
    /// Whether only the next such operation fails, or all from now on.
    pub once: bool,
    /// The time after which the disk works again; none is until the cluster is healed.
    pub lasts: Option<tribunal_contract::Span>,
}

/// `full_disk = { broker, free }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FullDisk {
    /// The broker.
    pub broker: Target,
    /// The free space, in bytes.
    pub free: u64,
}

/// `slow_disk = { broker, factor }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SlowDisk {
    /// The broker.
    pub broker: Target,
    /// The factor by which syncs take longer.
    pub factor: u32,
}

/// `stall_disk = { broker }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StallDisk {
    /// The broker.
    pub broker: Target,
    /// Whether writes wait too. `None` if those of simulated processes do, and of brokers in a run that predicts Kafka.
    pub writes: Option<bool>,
}

defaults! {
    Corrupt Corrupt { broker: Target::Any, how: Corruption::Rot };
    DiskFault DiskFault {
        broker: Target::Any,
        fail: DiskOperation::Append,
        error: DiskErrorKind::Io,
        once: true,
        lasts: None,
    };
    FullDisk FullDisk { broker: Target::Any, free: 4_096 };
    SlowDisk SlowDisk { broker: Target::Any, factor: 10 };
    StallDisk StallDisk { broker: Target::Any, writes: None };
}

tables! {
    Corrupt, "a table such as { broker = \"broker 2\", how = \"rot\" }", |this, v| {
        v.required("broker", "The broker whose logs it is.", &mut this.broker);
        v.key(
            "how",
            "\"rot\": a bit flips; \"misdirected\": the next write lands in another file. The seed decides which. \
             \"recovery-point\": a bit flips in the recovery point of each log.",
            &mut this.how,
        );
    };
    DiskFault, "a table such as { broker = \"broker 2\", fail = \"sync\" }", |this, v| {
        v.required("broker", "The broker whose disk it is.", &mut this.broker);
        v.required(
            "fail",
            "The operation that fails: \"append\", \"create\", \"open\", \"read\", \"remove\", \"rename\", \"sync\" or \"truncate\".",
            &mut this.fail,
        );
        v.key("error", "The error: \"io\" (EIO) or \"no-space\" (ENOSPC).", &mut this.error);
        v.key("once", "Whether only the next such operation fails, or all until the fault ends. With `for`, the default is all.", &mut this.once);
    };
    FullDisk, "a table such as { broker = \"broker 2\", free = \"4KiB\" }", |this, v| {
        v.required("broker", "The broker whose disk it is.", &mut this.broker);
        v.key("free", "Free space, in bytes.", &mut this.free);
    };
    SlowDisk, "a table such as { broker = \"broker 2\", factor = 20 }", |this, v| {
        v.required("broker", "The broker whose disk it is.", &mut this.broker);
        v.key("factor", "Factor by which a sync takes longer. Each append of a broker takes that long too, unless behaviour is \"safe\".", &mut this.factor);
    };
    StallDisk, "a table such as { broker = \"broker 2\" }", |this, v| {
        v.required("broker", "The broker or app whose disk completes no sync until the fault ends.", &mut this.broker);
        v.key(
            "writes",
            "Whether writes wait too, which is the default. With behaviour \"safe\" it is not for Tribunal's broker, which then stands still.",
            &mut this.writes,
        );
    };
}

word_value! {
    Corruption, "\"misdirected\", \"recovery-point\" or \"rot\"", {
        "misdirected" => Corruption::Misdirected, "recovery-point" => Corruption::RecoveryPoint, "rot" => Corruption::Rot,
    };
    DiskErrorKind, "\"io\" or \"no-space\"", { "io" => DiskErrorKind::Io, "no-space" => DiskErrorKind::NoSpace };
    DiskLoss, "\"kept\", \"old\" or \"wiped\"", {
        "kept" => DiskLoss::Kept, "old" => DiskLoss::Old, "wiped" => DiskLoss::Wiped,
    };
    DiskOperation, "an operation, such as \"append\", \"read\" or \"sync\"", {
        "append" => DiskOperation::Append,
        "create" => DiskOperation::Create,
        "open" => DiskOperation::Open,
        "read" => DiskOperation::Read,
        "remove" => DiskOperation::Remove,
        "rename" => DiskOperation::Rename,
        "sync" => DiskOperation::Sync,
        "truncate" => DiskOperation::Truncate,
    };
}
