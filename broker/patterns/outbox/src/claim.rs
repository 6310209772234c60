//! Claims: one instance has a message at a time.

use rusqlite::{Transaction, TransactionBehavior, params};
use tribunal_contract::{SortedMap, SortedSet, Span, Time};

use crate::{Outbox, Stored};

/// The right of an instance to messages.
#[derive(Clone, Copy, Debug)]
pub struct Lease<'a> {
    /// The name of the instance. It differs from that of every other one.
    pub owner: &'a str,
    /// The time for which others leave the messages alone. It must be longer than a delivery may take.
    pub lasts: Span,
}

impl Outbox<'_> {
    /// Claims messages that are due, at most `limit`, in the order of their ids. All messages before one with the same
    /// topic and key are claimed with it, or are gone.
    ///
    /// # Errors
    /// If the database refuses, or a row is no message. Nothing is claimed then.
    pub fn claim(&mut self, lease: Lease<'_>, limit: usize, now: Time) -> rusqlite::Result<Vec<Stored>> {
        let db = self.db.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let mut ids = SortedSet::new();
        let mut keys: SortedMap<(String, Vec<u8>), usize> = SortedMap::new();
        for (id, topic, key) in candidates(&db, limit, now)? {
            match key {
                Some(key) => *keys.entry((topic, key)).or_default() += 1,
                None => drop(ids.insert(id)),
            }
        }
        // The messages of a key are sent one after the other, so a claim with many keys takes few round trips.
        for ((topic, key), count) in keys {
            ids.extend(first_of(&db, &topic, &key, count, now)?);
        }
        let mut claimed = Vec::with_capacity(ids.len());
        {
            let until = (now + lease.lasts).as_millis();
            let sql = format!("UPDATE outbox SET owner = ?2, free_at = ?3 WHERE id = ?1 RETURNING {}", Stored::COLUMNS);
            let mut update = db.prepare_cached(&sql)?;
            for id in ids {
                let mut rows = update.query(params![id, lease.owner, until])?;
                while let Some(row) = rows.next()? {
                    claimed.push(Stored::read(row)?);
                }
            }
        }
        db.commit()?;
        Ok(claimed)
    }
}

/// Messages that nothing but an earlier one may hold back: id, topic and key.
type Candidate = (i64, String, Option<Vec<u8>>);

fn candidates(db: &Transaction<'_>, limit: usize, now: Time) -> rusqlite::Result<Vec<Candidate>> {
    let sql =
        "SELECT id, topic, key FROM outbox WHERE status = 'pending' AND free_at <= ?1 ORDER BY free_at, id LIMIT ?2";
    let mut statement = db.prepare_cached(sql)?;
    let rows = statement
        .query_map(params![now.as_millis(), limit as i64], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?;
    rows.collect()
}

/// The first messages of a key, as far as they are free. If the very first is not, the others are put off until it is, so
/// that they do not stand in the way of other keys at each claim.
fn first_of(db: &Transaction<'_>, topic: &str, key: &[u8], limit: usize, now: Time) -> rusqlite::Result<Vec<i64>> {
    let sql = "SELECT id, CASE status WHEN 'stopped' THEN 9223372036854775807 ELSE free_at END FROM outbox
               WHERE topic = ?1 AND key = ?2 AND status <> 'failed' ORDER BY id LIMIT ?3";
    let mut free = Vec::new();
    let mut statement = db.prepare_cached(sql)?;
    let mut rows = statement.query(params![topic, key, limit as i64])?;
    while let Some(row) = rows.next()? {
        let free_at: i64 = row.get(1)?;
        if free_at <= now.as_millis() {
            free.push(row.get(0)?);
            continue;
        }
        if free.is_empty() {
            let sql = "UPDATE outbox SET free_at = ?3, owner = ''
                       WHERE topic = ?1 AND key = ?2 AND status <> 'failed' AND status = 'pending' AND free_at <= ?4";
            db.prepare_cached(sql)?.execute(params![topic, key, free_at, now.as_millis()])?;
        }
        break;
    }
    Ok(free)
}
