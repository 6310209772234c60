//! The changes that only programs of a release ask for. The drill has its own for these remedies.

use tribunal_contract::Span;
use tribunal_language::internal::{Aspect, Commit};

use super::{Change, Place, Remedy, Setup, change, cluster_if};

fn broker_setting(applies: bool, name: &'static str, value: u32) -> Change {
    change(Vec::from_iter(applies.then_some(Place::BrokerSettings)), name, value, format!("{name}={value}"))
}

impl Setup<'_> {
    pub(super) fn released_changes(&self, remedy: Remedy) -> Option<Vec<Change>> {
        let cluster = self.cluster;
        Some(match remedy {
            Remedy::Idempotence => vec![
                change(
                    self.producers(|own| own.max_in_flight > 5),
                    "max_in_flight",
                    5,
                    "max.in.flight.requests.per.connection=5",
                ),
                change(
                    self.producers(|own| own.idempotent == Some(false)),
                    "idempotent",
                    true,
                    "enable.idempotence=true",
                ),
            ],
            Remedy::Retries => vec![
                change(self.producers(|own| own.retries < i32::MAX as u32), "retries", i32::MAX, "retries=2147483647"),
                change(
                    self.producers(|own| own.delivery_timeout < Span::from_secs(120)),
                    "delivery_timeout",
                    "\"120s\"",
                    "delivery.timeout.ms=120000",
                ),
            ],
            Remedy::CommitAfterProcessing => vec![change(
                self.groups(|own| own.commit == Commit::Before),
                "commit",
                "\"after\"",
                "commits after processing",
            )],
            Remedy::OffsetsReplicas => {
                vec![self.replicate("offsets.topic.replication.factor", cluster.offsets_replicas()[0])]
            }
            Remedy::TransactionReplicas => {
                let [replicas, least] = cluster.transaction_replicas();
                let factor = self.replicate("transaction.state.log.replication.factor", replicas);
                vec![factor, broker_setting(least != 2, "transaction.state.log.min.isr", 2)]
            }
            Remedy::PersistentStorage => {
                let places = Vec::from_iter((!cluster.ephemeral_brokers().is_empty()).then_some(Place::Deployment));
                vec![change(places, "ephemeral_brokers", "[]", "persistent volumes for the brokers")]
            }
            Remedy::ThreeBrokers => {
                vec![change(
                    cluster_if(cluster.brokers < 3 && self.may_change(Aspect::Brokers)),
                    "brokers",
                    3,
                    "3 brokers",
                )]
            }
            Remedy::ThreeControllers => {
                let places = cluster_if(cluster.voters() < 3 && self.may_change(Aspect::Controllers));
                vec![match cluster.dedicated() {
                    0 => change(places, "controllers", 3, "3 controllers"),
                    _ => change(
                        places,
                        "dedicated_controllers",
                        3u32.saturating_sub(cluster.controllers),
                        "3 controllers",
                    ),
                }]
            }
            Remedy::SpreadBrokers | Remedy::SpreadControllers => Vec::from_iter(self.spread(remedy)),
            _ => return None,
        })
    }

    fn replicate(&self, name: &'static str, replicas: u32) -> Change {
        match self.cluster.internal_replication {
            Some(_) => change(
                cluster_if(replicas < 3),
                "internal_replication",
                3,
                "replication factor 3 for the internal topics",
            ),
            None => broker_setting(replicas < 3, name, 3),
        }
    }

    fn spread(&self, remedy: Remedy) -> Option<Change> {
        let (cluster, mut zones) = (self.cluster, self.cluster.rack_names());
        zones.first()?;
        zones.extend(["added-1", "added-2"].into_iter().take(3usize.saturating_sub(zones.len())));
        let racks = |nodes: u32| Vec::from_iter(zones.iter().copied().cycle().take(nodes as usize));
        let text = |who: &str, nodes: u32| format!("{who} spread over {} zones", zones.len().min(nodes as usize));
        if remedy == Remedy::SpreadControllers && cluster.dedicated() > 0 {
            let racks = racks(cluster.dedicated());
            let is_new = !cluster.dedicated_ids().filter_map(|id| cluster.rack_of(id)).eq(racks.iter().copied());
            let places = cluster_if(is_new && self.may_change(Aspect::Controllers));
            return Some(change(
                places,
                "controller_racks",
                format!("{racks:?}"),
                text("controllers", cluster.dedicated()),
            ));
        }
        let racks = racks(cluster.brokers);
        let in_zone = |zone: &&str| cluster.racks.iter().filter(|rack| rack == zone).count();
        let is_even = zones.iter().map(in_zone).all(|brokers| brokers >= racks.len() / zones.len());
        let helps = cluster.racks != racks && (remedy == Remedy::SpreadControllers || !is_even);
        let who = if cluster.controllers > 0 { "brokers and controllers" } else { "brokers" };
        Some(change(
            cluster_if(helps && self.may_change(Aspect::Racks)),
            "racks",
            format!("{racks:?}"),
            text(who, cluster.brokers),
        ))
    }
}
