//! The charts of consumer groups.

use tribunal_contract::{SortedMap, SortedSet};

use super::panel::{Cell, Draw, Layer, Panel};
use super::panels::{GREY, MOST_LINES, SERIES_COLOURS, add_lag, lines, ribbons};
use crate::figures::data::Data;
use crate::figures::operations::Numbered;
use crate::figures::series::GroupSeries;

/// The number of partitions with a row. The CSV files have all of them.
const MOST_ROWS: usize = 24;

/// The owner of each partition over time, and above them the rebalances of each group.
pub(super) fn owners(data: &Data, groups: &GroupSeries) -> Panel {
    let members: SortedSet<&str> = groups.owners.iter().map(|owned| owned.member.as_str()).collect();
    let colour_of = |member: &str| {
        let place = members.iter().position(|known| *known == member).unwrap_or(0);
        // Grey is for rebalances.
        SERIES_COLOURS[place % (SERIES_COLOURS.len() - 1)]
    };
    let several = groups.rebalances.iter().any(|rebalance| rebalance.group != groups.rebalances[0].group);
    let mut rows = Numbered::default();
    let mut row_of = |name: String| rows.number(&name) as usize;
    let mut cells = Vec::new();
    for rebalance in &groups.rebalances {
        let length_s = rebalance.ended_s - rebalance.began_s;
        cells.push(Cell {
            row: row_of(format!("{} rebalances", rebalance.group)),
            from: rebalance.began_s.max(0.0),
            to: rebalance.ended_s.max(rebalance.began_s + data.bins.width_s / 10.0),
            colour: GREY,
            strength: 1.0,
            text: format!(
                "{length_s:.2} s to generation {}, {}",
                rebalance.generation,
                crate::words::count(rebalance.members.into(), "member")
            ),
            written: false,
        });
    }
    for owned in &groups.owners {
        let name = if several { format!("{} {}", owned.group, owned.partition) } else { owned.partition.clone() };
        let row = row_of(name);
        if row >= MOST_ROWS {
            break;
        }
        cells.push(Cell {
            row,
            from: owned.from_s.max(0.0),
            to: owned.to_s,
            colour: colour_of(&owned.member),
            strength: 0.4,
            text: format!("{} since generation {}", owned.member, owned.generation),
            written: false,
        });
    }
    let rows = Vec::from_iter(rows.names().iter().take(MOST_ROWS).cloned());
    cells.retain(|cell| cell.row < MOST_ROWS);
    let mut legend: Vec<(u8, String)> =
        members.iter().take(MOST_LINES).map(|member| (colour_of(member), (*member).to_owned())).collect();
    if !legend.is_empty() {
        legend.push((GREY, "rebalance".to_owned()));
    }
    Panel { legend, ..ribbons("owners", "Consumer groups: the owner of each partition", data, rows, cells) }
}

/// The records that each group has not committed yet.
pub(super) fn lag(data: &Data, groups: &GroupSeries) -> Panel {
    let mut sums_by_group = SortedMap::<&str, Vec<Option<i64>>>::new();
    for lag in &groups.lag {
        add_lag(sums_by_group.entry(&lag.group).or_default(), &lag.records, data);
    }
    let layers = sums_by_group.into_iter().zip(SERIES_COLOURS).map(|((group, sums), colour)| {
        let records = sums.into_iter().map(|sum| sum.map_or(f64::NAN, |records| records as f64));
        let points = records.enumerate().map(|(bin, records)| (data.bins.start_s(bin + 1), records)).collect();
        Layer { name: group.to_owned(), colour, draw: Draw::Line, points }
    });
    let layers = layers.collect();
    lines("group-lag", "Consumer groups: records that are not committed", "records", data, layers)
}
