//! The values that Tribunal has chosen in place of the user's. No risk blames one, and no remedy advises what is in force.

use std::collections::BTreeMap;

use tribunal_language::{Aspect, Scenario, Topic};
use tribunal_reports::words::count;

use crate::origin::Origin;
use crate::placement::Internal;

pub(crate) const DEFAULT_REPLICAS: &str = "default.replication.factor";
/// Kafka's default for both internal topics.
const INTERNAL_REPLICAS: u32 = 3;
/// How the import's risk begins that lists each factor which it has lowered, as `NAME (from FACTOR)`.
const LOWERED: &str = "replication is lowered to ";

#[derive(Default)]
pub(crate) struct Chosen {
    /// The replication factors that are in force but need more brokers, by their setting or topic. The runs have lower ones.
    lowered: BTreeMap<String, u32>,
    /// The internal topics that Kafka cannot create for that reason.
    missing: Vec<Internal>,
    /// The risks of the deployment that no run can show, a sentence each.
    pub(crate) risks: Vec<String>,
    /// Whether the first brokers are the controllers only because the file names none.
    pub(crate) has_controllers: bool,
    /// Whether a group has Kafka's defaults because no settings of a consumer are known.
    pub(crate) has_default_group: bool,
    /// The topics that get clients with the settings of other topics' clients.
    pub(crate) with_copied_clients: Vec<String>,
}

impl Internal {
    /// What follows if Kafka cannot create it, in the words with which the import's risk begins.
    pub(crate) fn without_it(self) -> &'static str {
        match self {
            Internal::Offsets => "no consumer group can work",
            Internal::Transactions => "no transaction can start",
        }
    }
}

impl Chosen {
    pub(crate) fn of(Scenario { cluster, topics, .. }: &Scenario, origin: Origin) -> Chosen {
        let known = cluster.deployment.clone().unwrap_or_default();
        let mut chosen = Chosen { risks: known.risks.unwrap_or_default(), ..Chosen::default() };
        if let Some(sentence) = chosen.risks.iter().find(|risk| risk.starts_with(LOWERED)) {
            let settings = Internal::BOTH.map(|own| own.settings()[0]).into_iter().chain([DEFAULT_REPLICAS]);
            for name in settings.chain(topics.iter().map(|topic| topic.name.as_str())) {
                let rest = sentence.split_once(&format!(" {name} (from ")).and_then(|(_, rest)| rest.split_once(')'));
                chosen.lowered.extend(rest.and_then(|(factor, _)| Some((name.to_owned(), factor.parse().ok()?))));
            }
        }
        // A managed service creates its internal topics to fit.
        let is_certain = origin == Origin::Imported
            && !known.assumed.contains(&Aspect::Brokers)
            && !known.unchangeable.contains(&Aspect::Racks);
        for internal in Internal::BOTH.into_iter().filter(|own| cluster.replicas_of(own.name()).is_none()) {
            let setting = internal.settings()[0];
            if chosen.lowered.contains_key(setting) {
                chosen.missing.push(internal);
            } else if cluster.brokers < INTERNAL_REPLICAS && !cluster.broker_settings().0.contains_key(setting) {
                chosen.lowered.insert(setting.to_owned(), INTERNAL_REPLICAS);
                let is_said = chosen.risks.iter().any(|risk| risk.starts_with(internal.without_it()));
                chosen.missing.extend((is_said || is_certain).then_some(internal));
                chosen.risks.extend(chosen.why_missing(internal, cluster.brokers).filter(|_| !is_said));
            }
        }
        chosen
    }

    /// The value of a setting or the factor of a topic that is in force, if the runs have a lower one.
    pub(crate) fn in_force(&self, name: &str) -> Option<u32> {
        self.lowered.get(name).copied()
    }

    /// Whether a topic has fewer replicas in the runs than it or the brokers' default asks for.
    pub(crate) fn is_lowered(&self, topic: &Topic, brokers: u32) -> bool {
        topic.replication == brokers && self.in_force(&topic.name).or(self.in_force(DEFAULT_REPLICAS)).is_some()
    }

    /// The risk of an internal topic that Kafka cannot create.
    pub(crate) fn why_missing(&self, internal: Internal, brokers: u32) -> Option<String> {
        let setting = internal.settings()[0];
        let factor = self.in_force(setting).filter(|_| self.missing.contains(&internal))?;
        let brokers = count(brokers.into(), "broker");
        Some(format!("{}, because {setting}={factor} needs more than {brokers}", internal.without_it()))
    }
}
