//! fetch-spec: what a leader owes a consumer in Fetch, with or without a session (KIP-227), and in ListOffsets.

use std::cell::LazyCell;

use tribunal_common::{METADATA_LOG, Obs, TopicIdPartition};
use tribunal_contract::IndexedMap;
use tribunal_model::Property;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest};
use tribunal_protocol::messages::fetch_response::{FetchResponse, PartitionData};
use tribunal_protocol::{ErrorCode as E, RequestBody, ResponseBody, Uuid};
use tribunal_records::BatchHeaders;
use tribunal_replica::Partition;

use crate::exchange::Exchange;
use crate::open::Open;
use crate::producers::Producers;
use crate::{About, Finding, Tally, View};

/// In a fetch of more partitions, only those that the response names are checked.
const MAX_SILENT: usize = 64;

/// The partitions of a fetch, including the idle ones of its session.
#[derive(Clone, Default)]
pub(crate) struct Wanted {
    pub(crate) positions: IndexedMap<TopicIdPartition, Position>,
    /// [`Sessions::log_changes`] when [`Sessions::look`] last saw these positions. `None` if they have changed since.
    looked_at: Option<u64>,
}

/// What a consumer asks of one partition.
#[derive(Clone, Copy, Default)]
pub(crate) struct Position {
    pub(crate) fetch_offset: i64,
    pub(crate) current_leader_epoch: i32,
    last_fetched_epoch: i32,
    partition_max_bytes: i32,
    /// The high watermark and the log start that its session was last told.
    told: Option<(i64, i64)>,
}

impl Position {
    fn update(&mut self, asked: &FetchPartition) {
        self.fetch_offset = asked.fetch_offset;
        self.current_leader_epoch = asked.current_leader_epoch;
        self.last_fetched_epoch = asked.last_fetched_epoch;
        self.partition_max_bytes = asked.partition_max_bytes;
    }
}

/// The fetch sessions of a broker.
#[derive(Clone, Default)]
pub(crate) struct Sessions {
    by_id: IndexedMap<i32, Session>,
    /// How often the broker has reported something that can give a consumer records.
    log_changes: u64,
}

#[derive(Clone, Default)]
struct Session {
    /// The epoch of its next request, and its partitions. `None` while a fetch has them, and once the session is closed.
    idle: Option<(i32, Wanted)>,
    /// The number of fetches that have named it.
    turns: u64,
}

pub(crate) fn of_consumer(exchange: &Exchange) -> Option<&FetchRequest> {
    let RequestBody::Fetch(request) = &exchange.request else { return None };
    (request.replica_id < 0 && request.replica_state.replica_id < 0).then_some(request)
}

fn limit(led: &Partition, isolation: i8) -> i64 {
    if isolation == 1 { led.last_stable_offset() } else { led.high_watermark }
}

impl Sessions {
    /// Predicts the error and the partitions of the response to a consumer's fetch. `exchange` is that of `request`.
    pub(crate) fn predict(
        &mut self,
        view: &View<'_>,
        request: &FetchRequest,
        exchange: &mut Exchange,
        open: &mut Open,
    ) {
        if of_consumer(exchange).is_none() {
            return;
        }
        // A client's newer fetch may replace one that waits.
        open.of_lane(exchange.conn).for_each(|other| other.predicted.wanted = None);
        let session = self.by_id.entry(request.session_id).or_default();
        session.turns += 1;
        exchange.predicted.session_turn = session.turns;
        let mut wanted = match session.idle.take() {
            _ if !exchange.is_exact => return,
            _ if request.session_epoch <= 0 => Wanted::default(),
            Some((epoch, wanted)) if epoch == request.session_epoch => wanted,
            Some(_) => return exchange.predicted.error = Some(E::InvalidFetchSessionEpoch),
            None => return,
        };
        apply_changes(view, request, &mut wanted);
        exchange.predicted.error = Some(E::None);
        // A session by names outlives the topics that the names stood for.
        if exchange.version >= 13 || request.session_epoch < 0 {
            exchange.predicted.wanted = Some(wanted);
        }
    }

    /// Checks the response to a consumer's Fetch or ListOffsets.
    pub(crate) fn check(&mut self, view: &View<'_>, exchange: &mut Exchange, producers: &Producers, tally: &mut Tally) {
        list_offsets(view, exchange, tally);
        let wanted = exchange.predicted.wanted.take();
        let (Some(request), Some(ResponseBody::Fetch(response))) = (of_consumer(exchange), &exchange.response) else {
            return;
        };
        let error = E::from_code(response.error_code);
        if let wrong @ Err(_) = self.check_error(exchange, request.session_id, error) {
            tally.record(view, Property::FetchSpec, || About::Broker, wrong);
        }
        if error != E::None {
            return;
        }
        let Some(mut wanted) = wanted else { return };
        let answered = Answered { view, exchange, request, response };
        let bytes = answered.check_partitions(&mut wanted, producers, tally);
        if exchange.is_last && !exchange.is_disturbed && wanted.positions.len() <= MAX_SILENT {
            answered.check_omissions(&wanted, bytes, tally);
        }
        if response.session_id != 0 {
            let next_epoch = request.session_epoch.saturating_add(1);
            self.by_id.entry(response.session_id).or_default().idle = Some((next_epoch, wanted));
        }
    }

    pub(crate) fn observe(&mut self, obs: &Obs) {
        if let Obs::HighWatermark { partition, .. }
        | Obs::LeaderStarted { partition, .. }
        | Obs::TransactionMarked { partition, .. }
        | Obs::LogCleaned { log: partition, .. }
        | Obs::LogOpened { log: partition, .. }
        | Obs::LogStart { log: partition, .. } = *obs
            && partition != METADATA_LOG
        {
            self.log_changes += 1;
        }
    }

    /// Checks that no fetch that is content with one byte waits while there are records for it.
    ///
    /// A session is looked at again only after its positions or the broker's logs have changed. A high watermark that moves
    /// without a report is still found, because the response is compared with the replicas themselves.
    pub(crate) fn look(&self, view: &View<'_>, open: &mut Open, tally: &mut Tally) {
        for exchange in open.serving_mut() {
            let Some(request) = of_consumer(exchange).filter(|request| request.min_bytes <= 1) else { continue };
            let isolation = request.isolation_level;
            let Some(wanted) = &mut exchange.predicted.wanted else { continue };
            if wanted.looked_at != Some(self.log_changes) {
                wanted.looked_at = Some(self.log_changes);
                check_wait(view, wanted, isolation, tally);
            }
        }
    }

    /// Compares the error of a whole response with the predicted one.
    fn check_error(&self, exchange: &Exchange, session_id: i32, error: E) -> Finding {
        let Some(predicted) = exchange.predicted.error else { return Ok(()) };
        // A fetch that still waits when another one advances or closes its session no longer has the session's epoch.
        let is_overtaken = || session_id != 0 && self.by_id[&session_id].turns != exchange.predicted.session_turn;
        // A broker may evict a session at any time.
        require!(
            error == predicted || error == E::FetchSessionIdNotFound || is_overtaken(),
            "responds {} to Fetch, where the specification says {}",
            error.name(),
            predicted.name()
        );
        Ok(())
    }
}

/// Adds, updates and removes the partitions that a fetch names.
fn apply_changes(view: &View<'_>, request: &FetchRequest, wanted: &mut Wanted) {
    if !request.topics.is_empty() || !request.forgotten_topics_data.is_empty() {
        wanted.looked_at = None;
    }
    for asked in &request.topics {
        let topic = view.topic_id(&asked.topic, asked.topic_id);
        for one in &asked.partitions {
            wanted.positions.entry(TopicIdPartition { topic, partition: one.partition }).or_default().update(one);
        }
    }
    if request.session_epoch <= 0 {
        return;
    }
    for forgotten in &request.forgotten_topics_data {
        let topic = view.topic_id(&forgotten.topic, forgotten.topic_id);
        for &partition in &forgotten.partitions {
            wanted.positions.remove(&TopicIdPartition { topic, partition });
        }
    }
}

/// A consumer's fetch whose response has no error as a whole.
struct Answered<'a> {
    view: &'a View<'a>,
    exchange: &'a Exchange,
    request: &'a FetchRequest,
    response: &'a FetchResponse,
}

impl Answered<'_> {
    /// The partitions that the response names.
    fn partitions(&self) -> impl Iterator<Item = (TopicIdPartition, &PartitionData)> {
        self.response.responses.iter().flat_map(|told| {
            let topic = self.view.topic_id(&told.topic, told.topic_id);
            told.partitions.iter().map(move |data| (TopicIdPartition { topic, partition: data.partition_index }, data))
        })
    }

    /// Checks each partition of the response, and notes in `wanted` what it was told. Returns the bytes of all records.
    fn check_partitions(&self, wanted: &mut Wanted, producers: &Producers, tally: &mut Tally) -> usize {
        let Answered { view, exchange, request, .. } = *self;
        let mut bytes = 0;
        for (id, data) in self.partitions() {
            let mut position = wanted.positions.get_mut(&id);
            if let Some(position) = &mut position {
                let is_served = data.error_code == 0 && data.diverging_epoch.end_offset < 0;
                position.told = is_served.then_some((data.high_watermark, data.log_start_offset));
            }
            let finding = match (position, view.led(id)) {
                _ if exchange.is_disturbed => Ok(()),
                (None, _) => Err("serves it to a consumer that does not fetch it".to_owned()),
                (Some(_), None) => Ok(()),
                (Some(one), Some(led)) => {
                    Read { view, led, request, one, data, before: bytes, is_last: exchange.is_last }.check(producers)
                }
            };
            tally.record(view, Property::FetchSpec, || About::Partition(id), finding);
            bytes += data.records.as_ref().map_or(0, |records| records.len());
        }
        bytes
    }

    /// Checks that the response leaves out only partitions without news. It has `bytes` of records.
    fn check_omissions(&self, wanted: &Wanted, bytes: usize, tally: &mut Tally) {
        let Answered { view, request, .. } = *self;
        for (&id, position) in &wanted.positions {
            let Some(replica) = view.replica(id) else { continue };
            let is_up_to_date = position.told == Some((replica.high_watermark, replica.log.start_offset()));
            // The limit on bytes may have kept the records out.
            let may_lack_records = bytes > 0 || position.fetch_offset >= limit(replica, request.isolation_level);
            let is_quiet = replica.leading().is_some() && is_up_to_date && may_lack_records;
            let is_owed = position.told.is_some() || request.session_epoch <= 0;
            if !is_quiet && is_owed && self.partitions().all(|(named, _)| named != id) {
                let offset = position.fetch_offset;
                let text =
                    format!("leaves it out of a response to a fetch from offset {offset}, although it has changed");
                tally.record(view, Property::FetchSpec, || About::Partition(id), Err(text));
            }
        }
    }
}

/// One partition of a response.
struct Read<'r> {
    view: &'r View<'r>,
    led: &'r Partition,
    request: &'r FetchRequest,
    one: &'r Position,
    data: &'r PartitionData,
    /// The bytes of the partitions before it.
    before: usize,
    is_last: bool,
}

impl Read<'_> {
    fn check(&self, producers: &Producers) -> Finding {
        let Read { led, one, data, .. } = *self;
        let (offset, error) = (one.fetch_offset, E::from_code(data.error_code));
        if data.diverging_epoch.end_offset >= 0 || error == E::KafkaStorageError {
            return Ok(());
        }
        let predicted = match one.current_leader_epoch {
            epoch if (0..led.leader_epoch).contains(&epoch) => E::FencedLeaderEpoch,
            epoch if epoch > led.leader_epoch => E::UnknownLeaderEpoch,
            _ if !(led.log.start_offset()..=led.log.end_offset()).contains(&offset) => E::OffsetOutOfRange,
            // The leader may know nothing of the epoch that the consumer has read.
            _ if one.last_fetched_epoch >= 0 && error == E::OffsetOutOfRange => error,
            _ => E::None,
        };
        require!(
            error == predicted || !self.is_last,
            "responds {} to a fetch from offset {offset}, where the specification says {}",
            error.name(),
            predicted.name()
        );
        if error != E::None {
            return Ok(());
        }
        let (told, own) = (
            (data.log_start_offset, data.last_stable_offset, data.high_watermark),
            (led.log.start_offset(), led.last_stable_offset(), led.high_watermark),
        );
        let words =
            |(start, stable, mark)| format!("log start {start}, last stable offset {stable} and high watermark {mark}");
        require!(told == own || !self.is_last, "reports {}, but has {}", words(told), words(own));
        self.records(producers)
    }

    fn records(&self, producers: &Producers) -> Finding {
        let Read { view, led, request, one, data, before, .. } = *self;
        let (bytes, is_committed) = (data.records.as_deref().unwrap_or_default(), request.isolation_level == 1);
        let limit = if is_committed { data.last_stable_offset } else { data.high_watermark };
        // Most responses are in order without it.
        let cleaned = LazyCell::new(|| producers.cleaned(led.id));
        // As in Kafka, a high watermark that was checkpointed before a truncation can lie inside a later batch. No part of that is served.
        let is_inside_a_batch = || {
            let segments = view.read(led.id, ".log").unwrap_or_default();
            let mut batches = segments.iter().flat_map(|bytes| BatchHeaders::new(bytes).map_while(Result::ok));
            batches.any(|(_, header)| header.base_offset <= one.fetch_offset && limit < header.next_offset())
        };
        require!(
            before + bytes.len() > 0 || one.fetch_offset >= limit || one.fetch_offset < *cleaned || is_inside_a_batch(),
            "serves nothing from offset {}, although it may serve up to {limit}",
            one.fetch_offset
        );
        let budget =
            (request.max_bytes.max(0) as usize).saturating_sub(before).min(one.partition_max_bytes.max(0) as usize);
        let (mut next, mut aborted) = (one.fetch_offset, Vec::from_iter(data.aborted_transactions.iter().flatten()));
        for (position, header) in BatchHeaders::new(bytes).map_while(Result::ok) {
            let (base, producer) = (header.base_offset, header.producer_id);
            require!(
                header.last_offset() >= next && (base <= next || base <= *cleaned) && base < limit,
                "serves offsets {base} to {} where {next} is due, below {limit}",
                header.last_offset()
            );
            require!(
                before + position == 0 || position + header.total_size() <= budget,
                "serves {} bytes where {budget} are allowed",
                bytes.len()
            );
            next = header.next_offset();
            // This is how a consumer decides what to skip.
            let covers = |first: i64, of: i64| of == producer && first <= header.last_offset();
            if header.attributes.is_control() {
                aborted.retain(|one| !covers(one.first_offset, one.producer_id));
            } else if is_committed
                && header.attributes.is_transactional()
                && base >= *cleaned
                && let Some(commits) = producers.has_committed(view, led.id, producer, base)
            {
                require!(
                    aborted.iter().any(|one| covers(one.first_offset, one.producer_id)) != commits,
                    "returns a wrong list of aborted transactions, with which a consumer {} offset {base}",
                    if commits { "skips the committed" } else { "reads the aborted" }
                );
            }
        }
        Ok(())
    }
}

fn list_offsets(view: &View<'_>, exchange: &Exchange, tally: &mut Tally) {
    let (RequestBody::ListOffsets(request), Some(ResponseBody::ListOffsets(response)), true) =
        (&exchange.request, &exchange.response, exchange.is_last)
    else {
        return;
    };
    for (topic, told) in request.topics.iter().zip(&response.topics).filter(|_| request.replica_id == -1) {
        for (one, told) in topic.partitions.iter().zip(&told.partitions).filter(|(_, told)| told.error_code == 0) {
            let Some(led) = view.led(view.id(&topic.name, Uuid::ZERO, one.partition_index)) else { continue };
            let (start, end) = (led.log.start_offset(), limit(led, request.isolation_level));
            let is_right = match one.timestamp {
                -1 => told.offset == end,
                -2 => told.offset == start,
                time => time < 0 || told.offset == -1 || (start..end).contains(&told.offset) && told.timestamp >= time,
            };
            let finding = if is_right {
                Ok(())
            } else {
                Err(format!(
                    "lists offset {} for timestamp {}, and may serve {start} to {end}",
                    told.offset, one.timestamp
                ))
            };
            tally.record(view, Property::FetchSpec, || About::Partition(led.id), finding);
        }
    }
}

/// Reports each partition that has records for a waiting fetch with this isolation level.
fn check_wait(view: &View<'_>, wanted: &Wanted, isolation: i8, tally: &mut Tally) {
    for (&id, &Position { fetch_offset, .. }) in wanted.positions.iter().take(MAX_SILENT) {
        if view.led(id).is_some_and(|led| (led.log.start_offset()..limit(led, isolation)).contains(&fetch_offset)) {
            let text = format!("lets a fetch from offset {fetch_offset} wait, although it has records for it");
            tally.record(view, Property::FetchSpec, || About::Partition(id), Err(text));
        }
    }
}
