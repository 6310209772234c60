//! fetch-spec: what a leader owes a consumer in Fetch, with or without a session (KIP-227), and in ListOffsets.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_model::Property;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest};
use tribunal_protocol::messages::fetch_response::{FetchResponse, PartitionData};
use tribunal_protocol::{ErrorCode as E, RequestBody, ResponseBody, Uuid};
use tribunal_records::BatchHeaders;
use tribunal_replica::Partition;

use crate::exchange::{Exchange, Open};
use crate::producers::Producers;
use crate::{About, Finding, Tally, View};

/// In a fetch of more partitions, only those that the response names are checked.
const MAX_SILENT: usize = 64;

/// Each partition of a fetch, with the high watermark and log start that its session was last told.
pub(crate) type Wanted = SortedMap<TopicIdPartition, (FetchPartition, Option<(i64, i64)>)>;

/// The idle sessions by id, with the epoch of their next request.
#[derive(Clone, Default)]
pub(crate) struct Sessions(SortedMap<i32, (i32, Wanted)>);

pub(crate) fn of_consumer(exchange: &Exchange) -> Option<&FetchRequest> {
    let RequestBody::Fetch(request) = &exchange.request else { return None };
    (request.replica_id < 0 && request.replica_state.replica_id < 0).then_some(request)
}

fn limit(led: &Partition, isolation: i8) -> i64 {
    if isolation == 1 { led.last_stable_offset() } else { led.high_watermark }
}

impl Sessions {
    pub(crate) fn predict(&mut self, view: &View<'_>, exchange: &mut Exchange, open: &mut Open) {
        let Some(request) = of_consumer(exchange) else { return };
        // A client's newer fetch may replace one that waits.
        open.of_lane(exchange.conn).for_each(|other| other.predicted.wanted = None);
        // A fetch that still waits when another one advances or closes its session no longer has the session's epoch.
        let is_of_session = |other: &Exchange| {
            request.session_id != 0 && of_consumer(other).is_some_and(|own| own.session_id == request.session_id)
        };
        open.all_mut().filter(|other| is_of_session(other)).for_each(|other| other.predicted.error = None);
        let mut wanted = match self.0.remove(&request.session_id) {
            _ if !exchange.is_exact => return,
            _ if request.session_epoch <= 0 => Wanted::new(),
            Some((epoch, wanted)) if epoch == request.session_epoch => wanted,
            Some(_) => return exchange.predicted.error = Some(E::InvalidFetchSessionEpoch),
            None => return,
        };
        for topic in &request.topics {
            for one in &topic.partitions {
                wanted.entry(view.id(&topic.topic, topic.topic_id, one.partition)).or_default().0 = one.clone();
            }
        }
        for topic in request.forgotten_topics_data.iter().filter(|_| request.session_epoch > 0) {
            topic.partitions.iter().for_each(|one| _ = wanted.remove(&view.id(&topic.topic, topic.topic_id, *one)));
        }
        // A session by names outlives the topics that the names stood for.
        let is_followed = exchange.version >= 13 || request.session_epoch < 0;
        (exchange.predicted.error, exchange.predicted.wanted) = (Some(E::None), is_followed.then_some(wanted));
    }

    pub(crate) fn check(&mut self, view: &View<'_>, mut exchange: Exchange, producers: &Producers, tally: &mut Tally) {
        list_offsets(view, &exchange, tally);
        let wanted = exchange.predicted.wanted.take();
        let (Some(request), Some(ResponseBody::Fetch(response))) = (of_consumer(&exchange), &exchange.response) else {
            return;
        };
        let error = E::from_code(response.error_code);
        // A broker may evict a session at any time.
        if let Some(predicted) =
            exchange.predicted.error.filter(|predicted| ![*predicted, E::FetchSessionIdNotFound].contains(&error))
        {
            tally.record(
                view,
                Property::FetchSpec,
                || About::Broker,
                Err(format!("responds {} to Fetch, where the specification says {}", error.name(), predicted.name())),
            );
        }
        let Some(mut wanted) = wanted.filter(|_| error == E::None) else { return };
        let mut bytes = 0;
        for topic in &response.responses {
            for data in &topic.partitions {
                let id = view.id(&topic.topic, topic.topic_id, data.partition_index);
                let finding = match wanted.get_mut(&id) {
                    Some((one, told)) => {
                        *told = (data.error_code == 0 && data.diverging_epoch.end_offset < 0)
                            .then_some((data.high_watermark, data.log_start_offset));
                        let read = view.led(id).filter(|_| !exchange.is_disturbed).map(|led| Read {
                            view,
                            led,
                            request,
                            one,
                            data,
                            before: bytes,
                            is_last: exchange.is_last,
                        });
                        read.map_or(Ok(()), |read| read.check(producers))
                    }
                    None if exchange.is_disturbed => Ok(()),
                    None => Err("serves it to a consumer that does not fetch it".to_owned()),
                };
                bytes += data.records.as_ref().map_or(0, |records| records.len());
                tally.record(view, Property::FetchSpec, || About::Partition(id), finding);
            }
        }
        if exchange.is_last && !exchange.is_disturbed {
            silent(view, (request, response), &wanted, bytes, tally);
        }
        if response.session_id != 0 {
            self.0.insert(response.session_id, (request.session_epoch.saturating_add(1), wanted));
        }
    }
}

/// A response leaves out only partitions without news.
fn silent(
    view: &View<'_>,
    (request, response): (&FetchRequest, &FetchResponse),
    wanted: &Wanted,
    bytes: usize,
    tally: &mut Tally,
) {
    for (id, (one, told)) in wanted.iter().filter(|_| wanted.len() <= MAX_SILENT) {
        let is_named = || {
            response.responses.iter().any(|topic| {
                topic.partitions.iter().any(|data| view.id(&topic.topic, topic.topic_id, data.partition_index) == *id)
            })
        };
        let is_quiet = view.led(*id).is_some_and(|led| {
            *told == Some((led.high_watermark, led.log.start_offset()))
                && (bytes > 0 || one.fetch_offset >= limit(led, request.isolation_level))
        });
        if !is_quiet && !is_named() && view.replica(*id).is_some() && (told.is_some() || request.session_epoch <= 0) {
            tally.record(
                view,
                Property::FetchSpec,
                || About::Partition(*id),
                Err(format!(
                    "leaves it out of a response to a fetch from offset {}, although it has changed",
                    one.fetch_offset
                )),
            );
        }
    }
}

/// One partition of a response.
struct Read<'r> {
    view: &'r View<'r>,
    led: &'r Partition,
    request: &'r FetchRequest,
    one: &'r FetchPartition,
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
        let (limit, cleaned) =
            (if is_committed { data.last_stable_offset } else { data.high_watermark }, producers.cleaned(led.id));
        // As in Kafka, a high watermark that was checkpointed before a truncation can lie inside a later batch. No part of that is served.
        let is_inside_a_batch = || {
            let segments = view.read(led.id, ".log").unwrap_or_default();
            let mut batches = segments.iter().flat_map(|bytes| BatchHeaders::new(bytes).map_while(Result::ok));
            batches.any(|(_, header)| header.base_offset <= one.fetch_offset && limit < header.next_offset())
        };
        require!(
            before + bytes.len() > 0 || one.fetch_offset >= limit || one.fetch_offset < cleaned || is_inside_a_batch(),
            "serves nothing from offset {}, although it may serve up to {limit}",
            one.fetch_offset
        );
        let budget =
            (request.max_bytes.max(0) as usize).saturating_sub(before).min(one.partition_max_bytes.max(0) as usize);
        let (mut next, mut aborted) = (one.fetch_offset, Vec::from_iter(data.aborted_transactions.iter().flatten()));
        for (position, header) in BatchHeaders::new(bytes).map_while(Result::ok) {
            let (base, producer) = (header.base_offset, header.producer_id);
            require!(
                header.last_offset() >= next && base <= next.max(cleaned) && base < limit,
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
                && base >= cleaned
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

/// No fetch that is content with one byte waits while there are records for it.
pub(crate) fn look(view: &View<'_>, open: &Open, tally: &mut Tally) {
    for (request, wanted) in open
        .serving()
        .filter_map(|one| of_consumer(one).zip(one.predicted.wanted.as_ref()))
        .filter(|(request, _)| request.min_bytes <= 1)
    {
        for (id, (one, _)) in wanted.iter().take(MAX_SILENT) {
            if view.led(*id).is_some_and(|led| {
                (led.log.start_offset()..limit(led, request.isolation_level)).contains(&one.fetch_offset)
            }) {
                tally.record(
                    view,
                    Property::FetchSpec,
                    || About::Partition(*id),
                    Err(format!("lets a fetch from offset {} wait, although it has records for it", one.fetch_offset)),
                );
            }
        }
    }
}
