//! `upgrade_features`: feature levels are raised. Only Apache Kafka implements it.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::cluster::features::Features;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Context, Keys, Value, Visitor};
use crate::target::Target;

/// `upgrade_features = { "NAME" = LEVEL, … }`
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct UpgradeFeatures {
    /// The new levels.
    pub levels: Features,
}

/// The table has no fixed keys: each is the name of a feature.
impl Keys for UpgradeFeatures {
    fn keys<V: Visitor>(&mut self, _: &mut V) {}
}

impl Value for UpgradeFeatures {
    const FORM: &'static str = Features::FORM;

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<UpgradeFeatures> {
        Features::read(cx, path, value).map(|levels| UpgradeFeatures { levels })
    }

    fn write(&self) -> Option<String> {
        self.levels.write()
    }
}

impl FaultType for UpgradeFeatures {
    const PROFILE: Profile = Profile {
        key: "upgrade_features",
        summary: "On Kafka: feature levels are raised, each to a level or to \"latest\".",
        family: Family::Kafka,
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

    fn check(&self, _: &mut Checks<'_>) {}

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::FeatureLevels)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, _: &Scene) -> String {
        format!("an administrator upgrades to {}", self.levels)
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
