//! coordinator-reloads: a coordinator follows the leadership of its partitions, and its logs hold exactly its state.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_coordinator::{Runtime, Tenant};
use tribunal_groups::{Group, Groups, State};
use tribunal_model::Property;
use tribunal_transactions::{Entry, Transactions};

use crate::{About, Finding, Tally, View};

/// The log end from which each partition is compared again. It grows by a factor, so that all comparisons together read a log a few times.
#[derive(Default)]
pub(crate) struct Reloads(SortedMap<TopicIdPartition, i64>);

impl Reloads {
    pub(crate) fn look(&mut self, view: &View<'_>, tally: &mut Tally) {
        view.broker.coordinator().into_iter().for_each(|runtime| self.compare(view, runtime, groups, tally));
        view.broker
            .transaction_coordinator()
            .into_iter()
            .for_each(|runtime| self.compare(view, runtime, transactions, tally));
    }

    fn compare<T: Tenant>(
        &mut self,
        view: &View<'_>,
        runtime: &Runtime<T>,
        same: fn(&T, &T) -> Finding,
        tally: &mut Tally,
    ) {
        for (id, epoch, is_settled) in runtime.partitions() {
            let Some(replica) = view.replica(id) else { continue };
            let (due, end) = (self.0.entry(id).or_insert(1), replica.log.end_offset());
            let finding = if replica.leading().is_none() || replica.leader_epoch != epoch {
                Err(format!(
                    "still coordinates with the state of leader epoch {epoch} in epoch {}",
                    replica.leader_epoch
                ))
            } else if let Some(written) = runtime.state(id.partition).filter(|_| is_settled && end >= *due) {
                *due = end + end / 2 + 1;
                let Some(segments) = view.segments(id, Property::CoordinatorReloads) else { continue };
                runtime
                    .replayed(id.partition, &segments, view.broker.config().bugs)
                    .map_or(Err("has a log that cannot be loaded".to_owned()), |loaded| same(written, &loaded))
            } else {
                continue;
            };
            tally.record(view, Property::CoordinatorReloads, || About::Partition(id), finding);
        }
    }
}

fn equal<T: PartialEq + std::fmt::Debug>(what: &str, id: &str, written: T, loaded: T) -> Finding {
    if written == loaded {
        return Ok(());
    }
    let [written, loaded] = [written, loaded].map(|state| format!("{state:?}"));
    let [ours, theirs] = [&written, &loaded].map(|text| {
        text.split([',', '(', ')', '[', ']']).map(str::trim).filter(|part| !part.is_empty()).chain(["nothing"])
    });
    let (ours, theirs) = ours.zip(theirs).find(|(ours, theirs)| ours != theirs).unwrap_or((&written, &loaded));
    Err(format!("has {ours:.100} in {what} of {id} in memory, but its log gives {theirs:.100}"))
}

fn groups(written: &Groups, loaded: &Groups) -> Finding {
    for (id, _) in written.iter().chain(loaded.iter()) {
        let (ours, theirs) = (written.get(id), loaded.get(id));
        for (topic, partitions) in ours.iter().chain(&theirs).flat_map(|group| &group.offsets) {
            for partition in partitions.keys() {
                let [ours, theirs] = [ours, theirs].map(|group| {
                    group?
                        .offsets
                        .get(topic)?
                        .get(partition)
                        .map(|one| (one.offset, one.leader_epoch, &one.metadata, one.committed_ms, one.expires_ms))
                });
                equal("an offset", id, (topic, partition, ours), (topic, partition, theirs))?;
            }
        }
        // A rebalance is stored only when it ends.
        if ours.is_some_and(|group| group.state == State::Stable) {
            equal("the generation", id, ours.map(generation), theirs.map(generation))?;
        }
    }
    for (id, _) in written.consumer_groups().chain(loaded.consumer_groups()) {
        let [ours, theirs] = [written, loaded].map(|all| all.consumer_group(id).map(|group| group.durable()));
        equal("the members", id, ours, theirs)?;
    }
    let [ours, theirs] = [written, loaded]
        .map(|all| Vec::from_iter(all.open_offsets().map(|(producer, place, one)| (producer, place, one.offset))));
    equal("the offsets", "open transactions", ours, theirs)
}

fn generation(group: &Group) -> impl PartialEq + std::fmt::Debug {
    let members = group.members.values().map(|one| {
        let subscription = one.protocols.iter().find(|(name, _)| Some(name) == group.protocol.as_ref());
        (&one.id, &one.instance, one.session_timeout_ms, one.rebalance_timeout_ms, &one.assignment, subscription)
    });
    (group.generation, &group.protocol_type, &group.protocol, &group.leader, Vec::from_iter(members))
}

fn transactions(written: &Transactions, loaded: &Transactions) -> Finding {
    written.iter().chain(loaded.iter()).try_for_each(|(id, _)| {
        // Kafka's record has no last epoch, and in version 0 no previous id.
        let [ours, theirs] = [written, loaded]
            .map(|all| all.get(id).map(|one| Entry { last_epoch: -1, previous_producer_id: -1, ..one.entry.clone() }));
        equal("the state", id, ours, theirs)
    })
}
