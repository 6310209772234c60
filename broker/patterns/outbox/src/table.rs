//! The table, and the ways into it.

use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, params};
use tribunal_client::ProducerRecord;
use tribunal_contract::Time;

use crate::message::to_json;
use crate::settle::back_off;
use crate::{Retries, Stored};

/// The wait for a database that another process has locked.
const BUSY: Duration = Duration::from_secs(5);

/// A row is `pending` until it is sent. After the last attempt it is `failed`; or `stopped`, if later messages with its key
/// have to wait for it. `free_at` is when it may be claimed, in milliseconds since the Unix epoch: after a back-off, after
/// the lease of an instance that has claimed it, or after a message before it. In the last case `owner` is empty.
const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS outbox (
        id INTEGER PRIMARY KEY AUTOINCREMENT,
        topic TEXT NOT NULL,
        partition INTEGER,
        key BLOB,
        payload BLOB,
        headers TEXT NOT NULL DEFAULT '[]',
        status TEXT NOT NULL DEFAULT 'pending' CHECK (status IN ('pending', 'failed', 'stopped')),
        attempts INTEGER NOT NULL DEFAULT 0,
        error TEXT NOT NULL DEFAULT '',
        created INTEGER NOT NULL,
        free_at INTEGER NOT NULL DEFAULT 0,
        owner TEXT,
        noted INTEGER NOT NULL DEFAULT 0
    );
    CREATE INDEX IF NOT EXISTS outbox_free ON outbox (free_at, id) WHERE status = 'pending';
    CREATE INDEX IF NOT EXISTS outbox_order ON outbox (topic, key, id) WHERE status <> 'failed';
    CREATE INDEX IF NOT EXISTS outbox_behind ON outbox (topic, key) WHERE status = 'pending' AND owner = '';
    CREATE INDEX IF NOT EXISTS outbox_failed ON outbox (id) WHERE status <> 'pending' AND noted = 0;
";

/// The table `outbox` of the application's database.
#[derive(Debug)]
pub struct Outbox<'c> {
    pub(crate) db: &'c mut Connection,
}

/// The number of messages by what became of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Messages to be sent.
    pub pending: u64,
    /// Messages whose last attempt has failed.
    pub failed: u64,
}

/// Opens a database file for several processes, and creates the file and the table if they are not there.
///
/// # Errors
/// If the file cannot be opened or is no database.
pub fn open(path: &Path) -> rusqlite::Result<Connection> {
    let db = Connection::open(path)?;
    db.busy_timeout(BUSY)?;
    // With a write-ahead log the application may read while a claim is written. A commit is durable once it returns.
    db.pragma_update(None, "journal_mode", "wal")?;
    db.pragma_update(None, "synchronous", "full")?;
    create(&db)?;
    Ok(db)
}

/// Creates the table if it is not there.
///
/// # Errors
/// If the database refuses.
pub fn create(db: &Connection) -> rusqlite::Result<()> {
    // In one transaction it takes fewer syncs, and the caller may have one open.
    db.execute_batch("SAVEPOINT outbox")?;
    let created = db.execute_batch(SCHEMA);
    // After some errors SQLite has ended the transaction by itself.
    created.and(db.execute_batch("RELEASE outbox"))
}

impl<'c> Outbox<'c> {
    /// The table of this database, which [`create`] has created.
    pub fn of(db: &'c mut Connection) -> Outbox<'c> {
        Outbox { db }
    }

    /// Keeps a record whose delivery has failed for good, so that it is sent again. That was its first attempt.
    ///
    /// # Errors
    /// If the database refuses. The record is then nowhere, and the application has to deal with it.
    pub fn keep(
        &mut self,
        record: &ProducerRecord,
        error: &str,
        retries: &Retries,
        now: Time,
    ) -> rusqlite::Result<i64> {
        let db = self.db.transaction()?;
        let id = enqueue(&db, record, now)?;
        db.prepare_cached("UPDATE outbox SET attempts = 1, error = ?2 WHERE id = ?1")?.execute(params![id, error])?;
        back_off(&db, id, 1, retries, now)?;
        db.commit()?;
        Ok(id)
    }

    /// How many messages there are.
    ///
    /// # Errors
    /// If the database refuses.
    pub fn counts(&self) -> rusqlite::Result<Counts> {
        let count =
            |sql: &str| self.db.prepare_cached(sql)?.query_row([], |row| row.get::<_, i64>(0).map(i64::cast_unsigned));
        Ok(Counts {
            pending: count("SELECT count(*) FROM outbox WHERE status = 'pending'")?,
            failed: count("SELECT count(*) FROM outbox WHERE status <> 'pending'")?,
        })
    }

    /// The messages whose last attempt has failed and that nobody has taken note of, oldest first, at most `limit`.
    ///
    /// # Errors
    /// If the database refuses, or a row is no message.
    pub fn failed(&self, limit: u32) -> rusqlite::Result<Vec<Stored>> {
        let columns = Stored::COLUMNS;
        let sql =
            format!("SELECT {columns} FROM outbox WHERE status <> 'pending' AND noted = 0 ORDER BY id LIMIT {limit}");
        let mut statement = self.db.prepare_cached(&sql)?;
        let mut rows = statement.query([])?;
        let mut failed = Vec::new();
        while let Some(row) = rows.next()? {
            failed.push(Stored::read(row)?);
        }
        Ok(failed)
    }

    /// Takes note of a failed message: [`Outbox::failed`] no longer returns it. It stays in the table.
    ///
    /// # Errors
    /// If the database refuses.
    pub fn note(&mut self, id: i64) -> rusqlite::Result<()> {
        self.db.prepare_cached("UPDATE outbox SET noted = 1 WHERE id = ?1")?.execute([id])?;
        Ok(())
    }

    /// Gives a failed message new attempts. Returns false if there is no such message.
    ///
    /// # Errors
    /// If the database refuses.
    pub fn retry(&mut self, id: i64) -> rusqlite::Result<bool> {
        self.resolve(
            id,
            "UPDATE outbox SET status = 'pending', attempts = 0, noted = 0, free_at = 0
             WHERE id = ?1 AND status <> 'pending'",
        )
    }

    /// Removes a failed message for good. Returns false if there is no such message.
    ///
    /// # Errors
    /// If the database refuses.
    pub fn discard(&mut self, id: i64) -> rusqlite::Result<bool> {
        self.resolve(id, "DELETE FROM outbox WHERE id = ?1 AND status <> 'pending'")
    }

    fn resolve(&mut self, id: i64, sql: &str) -> rusqlite::Result<bool> {
        let db = self.db.transaction()?;
        // The messages behind it need not wait any longer.
        db.execute(
            "UPDATE outbox SET free_at = 0, owner = NULL
             WHERE status <> 'failed' AND status = 'pending' AND ifnull(owner, '') = ''
             AND free_at > 0 AND (topic, key) = (SELECT topic, key FROM outbox WHERE id = ?1 AND status = 'stopped')",
            [id],
        )?;
        let changed = db.execute(sql, [id])?;
        db.commit()?;
        Ok(changed > 0)
    }
}

/// Writes a message into the table, in the caller's transaction. Returns its id.
///
/// # Errors
/// If the database refuses, or the database has no table `outbox`: [`create`] creates it.
pub fn enqueue(db: &Connection, record: &ProducerRecord, now: Time) -> rusqlite::Result<i64> {
    let sql = "INSERT INTO outbox (topic, partition, key, payload, headers, created) VALUES (?1, ?2, ?3, ?4, ?5, ?6)";
    db.prepare_cached(sql)?.execute(params![
        record.topic.as_str(),
        record.partition,
        record.key.as_deref(),
        record.value.as_deref(),
        to_json(&record.headers),
        now.as_millis(),
    ])?;
    Ok(db.last_insert_rowid())
}
