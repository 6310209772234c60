//! The polling service of a table of messages.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use tokio::sync::Mutex;
use tribunal_app::{Context, Header, Producer, ProducerRecord};
use tribunal_app_database::{Database, DatabaseError};
use tribunal_contract::Span;
use tribunal_outbox::{Outbox, OutboxError, Overlap, Poller, PollerConfig, Retries, Schedule, Stored, create};

use crate::Timetable;

/// The time after which a notification counts as failed.
const PATIENCE: Span = Span::from_secs(10);
/// The pause between two rounds of notifications.
const NOTIFY_EVERY: Span = Span::from_secs(1);
/// The most messages of such a round.
const NOTIFIED: u32 = 100;

/// Why the table of messages could not be used. Its text says what to do.
#[derive(Debug)]
pub enum StoreError {
    /// SQLite refuses: the database is locked, full or damaged.
    Table(OutboxError),
    /// The disk has failed, and the database must be opened again.
    Disk(DatabaseError),
}

impl From<DatabaseError> for StoreError {
    fn from(error: DatabaseError) -> StoreError {
        match error {
            DatabaseError::Sql(error) => StoreError::Table(error.into()),
            error => StoreError::Disk(error),
        }
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoreError::Table(error) => error.fmt(f),
            StoreError::Disk(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for StoreError {}

/// The settings of the service.
#[derive(Clone, Debug)]
pub struct Service {
    /// The poller.
    pub poller: PollerConfig,
    /// When the service looks for messages.
    pub schedule: Schedule,
}

/// Sends a record, and keeps it in the table if its delivery fails for good. Returns the id of its row in that case. Later
/// records with the same key may overtake it; `enqueue` keeps their order.
///
/// # Errors
/// If the delivery and the database both fail. The record may then be nowhere.
pub async fn send_or_keep(
    ctx: &Context,
    database: &Database,
    producer: &Producer,
    record: ProducerRecord,
    retries: &Retries,
) -> Result<Option<i64>, StoreError> {
    let Err(error) = producer.send(record.clone()).await else { return Ok(None) };
    let now = ctx.now();
    let kept =
        database.call(|sql| create(sql).and_then(|()| Outbox::of(sql).keep(&record, &error.to_string(), retries, now)));
    Ok(Some(kept.await?))
}

/// Reports a message whose last attempt has failed to a topic, as the `notify` of [`send_stored`]. The key is the id of its
/// row and the value its error; the headers `topic` and `attempts` say the rest. Its own value may be what Kafka refuses, and
/// stays in the table.
pub async fn report_to_topic(producer: &Producer, topic: &str, message: &Stored) -> bool {
    let mut report = ProducerRecord::new(topic, message.error.clone()).with_key(message.id.to_string());
    let headers = [("topic", message.record.topic.to_string()), ("attempts", message.attempts.to_string())];
    report.headers = headers.map(|(name, value)| Header::new(name, Some(value.into()))).into();
    producer.send(report).await.is_ok()
}

/// Sends the messages of a table, as often as needed. `notify` is called for each message whose last attempt has failed. If it
/// returns false or takes more than 10 s, the message is reported again. Other messages do not wait for it.
///
/// # Errors
/// If the database fails. A lock that another process takes while the service runs only delays it. It does not return
/// otherwise.
pub async fn send_stored(
    ctx: &Context,
    database: &Database,
    producer: &Producer,
    service: Service,
    notify: impl AsyncFnMut(&Stored) -> bool,
) -> Result<(), StoreError> {
    let (sender, notify) = (Sender::new(ctx, database, producer, service.poller).await?, Mutex::new(notify));
    let mut timetable = Timetable::new(ctx);
    let sending = timetable.add(service.schedule, Overlap::Wait, || sender.send_due());
    let notifying = timetable.add(Schedule::FixedDelay(NOTIFY_EVERY), Overlap::Skip, || async {
        sender.report_failed(&mut *notify.lock().await).await
    });
    timetable.start(sending);
    timetable.start(notifying);
    Err(timetable.run().await)
}

/// One instance of the polling service. Its two functions are tasks for a [`Timetable`].
#[derive(Clone, Debug)]
pub struct Sender {
    ctx: Context,
    database: Database,
    producer: Producer,
    poller: Rc<RefCell<Poller>>,
}

impl Sender {
    /// An instance that sends by this producer. It creates the table if that is not there.
    ///
    /// # Errors
    /// If the database fails.
    ///
    /// # Panics
    /// As [`Poller::new`].
    pub async fn new(
        ctx: &Context,
        database: &Database,
        producer: &Producer,
        poller: PollerConfig,
    ) -> Result<Sender, StoreError> {
        database.call(|sql| create(sql)).await?;
        let poller = Rc::new(RefCell::new(Poller::new(poller)));
        Ok(Sender { ctx: ctx.clone(), database: database.clone(), producer: producer.clone(), poller })
    }

    /// Sends everything that is due, and writes down what became of it.
    ///
    /// # Errors
    /// If the database fails. A lock of another process is no error: the next call goes on.
    pub async fn send_due(&self) -> Result<(), StoreError> {
        loop {
            let turn = self.database.call(|sql| self.poller.borrow_mut().turn(sql, self.ctx.now())).await;
            let Some(turn) = unless_locked(turn)?.filter(|turn| !turn.send.is_empty()) else { return Ok(()) };
            // In a task of their own, the messages get their outcomes even if this future is dropped.
            self.ctx.spawn(self.clone().send_claimed(turn.send)).await;
        }
    }

    /// Sends the first message of each key, unless their claim has taken too much of the lease.
    async fn send_claimed(self, firsts: Vec<Stored>) {
        // In a real process the claim has blocked, and the clock is read again only at the next event.
        self.ctx.sleep(Span::ZERO).await;
        if self.poller.borrow().is_late(self.ctx.now()) {
            return self.poller.borrow_mut().give_back();
        }
        let keys: Vec<_> = firsts.into_iter().map(|first| self.ctx.spawn(self.clone().send(first))).collect();
        for key in keys {
            key.await;
        }
    }

    /// Sends a message, and then those that have waited for it.
    async fn send(self, first: Stored) {
        let mut next = Some(first);
        while let Some(Stored { id, record, .. }) = next {
            let result = self.producer.send(record).await.map(drop).map_err(|error| error.to_string());
            next = self.poller.borrow_mut().delivered(id, result, self.ctx.now());
        }
    }

    /// Calls `notify` for up to 100 messages whose last attempt has failed. If it returns false or takes more than 10 s, the next
    /// call reports the message again.
    ///
    /// # Errors
    /// As [`Sender::send_due`].
    pub async fn report_failed(&self, notify: &mut impl AsyncFnMut(&Stored) -> bool) -> Result<(), StoreError> {
        let failed = unless_locked(self.database.call(|sql| Outbox::of(sql).failed(NOTIFIED)).await)?;
        for message in failed.unwrap_or_default() {
            if self.ctx.timeout(PATIENCE, notify(&message)).await == Some(true) {
                unless_locked(self.database.call(|sql| Outbox::of(sql).note(message.id)).await)?;
            }
        }
        Ok(())
    }
}

/// None if the database is locked. Nothing has changed then.
fn unless_locked<T>(result: Result<T, DatabaseError>) -> Result<Option<T>, StoreError> {
    match result.map_err(StoreError::from) {
        Err(StoreError::Table(OutboxError::Locked(_))) => Ok(None),
        result => result.map(Some),
    }
}
