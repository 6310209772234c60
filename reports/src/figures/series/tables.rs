//! The series of partitions, faults and nodes as CSV files, with units in their headers.

use std::path::Path;

use super::sheet::Cell::{self, Decimal, Empty, StartOf, Text, Whole};
use super::sheet::Sheet;
use super::{Owned, Rebalance, Series, sum_tables};
use crate::ReportError;
use crate::figures::bins::Binned;
use crate::figures::data::Data;

/// A CSV file of a report.
struct Table {
    name: &'static str,
    header: &'static [&'static str],
    write_rows: fn(&Series, &Data, &mut Sheet) -> csv::Result<()>,
}

const TABLES: [Table; 14] = [
    Table {
        name: "partitions.csv",
        header: &[
            "partition",
            "lost_records",
            "sends",
            "available",
            "outages",
            "outages_s",
            "leader_changes",
            "under_replicated_s",
            "under_min_isr_s",
            "offline_s",
        ],
        write_rows: partitions,
    },
    Table { name: "unavailable.csv", header: &["partition", "start_s", "end_s", "length_s"], write_rows: unavailable },
    Table {
        name: "recovery.csv",
        header: &[
            "fault_s",
            "fault",
            "partition",
            "leader_before",
            "leader",
            "leader_epoch",
            "to_leader_s",
            "to_first_acknowledgement_s",
            "to_full_isr_s",
        ],
        write_rows: recovery,
    },
    Table {
        name: "faults.csv",
        header: &[
            "fault",
            "kind",
            "nodes",
            "began_s",
            "ended_s",
            "elections",
            "isr_shrinks",
            "sends_failed",
            "sends_unknown",
            "slowest_send_ms",
            "unavailable_s",
            "name",
        ],
        write_rows: faults,
    },
    Table {
        name: "replicas.csv",
        header: &["end_s", "partition", "broker", "log_end_offset_records", "high_watermark_records"],
        write_rows: replicas,
    },
    Table { name: "isr.csv", header: &["time_s", "partition", "isr_size_replicas"], write_rows: isr },
    Table { name: "elections.csv", header: &["time_s", "partition", "leader", "leader_epoch"], write_rows: elections },
    Table {
        name: "truncations.csv",
        header: &["time_s", "partition", "broker", "from_records", "to_records"],
        write_rows: truncations,
    },
    Table { name: "lag.csv", header: &["end_s", "consumer", "partition", "lag_records"], write_rows: lag },
    Table {
        name: "owners.csv",
        header: &["group", "partition", "member", "generation", "from_s", "to_s"],
        write_rows: owners,
    },
    Table {
        name: "rebalances.csv",
        header: &["group", "generation", "members", "began_s", "ended_s", "length_s"],
        write_rows: rebalances,
    },
    Table { name: "group_lag.csv", header: &["end_s", "group", "partition", "lag_records"], write_rows: group_lag },
    Table {
        name: "disk.csv",
        header: &["start_s", "broker", "syncs", "queue_syncs", "mean_ms", "slowest_ms"],
        write_rows: disk,
    },
    Table { name: "links.csv", header: &["start_s", "from", "to", "sent_bytes"], write_rows: links },
];

impl Series {
    /// Writes every series as a CSV file into a folder, which it creates.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, data: &Data, folder: &Path) -> Result<(), ReportError> {
        std::fs::create_dir_all(folder).map_err(ReportError::io(folder))?;
        for table in &TABLES {
            let path = folder.join(table.name);
            self.write_table(table, data, &path).map_err(|error| ReportError::csv(&path, error))?;
        }
        sum_tables::write(self, data, folder)
    }

    /// Writes the CSV files into a folder that may have a user's files of the same names.
    pub(crate) fn export(&self, data: &Data, folder: &Path) -> Result<(), ReportError> {
        for (name, header) in TABLES.iter().map(|table| (table.name, table.header)).chain(sum_tables::headers()) {
            let path = folder.join(name);
            crate::files::own_file::check(&path, &header[..2].join(",")).map_err(ReportError::io(&path))?;
        }
        self.write(data, folder)
    }

    fn write_table(&self, table: &Table, data: &Data, path: &Path) -> csv::Result<()> {
        let mut sheet = Sheet::create(path, table.header, data.bins)?;
        (table.write_rows)(self, data, &mut sheet)?;
        sheet.finish()
    }
}

fn partitions(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for harm in &series.harms {
        let [under_replicated, under_minimum, offline] = harm.unhealthy_s.map(Decimal);
        sheet.row(&[
            Text(&harm.partition),
            harm.lost.map_or(Empty, Cell::count),
            Cell::count(harm.sends.sends),
            Cell::count(harm.sends.available),
            Cell::count(harm.outages_s.len()),
            Decimal(harm.outages_in_all_s()),
            Cell::count(harm.leader_changes),
            under_replicated,
            under_minimum,
            offline,
        ])?;
    }
    Ok(())
}

fn unavailable(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for window in &series.availability.windows {
        sheet.row(&[
            Text(&window.partition),
            Decimal(window.start_s),
            Decimal(window.end_s),
            Decimal(window.length_s()),
        ])?;
    }
    Ok(())
}

fn recovery(series: &Series, data: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for row in &series.recovery.rows {
        let fault = &data.faults[row.fault];
        sheet.row(&[
            Decimal(row.began_s),
            Text(&fault.kind),
            Text(&row.partition),
            row.before.map_or(Empty, Cell::count),
            Cell::count(row.leader),
            Cell::count(row.epoch),
            Decimal(row.leader_s),
            Cell::measured(row.acknowledged_s),
            Cell::measured(row.full_isr_s),
        ])?;
    }
    Ok(())
}

fn faults(series: &Series, data: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    let has_sends = series.whole.sends.total().is_some();
    for (fault, effect) in data.faults.iter().zip(&series.recovery.effects) {
        sheet.row(&[
            Cell::count(fault.fault),
            Text(&fault.kind),
            Text(&fault.nodes.join(" ")),
            Decimal(fault.began_s),
            Cell::measured(fault.ended_s),
            Cell::count(effect.elections),
            Cell::count(effect.isr_shrinks),
            Cell::count(effect.failed),
            Cell::count(effect.unknown),
            if effect.slowest_ms > 0.0 { Decimal(effect.slowest_ms) } else { Empty },
            if has_sends { Decimal(effect.unavailable_s) } else { Empty },
            Text(&fault.title()),
        ])?;
    }
    Ok(())
}

fn replicas(_: &Series, data: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    let observed = |offset: i64| if offset < 0 { Empty } else { Whole(offset) };
    for replica in &data.replicas.all {
        for (bin, offsets) in sheet.rows_of(&replica.offsets, data.replicas.all.len()) {
            let log_end = offsets.map_or(Empty, |offsets| observed(offsets.log_end));
            let high_watermark = offsets.map_or(Empty, |offsets| observed(offsets.high_watermark));
            sheet.row(&[
                StartOf(bin + 1),
                Text(&replica.partition),
                Cell::count(replica.broker),
                log_end,
                high_watermark,
            ])?;
        }
    }
    Ok(())
}

fn isr(_: &Series, data: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for change in &data.replicas.isr {
        sheet.row(&[Decimal(change.time_s), Text(&change.partition), Cell::count(change.size)])?;
    }
    Ok(())
}

fn elections(_: &Series, data: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for start in super::elections(data) {
        sheet.row(&[
            Decimal(start.time_s),
            Text(&start.partition),
            Cell::count(start.broker),
            Cell::count(start.epoch),
        ])?;
    }
    Ok(())
}

fn truncations(_: &Series, data: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for cut in &data.replicas.truncations {
        sheet.row(&[
            Decimal(cut.time_s),
            Text(&cut.partition),
            Cell::count(cut.broker),
            Whole(cut.from),
            Whole(cut.to),
        ])?;
    }
    Ok(())
}

fn lag(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for lag in &series.lag.all {
        lag_rows(sheet, [&lag.consumer, &lag.partition], &lag.records, series.lag.all.len())?;
    }
    Ok(())
}

fn owners(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for Owned { group, partition, member, generation, from_s, to_s } in &series.groups.owners {
        sheet.row(&[
            Text(group),
            Text(partition),
            Text(member),
            Cell::count(*generation),
            Decimal(*from_s),
            Decimal(*to_s),
        ])?;
    }
    Ok(())
}

fn rebalances(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for Rebalance { group, generation, members, began_s, ended_s } in &series.groups.rebalances {
        let [began, ended, length] = [*began_s, *ended_s, ended_s - began_s].map(Decimal);
        sheet.row(&[Text(group), Cell::count(*generation), Cell::count(*members), began, ended, length])?;
    }
    Ok(())
}

fn group_lag(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for lag in &series.groups.lag {
        lag_rows(sheet, [&lag.group, &lag.partition], &lag.records, series.groups.lag.len())?;
    }
    Ok(())
}

fn disk(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for (broker, bins) in &series.activity.syncs {
        for (bin, syncs) in bins.iter() {
            let times_ms = [syncs.total_ms / syncs.count as f64, syncs.slowest_ms];
            let [mean, slowest] = if syncs.count > 0 { times_ms.map(Decimal) } else { [Empty; 2] };
            sheet.row(&[
                StartOf(bin),
                Text(broker),
                Cell::count(syncs.count),
                Cell::count(syncs.queue),
                mean,
                slowest,
            ])?;
        }
    }
    Ok(())
}

fn links(series: &Series, _: &Data, sheet: &mut Sheet) -> csv::Result<()> {
    for link in &series.activity.links {
        for (bin, bytes) in link.bytes.iter().filter(|(_, bytes)| **bytes > 0) {
            sheet.row(&[StartOf(bin), Text(&link.from), Text(&link.to), Cell::count(*bytes)])?;
        }
    }
    Ok(())
}

/// Writes the rows of one reader's lag in one partition, in a table that has `series_count` such series.
fn lag_rows(
    sheet: &mut Sheet,
    [reader, partition]: [&str; 2],
    lag: &Binned<Option<i64>>,
    series_count: usize,
) -> csv::Result<()> {
    for (bin, records) in sheet.rows_of(lag, series_count) {
        if let Some(&Some(records)) = records {
            sheet.row(&[StartOf(bin + 1), Text(reader), Text(partition), Whole(records)])?;
        }
    }
    Ok(())
}
