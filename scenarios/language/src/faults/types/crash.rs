//! `crash`: a process dies, and its machine may lose power or its disk.

use proptest::prelude::*;
use tribunal_contract::Span;

use super::Shutdown;
use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

/// `crash = { broker, power, disk, metadata, mid_step, zombie, new_address }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Crash {
    /// The broker.
    pub broker: Target,
    /// Whether unsynced data survives.
    pub power: Power,
    /// The state of the disk at the restart.
    pub disk: DiskLoss,
    /// Whether that disk also has the metadata log and the votes.
    pub metadata: bool,
    /// Whether the process dies between two effects of one step.
    pub mid_step: bool,
    /// Whether the old machine was only frozen, and goes on once another one has registered under its id.
    pub zombie: bool,
    /// Whether its host returns with another address.
    pub new_address: Option<bool>,
}

/// Whether unsynced data survives a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Power {
    /// The data survives: only the process dies, and the page cache stays.
    #[default]
    Kept,
    /// The data is lost, as by a power loss. The last unsynced write may be torn.
    Lost,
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

word_value! {
    Power, "\"kept\" or \"lost\"", { "kept" => Power::Kept, "lost" => Power::Lost };
    DiskLoss, "\"kept\", \"old\" or \"wiped\"", {
        "kept" => DiskLoss::Kept, "old" => DiskLoss::Old, "wiped" => DiskLoss::Wiped,
    };
}

impl Default for Crash {
    fn default() -> Crash {
        Crash {
            broker: Target::Any,
            power: Power::Kept,
            disk: DiskLoss::Kept,
            metadata: false,
            mid_step: false,
            zombie: false,
            new_address: None,
        }
    }
}

impl Keys for Crash {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker, group member, producer or app whose process dies.", &mut self.broker);
        v.key(
            "power",
            "\"kept\": the page cache survives; \"lost\": unsynced data is lost, as by a power loss.",
            &mut self.power,
        );
        v.key(
            "disk",
            "State of the disk at the restart: \"kept\", \"wiped\", or \"old\", as it was when the workload began.",
            &mut self.disk,
        );
        v.key(
            "metadata",
            "Whether that disk also has the metadata log and the votes; otherwise they are on a disk of their own.",
            &mut self.metadata,
        );
        v.key("mid_step", "Whether the process dies between two effects of one step.", &mut self.mid_step);
        v.key(
            "zombie",
            "Whether the old machine was only frozen, and goes on once another one has registered under its id.",
            &mut self.zombie,
        );
        v.key(
            "new_address",
            "With --deterministic: whether the host's name gets another address. Nothing answers at the old one.",
            &mut self.new_address,
        );
    }
}

inline_table!(Crash, "a table such as { broker = \"leader:orders/0\", power = \"lost\" }");

impl Crash {
    /// The crash in which only the process dies.
    pub fn of(broker: Target) -> Crash {
        Crash { broker, ..Crash::default() }
    }

    /// The crash of a whole machine, which may return with an empty disk.
    pub fn power_loss(broker: Target, loses_disk: bool) -> Crash {
        let disk = if loses_disk { DiskLoss::Wiped } else { DiskLoss::Kept };
        Crash { power: Power::Lost, disk, ..Crash::of(broker) }
    }

    /// Whether it destroys data that the process has written.
    pub fn loses_data(&self) -> bool {
        self.power == Power::Lost || self.disk != DiskLoss::Kept
    }
}

impl FaultType for Crash {
    const PROFILE: Profile = Profile {
        key: "crash",
        summary: "A process dies; its machine may lose power too.",
        family: Family::Process,
        symptom: Symptom::Stop,
        length: Length::UntilRestart,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[
        FaultKind::CRASH,
        FaultKind::MID_STEP_CRASH,
        FaultKind::OLD_DISK,
        FaultKind::POWER_LOSS,
        FaultKind::WIPED_DISK,
    ];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::CRASH, HuntKind::DEATH, HuntKind::LOST_DISK, HuntKind::POWER_LOSS];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.process("broker", &self.broker);
        let loses_disk = self.disk != DiskLoss::Kept;
        let needs_disk = self.mid_step || loses_disk;
        if needs_disk && self.broker.is_producer() {
            checks.refuse("broker", "a producer has no disk", "leave out `mid_step` and `disk`");
        }
        if needs_disk && self.broker.is_member() {
            checks.refuse("broker", "a member of a group has no disk", "leave out `mid_step` and `disk`");
        }
        if self.metadata && !loses_disk {
            checks.refuse("metadata", "no disk is lost", "needs disk = \"wiped\" or \"old\"");
        }
        if self.zombie && !loses_disk {
            checks.refuse("zombie", "two machines cannot have one disk", "needs disk = \"wiped\" or \"old\"");
        }
        if self.zombie && checks.lasts.is_none() {
            checks.refuse("zombie", "no other machine takes the broker's place", "needs a time in `restart_after`");
        }
        if self.mid_step && loses_disk {
            let label = "`mid_step` needs disk = \"kept\"";
            checks.refuse("disk", "the time of the process's death is not known in advance", label);
        }
    }

    fn needs(&self) -> Vec<Need> {
        let mut needs = Vec::new();
        if self.zombie {
            needs.push(Need::of_key("zombie", Feature::Zombie));
        }
        if self.new_address == Some(true) {
            needs.push(Need::of_key("new_address", Feature::ProcessFaults));
        }
        if !self.broker.is_cluster_node() {
            return needs;
        }
        if self.mid_step {
            needs.push(Need::of_key("mid_step", Feature::PartialCrash));
        }
        if self.metadata {
            needs.push(Need::of_key("metadata", Feature::MetadataLoss));
        }
        if self.disk == DiskLoss::Old {
            needs.push(Need::of_key("disk", Feature::OldDisk).called("an old disk"));
        }
        if self.loses_data() {
            needs.push(Need::of(Feature::DataLoss).called(DATA_LOSS));
        }
        needs
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        let stop = match self.power {
            Power::Kept => scene.with_verb("crashes", "crash"),
            Power::Lost => scene.with_verb("loses power", "lose power"),
        };
        let disk = match self.disk {
            DiskLoss::Kept => "",
            DiskLoss::Old => ", and will return with an old disk",
            DiskLoss::Wiped => ", and will return with an empty disk",
        };
        let zombie = if self.zombie { "; the old process is only frozen" } else { "" };
        format!("{stop}{disk}{zombie}")
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

/// What a refusal calls a stop that destroys data.
pub(super) const DATA_LOSS: &str = "a loss of data on disk";

impl FaultKind {
    /// A process dies without a power loss.
    pub const CRASH: FaultKind =
        FaultKind { name: "crash", requires: Requires::RoomToStop, draw: |draw| draw_crash(draw, Crash::default()) };
    /// A process dies between two effects of one step.
    pub const MID_STEP_CRASH: FaultKind =
        FaultKind { name: "mid_step_crash", requires: Requires::RoomToStop, draw: draw_mid_step_crash };
    /// A process dies, and restarts with the disk as it was when the workload began.
    pub const OLD_DISK: FaultKind = FaultKind {
        name: "old_disk",
        requires: Requires::RoomToStop,
        draw: |draw| draw_crash(draw, Crash { power: Power::Lost, disk: DiskLoss::Old, ..Crash::default() }),
    };
    /// A machine loses power.
    pub const POWER_LOSS: FaultKind = FaultKind {
        name: "power_loss",
        requires: Requires::RoomToStop,
        draw: |draw| draw_crash(draw, Crash { power: Power::Lost, ..Crash::default() }),
    };
    /// A process dies, and restarts with an empty disk.
    pub const WIPED_DISK: FaultKind = FaultKind {
        name: "wiped_disk",
        requires: Requires::RoomToStop,
        draw: |draw| draw_crash(draw, Crash { power: Power::Lost, disk: DiskLoss::Wiped, ..Crash::default() }),
    };
}

/// Draws the broker of `crash`.
fn draw_crash(draw: &mut RandomDraw<'_>, crash: Crash) -> Option<Fault> {
    let broker = draw.broker();
    draw.reserve_stop(draw.down)?;
    Some(Fault::new(Crash { broker, ..crash }).lasting(draw.down))
}

fn draw_mid_step_crash(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let power = if draw.stream.percent(50) { Power::Kept } else { Power::Lost };
    draw_crash(draw, Crash { power, mid_step: true, ..Crash::default() })
}

impl HuntKind {
    /// A process dies, and restarts.
    pub const CRASH: HuntKind = HuntKind { name: "crash", weight: 8, strategy: |space| crashes(space, Power::Kept) };
    /// A broker crashes or shuts down, and never returns.
    pub const DEATH: HuntKind = HuntKind { name: "death", weight: 1, strategy: deaths };
    /// A broker returns with an old or empty disk.
    pub const LOST_DISK: HuntKind = HuntKind { name: "lost_disk", weight: 3, strategy: lost_disks };
    /// A machine loses power, and restarts.
    pub const POWER_LOSS: HuntKind =
        HuntKind { name: "power_loss", weight: 8, strategy: |space| crashes(space, Power::Lost) };
}

fn crashes(space: &HuntSpace, power: Power) -> BoxedStrategy<Fault> {
    let crash =
        move |(broker, down, mid_step)| Fault::new(Crash { broker, power, mid_step, ..Crash::default() }).lasting(down);
    (space.broker(), lengths(), prop::bool::weighted(0.2)).prop_map(crash).boxed()
}

fn deaths(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let power_if_crash =
        prop::option::weighted(0.7, any::<bool>().prop_map(|is_lost| if is_lost { Power::Lost } else { Power::Kept }));
    let death = |(broker, power_if_crash)| match power_if_crash {
        Some(power) => Fault::new(Crash { broker, power, ..Crash::default() }),
        None => Fault::new(Shutdown { broker }),
    };
    (space.broker(), power_if_crash).prop_map(death).boxed()
}

fn lost_disks(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let disk = prop::sample::select(vec![DiskLoss::Old, DiskLoss::Wiped]);
    let crash =
        |(broker, down, disk, metadata)| Fault::new(Crash { broker, disk, metadata, ..Crash::default() }).lasting(down);
    (space.broker(), lengths(), disk, any::<bool>()).prop_map(crash).boxed()
}
