//! A run of a failure, and the runs of its seeds.

use std::sync::Arc;

use tribunal_language::{Scenario, Workload};
use tribunal_reports::KeyFigures;
use tribunal_world::run::Fate;

use crate::failures::{Failure, Kind};
use crate::figures::{FIGURES, Figure};
use crate::harm::Harm;
use crate::load::{self, producers};
use crate::measure::Measured;
use crate::schedule::Schedule;

pub(crate) struct Run {
    pub(crate) measured: Measured,
    /// The outages that only the end of the failure has ended.
    pub(crate) stops: Vec<Harm>,
    /// The topics whose writes have waited that long.
    pub(crate) stopped_topics: Vec<String>,
    /// Those whose consumers have.
    pub(crate) stalled_topics: Vec<String>,
    /// The only harm that counts in its failure, if the search has found that.
    pub(crate) sought: Option<Harm>,
    /// The records that groups got again although they had committed them. It is none unless the row looks for that.
    pub(crate) committed_repeats: Option<u64>,
    /// Whether the cluster lacked what a failover needs, so that the stops need no confirmation.
    pub(crate) could_not_fail_over: bool,
    /// Whether the end of the failure has cut short a wait, which a longer failure shows to be no stop.
    pub(crate) has_cut_wait: bool,
    /// The records per second that were written, times the readers of the most read topic.
    pub(crate) rate: f64,
}

impl Run {
    pub(crate) fn of(mut measured: Measured, scenario: &Scenario, schedule: &Schedule, failure: &Failure) -> Run {
        let kind = failure.kind;
        count_transaction_waits(&mut measured, scenario);
        let waits = measured
            .topics
            .values()
            .flat_map(|own| [(Harm::WritesStop, &own.write_outage), (Harm::ConsumersStop, &own.consumer_stall)]);
        let stops =
            waits.filter(|(_, wait)| wait.iter().any(|wait| schedule.is_stop(kind, wait))).map(|(harm, _)| harm);
        let outages =
            || measured.topics.values().flat_map(|own| &own.write_outage).filter(|wait| schedule.is_stop(kind, wait));
        let stalls = measured.topics.values().flat_map(|own| &own.consumer_stall);
        let readers = scenario.topics.iter().map(|topic| {
            let reads = |one: &&Workload| !matches!(one, Workload::Producer(_)) && one.topics().contains(&topic.name);
            scenario.workloads.iter().filter(reads).count() as u64
        });
        let records = measured.figures.acknowledged * readers.fold(1, u64::max);
        Run {
            stops: stops.collect(),
            stopped_topics: outages().map(|outage| outage.topic.clone()).collect(),
            stalled_topics: stalls.filter(|wait| schedule.is_stop(kind, wait)).map(|wait| wait.topic.clone()).collect(),
            sought: failure.sought.map(|sought| sought.harm),
            // Each group may also get the one record again whose commit has failed.
            committed_repeats: match failure.sought.is_some_and(|sought| sought.harm == Harm::CommitLost) {
                true => Some(measured.figures.redelivered.saturating_sub(failure.probes.len() as u64)),
                false => None,
            },
            could_not_fail_over: outages().any(|outage| failure.leaves_too_little(scenario, outage)),
            has_cut_wait: false,
            rate: records as f64 / (schedule.duration() - load::start(scenario)) as f64,
            measured,
        }
    }

    pub(crate) fn figures(&self) -> &KeyFigures {
        &self.measured.figures
    }

    pub(crate) fn seed(&self) -> u64 {
        self.measured.run.seed
    }

    /// Why its figures say nothing about the failure.
    pub(crate) fn no_result(&self) -> Option<&str> {
        let Measured { run, figures, .. } = &self.measured;
        match figures.lost {
            _ if !run.violations.is_empty() => None,
            None => Some(run.limit.as_deref().unwrap_or("the run did not finish its final reads")),
            Some(_) if figures.acknowledged == 0 => Some("no record was acknowledged"),
            Some(_) => run.fates.values().all(|fate| *fate != Fate::Struck).then_some("the fault was not injected"),
        }
    }
}

/// Lets a gap between transactions show a stop of writes, if the producer's rate does not explain it. The key figures stay those
/// of the run's report.
fn count_transaction_waits(Measured { topics, .. }: &mut Measured, scenario: &Scenario) {
    for topic in &scenario.topics {
        let Some(own) = topics.get_mut(&topic.name) else { continue };
        let rates =
            producers(&scenario.workloads).filter(|(_, one)| one.topic == topic.name).filter_map(|(_, one)| one.rate);
        let usual = rates.map(|rate| rate.interval().times(topic.partitions.into())).min().unwrap_or_default();
        let Some(gap) = own.transaction_gap.take().filter(|gap| gap.length_s > usual.as_secs_f64() * 5.0) else {
            continue;
        };
        if own.write_outage.as_ref().is_none_or(|outage| outage.length_s < gap.length_s) {
            own.write_outage = Some(gap);
        }
    }
}

/// The runs of one cluster in one failure.
#[derive(Clone, Default)]
pub(crate) struct Runs(pub(crate) Vec<Arc<Run>>);

impl Runs {
    pub(crate) fn seeds(&self) -> Vec<u64> {
        self.0.iter().map(|run| run.seed()).collect()
    }

    /// The number of runs with this stop.
    pub(crate) fn stops(&self, harm: Harm) -> usize {
        self.0.iter().filter(|run| run.stops.contains(&harm)).count()
    }

    pub(crate) fn most(&self, value: impl Fn(&Run) -> f64) -> f64 {
        self.0.iter().map(|run| value(run)).fold(0.0, f64::max)
    }

    pub(crate) fn longest_wait(&self) -> f64 {
        self.most(|run| longest_wait(&run.measured.figures))
    }

    /// The run with the most lost records, and then with the longest wait.
    pub(crate) fn worst(&self) -> Option<&Arc<Run>> {
        self.0.iter().max_by_key(|run| (run.measured.figures.lost, (longest_wait(&run.measured.figures) * 1e6) as u64))
    }

    /// The run with the most of a harm.
    pub(crate) fn worst_in(&self, harm: Harm) -> Option<&Arc<Run>> {
        match FIGURES.iter().find(|figure| figure.harm == harm && harm != Harm::LongWait) {
            Some(figure) => self.0.iter().max_by_key(|run| figure.value(run) as u64),
            None => self.worst(),
        }
    }

    /// Whether another run's figure is clearly worse than that of each of these runs.
    pub(crate) fn is_exceeded(&self, figure: &Figure, run: &Run) -> bool {
        self.0.iter().any(|own| own.measured.figures.acknowledged > 0)
            && figure.value(run) > self.most(|own| figure.limit(own))
    }

    /// The runs that show a harm.
    pub(crate) fn with(&self, harm: Harm, kind: Kind, reference: &Runs) -> Runs {
        Runs(self.0.iter().filter(|run| harm.shown(kind, run, reference).is_some()).cloned().collect())
    }

    pub(crate) fn has(&self, harm: Harm, kind: Kind, reference: &Runs) -> bool {
        !self.with(harm, kind, reference).0.is_empty()
    }
}

/// The longer of the write outage and the consumer stall, in seconds.
pub(crate) fn longest_wait(figures: &KeyFigures) -> f64 {
    figures.write_outage.iter().chain(&figures.consumer_stall).map(|outage| outage.length_s).fold(0.0, f64::max)
}
