//! Members of groups: they poll, process and commit, alone or in a transaction with what they write.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use barnabas_client::{Consumer, EARLIEST, Error, RebalanceListener};
use barnabas_core::{
    CooperativeStickyAssignor, IsolationLevel, RangeAssignor, RoundRobinAssignor, StickyAssignor, TopicPartition,
};
use tribunal::apps::{CommitMode, MemberAppConfig};
use tribunal::language::{Protocol, Topic, Workload};
use tribunal::plan::Plan;
use tribunal::world::Duty;
use tribunal_app::{Assignor, Context, ErrorCode, Isolation, OffsetReset, ProducerRecord, Span};
use tribunal_common::{ClientObs, Obs};

use crate::producer::{PATIENCE, Writer};
use crate::transport::{Kernel, bootstrap};
use crate::{BACKOFF, Usage, within};

/// The longest wait of a fetch. The client sends a heartbeat only when it is polled.
const FETCH_WAIT: Duration = Duration::from_millis(100);

/// The shortest session, and the shortest time for a rebalance, for the same reason.
const SESSION: Span = Span::from_secs(6);
/// The most records of a partition in one transaction, which must end within the session.
const TRANSFORMED: usize = 20;

/// The client has the classic protocol, without static members and patterns. Its commits by time read the real clock.
pub(crate) fn is_able(plan: &Plan, config: &MemberAppConfig, usage: Usage) -> bool {
    let is_classic = |workload: &Workload| matches!(workload, Workload::Group(group) if *group.group == *config.client.group && group.protocol == Protocol::Classic);
    let is_compacted =
        |topic: &Topic| topic.cleanup.compacts() && config.topics.iter().any(|name| **name == *topic.name);
    plan.workloads.iter().any(is_classic)
        && (usage == Usage::Plain || !plan.topics.iter().any(is_compacted))
        && matches!(config.commit, CommitMode::After | CommitMode::Transaction)
        && config.client.consumer.offset_reset == OffsetReset::Earliest
        && config.client.instance.is_none()
        && config.output.as_ref().is_none_or(|output| output.compression == Default::default())
        && config.pattern.is_none()
}

/// Reads as a member until it is told to leave.
pub(crate) async fn run(ctx: Context, config: MemberAppConfig, duty: Rc<Duty>, usage: Usage) {
    ctx.sleep(config.start_after).await;
    let writer = config.output.as_ref().map(|output| Writer::new(&ctx, &output.client, &duty, usage));
    let mut member = Member { ctx: ctx.clone(), config, duty, writer, assigned: Assigned::default() };
    while !member.duty.is_stopped() {
        if let Ok(mut consumer) = within(&ctx, PATIENCE, member.subscribe()).await {
            member.read(&mut consumer, usage).await;
            member.duty.reached([]);
            // Otherwise the group waits for the end of the session.
            let _ = within(&ctx, Span::from_secs(1), consumer.unsubscribe()).await;
        }
        ctx.sleep(BACKOFF).await;
    }
}

/// The partitions that the client has begun to read anew, and of which the properties do not know yet.
#[derive(Clone, Default)]
struct Assigned(Rc<RefCell<Vec<TopicPartition>>>);

impl RebalanceListener for Assigned {
    fn on_revoked(&mut self, _: &[TopicPartition]) {}

    fn on_assigned(&mut self, partitions: &[TopicPartition]) {
        self.0.borrow_mut().extend_from_slice(partitions);
    }
}

struct Member {
    ctx: Context,
    config: MemberAppConfig,
    duty: Rc<Duty>,
    writer: Option<Writer>,
    assigned: Assigned,
}

impl Member {
    async fn subscribe(&self) -> Result<Consumer<Kernel>, Error> {
        let client = &self.config.client;
        let isolation = match client.consumer.isolation {
            Isolation::ReadCommitted => IsolationLevel::ReadCommitted,
            Isolation::ReadUncommitted => IsolationLevel::ReadUncommitted,
        };
        let mut consumer =
            Consumer::new(Kernel(self.ctx.clone()), &bootstrap(&self.ctx), "barnabas", isolation).await?;
        let real = |span: Span| Duration::from_nanos(span.max(SESSION).as_nanos());
        consumer.set_group_timeouts(real(client.session_timeout), real(client.max_poll_interval));
        consumer.set_max_wait(FETCH_WAIT);
        // The client measures the age by the real clock, so only "always" and "never" repeat. It must notice new partitions.
        consumer.set_metadata_max_age(Duration::ZERO);
        consumer.set_rebalance_listener(Box::new(self.assigned.clone()));
        let assignor: Box<dyn barnabas_core::Assignor> = match client.assignors.first() {
            Some(Assignor::RoundRobin) => Box::new(RoundRobinAssignor),
            Some(Assignor::Sticky) => Box::new(StickyAssignor),
            Some(Assignor::CooperativeSticky) => Box::new(CooperativeStickyAssignor),
            Some(Assignor::Range) | None => Box::new(RangeAssignor),
        };
        let topics = self.config.topics.iter().map(ToString::to_string).collect();
        consumer.subscribe(&client.group, topics, assignor, EARLIEST).await?;
        Ok(consumer)
    }

    /// Reads until the member must leave, or the client is given up.
    async fn read(&mut self, consumer: &mut Consumer<Kernel>, usage: Usage) {
        let ctx = self.ctx.clone();
        // A poll may wait for several rebalances. A member that gives up in the midst of one delays the next.
        let patience = self.config.client.max_poll_interval.max(SESSION).times(5) + PATIENCE;
        while !self.duty.is_stopped() {
            let mut done = within(&ctx, patience, self.round(consumer)).await;
            if matches!(done, Err(Error::Broker { code, .. }) if code == ErrorCode::OffsetOutOfRange.code()) {
                done = within(&ctx, PATIENCE, self.rewind(consumer)).await;
            }
            let Err(error) = done else { continue };
            // After a transaction with an unknown outcome, only the committed offsets say where to go on.
            if let Some(writer) = &mut self.writer {
                return writer.renew().await;
            }
            if !usage.keeps_client(&error) {
                return;
            }
            ctx.sleep(BACKOFF).await;
        }
    }

    /// Polls, processes and commits.
    async fn round(&mut self, consumer: &mut Consumer<Kernel>) -> Result<(), Error> {
        if let Some(writer) = &mut self.writer {
            writer.connect().await?;
        }
        let polled = consumer.poll().await?;
        for TopicPartition { topic, partition } in self.assigned.0.take() {
            let first =
                polled.iter().find(|of| of.topic == topic && of.partition == partition).and_then(|of| of.iter().next());
            let offset = first.map(|record| record.offset()).or(consumer.position_of(&topic, partition)).unwrap_or(-1);
            self.tell(ClientObs::Assigned { partition: self.duty.partition(&topic, partition), offset });
        }
        let mut records = Vec::new();
        for of in &polled {
            let partition = self.duty.partition(&of.topic, of.partition);
            let most = if self.writer.is_some() { TRANSFORMED } else { usize::MAX };
            if let Some(next) = of.iter().nth(most) {
                consumer.seek_to(&of.topic, of.partition, next.offset());
            }
            for record in of.iter().take(most) {
                let (offset, timestamp, key, value) =
                    (record.offset(), record.timestamp(), record.key(), record.value());
                self.tell(ClientObs::Polled { partition, offset, timestamp, key: key.clone(), value: value.clone() });
                records.push((partition, offset, key, value));
            }
        }
        if let (Some(writer), Some(output), false) = (&mut self.writer, &self.config.output, records.is_empty()) {
            let group = consumer.group_metadata().ok_or(Error::Missing("generation"))?;
            let outputs = records.iter().map(|(_, _, key, value)| ProducerRecord {
                key: key.clone(),
                value: value.as_ref().map(|value| tribunal_model::processed(&output.name, value)),
                ..ProducerRecord::new(output.topic.clone(), "")
            });
            writer.begin()?;
            writer.send(outputs.collect()).await?;
            writer.producer()?.send_offsets_to_transaction(&consumer.positions(), &group).await?;
            writer.end(true).await?;
        }
        for &(partition, offset, ..) in &records {
            // The client does not tell the leader epoch of a record.
            self.tell(ClientObs::Processed {
                group: self.config.client.group.clone(),
                partition,
                offset,
                leader_epoch: -1,
            });
        }
        if self.writer.is_none() && !records.is_empty() {
            consumer.commit().await?;
        }
        let positions = consumer.positions().into_iter();
        self.duty.reached(positions.map(|(of, offset)| ((of.topic.into(), of.partition), offset)));
        // Without partitions a poll returns at once.
        if consumer.assignments().next().is_none() {
            self.ctx.sleep(BACKOFF).await;
        }
        Ok(())
    }

    /// Goes on at the committed offsets, or at the log starts where they are out of range. The client does not do that itself.
    async fn rewind(&self, consumer: &mut Consumer<Kernel>) -> Result<(), Error> {
        let owned: Vec<TopicPartition> = consumer.positions().into_keys().collect();
        let committed = consumer.committed(&owned).await?;
        let (starts, ends) = (consumer.beginning_offsets(&owned).await?, consumer.end_offsets(&owned).await?);
        for (of, start) in starts {
            let in_range =
                committed.get(&of).filter(|offset| (start..=ends.get(&of).copied().unwrap_or(start)).contains(offset));
            consumer.seek_to(&of.topic, of.partition, in_range.copied().unwrap_or(start));
            self.assigned.0.borrow_mut().push(of);
        }
        Ok(())
    }

    fn tell(&self, obs: ClientObs) {
        self.ctx.observe(Obs::Client(obs));
    }
}
