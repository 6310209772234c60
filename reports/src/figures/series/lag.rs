//! The lag of consumers: the highest in each bin.
//!
//! It is the lag of the key figure. Where the acknowledgements of a partition do not show it, as with `acks=0`, it is the
//! leader's log end offset minus the consumer's position at the end of the bin.

use tribunal_contract::{SortedMap, StableSort};

use crate::Scope;
use crate::figures::bins::Binned;
use crate::figures::data::Data;
use crate::figures::operations::{by_partition, topic_of};
use crate::figures::totals::{Place, Position, Reader};

/// The lag of consumers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Lag {
    /// A series for each consumer and partition.
    pub all: Vec<LagSeries>,
    /// The lag of each reader in each topic, and in all its topics.
    readers: Vec<ReaderLag>,
}

/// A consumer's lag on a partition.
#[derive(Clone, Debug, PartialEq)]
pub struct LagSeries {
    /// The name of the consumer.
    pub consumer: String,
    /// The partition.
    pub partition: String,
    /// The highest lag in records in each bin in which that has changed. It begins when the consumer has the partition, and
    /// is `None` once another member of its group has taken it.
    pub records: Binned<Option<i64>>,
}

/// The lag of a group, or of a consumer without one, over several partitions.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ReaderLag {
    /// `group billing`, or the name of the consumer.
    pub(crate) reader: String,
    group: Option<String>,
    /// `None` for all topics of the reader.
    pub(crate) topic: Option<String>,
    /// The highest lag in records in each bin. `None` before the reader's first position.
    pub(crate) records: Vec<Option<u64>>,
}

impl ReaderLag {
    /// The highest lag of the whole run.
    pub(crate) fn peak(&self) -> u64 {
        self.records.iter().flatten().copied().max().unwrap_or(0)
    }
}

impl Lag {
    /// Computes the lag of each consumer in each partition, and that of each reader.
    pub(super) fn of(data: &Data) -> Lag {
        let (labels, reads) = (&data.totals.labels, &data.totals.reads);
        let mut sums = SortedMap::<(Reader, Option<&str>), Vec<Option<u64>>>::new();
        for sum in &reads.lags.sums {
            sums.insert((sum.reader, sum.topic.map(|topic| labels.topics.name(topic))), sum.gauge.peaks(data.bins));
        }
        let mut all = Vec::new();
        for (index, place) in reads.places.iter().enumerate() {
            let partition = labels.partitions.name(place.partition);
            let lags = match reads.lags.of_place(index, place.partition) {
                Some(gauge) => gauge.peaks(data.bins),
                None => {
                    let sampled = sampled_lags(place, partition, data);
                    for topic in [None, Some(topic_of(partition))] {
                        add_lags(sums.entry((place.reader, topic)).or_default(), &sampled);
                    }
                    sampled
                }
            };
            for (client, records) in lag_by_client(&place.positions, &lags, data) {
                let consumer = labels.clients.name(client).to_owned();
                all.push(LagSeries { consumer, partition: partition.to_owned(), records });
            }
        }
        all.stable_sort_by(|a, b| a.consumer.cmp(&b.consumer).then_with(|| by_partition(&a.partition, &b.partition)));
        let named = sums.into_iter().map(|((reader, topic), records)| reader_lag(reader, topic, records, data));
        let mut readers = Vec::from_iter(named);
        readers.stable_sort_by(|a, b| (&a.reader, &a.topic).cmp(&(&b.reader, &b.topic)));
        Lag { all, readers }
    }

    /// The lags that belong to a scope: those of all readers over all topics or in one topic, or all lags of one group.
    pub(super) fn of_readers(&self, scope: &Scope) -> Vec<ReaderLag> {
        let belongs = |lag: &&ReaderLag| match scope {
            Scope::Cluster => lag.topic.is_none(),
            Scope::Topic(topic) => lag.topic.as_ref() == Some(topic),
            Scope::Group(group) => lag.group.as_ref() == Some(group),
        };
        self.readers.iter().filter(belongs).cloned().collect()
    }
}

fn reader_lag(reader: Reader, topic: Option<&str>, records: Vec<Option<u64>>, data: &Data) -> ReaderLag {
    let labels = &data.totals.labels;
    let name = match reader {
        Reader::Group(group) => format!("group {}", labels.groups.name(group)),
        Reader::Alone(client) => labels.clients.name(client).to_owned(),
    };
    let group = reader.group().map(|group| labels.groups.name(group).to_owned());
    ReaderLag { reader: name, group, topic: topic.map(str::to_owned), records }
}

/// The leader's log end offset minus a reader's position, at the end of each bin. Empty if no leader was observed.
fn sampled_lags(place: &Place, partition: &str, data: &Data) -> Vec<Option<u64>> {
    let Some(log_ends) = data.replicas.leader_end.get(partition) else { return Vec::new() };
    let lag = |(position, log_end): (Option<&Position>, Option<&i64>)| {
        let Position(_, next) = position?;
        Some((log_end.copied().unwrap_or(0) - next).max(0) as u64)
    };
    place.positions.carried(data.bins).zip(log_ends.carried(data.bins)).map(lag).collect()
}

/// Adds the lag in one partition to a reader's sums by bin. A bin stays `None` while the reader has no partition.
fn add_lags(sums: &mut Vec<Option<u64>>, lags: &[Option<u64>]) {
    sums.resize(sums.len().max(lags.len()), None);
    for (sum, lag) in sums.iter_mut().zip(lags) {
        if let Some(records) = lag {
            *sum = Some(sum.unwrap_or(0) + records);
        }
    }
}

/// Divides a reader's lag in a partition among the clients that have held its positions, by the number of the client.
fn lag_by_client(
    positions: &Binned<Position>,
    lags: &[Option<u64>],
    data: &Data,
) -> SortedMap<u32, Binned<Option<i64>>> {
    let mut by_client = SortedMap::<u32, Binned<Option<i64>>>::new();
    let mut former_client = None;
    for (bin, (position, lag)) in positions.carried(data.bins).zip(lags).enumerate() {
        let (Some(&Position(client, _)), Some(lag)) = (position, lag) else { continue };
        if let Some(former) = former_client.replace(client)
            && former != client
        {
            by_client.entry(former).or_default().change_to(bin, None);
        }
        by_client.entry(client).or_default().change_to(bin, Some(*lag as i64));
    }
    by_client
}
