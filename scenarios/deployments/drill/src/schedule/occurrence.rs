//! The schedules of an error budget: a failure at any moment and of any length, and a run without one.

use tribunal_contract::Span;
use tribunal_language::{Scenario, Trigger};

use super::{LONGEST_TIMEOUT, Pace, Schedule, whole};
use crate::failures::{Failure, Kind};
use crate::load::producers;
use crate::not_run::NotRun;

/// Kafka's default of `metadata.max.age.ms`.
const METADATA_MAX_AGE: Span = Span::from_secs(300);

impl Failure {
    /// How long it lasts in a row of the drill, or why it does not apply.
    pub(crate) fn usual_length(&self, scenario: &Scenario, pace: Pace) -> Result<Span, NotRun> {
        Ok(Span::from_secs(self.schedule(scenario, pace)?.down))
    }

    /// Its faults if it `lasts` that long. `phase` is from 0 to 1, and says where in the cycle of the timers it begins.
    pub(crate) fn occurrence(
        &self,
        scenario: &Scenario,
        pace: Pace,
        lasts: Span,
        phase: f64,
    ) -> Result<Schedule, NotRun> {
        let mut schedule = self.without_damage(scenario, Pace { restart: whole(lasts), ..pace })?;
        // The pace has given each turn of a rolling restart its length.
        if self.kind != Kind::BrokerRollingRestart {
            schedule.resize(lasts);
        }
        let delay_ms = self.longest_cycle(scenario, pace).as_millis() as f64 * phase;
        schedule.delay(Span::from_millis(delay_ms as u64));
        // Clients may wait for a timeout after the failure has ended, and the sends of that time belong to its cost.
        schedule.rest += pace.silence - schedule.down.min(pace.failover);
        schedule.keep_down(&scenario.cluster, pace);
        Ok(schedule)
    }

    /// The period of the slowest timer that may end its outage.
    fn longest_cycle(&self, scenario: &Scenario, pace: Pace) -> Span {
        // A leader looks for lagging followers twice within the limit.
        let of_brokers = Span::from_secs(pace.heartbeat.max(pace.replica_lag / 2));
        if self.kind != Kind::BrokerIsolated {
            return of_brokers;
        }
        // Clients stay with an isolated leader until they refresh their metadata.
        let ages = producers(&scenario.workloads).map(|(_, own)| own.metadata_max_age.unwrap_or(METADATA_MAX_AGE));
        ages.fold(of_brokers, Span::max).min(Span::from_secs(LONGEST_TIMEOUT))
    }
}

impl Schedule {
    /// No fault for so many seconds, except that the nodes are down that are down in the user's cluster.
    pub(crate) fn quiet(scenario: &Scenario, pace: Pace, seconds: u64) -> Schedule {
        let mut schedule = Schedule { faults: Vec::new(), down: 0, end: pace.start, rest: seconds };
        schedule.keep_down(&scenario.cluster, pace);
        schedule
    }

    /// Lets the target be away for another time. The faults that end before its return stay as they are.
    fn resize(&mut self, down: Span) {
        let old_end = Span::from_secs(self.end);
        let begin = old_end - Span::from_secs(self.down);
        let new_end = begin + down;
        for fault in &mut self.faults {
            let (Trigger::At(at), Some(lasts)) = (&mut fault.trigger, &mut fault.lasts) else { continue };
            if *at + *lasts < old_end {
                continue;
            }
            let until = new_end + (*at + *lasts - old_end);
            // Such a fault belongs to the return, as the wipe of an ephemeral disk does.
            if *at > begin {
                *at = new_end - (old_end - *at).min(down);
            }
            *lasts = until - *at;
        }
        self.down = whole(down);
        self.end = whole(new_end);
    }

    /// Begins every fault later.
    fn delay(&mut self, delay: Span) {
        for fault in &mut self.faults {
            if let Trigger::At(at) = &mut fault.trigger {
                *at = *at + delay;
            }
        }
        self.end += whole(delay);
    }
}
