//! What happened to single records in the replicas' logs. These steps need a recorded run.

use tribunal_common::{BatchMark, ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::Property;
use tribunal_reports::words::duration;

use super::steps::{Candidate, Weight};
use super::{Facts, Scoped};

type Steps = Vec<(Time, String)>;

/// A replica, as its observations give it.
#[derive(Default)]
struct Replica {
    batches: Vec<(BatchMark, Time)>,
    /// The newest leader epoch that it knows, and whether it leads in it.
    role: (i32, bool),
    truncated: Option<(Time, i64)>,
    /// When it last opened its log, with the end and the time of the last append before.
    reopened: Option<(Time, i64, Time)>,
    /// The leader that it follows, and since when.
    leader: Option<(NodeId, Time)>,
    /// The highest one that it has had as leader.
    high_watermark: i64,
}

impl Replica {
    fn end(&self) -> i64 {
        self.batches.last().map_or(0, |(batch, _)| batch.last + 1)
    }

    fn batch_at(&self, offset: i64) -> Option<&(BatchMark, Time)> {
        self.batches
            .get(self.batches.partition_point(|(batch, _)| batch.last < offset))
            .filter(|(batch, _)| batch.base <= offset)
    }
}

impl Facts<'_> {
    /// Empty for a violation that is not about the contents of a log.
    pub(super) fn log_steps(&self, one: &Scoped<'_>) -> Vec<Candidate> {
        use Property as P;
        let steps = one.partition.and_then(|id| match one.told.property {
            P::ElrHoldsHighWatermark | P::LeaderCompleteness | P::LogContiguous | P::LogMatching | P::StrongIsr => {
                self.divergence(id, one.found.at).or_else(|| self.shortened(id, one.found.at))
            }
            P::CoordinatorReloads => self.last_cleaning(id, one),
            P::IntPollSkip | P::PollSkip => self.compacted(id, one),
            _ => None,
        });
        steps.into_iter().flatten().map(|(at, text)| Candidate::new(at, Weight::Essential, text)).collect()
    }

    fn replicas(&self, id: TopicIdPartition, until: Time) -> SortedMap<NodeId, Replica> {
        let mut all: SortedMap<NodeId, Replica> = SortedMap::new();
        for (at, node, obs) in self.record.iter().take_while(|(at, ..)| *at <= until) {
            match *obs {
                Obs::Appended { log, batch, .. } if log == id => {
                    all.entry(*node).or_default().batches.push((batch, *at))
                }
                Obs::Truncated { log, end } | Obs::LogOpened { log, kept: end, .. } if log == id => {
                    let replica = all.entry(*node).or_default();
                    if let (Obs::LogOpened { .. }, Some((_, appended))) = (obs, replica.batches.last()) {
                        replica.reopened = Some((*at, replica.end(), *appended));
                    }
                    replica.batches.retain(|(batch, _)| batch.last < end);
                    replica.truncated = matches!(obs, Obs::Truncated { .. }).then_some((*at, end));
                }
                Obs::LeaderStarted { partition, epoch, .. } if partition == id => {
                    all.entry(*node).or_default().role = (epoch, true)
                }
                Obs::FollowerStarted { partition, epoch, leader } if partition == id => {
                    let replica = all.entry(*node).or_default();
                    (replica.role, replica.leader) =
                        ((epoch, false), u32::try_from(leader).ok().map(|id| (NodeId(id), *at)));
                }
                Obs::HighWatermark { partition, value, leader: true } if partition == id => {
                    let replica = all.entry(*node).or_default();
                    replica.high_watermark = replica.high_watermark.max(value);
                }
                _ => {}
            }
        }
        all
    }

    /// How a follower came to hold another record than its leader, and why it still has it.
    fn divergence(&self, id: TopicIdPartition, at: Time) -> Option<Steps> {
        let (all, state) = (self.replicas(id, at), self.state(id, Time(at.0 + 1))?);
        let (leader, leading) =
            all.iter().filter(|(_, replica)| replica.role.1).max_by_key(|(_, replica)| replica.role)?;
        let mut differing = all.iter().filter_map(|(node, replica)| {
            // A batch without a checksum was inferred from the offsets of a real broker, and its epoch is only a guess.
            replica.batches.iter().filter(|own| own.0.crc != 0).find_map(|own| {
                Some((node, replica, own, leading.batch_at(own.0.base).filter(|other| other.0.epoch != own.0.epoch)?))
            })
        });
        // A replica outside the ISR may differ until it follows the leader.
        let counts = |node: &NodeId, replica: &Replica| {
            state.isr.contains(&(node.0 as i32)) || replica.batches.last().is_some_and(|last| last.1 == at)
        };
        let (node, replica, own, other) = differing.find(|(node, replica, ..)| counts(node, replica))?;
        let (who, leader, offset, epoch) =
            (self.names.of_node(*node), self.names.of_node(*leader), own.0.base, leading.role.0);
        let why = match replica.truncated.filter(|(truncated, _)| *truncated > own.1) {
            _ if replica.role.0 < epoch => {
                format!(
                    "{who} is still in leader epoch {} and has not truncated for epoch {epoch}, yet {leader} counts it as in sync",
                    replica.role.0
                )
            }
            Some((_, end)) => format!(
                "{who} follows {leader} in epoch {epoch}, but has truncated only to offset {end} instead of {offset}"
            ),
            None => format!(
                "{who} follows {leader} in epoch {epoch}, but has not truncated its log to offset {offset}, where they diverge"
            ),
        };
        let holds = |who: &str, (batch, at): &(BatchMark, Time)| {
            (*at, format!("{who} has a record of epoch {} at offset {offset}", batch.epoch))
        };
        Some(vec![holds(&who, own), holds(&leader, other), (at, why)])
    }

    /// How a replica that can be elected came to lack committed records that it once had.
    fn shortened(&self, id: TopicIdPartition, at: Time) -> Option<Steps> {
        let (all, state) = (self.replicas(id, at), self.state(id, Time(at.0 + 1))?);
        let committed = all.values().map(|replica| replica.high_watermark).max()?;
        let mut electable = state.isr.iter().chain(&state.elr).filter_map(|id| all.get_key_value(&NodeId(*id as u32)));
        let (node, replica) = electable.find(|(_, replica)| replica.end() < committed)?;
        let (who, end) = (self.names.of_node(*node), replica.end());
        if replica.truncated.is_some_and(|(truncated, _)| truncated == at) {
            let (leader, since) = replica.leader?;
            let (leading, leader) = (all.get(&leader)?, self.names.of_node(leader));
            let why = match leading.role {
                _ if since == at => format!(
                    ": it truncates as soon as it learns of its leader, {leader}, without asking where their logs diverge"
                ),
                (epoch, _) if epoch < replica.role.0 => format!(
                    ": it asked {leader} in epoch {}, which responded although it has only learned of epoch {epoch}",
                    replica.role.0
                ),
                _ if leading.end() >= committed => format!(", although its leader, {leader}, has them"),
                _ => String::new(),
            };
            return Some(vec![(at, format!("that removes committed records from {who}{why}"))]);
        }
        let (opened, before, appended) = replica.reopened.filter(|(_, before, _)| *before > end)?;
        let recovered = replica.batches.iter().rfind(|(_, at)| *at <= opened).map_or(0, |(batch, _)| batch.last + 1);
        let place = if state.isr.contains(&(node.0 as i32)) { "in the ISR" } else { "an eligible leader" };
        Some(vec![
            (appended, format!("{who} has log end offset {before}")),
            (opened, format!("{who} opens its log, which now ends at offset {recovered}")),
            (at, format!("{who} is {place}, although it has lost committed records in its unclean stop")),
        ])
    }

    /// The last compaction of a log whose contents are wrong.
    fn last_cleaning(&self, id: TopicIdPartition, one: &Scoped<'_>) -> Option<Steps> {
        let mut own =
            self.record.iter().rev().filter(|(at, node, _)| *at <= one.found.at && Some(*node) == one.found.node);
        own.find_map(|(at, node, obs)| match *obs {
            Obs::LogCleaned { log, to, .. } if log == id => Some(vec![(
                *at,
                format!("{} compacts {} up to offset {to}", self.names.of_node(*node), self.place(id)),
            )]),
            _ => None,
        })
    }

    /// The newest record that a consumer skipped, if compaction has removed it.
    fn compacted(&self, id: TopicIdPartition, one: &Scoped<'_>) -> Option<Steps> {
        let (_, first, last) = one.found.subjects.first()?.records?;
        let (mut sent, mut written) = (SortedMap::new(), Vec::new());
        for (at, node, obs) in self.record.iter().take_while(|(at, ..)| *at <= one.found.at) {
            match obs {
                Obs::Client(ClientObs::Send { id: record, partition, key, value }) if *partition == id => {
                    sent.insert((node, record), (key, value.is_none()));
                }
                Obs::Client(ClientObs::Acknowledged { id: record, partition, offset })
                    if *partition == id && *offset > first =>
                {
                    written.extend(
                        sent.get(&(node, record)).map(|(key, is_tombstone)| (*at, *offset, *key, *is_tombstone)),
                    );
                }
                _ => {}
            }
        }
        let cleaning = |offset: i64| {
            let covers = |obs: &Obs| matches!(*obs, Obs::LogCleaned { log, from, to } if log == id && (from..to).contains(&offset));
            self.record.iter().rfind(|(at, _, obs)| *at <= one.found.at && covers(obs))
        };
        let is_newest = |offset, key| !written.iter().any(|later| later.1 > offset && later.2 == key);
        let &(at, offset, _, is_tombstone) =
            written.iter().rfind(|record| record.1 < last && is_newest(record.1, record.2))?;
        let (cleaned, node, _) = cleaning(offset)?;
        let kept = self.topic(id)?.tombstones_live().filter(|_| is_tombstone);
        let kept = kept.map_or(String::new(), |span| format!(", with delete.retention.ms={}", span.as_millis()));
        let (what, age) = (
            if is_tombstone { "a tombstone" } else { "the newest value of its key" },
            duration(cleaned.since(at.min(*cleaned)).as_secs_f64()),
        );
        Some(vec![
            (at, format!("offset {offset} of {}, {what}, is acknowledged", self.place(id))),
            (*cleaned, format!("{} compacts that part of its log {age} later{kept}", self.names.of_node(*node))),
            (one.found.at, format!("a consumer reads past offset {offset}, and does not get it")),
        ])
    }
}
