//! `input`: a service gets further input.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

const MAX_RECORDS: u32 = 100_000;

/// `input = { records, batch, every, kind }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Input {
    /// The number of records of each producer, and of runs of each `from_command`.
    pub records: u32,
    /// The number of them that are sent together.
    pub batch: u32,
    /// The time from one batch to the next.
    pub every: Span,
    /// How they differ from the scenario's own records.
    pub kind: InputKind,
}

/// How further input differs from the scenario's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum InputKind {
    /// All records have one key.
    HotKey,
    /// The records have new keys, and go to the topic's last partition.
    LastPartition,
    /// Some values are cut short.
    Malformed,
    /// Some values are null.
    Tombstones,
    /// Only the identities are new.
    Usual,
}

word_value! {
    InputKind, "\"usual\", \"hot-key\", \"last-partition\", \"tombstones\" or \"malformed\"", {
        "hot-key" => InputKind::HotKey, "last-partition" => InputKind::LastPartition, "malformed" => InputKind::Malformed,
        "tombstones" => InputKind::Tombstones, "usual" => InputKind::Usual,
    };
}

impl Default for Input {
    fn default() -> Input {
        Input { records: 10, batch: 1, every: Span::from_millis(100), kind: InputKind::Usual }
    }
}

impl Keys for Input {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "records",
            "Number of further records from each producer workload and each `from_command`.",
            &mut self.records,
        );
        v.key("batch", "Number of them that are sent together.", &mut self.batch);
        v.key("every", "Time from one batch to the next.", &mut self.every);
        v.key(
            "kind",
            "\"usual\", \"hot-key\" or \"last-partition\". With \"tombstones\" or \"malformed\", every fifth record is such a one, \
             and need not arrive.",
            &mut self.kind,
        );
    }
}

inline_table!(Input, "a table such as { records = 100, batch = 100 }");

impl Input {
    /// The time from the first batch to the last.
    pub fn length(&self) -> Span {
        self.every.times((self.records.saturating_sub(1) / self.batch.max(1)).into())
    }

    /// Such as `40 more records with one key at once`.
    pub fn description(&self) -> String {
        let kind = match self.kind {
            InputKind::HotKey => " with one key",
            InputKind::LastPartition => " in the last partition",
            InputKind::Malformed => ", some of them malformed,",
            InputKind::Tombstones => ", some of them tombstones,",
            InputKind::Usual => "",
        };
        let time =
            if self.length() == Span::ZERO { "at once".to_owned() } else { format!("within {:?}", self.length()) };
        format!("{} more record{}{kind} {time}", self.records, if self.records == 1 { "" } else { "s" })
    }
}

impl FaultType for Input {
    const PROFILE: Profile = Profile {
        key: "input",
        summary: "A service gets further input.",
        family: Family::Service,
        symptom: Symptom::Change,
        length: Length::UntilDone,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        Vec::new()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.needs_programs();
        checks.within("records", self.records, 1..=MAX_RECORDS);
        checks.within("batch", self.batch, 1..=MAX_RECORDS);
    }

    fn needs(&self) -> Vec<Need> {
        Vec::new()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        self.length()
    }

    fn sentence(&self, _: &Scene) -> String {
        format!("the service gets {}", self.description())
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
