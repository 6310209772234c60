//! What became of claimed messages.

use rusqlite::{Transaction, TransactionBehavior, params};
use tribunal_contract::Time;
use tribunal_patterns::BackOff;

use crate::Outbox;

/// The rows that a claim has put off because of an earlier message with their key. An index has the same condition.
const PUT_OFF: &str = "status = 'pending' AND owner = ''";

/// How often a message is sent again, and what follows the last attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retries {
    /// The waits between attempts.
    pub back_off: BackOff,
    /// Whether messages with the same key wait for one whose last attempt has failed, until it is retried or discarded by
    /// hand. Otherwise they go on without it.
    pub stops_key: bool,
}

/// What became of a claimed message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Kafka has acknowledged it.
    Sent,
    /// The attempt has failed, for this reason.
    Failed(String),
    /// It was not sent, because the one before it has failed or the lease was about to end.
    Returned,
}

impl Outbox<'_> {
    /// Settles messages that `owner` has claimed: those that were sent leave the table.
    ///
    /// # Errors
    /// If the database refuses. Nothing is settled then, and the same call may be made again.
    pub fn settle(
        &mut self,
        owner: &str,
        outcomes: &[(i64, Outcome)],
        retries: &Retries,
        now: Time,
    ) -> rusqlite::Result<()> {
        let db = self.db.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let any = format!("SELECT EXISTS (SELECT 1 FROM outbox INDEXED BY outbox_behind WHERE {PUT_OFF})");
        let is_any_put_off: bool = db.prepare_cached(&any)?.query_row([], |row| row.get(0))?;
        for (id, outcome) in outcomes {
            match outcome {
                Outcome::Sent => {
                    if is_any_put_off {
                        follow_up(&db, *id)?;
                    }
                    db.prepare_cached("DELETE FROM outbox WHERE id = ?1")?.execute([id])?;
                }
                Outcome::Failed(error) => fail(&db, owner, *id, error, retries, now)?,
                Outcome::Returned => {
                    let sql = "UPDATE outbox SET owner = NULL, free_at = 0 WHERE id = ?1 AND owner = ?2";
                    db.prepare_cached(sql)?.execute(params![id, owner])?;
                }
            }
        }
        db.commit()?;
        Ok(())
    }
}

/// Notes a failed attempt, unless another instance has the message by now.
fn fail(db: &Transaction<'_>, owner: &str, id: i64, error: &str, retries: &Retries, now: Time) -> rusqlite::Result<()> {
    let sql = "UPDATE outbox SET attempts = attempts + 1, error = ?3, owner = NULL
               WHERE id = ?1 AND owner = ?2 AND status = 'pending' RETURNING attempts";
    let mut statement = db.prepare_cached(sql)?;
    let mut rows = statement.query(params![id, owner, error])?;
    let Some(row) = rows.next()? else { return Ok(()) };
    let attempts: u32 = row.get(0)?;
    drop(rows);
    back_off(db, id, attempts, retries, now)
}

/// Says when a message that has failed so often is sent again, or that it is not.
pub(crate) fn back_off(
    db: &Transaction<'_>,
    id: i64,
    attempts: u32,
    retries: &Retries,
    now: Time,
) -> rusqlite::Result<()> {
    match retries.back_off.delay(attempts) {
        Some(delay) => {
            let free_at = (now + delay).as_millis();
            db.prepare_cached("UPDATE outbox SET free_at = ?2 WHERE id = ?1")?.execute(params![id, free_at])?;
        }
        None => {
            let status = if retries.stops_key { "stopped" } else { "failed" };
            db.prepare_cached("UPDATE outbox SET status = ?2 WHERE id = ?1")?.execute(params![id, status])?;
            if !retries.stops_key {
                follow_up(db, id)?;
            }
        }
    }
    Ok(())
}

/// Frees the messages that a claim has put off because of this one.
fn follow_up(db: &Transaction<'_>, id: i64) -> rusqlite::Result<()> {
    let sql = format!(
        "UPDATE outbox INDEXED BY outbox_behind SET free_at = 0, owner = NULL WHERE {PUT_OFF} AND id > ?1
         AND topic = (SELECT topic FROM outbox WHERE id = ?1) AND key = (SELECT key FROM outbox WHERE id = ?1)"
    );
    db.prepare_cached(&sql)?.execute([id])?;
    Ok(())
}
