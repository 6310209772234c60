//! Replays the final logs of partitions, and then what clients have reported, into the invariants and the transaction checks.

use bytes::Buf;
use tribunal_common::{BatchMark, ClientObs, Obs, Sequence, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};
use tribunal_model::Property::*;
use tribunal_model::{Case, Excuse, Invariants, ModelConfig, RunEvent, Transactions, Violation};
use tribunal_records::{Batch, BatchHeader, ControlType};

use super::polls::Sample;
use super::{ExternalChecks, Input};

const BATCHES: Input = Input("batch in a replica's files", &[LogContiguous]);
const SEQUENCES: Input = Input("numbered batch in a replica's files", &[SequencesContiguous]);
const ENDS: Input = Input("final high watermark", &[HighWatermarkWithinLog, ValidHighWatermark]);
const CONTENTS: Input = Input("final ISR", &[StrongIsr]);
const TRANSACTIONS: Input = Input("transactional batch in a leader's files", &[TransactionEpochs]);
const STABLE: Input = Input("final last stable offset", &[LastStableOffset]);
const READS: Input = Input("record-polled", &[ConsistentRead]);
const COMMITTED_READS: Input = Input("record-polled", &[TransactionIsolation]);
const FETCHED: Input = Input("commit-fetched", &[TransactionalOffsets]);
const OUTCOMES: Input = Input("outcome that a producer was told", &[TransactionAtomicity]);
const NO_LATE_REQUESTS: &str =
    "these brokers do not show which transactions `late-request` covers, so it excuses nothing";

/// What clients have reported. Only the final logs show whether a loss explains an anomaly in it.
pub(super) struct ClientReports {
    reads: Invariants,
    polled: u64,
    changed_reads: Vec<(Case<'static>, Violation)>,
    /// The producers that have begun a transaction.
    transactional: SortedSet<NodeId>,
    /// Their acknowledgements and outcomes, the polls of `read_committed` consumers, and the offsets that members got.
    of_transactions: Vec<(Time, NodeId, ClientObs)>,
    transactions: Transactions,
    /// The commits in `__consumer_offsets`, each with its coordinator.
    commits: Vec<(NodeId, Obs)>,
}

impl Default for ClientReports {
    fn default() -> ClientReports {
        let (changed_reads, transactional, of_transactions, transactions) = Default::default();
        let reads = Invariants::new(ModelConfig::default());
        ClientReports {
            reads,
            polled: 0,
            changed_reads,
            transactional,
            of_transactions,
            transactions,
            commits: Vec::new(),
        }
    }
}

pub(super) fn appended(log: TopicIdPartition, header: &BatchHeader) -> Obs {
    let (base, last, epoch) = (header.base_offset, header.last_offset(), header.partition_leader_epoch);
    let sequence = (header.base_sequence >= 0).then(|| Sequence {
        producer: header.producer_id,
        epoch: header.producer_epoch,
        first: header.base_sequence,
        last: header.last_sequence(),
    });
    Obs::Appended { log, batch: BatchMark { base, last, epoch, crc: header.crc }, sequence }
}

/// The observation of a transactional batch. `None` for a marker that cannot be read.
fn transactional(partition: TopicIdPartition, batch: &Batch) -> Option<Obs> {
    let BatchHeader { base_offset: offset, partition_leader_epoch: leader_epoch, .. } = batch.header;
    let producer = (batch.header.producer_id, batch.header.producer_epoch);
    if !batch.header.attributes.is_control() {
        let offsets = (offset, batch.header.last_offset());
        return Some(Obs::TransactionWritten { partition, producer, offsets, leader_epoch });
    }
    let record = batch.records().ok()?.next()?.ok()?;
    let committed = ControlType::from_key(&record.key?)? == ControlType::Commit;
    // The value is a version of two bytes, and the coordinator epoch.
    let coordinator_epoch = record.value?.get(2..6)?.get_i32();
    Some(Obs::TransactionMarked { partition, producer, coordinator_epoch, committed, offset, leader_epoch })
}

/// Whether neither retention nor compaction has changed a log.
fn is_whole(log: &[Batch]) -> bool {
    let follows = |end: i64, Batch { header, .. }: &Batch| {
        let is_intact = header.records_count - 1 == header.last_offset_delta && !header.attributes.has_delete_horizon();
        (header.base_offset == end && is_intact).then(|| header.next_offset())
    };
    log.iter().try_fold(0, follows).is_some()
}

impl ExternalChecks {
    /// Takes an observation of the run, of which only the clients' matter. `of_run` knows who reads committed records.
    pub(crate) fn see_client(&mut self, at: Time, node: NodeId, obs: &Obs, of_run: &Transactions) {
        let (Obs::Client(client), clients) = (obs, &mut self.clients) else { return };
        if let ClientObs::Acknowledged { partition, offset, .. } | ClientObs::Polled { partition, offset, .. } = *client
        {
            self.polls.see_end(partition, offset + 1);
        }
        match *client {
            ClientObs::Polled { partition, offset, timestamp, .. } => {
                if clients.reads.truth().names().of_topic(partition).is_none() {
                    clients.reads.set_names(self.names.clone());
                }
                clients.polled += 1;
                clients.changed_reads.extend(
                    clients
                        .reads
                        .observe(at, node, obs)
                        .err()
                        .map(|violation| (Case::PolledRecord(partition, offset), *violation)),
                );
                if of_run.is_reader(node) {
                    clients.transactions.add_reader(node);
                    let bare = ClientObs::Polled { partition, offset, timestamp, key: None, value: None };
                    clients.of_transactions.push((at, node, bare));
                }
            }
            ClientObs::OffsetFetched { .. } => clients.of_transactions.push((at, node, client.clone())),
            ClientObs::Acknowledged { .. } if !clients.transactional.contains(&node) => {}
            ClientObs::Acknowledged { .. }
            | ClientObs::TransactionBegun { .. }
            | ClientObs::TransactionEnded { .. } => {
                clients.transactional.insert(node);
                clients.of_transactions.push((at, node, client.clone()));
            }
            _ => {}
        }
    }

    /// A replica's files have no batch, and its last segment begins at `end`. [`ExternalChecks::see_logs`] assumes 0 otherwise.
    pub fn see_emptied_log(&mut self, id: TopicIdPartition, node: NodeId, end: i64) {
        self.emptied_logs.entry(id).or_default().push((node, end));
    }

    /// Checks the logs of a partition's in-sync replicas, after [`ExternalChecks::see_metadata_logs`]. Only control batches
    /// and those of `__consumer_offsets` need their bytes. `clock` is the time since the Unix epoch.
    pub fn see_logs(&mut self, id: TopicIdPartition, logs: &SortedMap<NodeId, Vec<Batch>>, clock: Time) {
        let Some((led, offsets)) = self.polls.led.get(&id).and_then(|led| Some((led, led.offsets?))) else { return };
        let (mut state, leader, is_steady) = (led.state.clone(), NodeId(led.state.leader as u32), led.is_steady);
        [SEQUENCES, CONTENTS, TRANSACTIONS, STABLE].iter().for_each(|input| self.results.count(input, 0));
        let emptied = self.emptied_logs.remove(&id).unwrap_or_default();
        // A leader forgets the producers of deleted records, and coordinators do not number their batches.
        let is_complete = offsets.start.unwrap_or(0) == 0
            && emptied.iter().all(|(_, end)| *end == 0)
            && logs.values().all(|log| is_whole(log))
            && self.names.of_topic(id).is_some_and(|name| !name.starts_with("__"));
        let mut invariants = self.invariants();
        invariants.set_producer_expiration(self.producer_expiration);
        for (node, Batch { header, .. }) in logs.iter().flat_map(|(node, log)| log.iter().map(move |one| (node, one))) {
            // Files do not say when a batch was appended, so it has the age that it has reached by now.
            invariants.on_batch(None, id.partition, header, clock);
            let verdict = invariants.observe(self.now, *node, &appended(id, header));
            if is_complete && header.base_sequence >= 0 {
                self.results.note(&SEQUENCES, verdict.clone());
            }
            self.results.note(&BATCHES, verdict);
        }
        self.results.taken_again.extend(invariants.truth().taken_again(id).iter().map(|offset| (id, *offset)));
        for (node, end) in emptied {
            _ = invariants.observe(self.now, node, &Obs::LogOpened { log: id, start: end, kept: end });
        }
        // A restarted broker stays in the ISR until the controller learns of it.
        let counts = |node: NodeId| self.bounds.is_serving(node) && logs.contains_key(&node);
        state.isr.retain(|id| counts(NodeId(*id as u32)));
        if !counts(leader) {
            return;
        }
        // A second unclean election can bring lost records back, so that the log no longer shows where the first has cut it.
        if let Some(epoch) = self.unclean_epochs.get(&id).filter(|all| all.len() == 1).and_then(|all| all.iter().next())
            && let Some(kept) = logs[&leader].iter().rfind(|batch| batch.header.partition_leader_epoch < *epoch)
        {
            self.results.events.note(Time(0), RunEvent::KeptBefore(id, kept.header.next_offset()));
        }
        let unclean = self.unclean_epochs.get(&id).and_then(|all| all.iter().next_back()).copied();
        if let Some(epoch) = self.may_have_lost_anywhere().then_some(state.leader_epoch).or(unclean)
            && let Some((_, end)) = self.polls.ends_when_in_sync.range((id, epoch)..=(id, i32::MAX)).next()
        {
            self.results.events.note(Time(0), RunEvent::KeptFrom(id, *end));
        }
        if self.names.of_topic(id) == Some("__consumer_offsets") && is_whole(&logs[&leader]) {
            let commits = super::group_offsets::commits(&logs[&leader]);
            self.clients.commits.extend(commits.into_iter().flatten().map(|obs| (leader, obs)));
        }
        let (epoch, end) = (state.leader_epoch, invariants.truth().log_end(id, leader));
        let exposes = [
            Obs::PartitionCommitted { offset: 0, state },
            Obs::LeaderStarted { partition: id, epoch, end },
            Obs::HighWatermark { partition: id, value: offsets.high_watermark, leader: true },
        ];
        let verdict = exposes.iter().try_for_each(|obs| invariants.observe(self.now, leader, obs));
        self.results.note(&ENDS, verdict.clone());
        if is_complete {
            self.results.note(&CONTENTS, verdict);
            let last = Some(offsets).filter(|offsets| is_steady && offsets.high_watermark == end);
            self.see_transactions((id, leader), &logs[&leader], last, clock);
        }
    }

    /// Whether a clean election may have lost records too.
    pub(super) fn may_have_lost_anywhere(&self) -> bool {
        self.results.events.truth().noted().any(|(_, event)| event == RunEvent::PossibleLoss(None))
    }

    /// `last` are the leader's offsets, if they were polled after its last append.
    fn see_transactions(
        &mut self,
        (id, leader): (TopicIdPartition, NodeId),
        log: &[Batch],
        last: Option<Sample>,
        clock: Time,
    ) {
        let blank = self.invariants();
        let transactions = &mut self.clients.transactions;
        // A leader cannot fence a producer that has expired.
        let expired = clock.as_millis() - self.producer_expiration.as_millis() as i64;
        let remembers = log.iter().all(|batch| batch.header.max_timestamp > expired);
        let batches = log.iter().filter(|batch| batch.header.attributes.is_transactional());
        for obs in batches.filter_map(|batch| transactional(id, batch)).filter(|_| remembers) {
            self.results.note(&TRANSACTIONS, transactions.observe(self.now, leader, &obs, &self.names, blank.truth()));
        }
        if let Some(Sample { high_watermark, stable: Some(stable), .. }) = last.filter(|_| transactions.knows(id)) {
            let wrong = transactions.judge_stable((self.now, leader), id, 0..high_watermark, stable, blank.truth());
            self.results.note(&STABLE, wrong.map_or(Ok(()), |violation| Err(Box::new(violation))));
        }
    }

    /// Checks the clients' reports, after the logs of all partitions.
    pub fn compare_client_reports(&mut self) {
        let blank = self.invariants();
        let ClientReports { polled, changed_reads, of_transactions, mut transactions, commits, .. } =
            std::mem::take(&mut self.clients);
        [READS, COMMITTED_READS, FETCHED, OUTCOMES].iter().for_each(|input| self.results.count(input, 0));
        self.results.count(&READS, polled);
        for (case, violation) in changed_reads {
            if !self.results.events.truth().excuses_during(violation.property, case, violation.at..=violation.at) {
                self.results.report_unexcused(violation);
            }
        }
        let has_offsets = commits.iter().any(|(_, obs)| matches!(obs, Obs::TransactionalOffset { .. }));
        for (node, obs) in commits {
            // Markers of different partitions have no order, so their epochs may seem to go back.
            _ = transactions.observe(self.now, node, &obs, &self.names, blank.truth());
        }
        // That excuse needs the coordinator's own reports to tell which transactions it covers.
        let is_named = self.plan.expect.excuses.iter().flatten().any(|one| *one == Excuse::LateRequest);
        if is_named && of_transactions.iter().any(|(.., one)| matches!(one, ClientObs::TransactionEnded { .. })) {
            self.results.notes.push(NO_LATE_REQUESTS.to_owned());
        }
        for (at, node, client) in of_transactions {
            let input = match client {
                ClientObs::Polled { partition, .. } if transactions.knows(partition) => Some(COMMITTED_READS),
                ClientObs::TransactionEnded { .. } => Some(OUTCOMES),
                ClientObs::OffsetFetched { .. } if has_offsets => Some(FETCHED),
                _ => None,
            };
            let verdict = transactions.observe(at, node, &Obs::Client(client), &self.names, blank.truth());
            if let Some(input) = input {
                self.results.note(&input, verdict);
            }
        }
    }
}
