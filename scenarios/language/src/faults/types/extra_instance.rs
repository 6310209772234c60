//! `extra_instance`: an app has one more instance for a while.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `extra_instance = { of }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ExtraInstance {
    /// The app.
    pub of: Target,
}

impl Default for ExtraInstance {
    fn default() -> ExtraInstance {
        ExtraInstance { of: Target::Clients }
    }
}

impl Keys for ExtraInstance {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "of",
            "The app. The instance has the next TRIBUNAL_INSTANCE, and gets SIGTERM after `for`.",
            &mut self.of,
        );
    }
}

inline_table!(ExtraInstance, "a table such as { of = \"app:billing\" }");

impl FaultType for ExtraInstance {
    const PROFILE: Profile = Profile {
        key: "extra_instance",
        summary: "With --deterministic: an app has one more instance for a while.",
        family: Family::Service,
        symptom: Symptom::Change,
        length: Length::TwoSeconds,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.of]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.of]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.needs_programs();
        let is_whole_app = self.of.app().is_some_and(|name| !name.contains('/'));
        if !is_whole_app {
            checks.refuse("of", "this is no app", "such as \"app:billing\"");
        }
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::ProcessFaults)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!(
            "one more instance of {} runs for {:?}",
            self.of.app().unwrap_or_default(),
            scene.lasts.unwrap_or_default()
        )
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
