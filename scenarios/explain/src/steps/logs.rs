//! What happened to single records in the replicas' logs. These steps need a recorded run.

use tribunal_common::{BatchMark, ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::Property;
use tribunal_reports::words::duration;

use super::candidate::Candidate;
use crate::finished_run::FinishedRun;
use crate::scope::Scope;

/// A replica, as its observations give it.
#[derive(Default)]
struct Replica {
    /// The batches in its log.
    batches: Vec<Append>,
    /// The newest leader epoch that it knows.
    epoch: i32,
    /// Whether it is the leader in that epoch.
    leads: bool,
    /// When it last truncated its log and to which offset, unless it has opened the log again since.
    truncated: Option<(Time, i64)>,
    /// The last time at which it opened a log that had had records.
    reopened: Option<Reopening>,
    /// The leader that it follows, and since when.
    leader: Option<(NodeId, Time)>,
    /// The highest one that it has had as leader.
    high_watermark: i64,
}

#[derive(Clone, Copy)]
struct Append {
    batch: BatchMark,
    at: Time,
}

#[derive(Clone, Copy)]
struct Reopening {
    at: Time,
    /// The log end offset before the stop.
    end_before: i64,
    /// The time of the last append before the stop.
    last_append: Time,
}

/// An acknowledged record.
struct Written<'r, Key> {
    at: Time,
    offset: i64,
    key: &'r Key,
    is_tombstone: bool,
}

impl Replica {
    /// Applies one of the replica's own observations of its partition.
    fn observe(&mut self, at: Time, obs: &Obs) {
        match *obs {
            Obs::Appended { batch, .. } => self.batches.push(Append { batch, at }),
            Obs::Truncated { end, .. } => {
                self.batches.retain(|append| append.batch.last < end);
                self.truncated = Some((at, end));
            }
            Obs::LogOpened { kept, .. } => {
                if let Some(last) = self.batches.last() {
                    self.reopened = Some(Reopening { at, end_before: self.end(), last_append: last.at });
                }
                self.batches.retain(|append| append.batch.last < kept);
                self.truncated = None;
            }
            Obs::LeaderStarted { epoch, .. } => {
                self.epoch = epoch;
                self.leads = true;
            }
            Obs::FollowerStarted { epoch, leader, .. } => {
                self.epoch = epoch;
                self.leads = false;
                self.leader = u32::try_from(leader).ok().map(|id| (NodeId(id), at));
            }
            Obs::HighWatermark { value, .. } => self.high_watermark = self.high_watermark.max(value),
            _ => {}
        }
    }

    /// Its log end offset.
    fn end(&self) -> i64 {
        self.batches.last().map_or(0, |append| append.batch.last + 1)
    }

    fn batch_at(&self, offset: i64) -> Option<&Append> {
        let index = self.batches.partition_point(|append| append.batch.last < offset);
        self.batches.get(index).filter(|append| append.batch.base <= offset)
    }

    /// Its first batch at whose offset the leader has a batch of another epoch, with that batch.
    fn first_difference<'a>(&'a self, leader: &'a Replica) -> Option<(&'a Append, &'a Append)> {
        // A batch without a checksum was inferred from the offsets of a real broker, and its epoch is only a guess.
        let mut certain = self.batches.iter().filter(|own| own.batch.crc != 0);
        certain.find_map(|own| {
            let other = leader.batch_at(own.batch.base)?;
            (other.batch.epoch != own.batch.epoch).then_some((own, other))
        })
    }
}

/// The partition whose replica an observation changes, if [`Replica::observe`] needs it.
fn changed_partition(obs: &Obs) -> Option<TopicIdPartition> {
    match *obs {
        Obs::Appended { log, .. } | Obs::Truncated { log, .. } | Obs::LogOpened { log, .. } => Some(log),
        Obs::LeaderStarted { partition, .. }
        | Obs::FollowerStarted { partition, .. }
        | Obs::HighWatermark { partition, leader: true, .. } => Some(partition),
        _ => None,
    }
}

/// What the steps about a log tell.
enum LogStory {
    /// How replicas came to differ.
    Replicas,
    /// The last compaction.
    LastCleaning,
    /// How compaction removed a record.
    CompactedRecord,
}

/// The story that explains a violation of this property. `None` if the property is not about the contents of a log.
fn log_story(property: Property) -> Option<LogStory> {
    use Property as P;
    match property {
        P::ElrHoldsHighWatermark | P::LeaderCompleteness | P::LogContiguous | P::LogMatching | P::StrongIsr => {
            Some(LogStory::Replicas)
        }
        P::CoordinatorReloads => Some(LogStory::LastCleaning),
        P::IntPollSkip | P::PollSkip => Some(LogStory::CompactedRecord),
        _ => None,
    }
}

/// Whether a finding about this property has steps that come from [`FinishedRun::record`].
pub fn is_told_from_record(property: Property) -> bool {
    log_story(property).is_some() || property == Property::AtMost
}

impl FinishedRun<'_> {
    /// The story of the record that a violation is about. Empty for a violation that is not about the contents of a log.
    pub(crate) fn log_steps(&self, scope: &Scope<'_>) -> Vec<Candidate> {
        let Some(id) = scope.partition else { return Vec::new() };
        let at = scope.violation.at;
        let steps = match log_story(scope.property()) {
            Some(LogStory::Replicas) => self.divergence_steps(id, at).or_else(|| self.shortened_log_steps(id, at)),
            Some(LogStory::LastCleaning) => self.last_cleaning_step(id, scope).map(|step| vec![step]),
            Some(LogStory::CompactedRecord) => self.compacted_record_steps(id, scope),
            None => None,
        };
        steps.unwrap_or_default()
    }

    /// The recorded observations until a time, which is included.
    fn record_until(&self, until: Time) -> impl Iterator<Item = &(Time, NodeId, Obs)> {
        self.record.iter().take_while(move |(at, ..)| *at <= until)
    }

    /// The replicas of a partition as they are at a time.
    fn replicas(&self, id: TopicIdPartition, until: Time) -> SortedMap<NodeId, Replica> {
        let mut replicas: SortedMap<NodeId, Replica> = SortedMap::new();
        for (at, node, obs) in self.record_until(until).filter(|(.., obs)| changed_partition(obs) == Some(id)) {
            replicas.entry(*node).or_default().observe(*at, obs);
        }
        replicas
    }

    /// The steps by which a follower came to hold another record than its leader, and why it still has that record at `at`.
    /// `None` if no follower differs from the leader.
    fn divergence_steps(&self, id: TopicIdPartition, at: Time) -> Option<Vec<Candidate>> {
        let replicas = self.replicas(id, at);
        let state = self.state(id, Time(at.0 + 1))?;
        let (leader_node, leader) = replicas.iter().filter(|(_, one)| one.leads).max_by_key(|(_, one)| one.epoch)?;
        // A replica outside the ISR may differ until it appends to its log again.
        let mut should_match = replicas.iter().filter(|(node, replica)| {
            state.isr.contains(&(node.0 as i32)) || replica.batches.last().is_some_and(|last| last.at == at)
        });
        let (follower_node, follower, (own, leaders)) =
            should_match.find_map(|(node, replica)| Some((node, replica, replica.first_difference(leader)?)))?;

        let names = [follower_node, leader_node].map(|node| self.names.of_node(*node));
        let holds = |who: &str, append: &Append| {
            let text = format!("{who} has a record of epoch {} at offset {}", append.batch.epoch, own.batch.base);
            Candidate::essential(append.at, text)
        };
        let why = why_still_diverged(&names, follower, own, leader.epoch);
        Some(vec![holds(&names[0], own), holds(&names[1], leaders), Candidate::essential(at, why)])
    }

    /// The steps by which a replica that can be elected came to lack committed records that it once had: by a truncation at `at`,
    /// or by an unclean stop. `None` if no such replica exists.
    fn shortened_log_steps(&self, id: TopicIdPartition, at: Time) -> Option<Vec<Candidate>> {
        let replicas = self.replicas(id, at);
        let state = self.state(id, Time(at.0 + 1))?;
        let committed = replicas.values().map(|replica| replica.high_watermark).max()?;
        let electable_ids = state.isr.iter().chain(&state.elr);
        let mut electable = electable_ids.filter_map(|id| replicas.get_key_value(&NodeId(*id as u32)));
        let (node, replica) = electable.find(|(_, replica)| replica.end() < committed)?;
        let who = self.names.of_node(*node);

        if replica.truncated.is_some_and(|(truncated, _)| truncated == at) {
            let why = self.why_truncated(replica, &replicas, committed, at)?;
            return Some(vec![Candidate::essential(at, format!("that removes committed records from {who}{why}"))]);
        }
        let role = if state.isr.contains(&(node.0 as i32)) { "in the ISR" } else { "an eligible leader" };
        unclean_stop_steps(&who, role, replica, at)
    }

    /// The end of a sentence that says why a follower has truncated committed records at `at`. It is empty if nothing is known.
    fn why_truncated(
        &self,
        follower: &Replica,
        replicas: &SortedMap<NodeId, Replica>,
        committed: i64,
        at: Time,
    ) -> Option<String> {
        let (leader_node, following_since) = follower.leader?;
        let leader = replicas.get(&leader_node)?;
        let name = self.names.of_node(leader_node);
        Some(if following_since == at {
            format!(
                ": it truncates as soon as it learns of its leader, {name}, without asking where their logs diverge"
            )
        } else if leader.epoch < follower.epoch {
            format!(
                ": it asked {name} in epoch {}, which responded although it has only learned of epoch {}",
                follower.epoch, leader.epoch
            )
        } else if leader.end() >= committed {
            format!(", although its leader, {name}, has them")
        } else {
            String::new()
        })
    }

    /// The last compaction of a partition on the node of a violation, before that violation.
    fn last_cleaning_step(&self, id: TopicIdPartition, scope: &Scope<'_>) -> Option<Candidate> {
        let node = scope.violation.node?;
        let mut latest_first = self.record.iter().rev().filter(|(at, by, _)| *at <= scope.violation.at && *by == node);
        let (at, to) = latest_first.find_map(|(at, _, obs)| match *obs {
            Obs::LogCleaned { log, to, .. } if log == id => Some((*at, to)),
            _ => None,
        })?;
        let text = format!("{} compacts {} up to offset {to}", self.names.of_node(node), self.place(id));
        Some(Candidate::essential(at, text))
    }

    /// The steps by which compaction has removed a record that a consumer then skipped, although it was the newest of its key.
    fn compacted_record_steps(&self, id: TopicIdPartition, scope: &Scope<'_>) -> Option<Vec<Candidate>> {
        let polled_at = scope.violation.at;
        // The consumer got these two offsets, and none between them.
        let (_, before_gap, after_gap) = scope.violation.subjects.first()?.records?;
        let mut written = self.acknowledged_records(id, polled_at);
        written.retain(|record| record.offset > before_gap);
        let skipped = written.iter().rfind(|record| {
            let is_replaced = written.iter().any(|later| later.offset > record.offset && later.key == record.key);
            record.offset < after_gap && !is_replaced
        })?;
        let offset = skipped.offset;
        let (cleaned_at, cleaner) = self.last_cleaning_over(id, offset, polled_at)?;

        let what = if skipped.is_tombstone { "a tombstone" } else { "the newest value of its key" };
        let age = duration(cleaned_at.since(skipped.at.min(cleaned_at)).as_secs_f64());
        let retention = match self.topic(id)?.tombstones_live() {
            Some(span) if skipped.is_tombstone => format!(", with delete.retention.ms={}", span.as_millis()),
            _ => String::new(),
        };
        let cleaner = self.names.of_node(cleaner);
        Some(vec![
            Candidate::essential(skipped.at, format!("offset {offset} of {}, {what}, is acknowledged", self.place(id))),
            Candidate::essential(cleaned_at, format!("{cleaner} compacts that part of its log {age} later{retention}")),
            Candidate::essential(polled_at, format!("a consumer reads past offset {offset}, and does not get it")),
        ])
    }

    /// The records of a partition that were acknowledged until a time, each with the key from its send.
    fn acknowledged_records(&self, id: TopicIdPartition, until: Time) -> Vec<Written<'_, impl PartialEq>> {
        let mut sent = SortedMap::new();
        let mut written = Vec::new();
        for (at, producer, obs) in self.record_until(until) {
            match obs {
                Obs::Client(ClientObs::Send { id: record, partition, key, value }) if *partition == id => {
                    sent.insert((producer, record), (key, value.is_none()));
                }
                Obs::Client(ClientObs::Acknowledged { id: record, partition, offset }) if *partition == id => {
                    if let Some(&(key, is_tombstone)) = sent.get(&(producer, record)) {
                        written.push(Written { at: *at, offset: *offset, key, is_tombstone });
                    }
                }
                _ => {}
            }
        }
        written
    }

    /// The time and the broker of the last compaction until `until` that has covered an offset.
    fn last_cleaning_over(&self, id: TopicIdPartition, offset: i64, until: Time) -> Option<(Time, NodeId)> {
        let covers =
            |obs: &Obs| matches!(*obs, Obs::LogCleaned { log, from, to } if log == id && (from..to).contains(&offset));
        self.record.iter().rfind(|(at, _, obs)| *at <= until && covers(obs)).map(|(at, node, _)| (*at, *node))
    }
}

/// The sentence that says why a follower still has a batch that its leader lacks. The names are those of these two.
fn why_still_diverged([who, leader]: &[String; 2], follower: &Replica, diverged: &Append, epoch: i32) -> String {
    let offset = diverged.batch.base;
    if follower.epoch < epoch {
        return format!(
            "{who} is still in leader epoch {} and has not truncated for epoch {epoch}, yet {leader} counts it as in sync",
            follower.epoch
        );
    }
    let follows = format!("{who} follows {leader} in epoch {epoch}");
    match follower.truncated {
        Some((at, end)) if at > diverged.at => {
            format!("{follows}, but has truncated only to offset {end} instead of {offset}")
        }
        _ => format!("{follows}, but has not truncated its log to offset {offset}, where they diverge"),
    }
}

/// The steps by which a replica has lost the end of its log in a stop, and still has its `role` at `at`. `None` if it lost nothing.
fn unclean_stop_steps(who: &str, role: &str, replica: &Replica, at: Time) -> Option<Vec<Candidate>> {
    let reopened = replica.reopened.filter(|reopened| reopened.end_before > replica.end())?;
    let last_recovered = replica.batches.iter().rfind(|append| append.at <= reopened.at);
    let recovered_end = last_recovered.map_or(0, |append| append.batch.last + 1);
    Some(vec![
        Candidate::essential(reopened.last_append, format!("{who} has log end offset {}", reopened.end_before)),
        Candidate::essential(reopened.at, format!("{who} opens its log, which now ends at offset {recovered_end}")),
        Candidate::essential(
            at,
            format!("{who} is {role}, although it has lost committed records in its unclean stop"),
        ),
    ])
}
