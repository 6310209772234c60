//! `disk`: operations of a disk fail.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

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

/// How a disk operation fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum DiskErrorKind {
    /// EIO.
    #[default]
    Io,
    /// ENOSPC.
    NoSpace,
}

word_value! {
    DiskErrorKind, "\"io\" or \"no-space\"", { "io" => DiskErrorKind::Io, "no-space" => DiskErrorKind::NoSpace };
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

impl DiskOperation {
    /// Every operation.
    pub const ALL: [DiskOperation; 8] = {
        use DiskOperation::{Append, Create, Open, Read, Remove, Rename, Sync, Truncate};
        [Append, Create, Open, Read, Remove, Rename, Sync, Truncate]
    };
}

impl Default for DiskFault {
    fn default() -> DiskFault {
        DiskFault { broker: Target::Any, fail: DiskOperation::Append, error: DiskErrorKind::Io, once: true }
    }
}

impl Keys for DiskFault {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker whose disk it is.", &mut self.broker);
        v.required(
            "fail",
            "The operation that fails: \"append\", \"create\", \"open\", \"read\", \"remove\", \"rename\", \"sync\" or \"truncate\".",
            &mut self.fail,
        );
        v.key("error", "The error: \"io\" (EIO) or \"no-space\" (ENOSPC).", &mut self.error);
        v.key(
            "once",
            "Whether only the next such operation fails, or all until the fault ends. With `for`, the default is all.",
            &mut self.once,
        );
    }
}

inline_table!(DiskFault, "a table such as { broker = \"broker 2\", fail = \"sync\" }");

impl FaultType for DiskFault {
    const PROFILE: Profile = Profile {
        key: "disk",
        summary: "Operations of a disk fail.",
        family: Family::Disk,
        symptom: Symptom::Errors,
        length: Length::UntilHealed,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::DISK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::DISK];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn complete(mut self, reading: &mut Reading<'_>) -> Option<Self> {
        if reading.lasts.is_some() && !reading.has("once") {
            self.once = false;
        }
        Some(self)
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.disk_owner("broker", &self.broker);
    }

    fn needs(&self) -> Vec<Need> {
        Need::of_broker(&self.broker, Feature::MachineFaults)
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        let which = if self.once { "the next" } else { "every" };
        let operation = format!("{:?}", self.fail).to_lowercase();
        let error = match self.error {
            DiskErrorKind::Io => "EIO",
            DiskErrorKind::NoSpace => "ENOSPC",
        };
        format!("the disk of {} fails {which} {operation} with {error}", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// An operation of a disk fails, once or until healing.
    pub const DISK: FaultKind = FaultKind { name: "disk", requires: Requires::Nothing, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let fail = *draw.stream.pick(&DiskOperation::ALL);
    let error = if draw.stream.percent(70) { DiskErrorKind::Io } else { DiskErrorKind::NoSpace };
    Some(Fault::new(DiskFault { broker: draw.broker(), fail, error, once: draw.stream.percent(80) }))
}

impl HuntKind {
    /// An operation of a broker's disk fails.
    pub const DISK: HuntKind = HuntKind { name: "disk", weight: 3, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    use DiskOperation::{Append, Create, Open, Read, Remove, Rename, Sync, Truncate};
    let frequent = prop::sample::select(vec![Append, Sync, Read]);
    let rare = prop::sample::select(vec![Create, Open, Remove, Rename, Truncate]);
    let operation = prop_oneof![2 => frequent, 1 => rare];
    let error = prop_oneof![3 => Just(DiskErrorKind::Io), 1 => Just(DiskErrorKind::NoSpace)];
    let failure = |(broker, fail, error, once)| Fault::new(DiskFault { broker, fail, error, once });
    (space.broker(), operation, error, any::<bool>()).prop_map(failure).boxed()
}
