//! The charts of disks and links.

use tribunal_contract::SortedSet;

use super::panel::Panel;
use super::parts::{MOST_LINES, by_bin, counts, latencies, lines, nth_line};
use crate::figures::data::{Binned, Data};
use crate::figures::selection::Worst;
use crate::figures::series::{Activity, LinkSeries, SyncBin};

/// The syncs of a broker's disk, after the broker's name.
type Disk<'d> = (&'d String, &'d Binned<SyncBin>);

pub(super) fn panels(data: &Data, activity: &Activity) -> [Panel; 3] {
    [sync_latency(data, activity), sync_queue(data, activity), links(data, activity)]
}

fn sync_latency(data: &Data, activity: &Activity) -> Panel {
    let slowest_micros = |(_, bins): &Disk<'_>| bins.values().map(|bin| (bin.slowest_ms * 1e3) as u64).max();
    let worst = Worst::of(&activity.syncs, MOST_LINES, slowest_micros);
    let line = |(nth, (broker, bins)): (usize, &Disk<'_>)| {
        let slowest = bins.iter().filter(|(_, syncs)| syncs.count > 0).map(|(bin, syncs)| (bin, syncs.slowest_ms));
        nth_line(nth, (*broker).clone(), by_bin(slowest, data))
    };
    let layers = worst.shown.iter().enumerate().map(line).collect();
    latencies("syncs", "Disk: slowest sync of each broker", data, layers).noting(worst.note("nodes"))
}

fn sync_queue(data: &Data, activity: &Activity) -> Panel {
    let worst = Worst::of(&activity.syncs, MOST_LINES, |(_, bins)| bins.values().map(|bin| bin.queue).max());
    let line = |(nth, (broker, bins)): (usize, &Disk<'_>)| {
        let queues = bins.dense(data.bins).into_iter().map(|syncs| syncs.queue as f64);
        nth_line(nth, (*broker).clone(), by_bin(queues.enumerate(), data))
    };
    let layers = worst.shown.iter().enumerate().map(line).collect();
    counts("sync-queue", "Disk: most syncs under way at once", "syncs", data, layers).noting(worst.note("nodes"))
}

/// The bytes on the busiest links, without those of the prober and the auditor.
fn links(data: &Data, activity: &Activity) -> Panel {
    let helpers =
        SortedSet::from_iter(data.run.nodes.iter().filter(|node| node.role.is_helper()).map(|node| &node.name));
    let links = activity.links.iter().filter(|link| !helpers.contains(&link.from) && !helpers.contains(&link.to));
    let busiest = Worst::of(links, MOST_LINES, |link| link.bytes.values().sum::<u64>());
    let line = |(nth, link): (usize, &&LinkSeries)| {
        let rates = link.bytes.dense(data.bins).into_iter().map(|bytes| bytes as f64 / 1024.0 / data.bins.width_s);
        nth_line(nth, format!("{} to {}", link.from, link.to), by_bin(rates.enumerate(), data))
    };
    let layers = busiest.shown.iter().enumerate().map(line).collect();
    lines("links", "Network: the busiest links", "KiB/s", data, layers).noting(busiest.note("links"))
}
