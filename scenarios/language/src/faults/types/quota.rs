//! `quota`: clients get a quota. Only Apache Kafka implements it.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::setting_table::MAX_LENGTH;
use crate::target::Target;

/// `quota = { of, client_id, producer_byte_rate, consumer_byte_rate, request_percentage }`
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Quota {
    /// The clients of workloads that each get the quota.
    pub of: Option<Target>,
    /// The `client.id` of a user's program that gets it.
    pub client_id: Option<String>,
    /// The bytes per second that a client may write to each broker.
    pub producer_byte_rate: Option<u64>,
    /// The bytes per second that it may fetch from each broker.
    pub consumer_byte_rate: Option<u64>,
    /// The percentage of one thread's time that its requests may take at each broker.
    pub request_percentage: Option<u32>,
}

/// The quotas of a client, by their names in [`Quota::NAMES`].
pub type QuotaLimits = std::collections::BTreeMap<&'static str, u64>;

impl Quota {
    /// Kafka's names of the limits.
    pub const NAMES: [&str; 3] = ["producer_byte_rate", "consumer_byte_rate", "request_percentage"];

    /// The given limits by Kafka's names.
    pub fn limits(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let all = [self.producer_byte_rate, self.consumer_byte_rate, self.request_percentage.map(u64::from)];
        Quota::NAMES.into_iter().zip(all).filter_map(|(name, limit)| Some((name, limit?)))
    }
}

impl Keys for Quota {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "of",
            "The clients, such as \"producers:orders\" or \"members:billing\". Each has its own quota.",
            &mut self.of,
        );
        v.key("client_id", "Instead of `of`: the client.id of your program.", &mut self.client_id);
        v.key(
            "producer_byte_rate",
            "Bytes per second that a client may write to each broker.",
            &mut self.producer_byte_rate,
        );
        v.key(
            "consumer_byte_rate",
            "Bytes per second that it may fetch from each broker.",
            &mut self.consumer_byte_rate,
        );
        v.key(
            "request_percentage",
            "Percentage of one thread's time that it may take at each broker.",
            &mut self.request_percentage,
        );
    }
}

inline_table!(Quota, "a table such as { of = \"producers\", producer_byte_rate = \"100KiB/s\" }");

impl FaultType for Quota {
    const PROFILE: Profile = Profile {
        key: "quota",
        summary: "On Kafka: clients get a quota.",
        family: Family::Kafka,
        symptom: Symptom::Slowness,
        length: Length::UntilHealed,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        self.of.iter().collect()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        self.of.iter_mut().collect()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        match (&self.of, &self.client_id) {
            (Some(of), None) if of.is_client() => checks.target("of", of),
            (Some(of), None) => {
                checks.refuse("of", format!("`{of}` is no client of a workload"), "for a program, use `client_id`")
            }
            (None, Some(id)) if (1..=MAX_LENGTH).contains(&id.len()) => {}
            (None, Some(_)) => {
                checks.refuse("client_id", "this cannot be a client id", format!("it has 1 to {MAX_LENGTH} bytes"))
            }
            (Some(_), Some(_)) | (None, None) => {
                checks.refuse_table("a quota has either `of` or `client_id`", "such as of = \"producers\"")
            }
        }
        if self.limits().next().is_none() {
            checks.refuse_table(
                "a quota without a limit",
                "needs producer_byte_rate, consumer_byte_rate or request_percentage",
            );
        }
        for (name, _) in self.limits().filter(|(_, limit)| *limit == 0) {
            checks.refuse(name, "a quota of zero", "Kafka needs at least 1");
        }
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::KafkaRequests)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        let limits = Vec::from_iter(self.limits().map(|(name, limit)| format!("{name}={limit}")));
        let who = self.client_id.as_ref().unwrap_or(&scene.who);
        format!("an administrator sets {} for {who}", limits.join(", "))
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
