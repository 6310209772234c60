//! What matters of a situation for its records: logs, roles and the producer's reports.
//!
//! The search visits each view once. A view has the order of leader epochs but not their numbers, or every election would
//! lead to states that were never seen before.

use tribunal_contract::StableSort;
use tribunal_records::Batches;

use super::Harm;
use super::situation::{LAST_RECORD, Partition, Scope, Situation, node};
use crate::cluster::Cluster;
use crate::parts::{Part, number_of};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct View {
    pub(super) brokers: Vec<Broker>,
    /// The leader, by the controller.
    pub(super) leader: Option<u8>,
    pub(super) isr: Vec<i32>,
    pub(super) elr: Vec<i32>,
    pub(super) last_known_leader: Vec<i32>,
    pub(super) unreachable_leader: Option<u8>,
    pub(super) read: Vec<(usize, u8)>,
    pub(super) sent: u8,
    pub(super) target: u8,
    pub(super) acknowledged: Vec<u8>,
    pub(super) undelivered: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Broker {
    pub(super) is_up: bool,
    pub(super) is_isolated: bool,
    pub(super) is_fenced: bool,
    /// Whether it believes that it leads.
    pub(super) leads: bool,
    /// The ISR that it believes in, if it leads.
    pub(super) isr: Vec<i32>,
    pub(super) high_watermark: usize,
    /// The number of each record, and the rank of its leader epoch.
    pub(super) log: Vec<(u8, i32)>,
    /// How many of them a power loss would leave.
    pub(super) synced: usize,
}

fn sorted(ids: &[i32]) -> Vec<i32> {
    let mut ids = ids.to_vec();
    ids.stable_sort();
    ids
}

impl Partition {
    pub(super) fn view(&self, now: &Situation) -> View {
        let cluster = self.world.cluster(&now.state);
        let mut brokers = Vec::from_iter((0..self.settings.replicas).map(|id| self.broker(now, id)));
        let mut epochs = Vec::from_iter(brokers.iter().flat_map(|broker| &broker.log).map(|(_, epoch)| *epoch));
        epochs.stable_sort();
        epochs.dedup();
        for (_, epoch) in brokers.iter_mut().flat_map(|broker| &mut broker.log) {
            *epoch = epochs.partition_point(|other| other < epoch) as i32;
        }
        let (_, partition) = cluster.active().and_then(|active| active.image().partitions().next()).expect("it exists");
        let (acknowledged, undelivered) =
            cluster.part(self.producer()).and_then(Part::as_client).expect("it never stops").reports();
        View {
            brokers,
            leader: u8::try_from(partition.leader).ok(),
            isr: sorted(&partition.isr),
            elr: sorted(&partition.elr),
            last_known_leader: sorted(&partition.last_known_elr),
            unreachable_leader: now.unreachable_leader,
            read: now.read.clone(),
            sent: now.sent,
            target: now.target,
            acknowledged,
            undelivered,
        }
    }

    fn broker(&self, now: &Situation, id: u8) -> Broker {
        let cluster = self.world.cluster(&now.state);
        let mut broker = Broker {
            is_up: now.state.is_up(node(id)),
            is_isolated: now.is_isolated(id),
            is_fenced: cluster.is_fenced(node(id)),
            ..Broker::default()
        };
        if let Some(own) =
            cluster.part(node(id)).and_then(Part::as_replica).and_then(|one| one.replicas().iter().next())
        {
            (broker.leads, broker.high_watermark) = (own.leading().is_some(), own.high_watermark.max(0) as usize);
            broker.isr = if broker.leads { sorted(&own.isr) } else { Vec::new() };
        }
        // The log is read from the disk, so that a broker that is down has one too.
        for (segment, synced) in now.state.nodes[usize::from(id)].disk.segments() {
            let mut end = 0;
            for batch in Batches::new(segment.clone()).flatten() {
                let numbers = batch.records().into_iter().flatten().flatten().filter_map(|one| number_of(&one.value?));
                broker.log.extend(numbers.map(|number| (number, batch.header.partition_leader_epoch)));
                end += batch.header.total_size();
                if end <= synced {
                    broker.synced = broker.log.len();
                }
            }
        }
        broker
    }
}

impl Broker {
    pub(super) fn records(&self) -> impl Iterator<Item = u8> {
        self.log.iter().map(|(number, _)| *number)
    }

    fn text(&self) -> String {
        let role = match self {
            Broker { is_up: false, .. } => "down",
            Broker { is_isolated: true, leads: true, .. } => "isolated, believes that it leads",
            Broker { is_isolated: true, .. } => "isolated",
            Broker { leads: true, .. } => "leader",
            _ => "follower",
        };
        let log = if self.log.is_empty() { "empty log".to_owned() } else { format!("log {}", records(self.records())) };
        let committed = if self.leads { format!(" · high watermark {}", self.high_watermark) } else { String::new() };
        format!("{role} · {log}{committed}")
    }
}

pub(super) fn records(numbers: impl Iterator<Item = u8>) -> String {
    Vec::from_iter(numbers.map(|number| format!("r{number}"))).join(" ")
}

impl View {
    /// Whether only the producer's choice of a broker differs.
    pub(super) fn has_same_cluster(&self, other: &View) -> bool {
        *self == View { target: self.target, ..other.clone() }
    }

    /// The records that consumers could read before, and those that they can read now.
    pub(super) fn read_so_far(&self) -> Vec<(usize, u8)> {
        let leaders = self.brokers.iter().filter(|broker| broker.leads);
        let mut read = Vec::from_iter(leaders.flat_map(|one| one.records().take(one.high_watermark).enumerate()));
        read.extend(&self.read);
        read.stable_sort();
        read.dedup();
        read
    }

    pub(super) fn shows(&self, harm: Harm, scope: Scope) -> bool {
        if harm == Harm::WritesStop {
            return scope == Scope::Crashes && self.sent == LAST_RECORD && !self.acknowledged.contains(&LAST_RECORD);
        }
        let Some(leader) = self.leader.map(|id| &self.brokers[usize::from(id)]) else { return false };
        let log = Vec::from_iter(leader.records());
        let committed = &log[..leader.high_watermark.min(log.len())];
        let firsts = (0..committed.len()).filter(|at| !committed[..*at].contains(&committed[*at]));
        let firsts = Vec::from_iter(firsts.map(|at| committed[at]));
        match harm {
            Harm::Lost => self.acknowledged.iter().any(|number| !log.contains(number)),
            Harm::Duplicated => firsts.len() < committed.len(),
            Harm::Reordered => !firsts.is_sorted(),
            _ => self.read.iter().any(|(offset, number)| log.get(*offset) != Some(number)),
        }
    }

    /// Each broker, the controller and the producer, in words.
    pub(super) fn in_words(&self) -> Vec<String> {
        let ids = |ids: &[i32]| match ids {
            [] => "empty".to_owned(),
            _ => Vec::from_iter(ids.iter().map(|id| (id + 1).to_string())).join(", "),
        };
        let leader = self.leader.map_or("no leader".to_owned(), |id| format!("broker {} leads", id + 1));
        let elr = if self.elr.is_empty() { String::new() } else { format!(" · eligible {}", ids(&self.elr)) };
        let waiting = if self.undelivered > 0 { format!(" · {} waiting", self.undelivered) } else { String::new() };
        let others = [
            format!("{leader} · ISR {}{elr}", ids(&self.isr)),
            format!("acknowledged {}{waiting}", records(self.acknowledged.iter().copied())),
        ];
        self.brokers.iter().map(Broker::text).chain(others).collect()
    }
}
