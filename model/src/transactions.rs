//! Transactions, judged on the logs of leaders and on what coordinators have decided.

mod acknowledged;
mod ledger;
mod offsets;
mod stored;

use std::collections::BTreeSet;

use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionState};
use tribunal_contract::{IndexedMap, NodeId, Time};
use tribunal_protocol::Str;

use crate::{Case, Entity, Names, Property, Subject, Truth, Violation};
use acknowledged::Acknowledged;
use ledger::{Kind, Ledger, Written};
use offsets::Offsets;
use stored::StoredStates;

/// The judge of the transactions of a run. Without transactions it costs nothing.
#[derive(Clone, Debug, Default, Hash)]
pub struct Transactions {
    /// The transactional batches and markers of each partition.
    ledgers: IndexedMap<TopicIdPartition, Ledger>,
    /// The newest state of each producer's transaction.
    decisions: IndexedMap<i64, Decision>,
    /// The clients that read committed records only.
    readers: BTreeSet<NodeId>,
    /// The offsets that groups have committed in transactions.
    offsets: Offsets,
    /// What producers were told.
    acknowledged: Acknowledged,
    stored: StoredStates,
}

/// The state of a producer's transaction, according to its coordinator.
#[derive(Clone, Debug, Hash)]
struct Decision {
    id: Str,
    coordinator: NodeId,
    /// The producer epoch.
    epoch: i16,
    state: TransactionState,
    partitions: Vec<(Str, i32)>,
}

impl Decision {
    /// Whether the outcome is decided, and markers are on their way.
    fn is_ending(&self) -> bool {
        matches!(self.state, TransactionState::Committing | TransactionState::Aborting)
    }

    /// Whether this is news from a coordinator that does not know yet that the one of `known` has replaced it. One that was
    /// paused still learns that its last records were committed, which its successor has long read.
    fn is_overtaken_by(&self, known: &Decision, truth: &Truth) -> bool {
        // Not every world knows the names of internal topics.
        let is_theirs = |id| truth.names().of_topic(id).is_none_or(|name| name == "__transaction_state");
        self.coordinator != known.coordinator
            && self.epoch <= known.epoch
            && truth.led_unaware_of(self.coordinator, known.coordinator).any(is_theirs)
    }
}

/// A property that does not hold, with its sentence.
type Broken = (Property, Option<TopicIdPartition>, String);

impl Transactions {
    /// The judge of a run in which these clients read committed records only.
    pub fn new(readers: BTreeSet<NodeId>) -> Transactions {
        Transactions { readers, ..Transactions::default() }
    }

    /// Adds a client that reads committed records only.
    pub fn add_reader(&mut self, node: NodeId) {
        self.readers.insert(node);
    }

    /// Whether a client reads committed records only.
    pub fn is_reader(&self, node: NodeId) -> bool {
        self.readers.contains(&node)
    }

    /// Takes in an observation. `truth` must have taken it in before.
    pub fn observe(
        &mut self,
        at: Time,
        node: NodeId,
        obs: &Obs,
        names: &Names,
        truth: &Truth,
    ) -> Result<(), Box<Violation>> {
        let mut aborted = None;
        let broken = match obs {
            Obs::TransactionWritten { partition, producer, offsets, leader_epoch } => {
                let written = Written { offsets: *offsets, producer: *producer, kind: Kind::Records };
                self.write((at, node), *partition, *leader_epoch, written, names, truth)
            }
            Obs::TransactionMarked { partition, producer, coordinator_epoch, committed, offset, leader_epoch } => {
                let kind = Kind::Marker { coordinator_epoch: *coordinator_epoch, committed: *committed };
                let written = Written { offsets: (*offset, *offset), producer: *producer, kind };
                self.write((at, node), *partition, *leader_epoch, written, names, truth)
            }
            // A leader that crashes within its write does not report the records, which recovery or a follower then does.
            Obs::Appended { log, batch, sequence: Some(sequence) }
                if self.decisions.contains_key(&sequence.producer) =>
            {
                let producer = (sequence.producer, sequence.epoch);
                let written = Written { offsets: (batch.base, batch.last), producer, kind: Kind::Records };
                let ledger = self.ledgers.entry(*log).or_insert_with(|| Ledger::led_by(truth.newest_leader(*log)));
                ledger.find(batch.epoch, written);
                None
            }
            Obs::LeaderStarted { partition, epoch, .. } => {
                if let Some(ledger) = self.ledgers.get_mut(partition) {
                    ledger.lead(node, *epoch, |base, epoch| truth.has_batch(*partition, node, base, epoch));
                }
                None
            }
            Obs::TransactionMoved { id, producer: (producer_id, epoch), state, partitions } => {
                self.stored.add((at, node), id, (*producer_id, *epoch), truth);
                let (id, partitions) = (id.clone(), partitions.to_vec());
                let decision = Decision { id, coordinator: node, epoch: *epoch, state: *state, partitions };
                self.moved(*producer_id, decision, names, truth)
            }
            Obs::BatchCleaned { log, batch, first } => {
                if let Some(ledger) = self.ledgers.get_mut(log) {
                    ledger.keep(node, batch.base, batch.epoch, *first);
                }
                None
            }
            Obs::LogOpened { log, .. } => {
                self.ledgers.get_mut(log).into_iter().for_each(|ledger| ledger.give_up(node));
                None
            }
            Obs::LogCleaned { log, from, to } => self.cleaned(node, *log, (*from, *to), names, truth),
            Obs::TransactionalOffset { group, topic, partition, offset, producer_id } => {
                self.offsets.add(*producer_id, (group.clone(), topic.clone(), *partition), *offset);
                None
            }
            Obs::OffsetCommitted { group, topic, partition, offset, member, .. } => {
                self.offsets.add_plain((group.clone(), topic.clone(), *partition), *offset, !member.is_empty());
                None
            }
            Obs::Client(ClientObs::OffsetFetched { group, topic, partition, offset, .. }) => {
                self.told(node, (group.clone(), topic.clone(), *partition), *offset, names)
            }
            Obs::Client(ClientObs::Polled { partition, offset, .. }) if self.readers.contains(&node) => {
                self.read(node, *partition, *offset, names)
            }
            Obs::Client(client) => {
                aborted = self.acknowledged.observe(node, client, &self.ledgers);
                aborted.and_then(|(partition, offset)| self.taken_back(partition, offset, names, truth))
            }
            _ => None,
        };
        let Some((property, partition, detail)) = broken else { return Ok(()) };
        let is_excused = |id| match obs {
            Obs::Client(ClientObs::Polled { offset, .. }) => {
                // The ledger has the newest leader's record at this offset, and the reader may have got a lost one.
                truth.excuses(property, Case::ReusedOffset(id, *offset))
                    || self.feels_loss(id, None, *offset, truth) && truth.excuses(property, Case::Records(id, *offset))
            }
            Obs::TransactionWritten { producer, offsets: (offset, _), .. }
            | Obs::TransactionMarked { producer, offset, .. } => {
                self.is_excused_by_loss(property, id, (Some(producer.0), *offset), truth)
            }
            Obs::TransactionMoved { producer, .. } => {
                self.is_excused_by_loss(property, id, (Some(producer.0), i64::MAX), truth)
            }
            _ => self.is_excused_by_loss(property, id, (None, aborted.map_or(0, |(_, offset)| offset)), truth),
        };
        if partition.is_some_and(is_excused) {
            return Ok(());
        }
        let entity = match obs {
            Obs::TransactionWritten { producer, .. }
            | Obs::TransactionMarked { producer, .. }
            | Obs::TransactionMoved { producer, .. } => self.name_of(producer.0).cloned().map(Entity::Transaction),
            _ => None,
        };
        let record = match obs {
            Obs::TransactionMarked { partition, offset, .. }
            | Obs::Client(ClientObs::Polled { partition, offset, .. }) => Some((*partition, *offset)),
            Obs::Client(ClientObs::OffsetFetched { topic, partition, offset, .. }) => {
                names.id_of(topic).map(|topic| (TopicIdPartition { topic, partition: *partition }, offset - 1))
            }
            _ => aborted,
        };
        let subject = Subject { records: record.map(|(id, offset)| (id, offset, offset)), entity, excuse: None };
        let subjects = Vec::from_iter((subject != Subject::default()).then_some(subject));
        Err(Box::new(Violation { property, partition, at, node: Some(node), detail, cause: Vec::new(), subjects }))
    }

    /// `lost-transaction-records`, for a transaction of this producer or of any, at this offset.
    fn is_excused_by_loss(
        &self,
        property: Property,
        id: TopicIdPartition,
        (producer, offset): (Option<i64>, i64),
        truth: &Truth,
    ) -> bool {
        self.feels_loss(id, producer, offset, truth) && truth.excuses(property, Case::TransactionsIn(id))
    }

    fn feels_loss(&self, id: TopicIdPartition, producer: Option<i64>, offset: i64, truth: &Truth) -> bool {
        let lost = truth.partition(id).and_then(|partition| partition.lost());
        let Some(((lost, ledger), (leader, _))) = lost.zip(self.ledgers.get(&id)).zip(truth.newest_leader(id)) else {
            return false;
        };
        let lacks = |base, epoch| (lost.from..lost.to).contains(&base) && !truth.has_batch(id, leader, base, epoch);
        ledger.feels_loss(producer, offset, lacks)
    }

    /// The transactional id of a producer.
    fn name_of(&self, producer_id: i64) -> Option<&Str> {
        self.decisions.get(&producer_id).map(|decision| &decision.id)
    }

    /// A leader has appended records or a marker.
    fn write(
        &mut self,
        (at, node): (Time, NodeId),
        id: TopicIdPartition,
        leader_epoch: i32,
        written: Written,
        names: &Names,
        truth: &Truth,
    ) -> Option<Broken> {
        // A replaced leader may be the first that writes a transaction.
        let ledger = self.ledgers.entry(id).or_insert_with(|| Ledger::led_by(truth.newest_leader(id)));
        if !ledger.add(node, leader_epoch, written) {
            return None;
        }
        let (producer_id, epoch) = written.producer;
        let record = || format!("{} offset {}", names.of_partition(id), written.offsets.0);
        let known = ledger.epochs(producer_id);
        let ended = ledger.apply(written);
        // A leader that has forgotten a producer takes a marker of any epoch, as in Kafka. It ends no transaction then.
        let is_idle_marker = written.kind != Kind::Records && ended.is_none();
        let known = known.filter(|_| !(is_idle_marker && truth.may_have_forgotten(id, producer_id, at)));
        if let Some(known) = known.filter(|known| known.0 > epoch) {
            let detail =
                format!("{}: producer {producer_id} writes in epoch {epoch}, after epoch {}", record(), known.0);
            return Some((Property::TransactionEpochs, Some(id), detail));
        }
        let Kind::Marker { coordinator_epoch, committed } = written.kind else {
            return self.fenced(id, written, names, truth);
        };
        if let Some(known) = known.filter(|known| known.1 > coordinator_epoch) {
            let detail = format!(
                "{}: a marker of producer {producer_id} comes from its coordinator of epoch \
                 {coordinator_epoch}, after one of epoch {}",
                record(),
                known.1
            );
            return Some((Property::TransactionEpochs, Some(id), detail));
        }
        let first = ended?;
        if let Some(offset) = self.acknowledged.ended(id, ledger) {
            return self.taken_back(id, offset, names, truth);
        }
        let ends = if committed { "commits" } else { "aborts" };
        let why = match self.decisions.get(&producer_id) {
            Some(Decision { state: TransactionState::Committing, .. }) if committed => return None,
            Some(Decision { state: TransactionState::Aborting, .. }) if !committed => return None,
            None => "no coordinator knows that producer".to_owned(),
            Some(Decision { id, state, .. }) => {
                let decided = match state {
                    TransactionState::Committing => "has decided to commit it",
                    TransactionState::Aborting => "has decided to abort it",
                    TransactionState::Open => "has not decided about it",
                    TransactionState::Complete | TransactionState::Initialized => "has no transaction of it",
                };
                format!("the coordinator of {id} {decided}")
            }
        };
        let detail = format!(
            "{}: a marker {ends} the records of producer {producer_id} from offset {first} on, but {why}",
            record()
        );
        Some((Property::TransactionAtomicity, Some(id), detail))
    }

    /// The violation by records of an epoch that the coordinator has ended, in a partition that knows no later one. Until the
    /// transaction of that epoch is complete, a marker is still to come for them.
    fn fenced(&self, id: TopicIdPartition, written: Written, names: &Names, truth: &Truth) -> Option<Broken> {
        let (producer_id, epoch) = written.producer;
        let decision = self.decisions.get(&producer_id).filter(|decision| decision.epoch > epoch)?;
        if decision.is_ending() || self.stored.excuse(Property::TransactionEpochs, (producer_id, epoch), truth) {
            return None;
        }
        let (called, offset) = (names.of_partition(id), written.offsets.0);
        let detail = format!(
            "{called} offset {offset}: producer {producer_id} writes in epoch {epoch}, but the coordinator of {} has fenced it \
             with epoch {}",
            decision.id, decision.epoch
        );
        Some((Property::TransactionEpochs, Some(id), detail))
    }

    /// What a replica's cleaner has kept replaces a part of its log.
    fn cleaned(
        &self,
        node: NodeId,
        id: TopicIdPartition,
        part: (i64, i64),
        names: &Names,
        truth: &Truth,
    ) -> Option<Broken> {
        let ledger = self.ledgers.get(&id)?;
        let open = ledger.all_open().find(|(_, first)| (part.0..part.1).contains(first));
        if let Some((producer_id, first)) = open {
            let (called, replica, to) = (names.of_partition(id), names.of_node(node), part.1);
            let detail = format!(
                "{called}: {replica} has compacted up to offset {to}, but the transaction of producer {producer_id} is open \
                 since offset {first}"
            );
            return Some((Property::LastStableOffset, Some(id), detail));
        }
        let (marker, first) = ledger.clean(node, part, |base, epoch| truth.has_batch(id, node, base, epoch))?;
        let (called, replica) = (names.of_partition(id), names.of_node(node));
        let detail = format!(
            "{called}: {replica} has removed the marker at offset {marker}, but not the batch of its transaction at {first}"
        );
        Some((Property::CompactionKeepsMarkers, Some(id), detail))
    }

    /// A member of a group was told the committed offset of a partition.
    fn told(&self, node: NodeId, place: offsets::Place, offset: i64, names: &Names) -> Option<Broken> {
        let (producer_id, is_open) = self.offsets.uncommitted_by(&place, offset)?;
        let (group, topic, partition) = place;
        let (member, state) = (names.of_node(node), if is_open { "open" } else { "aborted" });
        let detail = format!(
            "{group}: {member} is given offset {offset} of {topic}/{partition}, which only a transaction of producer \
             {producer_id} has committed, and that is {state}"
        );
        Some((Property::TransactionalOffsets, None, detail))
    }

    /// A coordinator has changed the state of a transaction.
    fn moved(&mut self, producer_id: i64, decision: Decision, names: &Names, truth: &Truth) -> Option<Broken> {
        if self.decisions.get(&producer_id).is_some_and(|known| decision.is_overtaken_by(known, truth)) {
            return None;
        }
        let Decision { epoch, state, .. } = decision;
        if let TransactionState::Committing | TransactionState::Aborting = state {
            self.offsets.end(producer_id, state == TransactionState::Committing);
        }
        let before = self.decisions.insert(producer_id, decision)?;
        if before.epoch > epoch && !self.stored.excuse(Property::TransactionEpochs, (producer_id, before.epoch), truth)
        {
            let Decision { id, epoch: known, .. } = before;
            let detail =
                format!("the coordinator of {id} takes producer {producer_id} back from epoch {known} to {epoch}");
            return Some((Property::TransactionEpochs, None, detail));
        }
        let ended = Some(before).filter(|before| state == TransactionState::Complete && before.is_ending())?;
        let (place, first) = self.first_unmarked((producer_id, epoch), &ended.partitions, names, truth)?;
        let (called, id) = (names.of_partition(place), &ended.id);
        let detail = format!(
            "{called}: the transaction of {id} is complete, but its records from offset {first} on have no marker"
        );
        Some((Property::TransactionMarkers, Some(place), detail))
    }

    /// The first of `partitions` in which a producer has records without a marker, of this epoch or an earlier one, with the
    /// offset at which they begin. Records of a later epoch belong to the next transaction.
    fn first_unmarked(
        &self,
        (producer_id, epoch): (i64, i16),
        partitions: &[(Str, i32)],
        names: &Names,
        truth: &Truth,
    ) -> Option<(TopicIdPartition, i64)> {
        for of_topic in partitions.chunk_by(|a, b| a.0 == b.0) {
            let topics = Vec::from_iter(names.ids_of(&of_topic[0].0));
            for (_, partition) in of_topic {
                // A deleted topic gets no marker.
                let mut places = topics.iter().map(|topic| TopicIdPartition { topic: *topic, partition: *partition });
                let Some(place) = places.find(|id| truth.partition(*id).is_none_or(|known| !known.removed)) else {
                    continue;
                };
                if let Some((first, opened)) = self.ledgers.get(&place).and_then(|ledger| ledger.open(producer_id))
                    && opened <= epoch
                {
                    return Some((place, first));
                }
            }
        }
        None
    }

    /// A consumer of committed records has polled a record.
    fn read(&self, node: NodeId, id: TopicIdPartition, offset: i64, names: &Names) -> Option<Broken> {
        let state = match self.ledgers.get(&id)?.outcome(offset)? {
            Some(true) => return None,
            Some(false) => "aborted",
            None => "open",
        };
        let (called, reader) = (names.of_partition(id), names.of_node(node));
        let detail = format!("{called} offset {offset}: {reader} reads it, but its transaction is {state}");
        Some((Property::TransactionIsolation, Some(id), detail))
    }

    /// Whether a partition has ever had a transaction.
    pub fn knows(&self, id: TopicIdPartition) -> bool {
        self.ledgers.contains_key(&id)
    }

    /// Judges the last stable offset that a leader has after an event. `committed` reaches from its log start to its high
    /// watermark.
    pub fn judge_stable(
        &self,
        (at, node): (Time, NodeId),
        id: TopicIdPartition,
        committed: std::ops::Range<i64>,
        stable: i64,
        truth: &Truth,
    ) -> Option<Violation> {
        let high_watermark = committed.end;
        let (least, most) = self.ledgers.get(&id)?.stable(node, high_watermark)?;
        // Replicas differ in what they know of transactions that began in deleted records.
        if (least..=most).contains(&stable)
            || stable.min(most) < committed.start
            || self.is_excused_by_loss(Property::LastStableOffset, id, (None, stable.min(most)), truth)
        {
            return None;
        }
        let why = match stable < least {
            true => format!("every transaction before offset {least} has ended"),
            false => format!("offset {most} is not stable"),
        };
        let (called, leader) = (truth.names().of_partition(id), truth.names().of_node(node));
        let detail =
            format!("{called}: {leader} has last stable offset {stable} at high watermark {high_watermark}, but {why}");
        let property = Property::LastStableOffset;
        Some(Violation {
            property,
            partition: Some(id),
            at,
            node: Some(node),
            detail,
            cause: Vec::new(),
            subjects: Vec::new(),
        })
    }

    /// The first transaction that is open though its coordinator has none.
    /// `counts` gets the partition and the transactional id of each hanging transaction.
    pub fn first_hanging(
        &self,
        at: Time,
        counts: impl Fn(TopicIdPartition, Option<&Str>) -> bool,
        names: &Names,
    ) -> Option<Violation> {
        for (id, ledger) in self.ledgers.iter() {
            for (producer_id, first) in ledger.all_open() {
                let decision = self.decisions.get(&producer_id);
                let is_known = decision.is_some_and(|decision| {
                    !matches!(decision.state, TransactionState::Complete | TransactionState::Initialized)
                });
                if !is_known && counts(*id, self.name_of(producer_id)) {
                    let called = names.of_partition(*id);
                    let detail = format!(
                        "{called}: the transaction of producer {producer_id} is open since offset {first}, and no \
                         coordinator will end it"
                    );
                    let entity = self.name_of(producer_id).cloned().map(Entity::Transaction);
                    let subjects = vec![Subject { records: Some((*id, first, first)), entity, excuse: None }];
                    let property = Property::HangingTransaction;
                    return Some(Violation {
                        property,
                        partition: None,
                        at,
                        node: None,
                        detail,
                        cause: Vec::new(),
                        subjects,
                    });
                }
            }
        }
        None
    }

    /// Whether a loss in this partition or in `__transaction_state` has touched the open transaction of a transactional id.
    pub fn is_hanging_excused(&self, id: TopicIdPartition, name: Option<&Str>, truth: &Truth) -> bool {
        let (Some(ledger), property) = (self.ledgers.get(&id), Property::HangingTransaction) else { return false };
        ledger.all_open().filter(|(producer, _)| self.name_of(*producer) == name).any(|(producer, first)| {
            self.is_excused_by_loss(property, id, (Some(producer), first), truth)
                || ledger.producers_at(first).any(|producer| self.stored.excuse(property, producer, truth))
        })
    }

    /// The violation by an aborted record whose producer was told that its transaction is committed.
    fn taken_back(&self, id: TopicIdPartition, offset: i64, names: &Names, truth: &Truth) -> Option<Broken> {
        let (called, property) = (names.of_partition(id), Property::TransactionAtomicity);
        let detail =
            format!("{called} offset {offset} is aborted, but its producer was told that the transaction is committed");
        let is_excused =
            self.ledgers[&id].producers_at(offset).any(|producer| self.stored.excuse(property, producer, truth));
        (!is_excused).then_some((property, Some(id), detail))
    }
}
