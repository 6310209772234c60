//! The application of a producer with an outbox: an async function with SQLite on its simulated disk.
//!
//! It uses the library as any application does, and tells the properties what it accepts, reports and keeps.

use std::cell::Cell;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::task::Poll;

use bytes::Bytes;
use tribunal_app::{Application, Compression, Context, Producer, ProducerRecord};
use tribunal_app_database::{Database, OpenDatabase};
use tribunal_common::{ClientObs, Obs, OutboxObs, planted};
use tribunal_contract::{Span, Time};
use tribunal_language::{Outbox, Store};
use tribunal_outbox::rusqlite::{self, Connection};
use tribunal_outbox::{PollerConfig, Schedule, Stored, create, enqueue};
use tribunal_patterns_app::{Service, StoreError, send_or_keep, send_stored};

use super::ProducerAppConfig;

/// The wait before the database is opened again after an error, and between two looks whether everything is sent.
const PAUSE: Span = Span::from_millis(200);

/// Whether a row still needs the service: one to be reported, or one to be sent that no stopped one holds back.
const UNDONE: &str = "SELECT EXISTS (SELECT 1 FROM outbox AS o WHERE status <> 'pending' AND noted = 0 OR status = 'pending' AND NOT EXISTS
    (SELECT 1 FROM outbox WHERE status <> 'failed' AND status = 'stopped' AND topic = o.topic AND key = o.key AND id < o.id))";

/// An application, and its callers. They outlive its processes: a request that is due while it is down waits, and one that it
/// has not answered is not made again.
#[derive(Debug)]
pub(crate) struct OutboxApp {
    pub(crate) outbox: Outbox,
    producer: ProducerAppConfig,
    compression: Compression,
    pub(crate) poller: PollerConfig,
    /// The number of the next request.
    next: Cell<u64>,
    /// The workload's zero, which is the first start.
    zero: Cell<Option<Time>>,
    /// Whether no more requests come.
    pub(crate) is_closed: Cell<bool>,
}

type Part<'p> = Pin<Box<dyn Future<Output = Result<(), StoreError>> + 'p>>;

impl OutboxApp {
    pub(crate) fn new(
        outbox: Outbox,
        producer: ProducerAppConfig,
        compression: Compression,
        poller: PollerConfig,
    ) -> OutboxApp {
        OutboxApp {
            outbox,
            producer,
            compression,
            poller,
            next: Cell::new(0),
            zero: Cell::new(None),
            is_closed: Cell::new(false),
        }
    }

    /// A process. It ends once no more requests come and everything is sent or reported.
    pub(crate) fn process(self: Rc<Self>) -> Application {
        let brokers = self.producer.client.net.bootstrap.clone();
        let main = async move |ctx: Context| {
            self.zero.set(self.zero.get().or(Some(ctx.now())));
            while self.serve(&ctx).await.is_err() {
                ctx.sleep(PAUSE).await;
            }
        };
        Application::new(main, brokers)
    }

    /// Opens the database, and works until everything is done or the database fails.
    async fn serve(&self, ctx: &Context) -> Result<(), StoreError> {
        let database = ctx.database("outbox.db").await?;
        let tables = |sql: &mut Connection| {
            create(sql).and_then(|()| sql.execute_batch("CREATE TABLE IF NOT EXISTS booked (value BLOB)"))
        };
        database.call(tables).await?;
        tell(ctx, OutboxObs::Opened);
        let producers: Vec<Producer> =
            (0..self.outbox.pollers).map(|_| ctx.producer_with(self.producer.client.clone())).collect();
        producers.iter().for_each(|producer| producer.set_compression(self.compression));
        let mut parts: Vec<Part<'_>> = vec![Box::pin(self.answer_and_end(ctx, &database, &producers))];
        for producer in &producers {
            let poller = PollerConfig {
                instance: format!("{}-{:x}", self.poller.instance, ctx.random()),
                ..self.poller.clone()
            };
            let service = Service { poller, schedule: Schedule::FixedDelay(self.outbox.poll_every) };
            let notify = async |message: &Stored| {
                tell(ctx, OutboxObs::Reported(message.record.value.clone().unwrap_or_default()));
                true
            };
            parts.push(Box::pin(send_stored(ctx, &database, producer, service, notify)));
        }
        poll_fn(|waker| {
            parts.iter_mut().map(|part| part.as_mut().poll(waker)).find(Poll::is_ready).unwrap_or(Poll::Pending)
        })
        .await
    }

    /// Answers the requests. Then it waits for the service, and tells what the database has.
    async fn answer_and_end(
        &self,
        ctx: &Context,
        database: &Database,
        producers: &[Producer],
    ) -> Result<(), StoreError> {
        let mut deliveries = Vec::new();
        while !self.is_closed.get() {
            let records = self.requests(ctx).await;
            match self.outbox.store {
                Store::All => self.book(ctx, database, records).await?,
                Store::Failed => deliveries.extend(records.into_iter().map(|record| {
                    let (own, database, producer) = (ctx.clone(), database.clone(), producers[0].clone());
                    let retries = self.poller.retries;
                    ctx.spawn(async move {
                        if send_or_keep(&own, &database, &producer, record.clone(), &retries).await.is_ok() {
                            accepted(&own, record);
                        }
                    })
                })),
            }
        }
        for delivery in deliveries {
            delivery.await;
        }
        while database.call(|sql| sql.query_row(UNDONE, [], |row| row.get::<_, bool>(0))).await?
            || producers.iter().any(|producer| producer.undelivered() > 0)
        {
            ctx.sleep(PAUSE).await;
        }
        database.call(contents).await?.into_iter().for_each(|row| tell(ctx, row));
        tell(ctx, OutboxObs::Drained);
        Ok(())
    }

    /// Waits for a moment or the next request, and returns the records of all that are due.
    async fn requests(&self, ctx: &Context) -> Vec<ProducerRecord> {
        let (source, first) = (&self.producer.source, self.next.get());
        let due = |n| self.zero.get().unwrap_or_default() + self.producer.start_after + source.due(n);
        let wait = if first < source.count() { due(first).since(ctx.now()).min(PAUSE) } else { PAUSE };
        ctx.sleep(wait).await;
        let count =
            (first..source.count()).take_while(|n| due(*n) <= ctx.now() && !self.is_closed.get()).count() as u64;
        self.next.set(first + count);
        (first..first + count).map(|n| source.record(n, |below| (ctx.random() % u64::from(below)) as u32)).collect()
    }

    /// Writes a business row and a message for each record, all in one transaction.
    async fn book(&self, ctx: &Context, database: &Database, records: Vec<ProducerRecord>) -> Result<(), StoreError> {
        let write = |sql: &mut Connection| {
            let mut transaction = sql.transaction()?;
            for record in &records {
                transaction.prepare_cached("INSERT INTO booked VALUES (?1)")?.execute([record.value.as_deref()])?;
            }
            if planted!(self.poller.bugs, DualWrite) {
                transaction.commit()?;
                transaction = sql.transaction()?;
            }
            for record in &records {
                enqueue(&transaction, record, ctx.now())?;
            }
            transaction.commit()
        };
        if !records.is_empty() {
            database.call(write).await?;
        }
        records.into_iter().for_each(|record| accepted(ctx, record));
        Ok(())
    }
}

/// The business rows and the messages of the database.
fn contents(sql: &mut Connection) -> rusqlite::Result<Vec<OutboxObs>> {
    let mut rows =
        sql.prepare("SELECT value, NULL FROM booked UNION ALL SELECT payload, status <> 'pending' FROM outbox")?;
    let rows = rows.query_map([], |row| {
        let value = Bytes::from(row.get::<_, Vec<u8>>(0)?);
        Ok(match row.get(1)? {
            None => OutboxObs::Booked(value),
            Some(has_failed) => OutboxObs::Left { value, has_failed },
        })
    })?;
    rows.collect()
}

fn accepted(ctx: &Context, record: ProducerRecord) {
    tell(ctx, OutboxObs::Accepted { key: record.key, value: record.value.unwrap_or_default() });
}

fn tell(ctx: &Context, obs: OutboxObs) {
    ctx.observe(Obs::Client(ClientObs::Outbox(obs)));
}
