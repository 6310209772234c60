//! `alter_broker`: settings of brokers change. Only Apache Kafka implements it.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::settings::Scope;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::setting_table::Settings;
use crate::target::Target;

/// `alter_broker = { broker, settings, at_restart }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct AlterBroker {
    /// The brokers; none changes the default of the whole cluster.
    pub broker: Option<Target>,
    /// The new values.
    pub settings: Settings,
    /// Whether they go into `server.properties` instead of a request.
    pub at_restart: bool,
}

impl Keys for AlterBroker {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("broker", "The brokers; the default of the whole cluster if left out.", &mut self.broker);
        v.required("settings", "The new values, by Kafka's names.", &mut self.settings);
        v.key(
            "at_restart",
            "Whether they go into server.properties, and apply once another fault restarts the broker. Read-only settings need it.",
            &mut self.at_restart,
        );
    }
}

inline_table!(AlterBroker, "a table such as { settings = { \"num.replica.fetchers\" = 2 } }");

impl FaultType for AlterBroker {
    const PROFILE: Profile = Profile {
        key: "alter_broker",
        summary: "On Kafka: settings of brokers are altered.",
        family: Family::Kafka,
        symptom: Symptom::Change,
        length: Length::Lasting,
        fits_start: false,
        needs_registration: true,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        self.broker.iter().collect()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        self.broker.iter_mut().collect()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        if let Some(broker) = &self.broker {
            checks.registered_broker("broker", broker);
        }
        if self.settings.0.is_empty() {
            checks.refuse("settings", "an `alter_broker` that changes no setting", "name one");
        }
        for (name, value) in &self.settings.0 {
            let why = match Scope::Broker.check_altered(name, value) {
                Ok(known) if known.is_dynamic || self.at_restart => continue,
                Ok(_) => "Kafka reads it only at its start: add `at_restart = true`, and restart the broker".to_owned(),
                Err(why) => why.to_string(),
            };
            checks.refuse(&format!("settings.{name}"), format!("cannot alter `{name}`"), why);
            if checks.has_enough_mistakes() {
                return;
            }
        }
    }

    fn needs(&self) -> Vec<Need> {
        let mut needs = vec![Need::of(Feature::KafkaRequests)];
        if self.at_restart {
            needs.push(Need::of_key("at_restart", Feature::KafkaFiles));
        }
        needs
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        let values = Vec::from_iter(self.settings.0.iter().map(|(name, value)| format!("{name}={value}")));
        let who = if self.broker.is_some() { &scene.who } else { "all brokers" };
        let when = if self.at_restart { ", from the next start on" } else { "" };
        format!("an administrator sets {} for {who}{when}", values.join(", "))
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
