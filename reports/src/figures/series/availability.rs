//! The success of sends by partition and by client, and the windows in which a partition acknowledged nothing.

use tribunal_contract::{SortedMap, StableSort};

use crate::figures::data::Data;
use crate::figures::operations::{Operation, Outcome, partition_order};
use crate::{Outage, WaitsRecord};

/// A partition is unavailable if it acknowledges nothing for this long, in seconds, while a record waits for it.
pub const UNAVAILABLE_AFTER_S: f64 = 0.5;

/// The success of sends. A record that was never sent and a slow commit count as one each, as in the key figures.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Availability {
    /// The successes of all sends.
    pub overall: Share,
    /// The successes by partition.
    pub partitions: Vec<Share>,
    /// The successes by client.
    pub clients: Vec<Share>,
    /// The windows in which a partition acknowledged nothing while a record waited, in the order of time.
    pub windows: Vec<Window>,
    /// The longest wait of a partition for any acknowledgement, even if it is too short for a window.
    pub longest_s: f64,
}

/// The sends of a partition or client, by the bin in which they were due.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Share {
    /// The name of the partition or client.
    pub name: String,
    /// The number of sends in each bin.
    pub sends: Vec<u64>,
    /// The number of those sends that were acknowledged, at any later time.
    pub ok: Vec<u64>,
}

impl Share {
    fn new(name: String, bins: usize) -> Share {
        Share { name, sends: vec![0; bins], ok: vec![0; bins] }
    }

    fn add(&mut self, bin: usize, ok: bool) {
        self.sends[bin] += 1;
        self.ok[bin] += u64::from(ok);
    }

    /// The share that succeeded over the whole run, from 0 to 1. `None` without sends.
    pub fn total(&self) -> Option<f64> {
        let sends: u64 = self.sends.iter().sum();
        (sends > 0).then(|| self.ok.iter().sum::<u64>() as f64 / sends as f64)
    }

    /// The share that succeeded in a bin, from 0 to 1. `None` without sends.
    pub(crate) fn in_bin(&self, bin: usize) -> Option<f64> {
        (self.sends[bin] > 0).then(|| self.ok[bin] as f64 / self.sends[bin] as f64)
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
    /// Without `waits`, the outages follow from the sends.
    pub(super) fn of(data: &Data, waits: Option<&WaitsRecord>) -> Availability {
        let mut all = Availability::within(data, f64::INFINITY);
        let outages = waits.map_or_else(|| outages_of_sends(data), |waits| without_overlaps(&waits.outages));
        all.longest_s = outages.iter().map(Window::length_s).fold(0.0, f64::max);
        // A window's length is a difference of two times, which may round down.
        all.windows = outages.into_iter().filter(|window| window.length_s() + 1e-10 >= UNAVAILABLE_AFTER_S).collect();
        all.windows.stable_sort_by(|a, b| a.start_s.total_cmp(&b.start_s).then_with(|| a.partition.cmp(&b.partition)));
        all.add_rows_of_windows(data);
        all
    }

    /// Counts a send as a success only if it is acknowledged promptly, as objectives do. Producers retry for minutes, so nearly
    /// every send succeeds in the end.
    pub(crate) fn prompt(&self, data: &Data) -> Availability {
        let (windows, longest_s) = (self.windows.clone(), self.longest_s);
        let mut prompt = Availability { windows, longest_s, ..Availability::within(data, UNAVAILABLE_AFTER_S) };
        prompt.add_rows_of_windows(data);
        prompt
    }

    /// The shares of writes that were acknowledged within `limit_s` seconds: overall, by partition and by client. The result has
    /// no outages.
    fn within(data: &Data, limit_s: f64) -> Availability {
        let (ops, bins) = (&data.operations, data.bins);
        let empty_shares = |names: &[String]| -> Vec<Share> {
            names.iter().map(|name| Share::new(name.clone(), bins.count)).collect()
        };
        let mut overall = Share::new("all".to_owned(), bins.count);
        let mut partitions = empty_shares(&ops.partitions);
        let mut clients = empty_shares(&ops.clients);
        let send = ops.kind("send");
        for op in ops.writes() {
            let took_s = op.took_s(data.run.end_s);
            // At the end of a run that was cut short, a send may still be acknowledged promptly.
            let is_decided = op.completed_s.is_finite() || took_s > UNAVAILABLE_AFTER_S;
            if !is_decided {
                continue;
            }
            // The other writes, a record that was never sent and a slow commit, are always failures.
            let is_success = Some(op.kind) == send && op.outcome == Outcome::Ok && took_s <= limit_s;
            let bin = bins.of_time(op.invoked_s);
            overall.add(bin, is_success);
            clients[usize::from(op.client)].add(bin, is_success);
            if let Some(partition) = partitions.get_mut(usize::from(op.partition)) {
                partition.add(bin, is_success);
            }
        }
        let used = |share: &Share| share.sends.iter().any(|sends| *sends > 0);
        partitions.retain(used);
        clients.retain(used);
        clients.stable_sort_by(|a, b| a.name.cmp(&b.name));
        Availability { overall, partitions, clients, ..Availability::default() }
    }

    /// Gives every window a row in tables and charts, also that of records which never got a partition.
    fn add_rows_of_windows(&mut self, data: &Data) {
        for window in &self.windows {
            if !self.partitions.iter().any(|share| share.name == window.partition) {
                self.partitions.push(Share::new(window.partition.clone(), data.bins.count));
            }
        }
        self.partitions.stable_sort_by_key(|share| partition_order(&share.name));
    }

    /// The sum of a partition's windows, in seconds.
    pub fn unavailable_s(&self, partition: &str) -> f64 {
        // An empty `sum` is a negative zero, which would be printed with its sign.
        self.windows
            .iter()
            .filter(|window| window.partition == partition)
            .fold(0.0, |sum, window| sum + window.length_s())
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
                format!("{}, no partition", outage.topic)
            } else {
                format!("{}/{}", outage.topic, outage.partition)
            };
            kept.insert(index, Window { partition, start_s, end_s });
        }
    }
    by_partition.into_values().flatten().collect()
}

/// The outages that the sends show, for a folder without `waits.json`.
fn outages_of_sends(data: &Data) -> Vec<Window> {
    let ops = &data.operations;
    let mut by_partition: Vec<Vec<&Operation>> = vec![Vec::new(); ops.partitions.len()];
    for op in ops.of_kind("send") {
        if let Some(sends) = by_partition.get_mut(usize::from(op.partition)) {
            sends.push(op);
        }
    }
    let named = by_partition.into_iter().zip(&ops.partitions);
    named.flat_map(|(sends, partition)| windows(sends, partition, data.run.end_s)).collect()
}

/// The windows of one partition, or else its longest wait however short. A window lies between two acknowledgements and begins
/// when the first record waits.
fn windows(mut sends: Vec<&Operation>, partition: &str, run_end_s: f64) -> Vec<Window> {
    let acknowledged = sends.iter().filter(|op| op.outcome == Outcome::Ok && op.completed_s.is_finite());
    let mut acks_s = Vec::from_iter(acknowledged.map(|op| op.completed_s));
    acks_s.stable_sort_by(f64::total_cmp);
    // This entry stands for the time after the last acknowledgement.
    acks_s.push(f64::INFINITY);
    sends.stable_sort_by(|a, b| a.invoked_s.total_cmp(&b.invoked_s));
    // A record that was never acknowledged waits only until its failure is known.
    let answered_s = |op: &Operation| op.completed_s.min(run_end_s);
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
            completed_s,
            offset: -1,
            records: 1,
            client: 0,
            kind: 0,
            partition: 0,
            error: 0,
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
