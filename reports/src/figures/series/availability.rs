//! The success of sends by partition and by client, and the windows in which a partition acknowledged nothing.

use tribunal_contract::{SortedMap, SortedSet, StableSort};

use crate::figures::bins::Binned;
use crate::figures::data::Data;
use crate::figures::operations::{NO_PARTITION, Operation, Outcome, Sends, by_partition};
use crate::figures::selection::NumberedScope;
use crate::figures::totals::{SendCounts, UNAVAILABLE_AFTER_S};
use crate::{Outage, Scope};

/// The success of sends. A record that was never sent and a slow commit count as one each, as in the key figures.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Availability {
    /// The successes by partition.
    pub partitions: Vec<Share>,
    /// The successes by client.
    pub clients: Vec<Share>,
    /// The windows in which a partition acknowledged nothing while a record waited, in the order of time.
    pub windows: Vec<Window>,
    /// The longest wait for any acknowledgement in seconds, even if it is too short for a window, of each partition for which
    /// it is known.
    longest_s: SortedMap<String, f64>,
}

/// The sends of a partition or client, by the bin in which they were due.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Share {
    /// The name of the partition or client.
    pub name: String,
    /// The outcomes of the sends in each bin that has any.
    pub counts: Binned<SendCounts>,
}

impl Share {
    fn without_sends(name: &str) -> Share {
        Share { name: name.to_owned(), counts: Binned::default() }
    }

    /// All sends of a topic or of the cluster.
    pub(super) fn of_scope(data: &Data, scope: NumberedScope) -> Share {
        let mut share = Share::default();
        for stream in data.totals.writes.streams.iter().filter(|stream| scope.has(Some(stream.topic), None)) {
            share.add(&stream.counts);
        }
        share
    }

    fn add(&mut self, counts: &Binned<SendCounts>) {
        for (bin, more) in counts.iter() {
            self.counts.entry(bin).add(more);
        }
    }

    /// The outcomes of the sends over the whole run.
    pub fn sum(&self) -> SendCounts {
        let mut sum = SendCounts::default();
        self.counts.values().for_each(|more| sum.add(more));
        sum
    }

    /// The share that was acknowledged at any time, from 0 to 1. `None` without sends.
    pub fn total(&self) -> Option<f64> {
        let SendCounts { sends, acknowledged, .. } = self.sum();
        (sends > 0).then(|| acknowledged as f64 / sends as f64)
    }

    /// The share that was acknowledged promptly, as objectives count it, from 0 to 1. `None` without sends. Producers retry
    /// for minutes, so nearly every send succeeds in the end.
    pub(crate) fn availability(&self) -> Option<f64> {
        let SendCounts { sends, available, .. } = self.sum();
        (sends > 0).then(|| available as f64 / sends as f64)
    }
}

/// A time in which a partition acknowledged nothing while a record waited for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Window {
    /// The partition.
    pub partition: String,
    /// The time of its beginning, in simulated seconds.
    pub start_s: f64,
    /// The time of its end, in simulated seconds.
    pub end_s: f64,
}

impl Window {
    /// Its length, in seconds.
    pub fn length_s(&self) -> f64 {
        self.end_s - self.start_s
    }
}

impl Availability {
    /// The outages follow from `sends` unless the run has measured them.
    pub(super) fn of(data: &Data, sends: &Sends) -> Availability {
        let mut all = Availability::without_outages(data);
        let outages = match &data.waits {
            Some(waits) => without_overlaps(&waits.outages),
            None => outages_of_sends(sends, data.run.end_s),
        };
        for outage in &outages {
            let longest_s = all.longest_s.entry(outage.partition.clone()).or_default();
            *longest_s = longest_s.max(outage.length_s());
        }
        // A window's length is a difference of two times, which may round down.
        all.windows = outages.into_iter().filter(|window| window.length_s() + 1e-10 >= UNAVAILABLE_AFTER_S).collect();
        all.windows.stable_sort_by(|a, b| a.start_s.total_cmp(&b.start_s).then_with(|| a.partition.cmp(&b.partition)));
        all.add_rows_of_windows();
        all.partitions.stable_sort_by(|a, b| by_partition(&a.name, &b.name));
        all
    }

    /// The shares of the writes: by partition and by client.
    fn without_outages(data: &Data) -> Availability {
        let (writes, labels) = (&data.totals.writes, &data.totals.labels);
        let mut clients = SortedMap::new();
        for stream in &writes.streams {
            let client = labels.clients.name(stream.client);
            clients.entry(client).or_insert_with(|| Share::without_sends(client)).add(&stream.counts);
        }
        let mut partitions = Vec::new();
        for (name, partition) in labels.partitions.names().iter().zip(&writes.partitions) {
            let has_sends = partition.counts.values().next().is_some();
            if has_sends {
                partitions.push(Share { name: name.clone(), counts: partition.counts.clone() });
            }
        }
        Availability { partitions, clients: clients.into_values().collect(), ..Availability::default() }
    }

    /// Gives every window a row in tables and charts, also that of records which never got a partition.
    fn add_rows_of_windows(&mut self) {
        let mut names = SortedSet::from_iter(self.partitions.iter().map(|share| share.name.clone()));
        for window in &self.windows {
            if names.insert(window.partition.clone()) {
                self.partitions.push(Share::without_sends(&window.partition));
            }
        }
    }

    /// The longest wait of a partition for any acknowledgement in a topic or in the cluster, in seconds. 0 if none is known.
    pub(crate) fn longest_s(&self, scope: &Scope) -> f64 {
        let own = self.longest_s.iter().filter(|(partition, _)| scope.has_partition(partition));
        own.map(|(_, longest_s)| *longest_s).fold(0.0, f64::max)
    }
}

/// The measured outages, of which the longer keeps the time that it shares with another of its partition.
fn without_overlaps(outages: &[Outage]) -> Vec<Window> {
    let mut longest_first = Vec::from_iter(outages);
    longest_first.stable_sort_by(|a, b| b.length_s.total_cmp(&a.length_s));
    let mut by_partition: SortedMap<(&str, i32), Vec<Window>> = SortedMap::new();
    for outage in longest_first {
        let kept = by_partition.entry((outage.topic.as_str(), outage.partition)).or_default();
        // The kept windows are in the order of time. The outage shrinks to the first gap that they leave in it.
        let mut start_s = outage.start_s;
        let mut index = kept.partition_point(|other| other.end_s <= start_s);
        while let Some(covering) = kept.get(index)
            && covering.start_s <= start_s
        {
            start_s = covering.end_s;
            index += 1;
        }
        let measured_end_s = outage.start_s + outage.length_s;
        let end_s = kept.get(index).map_or(measured_end_s, |next| next.start_s.min(measured_end_s));
        if start_s < end_s {
            let partition = if outage.partition < 0 {
                format!("{}{NO_PARTITION}", outage.topic)
            } else {
                format!("{}/{}", outage.topic, outage.partition)
            };
            kept.insert(index, Window { partition, start_s, end_s });
        }
    }
    by_partition.into_values().flatten().collect()
}

/// The outages that the sends show, for a folder without `waits.json`.
fn outages_of_sends(sends: &Sends, run_end_s: f64) -> Vec<Window> {
    let names = sends.labels.partitions.names();
    let mut by_partition: Vec<Vec<&Operation>> = vec![Vec::new(); names.len()];
    for send in &sends.all {
        if let Some(partition) = send.partition {
            by_partition[partition as usize].push(send);
        }
    }
    by_partition.into_iter().zip(names).flat_map(|(sends, partition)| windows(sends, partition, run_end_s)).collect()
}

/// The windows of one partition, or else its longest wait however short. A window lies between two acknowledgements and begins
/// when the first record waits.
fn windows(mut sends: Vec<&Operation>, partition: &str, run_end_s: f64) -> Vec<Window> {
    let acknowledged = sends.iter().filter(|op| op.outcome == Outcome::Ok && op.is_answered);
    let mut acks_s = Vec::from_iter(acknowledged.map(|op| op.ended_s));
    acks_s.stable_sort_by(f64::total_cmp);
    // This entry stands for the time after the last acknowledgement.
    acks_s.push(f64::INFINITY);
    sends.stable_sort_by(|a, b| a.invoked_s.total_cmp(&b.invoked_s));
    // A record that was never acknowledged waits only until its failure is known.
    let answered_s = |op: &Operation| op.ended_s.min(run_end_s);
    let mut windows = Vec::<Window>::new();
    let mut first_waiting = 0;
    let mut previous_ack_s = f64::NEG_INFINITY;
    for ack_s in acks_s {
        while sends.get(first_waiting).is_some_and(|op| answered_s(op) <= previous_ack_s) {
            first_waiting += 1;
        }
        let Some(oldest) = sends.get(first_waiting) else { break };
        let start_s = oldest.invoked_s.max(previous_ack_s);
        let last_answer_s = || sends[first_waiting..].iter().map(|op| answered_s(op)).fold(start_s, f64::max);
        let end_s = if ack_s.is_finite() { ack_s } else { last_answer_s() };
        let length_s = end_s - start_s;
        // A wait that is too short for a window stays only until a longer one comes.
        windows.pop_if(|last| last.length_s() < UNAVAILABLE_AFTER_S.min(length_s));
        if windows.is_empty() || length_s >= UNAVAILABLE_AFTER_S {
            windows.push(Window { partition: partition.to_owned(), start_s, end_s });
        }
        previous_ack_s = ack_s;
    }
    windows
}

#[cfg(test)]
mod tests {
    use super::*;

    fn send(invoked_s: f64, completed_s: f64, outcome: Outcome) -> Operation {
        Operation {
            invoked_s,
            ended_s: completed_s.min(20.0),
            is_answered: completed_s.is_finite(),
            offset: -1,
            records: 1,
            client: 0,
            topic: 0,
            partition: Some(0),
            error: None,
            kind: crate::figures::operations::Kind::Send,
            outcome,
        }
    }

    fn found(sends: &[Operation]) -> Vec<(f64, f64)> {
        let all = windows(sends.iter().collect(), "orders/0", 20.0);
        let long = all.iter().filter(|window| window.length_s() >= UNAVAILABLE_AFTER_S);
        long.map(|window| (window.start_s, window.end_s)).collect()
    }

    #[test]
    fn the_longer_of_two_outages_keeps_their_common_time() {
        let outages = [(2.0, 8.0), (5.0, 15.0), (6.0, 3.0), (18.0, 4.0)].map(|(start_s, length_s)| Outage {
            start_s,
            length_s,
            ..Outage::default()
        });
        let times = Vec::from_iter(without_overlaps(&outages).iter().map(|window| (window.start_s, window.end_s)));
        assert_eq!(times, [(2.0, 5.0), (5.0, 20.0), (20.0, 22.0)]);
    }

    #[test]
    fn a_window_lasts_from_a_waiting_record_to_an_acknowledgement() {
        let quick = send(1.0, 1.1, Outcome::Ok);
        assert_eq!(found(&[quick, send(3.0, 5.0, Outcome::Ok), send(4.0, 5.0, Outcome::Ok)]), [(3.0, 5.0)]);
        assert_eq!(found(&[send(1.0, 6.0, Outcome::Ok), send(2.0, 2.1, Outcome::Ok)]), [(1.0, 2.1), (2.1, 6.0)]);
    }

    #[test]
    fn silence_without_a_waiting_record_is_no_window() {
        assert!(found(&[send(1.0, 1.1, Outcome::Ok), send(9.0, 9.1, Outcome::Ok)]).is_empty());
        assert!(found(&[]).is_empty());
    }

    #[test]
    fn an_unacknowledged_record_keeps_its_window_open() {
        let quick = send(1.0, 1.1, Outcome::Ok);
        assert_eq!(found(&[quick, send(2.0, 7.0, Outcome::Fail)]), [(2.0, 7.0)]);
        assert_eq!(found(&[quick, send(2.0, f64::INFINITY, Outcome::Info)]), [(2.0, 20.0)]);
    }
}
