//! `shares.jsonl`: the deliveries to the members of share groups, and their charts.

use serde::{Deserialize, Serialize};
use tribunal_contract::SortedMap;

use crate::charts::{Draw, Layer, Panel, lines, log_axis};
use crate::data::Data;
use crate::{JsonLines, ReportError, RunFolder};

pub(crate) const FILE: &str = "shares.jsonl";
pub(crate) const CHARTS: [&str; 2] = ["share-latency", "share-deliveries"];
/// The most points of each kind in the chart of latencies. The slowest of their neighbours are kept.
const MOST_POINTS: usize = 3_000;

/// A record that a broker has given to a member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShareDelivery {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    /// The id of the share group.
    pub group: String,
    /// The name of the member that got the record.
    pub member: String,
    /// The name of the record's partition.
    pub partition: String,
    /// The record's offset in that partition.
    pub offset: i64,
    /// Its number among the record's deliveries, and the count that the broker gave it. A new leader may count from an earlier one.
    pub attempt: u32,
    /// The delivery count that the broker reported. A new leader may count on from an earlier value.
    pub delivery_count: i16,
    /// The time since the record reached its leader.
    pub latency_ms: Option<f64>,
}

impl RunFolder {
    /// Writes the deliveries to the run's folder, one JSON line each.
    pub fn write_share_deliveries(&self, all: &[ShareDelivery]) -> Result<(), ReportError> {
        let mut file = JsonLines::create(&self.path().join(FILE))?;
        all.iter().try_for_each(|one| file.push(one))?;
        file.finish()
    }
}

pub(crate) fn panels(folder: &RunFolder, data: &Data) -> Result<Vec<Panel>, ReportError> {
    let mut kinds = SortedMap::<_, Vec<ShareDelivery>>::new();
    for one in crate::data::lines::<ShareDelivery>(&folder.path().join(FILE), Vec::push)? {
        kinds.entry((one.group.clone(), one.attempt > 1)).or_default().push(one);
    }
    let (mut latencies, mut rates) = (Vec::new(), Vec::new());
    for (((group, is_again), all), colour) in kinds.into_iter().zip((0..7).cycle()) {
        let (name, marks, line) = match is_again {
            true => (format!("{group}: redeliveries"), Draw::Triangles, Draw::Dashes),
            false => (format!("{group}: first deliveries"), Draw::Circles, Draw::Line),
        };
        let points = all.chunks(all.len().div_ceil(MOST_POINTS)).filter_map(|some| {
            some.iter()
                .filter_map(|one| Some((one.time_s, one.latency_ms?.max(1e-1))))
                .max_by(|a, b| a.1.total_cmp(&b.1))
        });
        latencies.push(Layer { name: name.clone(), colour, draw: marks, points: points.collect() });
        let mut points = Vec::from_iter((0..data.bins.count).map(|bin| (data.bins.middle_s(bin), 0.0)));
        all.iter().for_each(|one| points[data.bins.of_time(one.time_s)].1 += 1.0 / data.bins.width_s);
        rates.push(Layer { name, colour, draw: line, points });
    }
    let y = log_axis("latency (ms)", latencies.iter().flat_map(|layer| &layer.points).map(|(_, y)| *y));
    let mut both = vec![
        Panel { y, ..lines(CHARTS[0], "Share groups: time from a write to each delivery", "", data, latencies) },
        lines(CHARTS[1], "Share groups: deliveries and redeliveries", "records/s", data, rates),
    ];
    both.retain(|panel| !panel.layers.is_empty());
    Ok(both)
}
