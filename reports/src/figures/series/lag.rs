//! The lag of consumers: the log end offset of a partition's leader minus the next offset that the consumer reads.

use tribunal_contract::{SortedMap, StableSort};

use crate::figures::bins::Binned;
use crate::figures::data::Data;
use crate::figures::operations::by_partition;
use crate::figures::totals::Position;

/// The lag of consumers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Lag {
    /// A series for each consumer and partition.
    pub all: Vec<LagSeries>,
}

/// A consumer's lag on a partition.
#[derive(Clone, Debug, PartialEq)]
pub struct LagSeries {
    /// The name of the consumer.
    pub consumer: String,
    /// The partition.
    pub partition: String,
    /// The lag in records at the end of each bin in which it has changed. It begins when the consumer has the partition, and
    /// is `None` once another member of its group has taken it.
    pub records: Binned<Option<i64>>,
}

impl Lag {
    /// Computes each consumer's lag on each partition at the end of each bin.
    pub(super) fn of(data: &Data) -> Lag {
        let labels = &data.totals.labels;
        let mut all = Vec::new();
        for place in &data.totals.reads.places {
            let partition = labels.partitions.name(place.partition);
            let Some(log_ends) = data.replicas.leader_end.get(partition) else { continue };
            for (client, records) in lag_by_client(&place.positions, log_ends, data) {
                let consumer = labels.clients.name(client).to_owned();
                all.push(LagSeries { consumer, partition: partition.to_owned(), records });
            }
        }
        all.stable_sort_by(|a, b| a.consumer.cmp(&b.consumer).then_with(|| by_partition(&a.partition, &b.partition)));
        Lag { all }
    }
}

/// The lag of each client that has held one reader's positions in a partition, by the number of the client.
fn lag_by_client(
    positions: &Binned<Position>,
    log_ends: &Binned<i64>,
    data: &Data,
) -> SortedMap<u32, Binned<Option<i64>>> {
    let mut lags = SortedMap::<u32, Binned<Option<i64>>>::new();
    // The client and its lag in the bin before.
    let mut before: Option<(u32, i64)> = None;
    for (bin, (position, log_end)) in positions.carried(data.bins).zip(log_ends.carried(data.bins)).enumerate() {
        let Some(&Position(client, next)) = position else { continue };
        let lag = (log_end.copied().unwrap_or(0) - next).max(0);
        if before == Some((client, lag)) {
            continue;
        }
        if let Some((former_client, _)) = before
            && former_client != client
        {
            lags.entry(former_client).or_default().change_to(bin, None);
        }
        lags.entry(client).or_default().change_to(bin, Some(lag));
        before = Some((client, lag));
    }
    lags
}
