//! The records that the member of a share group has polled, and its acknowledgements.

use std::rc::{Rc, Weak};

use serde_json::{Value, json};
use tribunal_common::{DynFx, TopicIdPartition};
use tribunal_contract::Effects;
use tribunal_language::Sharing;
use tribunal_model::share_groups::Acknowledgement::{self, Accept, Reject, Release};
use tribunal_protocol::Str;
use tribunal_world::apps::MemberAppConfig;

use super::protocol::{Place, Record};
use super::{Driver, DriverProblem};

/// The proxy that follows the requests of share groups.
pub(crate) trait ShareProxy {
    /// The library of a member, which is given by its group and its name, has confirmed an acknowledgement.
    fn see_reported_acknowledgement(
        &self,
        member: (&Str, &str),
        place: (TopicIdPartition, i64),
        kind: Acknowledgement,
    ) -> Option<()>;
    /// The first offset that a group has yet to get.
    fn first_owed(&self, group: &Str, id: TopicIdPartition) -> Option<i64>;
}

/// The records of one poll, each with what the application does with it.
#[derive(Debug, Default)]
pub(super) struct Acquired(pub(super) Vec<(Record, Acknowledgement)>);

impl Acquired {
    pub(super) fn draw(records: Vec<Record>, share: Sharing, fx: &mut DynFx<'_>) -> Acquired {
        let mut kind = || match fx.choose(100) {
            drawn if drawn < share.release_percent => Release,
            drawn if drawn < share.release_percent + share.reject_percent => Reject,
            _ => Accept,
        };
        Acquired(records.into_iter().map(|record| (record, kind())).collect())
    }

    /// The fields of `commit`.
    pub(super) fn commit(&self, share: Sharing) -> Value {
        json!({ "acknowledge": Vec::from_iter(self.0.iter().map(|(_, kind)| super::settings::lowercase(kind))), "sync": share.commit_sync })
    }

    /// The library has confirmed the acknowledgements in these partitions.
    pub(super) fn confirmed(&self, partitions: &[Place], group: &Str, driver: &Driver) -> Result<(), DriverProblem> {
        for (record, kind) in self
            .0
            .iter()
            .filter(|(own, _)| partitions.iter().any(|one| (&one.topic, one.partition) == (&own.topic, own.partition)))
        {
            let place = (driver.partition(&record.topic, record.partition)?, record.offset.into());
            driver.proxy().see_reported_acknowledgement((group, &driver.driven.name), place, *kind);
        }
        Ok(())
    }
}

impl Driver {
    pub(crate) fn use_proxy_of(&self, cluster: &Rc<dyn ShareProxy>) {
        self.proxy.get_or_init(|| Rc::downgrade(cluster));
    }

    fn proxy(&self) -> Rc<dyn ShareProxy> {
        self.proxy.get().and_then(Weak::upgrade).expect("share groups run only on Apache Kafka")
    }

    pub(super) fn share(&self) -> Option<Sharing> {
        self.driven.workload.share_group().map(|(_, share)| share)
    }

    /// For each partition of its group, the offset below which no record must be delivered any more.
    pub(super) fn shared_positions(&self, member: &MemberAppConfig) -> Vec<((Str, i32), i64)> {
        let (proxy, cluster) = (self.proxy(), self.cluster());
        let facts = cluster.facts().borrow();
        Vec::from_iter(facts.offsets.iter().filter_map(|(id, log)| {
            let topic = facts.topic_name(id.topic).filter(|topic| member.topics.contains(topic))?;
            Some(((topic, id.partition), proxy.first_owed(&member.client.group, *id).unwrap_or(log.end)))
        }))
    }
}
