//! The polling service of a table of messages.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use tribunal_app::{Context, Header, Producer, ProducerRecord};
use tribunal_app_database::{Database, DatabaseError};
use tribunal_contract::Span;
use tribunal_outbox::rusqlite::ErrorCode;
use tribunal_outbox::{Outbox, Overlap, Poller, PollerConfig, Retries, Schedule, Scheduler, Stored, create};

/// The wait for a delivery after which the service looks again.
const LOOK: Span = Span::from_millis(5);
/// The longest sleep between two looks at the schedule.
const LONGEST: Span = Span::from_secs(60);
/// The time after which a notification counts as failed.
const PATIENCE: Span = Span::from_secs(10);
/// The pause between two rounds of notifications.
const NOTIFY_EVERY: Span = Span::from_secs(1);
/// The most messages of such a round.
const NOTIFIED: u32 = 100;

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
) -> Result<Option<i64>, DatabaseError> {
    let Err(error) = producer.send(record.clone()).await else { return Ok(None) };
    let now = ctx.now();
    let kept =
        database.call(|sql| create(sql).and_then(|()| Outbox::of(sql).keep(&record, &error.to_string(), retries, now)));
    kept.await.map(Some)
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
    mut notify: impl AsyncFnMut(&Stored) -> bool,
) -> Result<(), DatabaseError> {
    database.call(|sql| create(sql)).await?;
    let mut sending = pin!(send_on_schedule(ctx, database, producer, service));
    let mut notifying = pin!(async {
        loop {
            unless_locked(report_failed(ctx, database, &mut notify).await)?;
            ctx.sleep(NOTIFY_EVERY).await;
        }
    });
    std::future::poll_fn(|task| match sending.as_mut().poll(task) {
        Poll::Pending => notifying.as_mut().poll(task),
        failed => failed,
    })
    .await
}

/// A locked database has changed nothing, and the next round tries again.
fn unless_locked(result: Result<(), DatabaseError>) -> Result<(), DatabaseError> {
    match result {
        Err(DatabaseError::Sql(error)) if error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy) => Ok(()),
        result => result,
    }
}

async fn report_failed(
    ctx: &Context,
    database: &Database,
    notify: &mut impl AsyncFnMut(&Stored) -> bool,
) -> Result<(), DatabaseError> {
    for message in database.call(|sql| Outbox::of(sql).failed(NOTIFIED)).await? {
        if ctx.timeout(PATIENCE, notify(&message)).await == Some(true) {
            database.call(|sql| Outbox::of(sql).note(message.id)).await?;
        }
    }
    Ok(())
}

async fn send_on_schedule(
    ctx: &Context,
    database: &Database,
    producer: &Producer,
    service: Service,
) -> Result<(), DatabaseError> {
    let poller = Rc::new(RefCell::new(Poller::new(service.poller)));
    let mut scheduler = Scheduler::default();
    let task = scheduler.add(service.schedule, Overlap::Wait);
    scheduler.start(task, ctx.now());
    loop {
        while scheduler.next_run(ctx.now()).is_some() {
            unless_locked(run(ctx, database, producer, &poller).await)?;
            scheduler.ended(task, ctx.now());
        }
        let now = ctx.now();
        let left = scheduler.next_due().map_or(LONGEST, |due| due.since(now));
        ctx.sleep(left.clamp(Span::from_millis(1), LONGEST)).await;
    }
}

/// Sends everything that is due.
async fn run(
    ctx: &Context,
    database: &Database,
    producer: &Producer,
    poller: &Rc<RefCell<Poller>>,
) -> Result<(), DatabaseError> {
    loop {
        let now = ctx.now();
        let turn = database.call(|sql| poller.borrow_mut().turn(sql, now)).await?;
        if turn.send.is_empty() {
            return Ok(());
        }
        let flying = Rc::new(Cell::new(turn.send.len()));
        for message in turn.send {
            ctx.spawn(send(ctx.clone(), producer.clone(), poller.clone(), message, flying.clone()));
        }
        while flying.get() > 0 {
            ctx.sleep(LOOK).await;
        }
    }
}

/// Sends a message, and then those that have waited for it.
async fn send(ctx: Context, producer: Producer, poller: Rc<RefCell<Poller>>, first: Stored, flying: Rc<Cell<usize>>) {
    let mut next = Some(first);
    while let Some(Stored { id, record, .. }) = next {
        let result = producer.send(record).await.map(drop).map_err(|error| error.to_string());
        next = poller.borrow_mut().delivered(id, result, ctx.now());
    }
    flying.set(flying.get() - 1);
}
