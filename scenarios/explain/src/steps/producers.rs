//! The phases of a slow send in words, with the producer's settings that decide them.

use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_language::{Action, Producer};
use tribunal_reports::words::{duration, list};

use super::layers::Phase;
use super::send_phases::{Earlier, Phases};
use crate::evidence::produce_log::Blocked;
use crate::finished_run::FinishedRun;
use crate::scope::Scope;
use crate::setting::Setting;

/// A phase is named if it has one of this many parts of the time.
const PARTS: u64 = 100;

/// Why a send has waited in its producer.
#[derive(Default)]
pub(super) struct Limits {
    /// A clause for each reason.
    pub(super) reasons: Vec<String>,
    /// The producer's settings that decide them.
    pub(super) settings: Vec<Setting>,
}

impl FinishedRun<'_> {
    /// Such as "4.9 s in the producer's queue and 65 ms on the network".
    pub(super) fn phase_times(&self, phases: &Phases) -> String {
        let is_named = |time: Span| time.times(PARTS) >= phases.total && time >= Span::from_millis(1);
        let named = phases.all.iter().enumerate().filter(|(place, (_, time))| *place == 0 || is_named(*time));
        list(named.map(|(_, (phase, time))| format!("{} {}", duration(time.as_secs_f64()), self.phase_name(*phase))))
    }

    /// The words that follow the time which a send has spent in a phase.
    fn phase_name(&self, phase: Phase) -> String {
        match phase {
            Phase::Transaction => "for its transaction to begin",
            Phase::Metadata => "for metadata",
            Phase::Buffer => "for buffer memory",
            Phase::Linger => "for its batch to fill",
            Phase::Queue => "in the producer's queue",
            Phase::Leader => "for a leader",
            Phase::Unsent => "in the producer with no request under way",
            Phase::Request(api) => return format!("for its {} request", api.name()),
            Phase::Quota => "for a quota",
            Phase::Network => "on the network",
            Phase::Broker(node) => return format!("at {}", self.names.of_node(node)),
            Phase::Coordinator => "for the transaction coordinator",
            Phase::Disk(_) => "for the leader's disk",
            Phase::Replication => "for replication",
            Phase::NoResponse(node) => return format!("without a response from {}", self.names.of_node(node)),
            Phase::Retries => "in retries",
        }
        .to_owned()
    }

    /// Why a send has waited in its producer: for a limit of its own, and behind earlier records.
    pub(super) fn producer_limits(&self, phases: &Phases, scope: &Scope<'_>) -> Limits {
        let mut limits = self.limit_of_longest_phase(phases);
        if let Some(earlier) = &phases.earlier {
            let of_earlier = self.limit_of_earlier_records(phases, earlier, scope);
            limits.reasons.extend(of_earlier.reasons);
            limits.settings.extend(of_earlier.settings);
        }
        limits
    }

    /// The producer's setting that accounts for the longest phase of a send: its buffer, its linger or a long back-off.
    fn limit_of_longest_phase(&self, phases: &Phases) -> Limits {
        let (reason, setting) = match (phases.longest(), self.producer(phases.producer)) {
            (Phase::Buffer, _) => {
                let reason = self.buffer_size(phases.producer).map(|bytes| format!("buffer.memory={bytes} is full"));
                (reason, Setting::BufferMemory)
            }
            (Phase::Linger, Some(producer)) => {
                let linger = Setting::Linger.millis(producer.linger);
                (Some(format!("a batch that is not full waits for {linger}")), Setting::Linger)
            }
            (Phase::Retries, Some(producer)) if producer.retry_backoff > Producer::default().retry_backoff => {
                (Some(backoff_reason(producer)), Setting::RetryBackoff)
            }
            _ => return Limits::default(),
        };
        Limits { reasons: Vec::from_iter(reason), settings: vec![setting] }
    }

    /// Why the records before a send were slow. If the producer has worked off many requests, it was limited by how much fits in its
    /// buffer or in the requests under way.
    fn limit_of_earlier_records(&self, phases: &Phases, earlier: &Earlier, scope: &Scope<'_>) -> Limits {
        let only = |reason: String| Limits { reasons: vec![reason], settings: Vec::new() };
        let held_up = self.phase_name(earlier.phase);
        // Larger batches send no more bytes through a link that is full, or past a quota.
        let is_saturated = self.saturations.iter().any(|saturation| scope.overlaps(saturation.since, saturation.until));
        let is_blocked = is_saturated || matches!(earlier.phase, Phase::Quota | Phase::Leader | Phase::Retries);
        let (round_trip, producer) = match (earlier.round_trip, self.producer(phases.producer)) {
            (Some(round_trip), Some(producer)) if !is_blocked => (duration(round_trip.as_secs_f64()), producer),
            _ => return only(format!("earlier records wait {held_up}")),
        };

        let Producer { batch_size, max_in_flight, .. } = *producer;
        let bytes_in_flight = batch_size * u64::from(max_in_flight);
        let has_small_buffer = self.buffer_size(phases.producer).is_some_and(|bytes| bytes <= bytes_in_flight);
        if phases.longest() == Phase::Buffer && has_small_buffer {
            return only(format!("a batch stays in it for {round_trip}, mostly {held_up}"));
        }
        let reason = format!(
            "a request takes {round_trip}, mostly {held_up}, and max.in.flight.requests.per.connection={max_in_flight} \
             with batch.size={batch_size} carries fewer records than are sent"
        );
        Limits { reasons: vec![reason], settings: vec![Setting::BatchSize, Setting::InFlight] }
    }

    /// The `buffer.memory` of a built-in producer, if one of its sends was ever blocked.
    fn buffer_size(&self, producer: NodeId) -> Option<u64> {
        self.events.produces.limits.get(&producer).map(|(bytes, _)| *bytes)
    }

    /// The send of a producer that has timed out at this time, before its record entered a batch.
    pub(super) fn blocked_until_timeout(&self, node: NodeId, at: Time) -> Option<&Blocked> {
        let own = self.events.produces.blocked.range((node, 0)..=(node, u64::MAX));
        own.map(|(_, send)| send).find(|send| send.has_timed_out && send.until == at)
    }

    /// Why a blocked send has timed out.
    pub(super) fn block_reason(&self, node: NodeId, send: &Blocked) -> Option<String> {
        let (bytes, max_block) = self.events.produces.limits.get(&node)?;
        let max_block = max_block.as_millis();
        Some(if send.lacked_memory {
            format!("buffer.memory={bytes} is still full after max.block.ms={max_block}")
        } else {
            format!("no broker can be reached within max.block.ms={max_block}, whatever buffer.memory is")
        })
    }

    /// Notes on the sends that timed out before they entered a batch, because their error is that of any other timeout, and on
    /// how the Java client would have fared worse.
    pub(crate) fn block_notes(&self) -> Vec<String> {
        let timed_out = || self.events.produces.blocked.iter().filter(|(_, send)| send.has_timed_out);
        let reasons = SortedSet::from_iter(timed_out().filter_map(|((node, _), send)| self.block_reason(*node, send)));
        let mut notes = Vec::from_iter(reasons.iter().map(|why| format!("sends failed with REQUEST_TIMED_OUT: {why}")));

        let is_transactional = |node| self.producer(node).is_some_and(|producer| producer.transactional_id.is_some());
        if timed_out().any(|((node, _), send)| send.lacked_memory && is_transactional(*node)) {
            notes.push(JAVA_BLOCKS_AGAIN.to_owned());
        }
        if self.has_timed_out_with_full_buffer() {
            notes.push(JAVA_NOTICES_LATE.to_owned());
        }
        notes
    }

    /// Whether a silent broker has caused an outage as long as the request timeout of a producer whose buffer was full.
    fn has_timed_out_with_full_buffer(&self) -> bool {
        let Some(outage) = self.longest_outage() else { return false };
        let mut actions = self.plan.faults.iter().map(|fault| &fault.action);
        let has_silent_fault = actions.any(|action| matches!(action, Action::Partition(_) | Action::Pause(_)));
        let has_timed_out =
            |node| self.producer(node).is_some_and(|producer| producer.request_timeout <= outage.length);
        let mut blocked = self.events.produces.blocked.iter();
        has_silent_fault && blocked.any(|((node, _), send)| send.lacked_memory && has_timed_out(*node))
    }
}

const JAVA_BLOCKS_AGAIN: &str = "the Java client can wait for max.block.ms again at each later send of such a transaction, so its outage \
    can be much longer; --client java shows it";
/// Java's producer looks for timeouts only when something wakes it, as each new batch does.
const JAVA_NOTICES_LATE: &str = "with a full buffer the Java client notices late that request.timeout.ms has passed, so its outage can \
    be twice as long; --client java shows it";

/// The clause for how long a producer waits before a retry.
fn backoff_reason(producer: &Producer) -> String {
    let usual_limit = tribunal_client::ProducerConfig::new(Vec::new()).net.retry_backoff_max;
    let limit = producer.settings.span("retry.backoff.max.ms").unwrap_or(usual_limit);
    let backoff = Setting::RetryBackoff.millis(producer.retry_backoff);
    if producer.retry_backoff > limit {
        format!("a retry waits for retry.backoff.max.ms={}, which limits {backoff}", limit.as_millis())
    } else {
        format!("a retry waits for {backoff}")
    }
}
