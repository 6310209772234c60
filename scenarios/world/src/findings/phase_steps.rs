//! The phases of a slow send in words, with the settings that decide them.

use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_language::{Action, Producer};
use tribunal_reports::words::{duration, list};

use super::remedy::Setting;
use super::send_phases::{Phase, Phases};
use super::{Facts, Scoped};

/// A phase is named if it has one of this many parts of the time.
const PARTS: u64 = 100;

impl Facts<'_> {
    /// Such as "4.9 s in the producer's queue and 65 ms on the network".
    pub(super) fn phase_times(&self, phases: &Phases) -> String {
        let is_named = |time: Span| time.times(PARTS) >= phases.total && time >= Span::from_millis(1);
        let named = phases.all.iter().enumerate().filter(|(place, (_, time))| *place == 0 || is_named(*time));
        list(named.map(|(_, (phase, time))| format!("{} {}", duration(time.as_secs_f64()), self.phase_name(*phase))))
    }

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

    /// Why a send has waited in its producer, and the producer's settings that decide that.
    pub(super) fn producer_limits(&self, phases: &Phases, one: &Scoped<'_>) -> (Vec<String>, Vec<Setting>) {
        let (mut reasons, mut settings) = (Vec::new(), Vec::new());
        let (producer, limits) = (self.producer(phases.producer), self.events.produces.limits.get(&phases.producer));
        match (phases.longest(), producer) {
            (Phase::Buffer, _) => {
                reasons.extend(limits.map(|(bytes, _)| format!("buffer.memory={bytes} is full")));
                settings.push(Setting::BufferMemory);
            }
            (Phase::Linger, Some(producer)) => {
                reasons.push(format!("a batch that is not full waits for {}", Setting::Linger.millis(producer.linger)));
                settings.push(Setting::Linger);
            }
            (Phase::Retries, Some(producer)) if producer.retry_backoff > Producer::default().retry_backoff => {
                let usual = tribunal_client::ProducerConfig::new(Vec::new()).net.retry_backoff_max;
                let (most, own) =
                    (producer.settings.span("retry.backoff.max.ms").unwrap_or(usual), producer.retry_backoff);
                let given = Setting::RetryBackoff.millis(own);
                reasons.push(match own > most {
                    true => {
                        format!("a retry waits for retry.backoff.max.ms={}, which limits {given}", most.as_millis())
                    }
                    false => format!("a retry waits for {given}"),
                });
                settings.push(Setting::RetryBackoff);
            }
            _ => {}
        }
        let Some(earlier) = &phases.earlier else { return (reasons, settings) };
        let held_up = self.phase_name(earlier.phase);
        // Larger batches send no more bytes through a link that is full, or past a quota.
        let is_saturated = self.saturations.iter().any(|own| own.since <= one.to && one.from <= own.until);
        let is_bound_by_rounds =
            !is_saturated && !matches!(earlier.phase, Phase::Quota | Phase::Leader | Phase::Retries);
        match earlier.round_trip.zip(producer).filter(|_| is_bound_by_rounds) {
            Some((round_trip, producer))
                if phases.longest() == Phase::Buffer
                    && limits.is_some_and(|(bytes, _)| {
                        *bytes <= producer.batch_size * u64::from(producer.max_in_flight)
                    }) =>
            {
                reasons
                    .push(format!("a batch stays in it for {}, mostly {held_up}", duration(round_trip.as_secs_f64())));
            }
            Some((round_trip, producer)) => {
                let (time, in_flight, size) =
                    (duration(round_trip.as_secs_f64()), producer.max_in_flight, producer.batch_size);
                reasons.push(format!(
                    "a request takes {time}, mostly {held_up}, and max.in.flight.requests.per.connection={in_flight} \
                     with batch.size={size} carries fewer records than are sent"
                ));
                settings.extend([Setting::BatchSize, Setting::InFlight]);
            }
            None => reasons.push(format!("earlier records wait {held_up}")),
        }
        (reasons, settings)
    }

    /// Why a send has failed at this time before its record entered a batch, and whether the buffer was full.
    pub(super) fn block_timeout(&self, node: NodeId, at: Time) -> Option<(String, bool)> {
        let mut own = self.events.produces.blocked.range((node, 0)..=(node, u64::MAX));
        let (_, failed) = own.find(|(_, send)| send.has_timed_out && send.until == at)?;
        Some((self.block_reason(node, failed.lacked_memory)?, failed.lacked_memory))
    }

    fn block_reason(&self, node: NodeId, lacked_memory: bool) -> Option<String> {
        let (bytes, longest) = self.events.produces.limits.get(&node)?;
        Some(match lacked_memory {
            true => format!("buffer.memory={bytes} is still full after max.block.ms={}", longest.as_millis()),
            false => format!(
                "no broker can be reached within max.block.ms={}, whatever buffer.memory is",
                longest.as_millis()
            ),
        })
    }

    /// Notes on the sends that have failed for those reasons. Their error is that of any other timeout.
    pub(crate) fn block_notes(&self) -> Vec<String> {
        let failed = self.events.produces.blocked.iter().filter(|(_, send)| send.has_timed_out);
        let reasons: SortedSet<String> =
            failed.clone().filter_map(|((node, _), send)| self.block_reason(*node, send.lacked_memory)).collect();
        let is_transactional = |node| self.producer(node).is_some_and(|producer| producer.transactional_id.is_some());
        let of_java = failed.clone().any(|((node, _), send)| send.lacked_memory && is_transactional(*node)).then(|| {
            "the Java client can wait for max.block.ms again at each later send of such a transaction, so its outage can be much longer; \
             --client java shows it"
                .to_owned()
        });
        let reasons = reasons.iter().map(|why| format!("sends failed with REQUEST_TIMED_OUT: {why}"));
        reasons.chain(of_java).chain(self.late_timeout_note()).collect()
    }

    /// Java's producer looks for timeouts only when something wakes it, as each new batch does.
    fn late_timeout_note(&self) -> Option<String> {
        let outage = self.measures.waits.as_ref()?.outage?;
        self.plan.faults.iter().find(|fault| matches!(fault.action, Action::Partition(_) | Action::Pause(_)))?;
        let mut blocked = self.events.produces.blocked.iter().filter(|(_, send)| send.lacked_memory);
        let has_timed_out = |node| self.producer(node).is_some_and(|own| own.request_timeout <= outage.length);
        blocked.any(|((node, _), _)| has_timed_out(*node)).then(|| {
            "with a full buffer the Java client notices late that request.timeout.ms has passed, so its outage can be twice as long; \
             --client java shows it"
                .to_owned()
        })
    }
}
