//! Observations in words.

use tribunal_common::{ClientObs, Obs, OutboxObs, SchemaObs, TopicIdPartition, TransactionOutcome, TransactionState};
use tribunal_model::Names;
use tribunal_protocol::{ErrorCode, Str};
use tribunal_reports::causal::ChainStep;
use tribunal_reports::words::count;

/// An observation in words.
#[derive(Default)]
pub struct Description {
    /// The partition that it is about.
    pub partition: Option<TopicIdPartition>,
    /// The leader epoch that it names.
    pub epoch: Option<i32>,
    /// The offset that it names.
    pub offset: Option<i64>,
    /// The predicate that follows the node's name in a sentence.
    pub text: String,
}

/// What a node does in an observation, in words, with the partition, epoch and offset that it names. `None` for an observation that
/// is no step of a story, such as a send or a poll, which the history has.
pub fn told(obs: &Obs, names: &Names) -> Option<Description> {
    let of = |partition: TopicIdPartition, epoch: Option<i32>, offset: Option<i64>, text: String| {
        Some(Description { partition: Some(partition), epoch, offset, text })
    };
    let plain = |text: String| Some(Description { text, ..Description::default() });
    let broker = |id: i32| names.of_broker(id);
    match *obs {
        Obs::LogOpened { log, start, kept } => {
            of(log, None, Some(kept), format!("opens its log from {start}, known to {kept}"))
        }
        Obs::Appended { log, batch, .. } => of(
            log,
            Some(batch.epoch),
            Some(batch.last + 1),
            format!("appends {} of epoch {}", offsets(batch.base, batch.last), batch.epoch),
        ),
        Obs::Truncated { log, end } => of(log, None, Some(end), format!("truncates its log to offset {end}")),
        Obs::LogStart { log, start, .. } => {
            of(log, None, Some(start), format!("moves its log start offset to {start}"))
        }
        Obs::RecordsDeleted { partition, before, .. } => {
            of(partition, None, Some(before), format!("deletes the records before {before}, as an admin asked"))
        }
        Obs::DeletionAcknowledged { partition, epoch, start } => {
            of(partition, Some(epoch), Some(start), format!("acknowledges that the records before {start} are deleted"))
        }
        Obs::FolderSetAside { ref folder, .. } => plain(format!("sets {folder} aside")),
        Obs::RecordsLost { log, from, ref why, .. } => of(
            log,
            None,
            Some(from),
            // Its count is too low: a broker knows only of the records below its last checkpoint, and of those that it finds damaged.
            format!("finds that it has lost the records from offset {from} on ({why})"),
        ),
        Obs::LogDeleted { log } => of(log, None, None, "deletes its log".into()),
        Obs::BatchCleaned { .. } => None,
        Obs::LogCleaned { log, from, to } => of(log, None, None, format!("compacts offsets {from} to {}", to - 1)),
        Obs::RecoveredFromPoint { log, offset } => of(log, None, None, format!("recovers its log from {offset} on")),
        Obs::SegmentRolled { log } => of(log, None, None, "rolls a segment".into()),
        Obs::CoordinatorLoaded { partition, epoch, groups, .. } => of(
            partition,
            Some(epoch),
            None,
            format!("becomes the coordinator of {} in epoch {epoch}", count(groups.into(), "group")),
        ),
        Obs::CoordinatorUnloaded { partition, epoch } => {
            of(partition, Some(epoch), None, format!("stops being the coordinator in epoch {epoch}"))
        }
        Obs::GenerationStarted { ref group, generation, ref members, .. } => plain(format!(
            "begins generation {generation} of group {group} with {}",
            count(members.len() as u64, "member")
        )),
        Obs::OffsetCommitted { ref group, ref topic, partition, offset, generation, .. } => plain(format!(
            "commits offset {offset} of {topic}/{partition} for group {group} in generation {generation}"
        )),
        Obs::TransactionalOffset { ref group, ref topic, partition, offset, producer_id } => plain(format!(
            "commits offset {offset} of {topic}/{partition} for group {group} in the transaction of producer id {producer_id}"
        )),
        Obs::GroupExpired { ref group } => plain(format!("removes the empty group {group}")),
        Obs::OffsetsExpired { ref group, ref topic, members } => plain(format!(
            "lets the offsets of {topic} expire for group {group}, which has {}",
            count(members.into(), "member")
        )),
        Obs::RebalanceStarted { ref group, generation } => {
            plain(format!("ends generation {generation} of group {group} and waits for its members"))
        }
        Obs::RecordsUnread { log, from, ref why } => {
            of(log, None, Some(from), format!("cannot load all records from offset {from} on ({why})"))
        }
        Obs::StartRefused { ref why } => plain(format!("does not start ({why})")),
        Obs::LogDirOffline { ref why } => plain(format!("takes its log directory offline ({why})")),
        Obs::LeaderStarted { partition, epoch, end } => {
            of(partition, Some(epoch), Some(end), format!("becomes leader with log end offset {end}"))
        }
        Obs::FollowerStarted { partition, epoch, leader } => {
            of(partition, Some(epoch), None, format!("follows {} in epoch {epoch}", broker(leader)))
        }
        Obs::HighWatermark { partition, value, leader: true } => {
            of(partition, None, Some(value), format!("{} {value}", ChainStep::RAISES_HIGH_WATERMARK))
        }
        Obs::HighWatermark { partition, value, .. } => {
            of(partition, None, Some(value), format!("has high watermark {value}"))
        }
        Obs::FollowerTruncated { partition, end } => {
            of(partition, None, Some(end), format!("truncates its log to offset {end} to agree with its leader"))
        }
        Obs::IsrProposed { partition, size, shrink } => {
            let what = if shrink { "shrink" } else { "grow" };
            of(partition, None, None, format!("asks for the ISR to {what} to {}", count(size.into(), "replica")))
        }
        Obs::DuplicateBatch { partition, base } => {
            of(partition, None, None, format!("is sent the batch at offset {base} again, and answers with that offset"))
        }
        Obs::NotEnoughReplicas { partition } => {
            of(partition, None, None, "refuses a write with NOT_ENOUGH_REPLICAS".into())
        }
        Obs::PartitionCommitted { ref state, .. } => of(
            state.partition,
            Some(state.leader_epoch),
            None,
            format!("learns of leader {} and ISR {}", broker(state.leader), names.of_brokers(&state.isr)),
        ),
        Obs::Reassigned { partition, step, .. } => {
            of(partition, None, None, format!("learns of a reassignment {}", format!("{step:?}").to_lowercase()))
        }
        Obs::TopicRemoved { .. } => plain("learns that a topic is gone".into()),
        Obs::BrokerRegistered { broker: id, .. } => plain(format!("learns that {} is registered", broker(id))),
        Obs::BrokerFenced { broker: id, .. } => plain(format!("learns that {} is fenced", broker(id))),
        Obs::BrokerUnfenced { broker: id, .. } => plain(format!("learns that {} is unfenced", broker(id))),
        Obs::BrokerUnregistered { broker: id, .. } => plain(format!("learns that {} is unregistered", broker(id))),
        Obs::ControlledShutdown { broker: id, .. } => plain(format!("learns that {} shuts down", broker(id))),
        Obs::ControllerActive { epoch } => Some(Description {
            epoch: Some(epoch),
            text: format!("becomes the active controller in epoch {epoch}"),
            ..Description::default()
        }),
        Obs::QuorumRoleChanged { role, epoch, .. } => {
            let text = format!("is {} of the quorum in epoch {epoch}", format!("{role:?}").to_lowercase());
            Some(Description { partition: Some(tribunal_common::METADATA_LOG), epoch: Some(epoch), offset: None, text })
        }
        Obs::VoteGranted { epoch, candidate, pre_vote } => {
            let what = if pre_vote { "would vote" } else { "votes" };
            let text = format!("{what} for {} in epoch {epoch}", broker(candidate));
            Some(Description { partition: Some(tribunal_common::METADATA_LOG), epoch: Some(epoch), offset: None, text })
        }
        Obs::QuorumHighWatermark { value } => {
            of(tribunal_common::METADATA_LOG, None, Some(value), format!("has metadata high watermark {value}"))
        }
        Obs::SnapshotTaken { end, epoch, .. } => {
            of(tribunal_common::METADATA_LOG, Some(epoch), Some(end), format!("has a snapshot to {end}"))
        }
        Obs::SnapshotInstalled { end, epoch, .. } => of(
            tribunal_common::METADATA_LOG,
            Some(epoch),
            Some(end),
            format!("loads a metadata snapshot that ends at offset {end}"),
        ),
        Obs::TransactionMoved { ref id, producer, state, .. } => {
            let (producer_id, epoch) = producer;
            let what = match state {
                TransactionState::Initialized => format!("gives {id} the producer epoch {epoch}"),
                TransactionState::Open => format!("has a transaction of {id} open"),
                TransactionState::Committing => format!("decides to commit the transaction of {id}"),
                TransactionState::Aborting => format!("decides to abort the transaction of {id}"),
                TransactionState::Complete => format!("has written every marker of the transaction of {id}"),
            };
            plain(format!("{what} (producer id {producer_id})"))
        }
        Obs::TransactionWritten { partition, producer: (producer_id, epoch), offsets: (first, last), leader_epoch } => {
            let text = format!(
                "writes {} in the transaction of producer id {producer_id}, epoch {epoch}",
                offsets(first, last)
            );
            of(partition, Some(leader_epoch), Some(first), text)
        }
        Obs::TransactionMarked { partition, producer, committed, offset, leader_epoch, coordinator_epoch } => {
            let ends = if committed { "commits" } else { "aborts" };
            let marker = format!("a marker at {offset}, of coordinator epoch {coordinator_epoch}");
            let text = format!("{ends} the transaction of producer id {} by {marker}", producer.0);
            of(partition, Some(leader_epoch), Some(offset), text)
        }
        Obs::Client(ref client) => client_told(client),
    }
}

fn offsets(first: i64, last: i64) -> String {
    if first == last { format!("offset {first}") } else { format!("offsets {first} to {last}") }
}

/// What a client does in an observation, in words. `None` for one that is no step of a story, such as a send or a poll.
fn client_told(client: &ClientObs) -> Option<Description> {
    let of = |partition: TopicIdPartition, offset: Option<i64>, text: String| {
        Some(Description { partition: Some(partition), epoch: None, offset, text })
    };
    match *client {
        ClientObs::Send { .. } | ClientObs::Polled { .. } | ClientObs::Processed { .. } | ClientObs::Opened(_) => None,
        ClientObs::Headers { .. } => None,
        ClientObs::Outbox(ref outbox) => {
            Some(Description { text: outbox_told(outbox)?.to_owned(), ..Description::default() })
        }
        ClientObs::CommitAbandoned { ref topic, partition, offset, .. } => {
            let text = format!("gets no answer to its commit of offset {offset} of {topic}/{partition}");
            Some(Description { text, ..Description::default() })
        }
        ClientObs::AttemptFailed { partition, offset, .. } => {
            of(partition, Some(offset), format!("fails at offset {offset}"))
        }
        ClientObs::GivenUp { partition, offset, .. } => {
            of(partition, Some(offset), format!("gives up offset {offset}"))
        }
        ClientObs::PartitionsAssigned { .. }
        | ClientObs::PartitionsRevoked { .. }
        | ClientObs::PartitionsLost { .. } => Some(Description { text: member_told(client), ..Description::default() }),
        ClientObs::OffsetCommitted { offset, .. } | ClientObs::OffsetFetched { offset, .. } => {
            Some(Description { offset: Some(offset), text: member_told(client), ..Description::default() })
        }
        ClientObs::Acknowledged { partition, offset, .. } => {
            of(partition, Some(offset), format!("has offset {offset} acknowledged"))
        }
        ClientObs::Failed { id, error, .. } => {
            let text = format!("gives up on record {id}: {}", tribunal_model::libraries::error_name(error));
            Some(Description { text, ..Description::default() })
        }
        ClientObs::Retried { partition, error } => {
            of(partition, None, format!("sends again after {}", ErrorCode::from_code(error).name()))
        }
        ClientObs::TransactionBegun { number } => {
            Some(Description { text: format!("begins transaction {number}"), ..Description::default() })
        }
        ClientObs::TransactionEnded { number, outcome } => {
            let ends = match outcome {
                TransactionOutcome::Committed => "committed",
                TransactionOutcome::Aborted => "aborted",
            };
            Some(Description {
                text: format!("is told that its transaction {number} is {ends}"),
                ..Description::default()
            })
        }
        ClientObs::Schema(ref schema) => Some(Description { text: schema_told(schema), ..Description::default() }),
        ClientObs::Assigned { partition, offset } => of(partition, Some(offset), format!("reads from {offset}")),
        ClientObs::Reset { partition, offset, .. } => {
            of(partition, Some(offset), format!("resets its position to offset {offset}"))
        }
    }
}

/// The sentence for a step of an application with an outbox. None for what it finds at the end.
fn outbox_told(outbox: &OutboxObs) -> Option<&'static str> {
    match outbox {
        OutboxObs::Opened => Some("opens its database"),
        OutboxObs::Accepted { .. } => Some("accepts a message"),
        OutboxObs::Reported(_) => Some("reports a message that has failed"),
        OutboxObs::Drained => Some("has nothing more to send"),
        OutboxObs::Booked(_) | OutboxObs::Left { .. } => None,
    }
}

/// The sentence for an answer of a schema registry.
fn schema_told(schema: &SchemaObs) -> String {
    match schema {
        SchemaObs::Registered { subject, version, id, .. } => {
            format!("has a schema registered as version {version} of {subject}, id {id}")
        }
        SchemaObs::Latest { subject, version, id, .. } => {
            format!("is told that {subject} is at version {version}, id {id}")
        }
        SchemaObs::Read { id, schema: Some(_) } => format!("reads the schema of id {id}"),
        SchemaObs::Read { id, schema: None } => format!("is told that there is no id {id}"),
        SchemaObs::PassedOn => "has the leader's answer to a change".to_owned(),
        SchemaObs::Deleted { subject } => format!("has versions of {subject} deleted"),
    }
}

/// The sentence for a member's observation of its assignment or its offsets. Empty for any other observation.
fn member_told(client: &ClientObs) -> String {
    let list = |partitions: &[(Str, i32)]| {
        let list: Vec<String> = partitions.iter().map(|(topic, partition)| format!("{topic}/{partition}")).collect();
        if list.is_empty() { "nothing".to_owned() } else { list.join(", ") }
    };
    match client {
        ClientObs::PartitionsAssigned { group, generation, partitions, .. } => {
            format!("takes {} in generation {generation} of {group}", list(partitions))
        }
        ClientObs::PartitionsRevoked { group, generation, partitions, .. } => {
            format!("gives up {} of generation {generation} of {group}", list(partitions))
        }
        ClientObs::PartitionsLost { group, generation, partitions, .. } => {
            format!("has lost {} of generation {generation} of {group}", list(partitions))
        }
        ClientObs::OffsetCommitted { group, generation, topic, partition, offset } => {
            format!("has offset {offset} of {topic}/{partition} committed in generation {generation} of {group}")
        }
        ClientObs::OffsetFetched { group, generation, topic, partition, offset } => {
            format!("is told offset {offset} of {topic}/{partition} in generation {generation} of {group}")
        }
        _ => String::new(),
    }
}
