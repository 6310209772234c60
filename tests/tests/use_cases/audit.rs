//! The second judge of a use case: a script in SQL that knows the records of the topics, and nothing of the application.
//!
//! Each topic is a table with the columns `n` (the offset), `key` and `value`. The script makes the views `expected` and
//! `found`, which must have the same rows.

use tribunal::testing::app::{Context, Error, Isolation};
use tribunal_outbox::rusqlite::types::Value;
use tribunal_outbox::rusqlite::{Connection, Row};

use super::{key, read_all};

/// Reads the committed records of topics, each with its number of partitions, and lets a script judge them.
pub(super) async fn audit(ctx: &Context, topics: &[(&str, i32)], script: &str) -> Result<(), Error> {
    let partitions: Vec<_> = topics.iter().flat_map(|&(topic, count)| (0..count).map(move |n| (topic, n))).collect();
    let mut config = ctx.reader_config();
    config.isolation = Isolation::ReadCommitted;
    let records = read_all(ctx, &ctx.reader_with(config, &partitions), &partitions).await?;
    let sql = Connection::open_in_memory().unwrap();
    for (topic, _) in topics {
        sql.execute_batch(&format!("CREATE TABLE \"{topic}\" (n INTEGER, key TEXT, value TEXT)")).unwrap();
    }
    // An application that still runs may pass on the records that mark the ends.
    for record in records.iter().filter(|record| !record.text().starts_with("end ")) {
        let insert = format!("INSERT INTO \"{}\" VALUES (?1, ?2, ?3)", record.topic);
        sql.execute(&insert, (record.offset, key(record), record.text())).unwrap();
    }
    sql.execute_batch(script).unwrap();
    let (expected, found) = (rows(&sql, "expected"), rows(&sql, "found"));
    assert!(!expected.is_empty(), "the script expects nothing");
    let first = (0..expected.len().max(found.len())).find(|n| expected.get(*n) != found.get(*n));
    if let Some(n) = first {
        panic!("the script expects {:?} and finds {:?}", expected.get(n), found.get(n));
    }
    Ok(())
}

/// The rows of a view as sorted texts.
fn rows(sql: &Connection, view: &str) -> Vec<String> {
    let text = |row: &Row<'_>| Ok(format!("{:?}", (0..).map_while(|n: usize| row.get(n).ok()).collect::<Vec<Value>>()));
    let mut query = sql.prepare(&format!("SELECT * FROM {view}")).unwrap();
    let mut rows: Vec<String> = query.query_map([], text).unwrap().map(Result::unwrap).collect();
    rows.sort();
    rows
}
