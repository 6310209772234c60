//! The CSV files that have rows for the cluster, for each topic and for each group. The columns `of` and `name` say whose a row is.

use std::path::Path;

use super::sheet::Cell::{self, Decimal, Empty, StartOf, Text, Whole};
use super::sheet::Sheet;
use super::{Condition, Series, Share, Sums, Timings, counts_over_time, heat_row_start_ms, leaders_over_time};
use crate::figures::data::Data;
use crate::files::key_figures::FIGURES;
use crate::{ReportError, Scope};

/// A CSV file of a report.
struct Table {
    name: &'static str,
    header: &'static [&'static str],
    /// Writes the rows of the cluster, a topic or a group.
    write_rows: fn(&Series, &Sums, &mut Sheet) -> csv::Result<()>,
}

const TABLES: [Table; 10] = [
    Table { name: "figures.csv", header: &["of", "name", "figure", "value"], write_rows: key_figures },
    Table {
        name: "latency.csv",
        header: &["start_s", "sends", "p50_ms", "p95_ms", "p99_ms", "max_ms", "of", "name"],
        write_rows: |_, sums, sheet| quantiles(&sums.latency.send, &sums.scope, sheet),
    },
    Table {
        name: "delivery.csv",
        header: &["start_s", "deliveries", "p50_ms", "p95_ms", "p99_ms", "max_ms", "of", "name"],
        write_rows: |_, sums, sheet| quantiles(&sums.latency.delivery, &sums.scope, sheet),
    },
    Table {
        name: "heat_map.csv",
        header: &["start_s", "operation", "from_ms", "to_ms", "records", "of", "name"],
        write_rows: heat_map,
    },
    Table {
        name: "distribution.csv",
        header: &["operation", "latency_ms", "share", "of", "name"],
        write_rows: distribution,
    },
    Table {
        name: "rate.csv",
        header: &["start_s", "operation", "outcome", "records_per_s", "of", "name"],
        write_rows: rate,
    },
    Table {
        name: "availability.csv",
        header: &["start_s", "of", "name", "sends", "acknowledged", "available"],
        write_rows: availability,
    },
    Table {
        name: "replication.csv",
        header: &["time_s", "condition", "partitions", "of", "name"],
        write_rows: replication,
    },
    Table { name: "leaders.csv", header: &["time_s", "broker", "partitions", "of", "name"], write_rows: leaders },
    Table { name: "reader_lag.csv", header: &["end_s", "reader", "topic", "lag_records"], write_rows: reader_lag },
];

/// The name and the header of each file.
pub(super) fn headers() -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    TABLES.iter().map(|table| (table.name, table.header))
}

/// Writes the files into a folder. They are open together, so that the sums of each topic are computed only once.
pub(super) fn write(series: &Series, data: &Data, folder: &Path) -> Result<(), ReportError> {
    let error_in = |table: &Table, error| ReportError::csv(&folder.join(table.name), error);
    let mut sheets = Vec::new();
    for table in &TABLES {
        let sheet = Sheet::create(&folder.join(table.name), table.header, data.bins);
        sheets.push((table, sheet.map_err(|error| error_in(table, error))?));
    }
    let mut write_rows = |sums: &Sums| -> Result<(), ReportError> {
        for (table, sheet) in &mut sheets {
            (table.write_rows)(series, sums, sheet).map_err(|error| error_in(table, error))?;
        }
        Ok(())
    };
    write_rows(&series.whole)?;
    for scope in &series.parts {
        write_rows(&series.sums_of(data, scope))?;
    }
    sheets.into_iter().try_for_each(|(table, sheet)| sheet.finish().map_err(|error| error_in(table, error)))
}

fn key_figures(series: &Series, Sums { scope, .. }: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    let Some(figures) = series.key_figures.as_ref().and_then(|figures| figures.of(scope)) else { return Ok(()) };
    let [of, name] = scope.columns().map(Text);
    if !scope.is_group() {
        sheet.row(&[of, name, Text("acknowledged"), Cell::count(figures.acknowledged)])?;
    }
    for figure in &FIGURES {
        if let Some(value) = figure.value(&figures, scope) {
            sheet.row(&[of, name, Text(figure.key), Decimal(value)])?;
        }
    }
    Ok(())
}

fn quantiles(timings: &Timings, scope: &Scope, sheet: &mut Sheet) -> csv::Result<()> {
    let [of, name] = scope.columns().map(Text);
    for bin in &timings.by_bin {
        let [p50, p95, p99, max] = bin.quantiles_ms.map(Decimal);
        sheet.row(&[StartOf(bin.bin), Cell::count(bin.count), p50, p95, p99, max, of, name])?;
    }
    Ok(())
}

/// The latencies of sends and of deliveries, each with the name of its operation.
fn timings(sums: &Sums) -> [(Cell<'static>, &Timings); 2] {
    [(Text("send"), &sums.latency.send), (Text("delivery"), &sums.latency.delivery)]
}

fn heat_map(_: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    let [of, name] = sums.scope.columns().map(Text);
    for (operation, timings) in timings(sums) {
        for bin in &timings.by_bin {
            for (&row, &count) in &bin.heat {
                let [from, to] = [row, row + 1].map(heat_row_start_ms).map(Decimal);
                sheet.row(&[StartOf(bin.bin), operation, from, to, Cell::count(count), of, name])?;
            }
        }
    }
    Ok(())
}

fn distribution(_: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    let [of, name] = sums.scope.columns().map(Text);
    for (operation, timings) in timings(sums) {
        for &(latency_ms, share) in &timings.whole.empirical {
            sheet.row(&[operation, Decimal(latency_ms), Decimal(share), of, name])?;
        }
    }
    Ok(())
}

fn rate(_: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    let [of, name] = sums.scope.columns().map(Text);
    for rate in &sums.rate.all {
        for (bin, per_second) in rate.per_second.iter().enumerate() {
            sheet.row(&[
                StartOf(bin),
                Text(rate.kind.name()),
                Text(rate.outcome.name()),
                Decimal(*per_second),
                of,
                name,
            ])?;
        }
    }
    Ok(())
}

/// The rows of the cluster follow those of each partition and each client.
fn availability(series: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    if sums.scope == Scope::Cluster {
        for (of, shares) in [("partition", &series.availability.partitions), ("client", &series.availability.clients)] {
            shares.iter().try_for_each(|share| share_rows(share, [of, &share.name], sheet))?;
        }
    }
    share_rows(&sums.sends, sums.scope.columns(), sheet)
}

fn share_rows(share: &Share, [of, name]: [&str; 2], sheet: &mut Sheet) -> csv::Result<()> {
    for (bin, counts) in share.counts.iter() {
        let [sends, acknowledged, available] = [counts.sends, counts.acknowledged, counts.available].map(Cell::count);
        sheet.row(&[StartOf(bin), Text(of), Text(name), sends, acknowledged, available])?;
    }
    Ok(())
}

fn replication(series: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    let partitions = series.health.of_scope(&sums.scope);
    let [of, name] = sums.scope.columns().map(Text);
    if partitions.is_empty() {
        return Ok(());
    }
    for condition in Condition::UNHEALTHY {
        for (time_s, count) in counts_over_time(partitions, condition) {
            sheet.row(&[Decimal(time_s), Text(condition.name()), Whole(count), of, name])?;
        }
    }
    Ok(())
}

fn leaders(series: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    let [of, name] = sums.scope.columns().map(Text);
    for (broker, steps) in leaders_over_time(series.health.of_scope(&sums.scope)) {
        for (time_s, count) in steps {
            sheet.row(&[Decimal(time_s), Cell::count(broker), Whole(count), of, name])?;
        }
    }
    Ok(())
}

/// A row without a topic is over all topics of its reader. Those of the cluster and the topics include all rows of the groups.
fn reader_lag(_: &Series, sums: &Sums, sheet: &mut Sheet) -> csv::Result<()> {
    if sums.scope.is_group() {
        return Ok(());
    }
    for lag in &sums.lags {
        let topic = lag.topic.as_deref().map_or(Empty, Text);
        for (bin, records) in lag.records.iter().enumerate() {
            if let Some(records) = *records {
                sheet.row(&[StartOf(bin + 1), Text(&lag.reader), topic, Cell::count(records)])?;
            }
        }
    }
    Ok(())
}
