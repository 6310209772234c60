//! Producers: they send the records of their workload, and tell the properties each send and its outcome.

use std::collections::BTreeMap;
use std::rc::Rc;

use barnabas_client::{Error, Producer};
use tribunal::apps::ProducerAppConfig;
use tribunal::world::Duty;
use tribunal_app::{Context, ErrorCode, ProducerRecord, Span};
use tribunal_client::{Partitioner, ProducerConfig};
use tribunal_common::{ClientObs, Obs, TransactionOutcome};

use crate::transport::{Kernel, bootstrap};
use crate::{BACKOFF, Usage, within};

/// The time after which an application gives up on a call.
pub(crate) const PATIENCE: Span = Span::from_secs(5);
/// The most records that are sent together.
const MOST: u64 = 50;

/// The most bytes of values in a batch of several records. The client splits no batch that a small segment cannot take.
const BATCH: usize = 2_000;

/// The client is always idempotent, with `acks=all`.
pub(crate) fn is_able(config: &ProducerAppConfig) -> bool {
    config.client.is_idempotent() && config.compression == Default::default() && config.timestamp_lag.is_none()
}

/// Sends the records of a workload when they are due.
pub(crate) async fn run(ctx: Context, config: ProducerAppConfig, duty: Rc<Duty>, usage: Usage) {
    let (source, zero) = (&config.source, ctx.now() + config.start_after);
    let mut writer = Writer::new(&ctx, &config.client, &duty, usage);
    let most = config.transactions.map_or(MOST, |plan| u64::from(plan.records));
    let mut next = 0;
    while next < source.count() && !duty.is_stopped() {
        if writer.connect().await.is_err() || ctx.now() < zero + source.due(next) {
            ctx.sleep(BACKOFF.min((zero + source.due(next)).since(ctx.now())).max(Span::from_millis(5))).await;
            continue;
        }
        let due = (next..source.count().min(next + most)).take_while(|n| zero + source.due(*n) <= ctx.now());
        let records: Vec<_> = due.map(|n| source.record(n, |below| (ctx.random() % u64::from(below)) as u32)).collect();
        next += records.len() as u64;
        let written = async {
            let Some(plan) = config.transactions else { return writer.send(records).await };
            writer.begin()?;
            writer.send(records).await?;
            writer.end(ctx.random() % 100 >= u64::from(plan.abort_percent)).await
        };
        if written.await.is_err() {
            writer.renew().await;
        }
    }
    // A new producer ends the transaction that an error has left open.
    while config.transactions.is_some() && writer.connect().await.is_err() {}
    duty.drained();
    std::future::pending().await
}

/// A producer of the client, which is replaced when it cannot go on.
pub(crate) struct Writer {
    ctx: Context,
    config: ProducerConfig,
    duty: Rc<Duty>,
    usage: Usage,
    producer: Option<Producer<Kernel>>,
    /// The id of the next send. The ids of a later producer are lower, by which the history knows that it is another one.
    id: u64,
    transactions: u64,
    /// The number of records whose partition was chosen in turn.
    turn: i32,
}

/// The low bits of an id count the sends of one producer.
const SENDS: u32 = 24;
/// The bits above count down the producers of one process, and those above them its starts.
const PRODUCERS: u32 = 16;

impl Writer {
    pub(crate) fn new(ctx: &Context, config: &ProducerConfig, duty: &Rc<Duty>, usage: Usage) -> Writer {
        let starts = u64::from(duty.incarnation);
        Writer {
            ctx: ctx.clone(),
            config: config.clone(),
            duty: duty.clone(),
            usage,
            producer: None,
            id: ((1 << 10) - starts) << (SENDS + PRODUCERS),
            transactions: starts << SENDS,
            turn: 0,
        }
    }

    /// The producer, which is made if there is none.
    pub(crate) async fn connect(&mut self) -> Result<&mut Producer<Kernel>, Error> {
        if self.producer.is_none() {
            let (transport, brokers) = (Kernel(self.ctx.clone()), bootstrap(&self.ctx));
            let made = match &self.config.transactional_id {
                Some(id) => {
                    within(&self.ctx, PATIENCE, Producer::transactional(transport, &brokers, "barnabas", id)).await
                }
                None => within(&self.ctx, PATIENCE, Producer::idempotent(transport, &brokers, "barnabas")).await,
            };
            if made.is_err() {
                self.ctx.sleep(BACKOFF).await;
            }
            self.producer = Some(made?);
            self.id = ((self.id >> SENDS) - 1) << SENDS;
        }
        self.producer()
    }

    pub(crate) fn producer(&mut self) -> Result<&mut Producer<Kernel>, Error> {
        self.producer.as_mut().ok_or(Error::Missing("producer"))
    }

    /// Drops the producer after an error.
    pub(crate) async fn renew(&mut self) {
        self.producer = None;
        self.ctx.sleep(BACKOFF).await;
    }

    pub(crate) fn begin(&mut self) -> Result<(), Error> {
        self.producer()?.begin_transaction()?;
        self.transactions += 1;
        self.tell(ClientObs::TransactionBegun { number: self.transactions });
        Ok(())
    }

    pub(crate) async fn end(&mut self, commits: bool) -> Result<(), Error> {
        let (ctx, producer) = (self.ctx.clone(), self.producer()?);
        let outcome = match commits {
            true => within(&ctx, PATIENCE, producer.commit_transaction()).await.map(|()| TransactionOutcome::Committed),
            false => within(&ctx, PATIENCE, producer.abort_transaction()).await.map(|()| TransactionOutcome::Aborted),
        };
        self.tell(ClientObs::TransactionEnded { number: self.transactions, outcome: outcome? });
        Ok(())
    }

    /// Sends records, in batches for each partition. After an error the rest is not sent.
    pub(crate) async fn send(&mut self, records: Vec<ProducerRecord>) -> Result<(), Error> {
        let Some(topic) = records.first().map(|record| record.topic.clone()) else { return Ok(()) };
        let mut batches: BTreeMap<i32, Vec<ProducerRecord>> = BTreeMap::new();
        for record in records {
            let partition = self.partition_of(&record).await?;
            batches.entry(partition).or_default().push(record);
        }
        for (partition, batch) in
            batches.into_iter().flat_map(|(partition, all)| split(all).map(move |batch| (partition, batch)))
        {
            let theirs = |ProducerRecord { key, value, timestamp, .. }| {
                // Without a timestamp the client would read the real clock.
                barnabas_client::ProducerRecord {
                    key,
                    value,
                    timestamp: timestamp.or(Some(self.ctx.now().as_millis())),
                }
            };
            let batch: Vec<_> = batch.into_iter().map(theirs).collect();
            let (place, first) = (self.duty.partition(&topic, partition), self.id);
            for (id, record) in (first..).zip(&batch) {
                self.tell(ClientObs::Send {
                    id,
                    partition: place,
                    key: record.key.clone(),
                    value: record.value.clone(),
                });
            }
            self.id += batch.len() as u64;
            let base = self.deliver(&topic, partition, &batch).await;
            for id in first..self.id {
                self.tell(match &base {
                    Ok(base) => ClientObs::Acknowledged { id, partition: place, offset: base + (id - first) as i64 },
                    Err(Error::Broker { code, .. }) => ClientObs::Failed { id, error: *code, definite: false },
                    Err(_) => ClientObs::Failed { id, error: ErrorCode::NetworkException.code(), definite: false },
                });
            }
            base?;
        }
        Ok(())
    }

    /// Sends a batch. Returns its first offset.
    async fn deliver(
        &mut self,
        topic: &str,
        partition: i32,
        batch: &[barnabas_client::ProducerRecord],
    ) -> Result<i64, Error> {
        let (ctx, usage, until) = (self.ctx.clone(), self.usage, self.ctx.now() + self.config.delivery_timeout);
        let producer = self.producer()?;
        within(&ctx, PATIENCE, producer.enqueue(topic, partition, batch)).await?;
        let patience = if usage == Usage::Careful { PATIENCE } else { until.since(ctx.now()) };
        let flushed = async {
            loop {
                match producer.flush().await {
                    // The batch is still in the client's queue.
                    Err(error) if usage.keeps_client(&error) => ctx.sleep(BACKOFF).await,
                    written => return written?.first().map(|(.., offset)| *offset).ok_or(Error::Missing("offset")),
                }
            }
        };
        within(&ctx, patience, flushed).await
    }

    async fn partition_of(&mut self, record: &ProducerRecord) -> Result<i32, Error> {
        if let Some(partition) = record.partition {
            return Ok(partition);
        }
        self.turn = self.turn.wrapping_add(1);
        // The client chooses by a key only, so the turn serves as one.
        let turn = self.turn.to_be_bytes();
        let key = record.key.as_deref().filter(|_| self.config.partitioner == Partitioner::KeyHash).unwrap_or(&turn);
        let (ctx, producer) = (self.ctx.clone(), self.producer()?);
        within(&ctx, PATIENCE, producer.partition_for(&record.topic, Some(key))).await
    }

    fn tell(&self, obs: ClientObs) {
        self.ctx.observe(Obs::Client(obs));
    }
}

/// The records in batches of at most [`BATCH`] bytes, or of one record.
fn split(records: Vec<ProducerRecord>) -> impl Iterator<Item = Vec<ProducerRecord>> {
    let size = |record: &ProducerRecord| record.value.as_ref().map_or(0, |value| value.len());
    let mut records = records.into_iter().peekable();
    std::iter::from_fn(move || {
        let mut batch = vec![records.next()?];
        let mut bytes = size(&batch[0]);
        while let Some(next) = records.next_if(|next| bytes + size(next) <= BATCH) {
            bytes += size(&next);
            batch.push(next);
        }
        Some(batch)
    })
}
