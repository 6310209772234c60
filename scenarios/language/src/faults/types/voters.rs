//! `add_controller`, `remove_controller` and `replace_controller`: the voters of a dynamic quorum change. Only Apache Kafka implements it.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::cluster::features::Features;
use crate::cluster::topology::{FIXED_VOTERS, MAKE_DYNAMIC};
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Action, Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// What happens to a controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum VoterChange {
    /// It becomes a voter.
    Add,
    /// It becomes an observer.
    Remove,
    /// It loses its disk, and votes again with a new one.
    Replace,
}

/// `add_controller = { controller }`: it becomes a voter.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AddController {
    /// The controller.
    pub controller: Target,
}

impl FaultType for AddController {
    const PROFILE: Profile = Profile {
        key: "add_controller",
        summary: "On Kafka with a dynamic quorum: a controller becomes a voter.",
        family: Family::Kafka,
        symptom: Symptom::Change,
        length: Length::UntilDone,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.controller]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.controller]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        check_voter(checks, VoterChange::Add, &self.controller);
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::DynamicQuorum)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("an administrator adds {} to the voters", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

/// `remove_controller = { controller }`: it becomes an observer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RemoveController {
    /// The controller.
    pub controller: Target,
}

impl FaultType for RemoveController {
    const PROFILE: Profile = Profile {
        key: "remove_controller",
        summary: "On Kafka with a dynamic quorum: a voter becomes an observer.",
        family: Family::Kafka,
        symptom: Symptom::Change,
        length: Length::UntilDone,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.controller]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.controller]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        check_voter(checks, VoterChange::Remove, &self.controller);
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::DynamicQuorum)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("an administrator removes {} from the voters", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

/// `replace_controller = { controller }`: it loses its disk, and votes again with a new one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplaceController {
    /// The controller.
    pub controller: Target,
}

impl FaultType for ReplaceController {
    const PROFILE: Profile = Profile {
        key: "replace_controller",
        summary: "On Kafka with a dynamic quorum: a voter loses its whole disk, and is removed. After `for`, or 2s, it starts on a new disk and is added.",
        family: Family::Kafka,
        symptom: Symptom::Change,
        length: Length::TwoSeconds,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.controller]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.controller]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        check_voter(checks, VoterChange::Replace, &self.controller);
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::DynamicQuorum)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("the disk of {} fails, and an administrator replaces that voter", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

macro_rules! controller_tables {
    ($($type:ident),*) => {$(
        impl Default for $type {
            fn default() -> $type {
                $type { controller: Target::Controller }
            }
        }

        impl Keys for $type {
            fn keys<V: Visitor>(&mut self, v: &mut V) {
                v.required("controller", "Such as \"controller 3\", or \"controller\" for the active one. \"controllers\" adds all that do not vote.", &mut self.controller);
            }
        }

        inline_table!($type, "a table such as { controller = \"controller 3\" }");
    )*};
}

controller_tables!(AddController, RemoveController, ReplaceController);

fn check_voter(checks: &mut Checks<'_>, change: VoterChange, target: &Target) {
    let makes_quorum_dynamic = |action: &Action| matches!(action, Action::UpgradeFeatures(upgrade) if upgrade.levels.0.contains_key(Features::KRAFT));
    // A new disk is formatted by the settings of the start, so a later upgrade does not allow a replacement.
    let becomes_dynamic = change != VoterChange::Replace && checks.has_action(makes_quorum_dynamic);
    if !checks.cluster().has_dynamic_quorum() && !becomes_dynamic {
        checks.refuse_table(FIXED_VOTERS, MAKE_DYNAMIC);
    }
    match target {
        Target::Broker(id) if checks.cluster().voter_number(*id).is_some() => {}
        Target::Voters if change == VoterChange::Add => {}
        Target::Controller | Target::Standby | Target::Voter(_) => checks.target("controller", target),
        _ => {
            let label = "write \"controller 2\", or \"controller\" for the active one";
            checks.refuse("controller", format!("`{target}` is not one controller"), label);
        }
    }
}
