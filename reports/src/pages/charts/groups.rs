//! The charts of consumers and their groups.

use tribunal_contract::{SortedMap, SortedSet};

use super::panel::{Cell, Layer, Panel};
use super::panels::View;
use super::parts::{GREY, MOST_LINES, MOST_ROWS, by_bin, counts, level, nth_colour, nth_line, ribbons};
use crate::figures::data::Data;
use crate::figures::selection::Worst;
use crate::figures::series::{Owned, ReaderLag, Rebalance};
use crate::words::count;
use crate::{Scope, thousands};

/// The number of groups with a row for their rebalances.
const MOST_REBALANCE_ROWS: usize = 4;

pub(super) fn panels(view: View<'_>) -> Vec<Panel> {
    vec![lag(view), uncommitted(view), owners(view)]
}

/// The lag of each group and of each consumer without one. The chart of a group has its lag in each of its topics.
fn lag(View { data, series, sums }: View<'_>) -> Panel {
    // A group with one topic has the same lag there as in all.
    let has_one_topic = sums.scope.is_group() && sums.lags.len() == 2;
    let lags = sums.lags.iter().filter(|lag| !has_one_topic || lag.topic.is_some());
    let worst = Worst::of(lags, MOST_LINES, |lag| lag.peak());
    let line = |(nth, lag): (usize, &&ReaderLag)| {
        let whose = if sums.scope.is_group() { lag.topic.as_deref().unwrap_or("all topics") } else { &lag.reader };
        let records = lag.records.iter().enumerate().filter_map(|(bin, records)| Some((bin, (*records)? as f64)));
        nth_line(nth, format!("{whose} (at most {})", thousands(lag.peak())), by_bin(records, data))
    };
    let mut layers = Vec::from_iter(worst.shown.iter().enumerate().map(line));
    // The lines lack the backlog of a first join that met a fault. With acks=0 they are samples, which may miss the peak.
    let drawn_peak = worst.shown.first().map(|lag| lag.peak());
    let measured_peak = series.key_figures.as_ref().and_then(|figures| figures.of(&sums.scope)?.peak_lag);
    if let (Some(drawn), Some(measured)) = (drawn_peak, measured_peak)
        && drawn < measured
    {
        layers.push(level(data, format!("peak lag: {}", thousands(measured)), GREY, measured as f64));
    }
    let bin_s = (data.bins.width_s * 1e3).round() / 1e3;
    let title = format!("Consumer lag: the highest in each {bin_s} s");
    let note = worst.note(if sums.scope.is_group() { "lines" } else { "readers" });
    counts("lag", &title, "records", data, layers).with_figures_in_legend().noting(note)
}

/// The records that each group has not committed yet, at the end of each bin.
fn uncommitted(View { data, series, sums }: View<'_>) -> Panel {
    let mut sums_by_group = SortedMap::<&str, SortedMap<usize, i64>>::new();
    for lag in series.groups.lag.iter().filter(|lag| sums.scope.includes_reader(Some(&lag.group), &lag.partition)) {
        let by_bin = sums_by_group.entry(&lag.group).or_default();
        for (bin, records) in lag.since_first_commit(data.bins) {
            *by_bin.entry(bin).or_default() += records;
        }
    }
    let worst = Worst::of(sums_by_group, MOST_LINES, |(_, by_bin)| by_bin.values().max().copied());
    let line = |(nth, (group, by_bin)): (usize, &(&str, SortedMap<usize, i64>))| -> Layer {
        let points = by_bin.iter().map(|(bin, records)| (data.bins.start_s(bin + 1), *records as f64));
        nth_line(nth, (*group).to_owned(), points.collect())
    };
    let layers = worst.shown.iter().enumerate().map(line).collect();
    counts("group-lag", "Consumer groups: records that are not committed", "records", data, layers)
        .noting(worst.note("groups"))
}

/// The owners of the partitions that have changed hands most often, and above them the rebalances of their groups.
fn owners(View { data, series, sums }: View<'_>) -> Panel {
    let is_same_row = |a: &Owned, b: &Owned| a.group == b.group && a.partition == b.partition;
    let all_rows = series.groups.owners.chunk_by(is_same_row);
    let in_scope = all_rows.filter(|row| sums.scope.includes_reader(Some(&row[0].group), &row[0].partition));
    let worst = Worst::of(in_scope, MOST_ROWS - MOST_REBALANCE_ROWS, |row| row.len());
    let groups = SortedSet::from_iter(worst.shown.iter().map(|row| row[0].group.as_str()));
    let members = SortedSet::from_iter(worst.shown.iter().copied().flatten().map(|owned| owned.member.as_str()));

    let mut rows = Vec::new();
    let mut cells = Vec::new();
    for group in groups.iter().take(MOST_REBALANCE_ROWS) {
        let rebalances = series.groups.rebalances.iter().filter(|rebalance| rebalance.group == *group);
        cells.extend(rebalances.map(|rebalance| rebalance_cell(rows.len(), rebalance, data)));
        rows.push(format!("{group} rebalances"));
    }
    for ownerships in &worst.shown {
        cells.extend(ownerships.iter().map(|owned| owner_cell(rows.len(), owned, colour_of(&owned.member, &members))));
        let Owned { group, partition, .. } = &ownerships[0];
        rows.push(if groups.len() > 1 { format!("{group} {partition}") } else { partition.clone() });
    }
    let mut legend = Vec::from_iter(members.iter().map(|member| (colour_of(member, &members), (*member).to_owned())));
    legend.push((GREY, "rebalance".to_owned()));
    let mut notes = vec![worst.note("partitions")];
    if groups.len() > MOST_REBALANCE_ROWS {
        notes.push(format!("the rebalances of {MOST_REBALANCE_ROWS} of {}", count(groups.len() as u64, "group")));
    }
    notes.retain(|note| !note.is_empty());
    let title = match sums.scope {
        Scope::Group(_) => "The owner of each partition",
        Scope::Cluster | Scope::Topic(_) => "Consumer groups: the owner of each partition",
    };
    Panel { legend, ..ribbons("owners", title, data, rows, cells) }.noting(notes.join(" · "))
}

/// The colour of one of the `members`. None is grey, which is for rebalances.
fn colour_of(member: &str, members: &SortedSet<&str>) -> u8 {
    let place = members.iter().position(|known| *known == member).unwrap_or(0);
    (0..).map(nth_colour).filter(|colour| *colour != GREY).nth(place).unwrap_or(GREY)
}

fn rebalance_cell(row: usize, rebalance: &Rebalance, data: &Data) -> Cell {
    let Rebalance { generation, members, began_s, ended_s, .. } = *rebalance;
    let text = format!("{:.2} s to generation {generation}, {}", ended_s - began_s, count(members.into(), "member"));
    // A rebalance without a length must still be seen.
    let to = ended_s.max(began_s + data.bins.width_s / 10.0);
    Cell { row, from: began_s.max(0.0), to, colour: GREY, strength: 1.0, text, shows_text: false }
}

fn owner_cell(row: usize, owned: &Owned, colour: u8) -> Cell {
    let text = format!("{} since generation {}", owned.member, owned.generation);
    Cell { row, from: owned.from_s.max(0.0), to: owned.to_s, colour, strength: 0.4, text, shows_text: false }
}
