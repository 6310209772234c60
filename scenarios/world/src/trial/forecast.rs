//! Extrapolates what a run will need from what it has needed so far.

use std::time::Duration;

use tribunal_contract::Span;

use super::load::{Amount, Load};

/// What the final reads, the last checks and the report add to the time and to the growth of memory, as a factor.
const WITH_ENDING: f64 = 1.2;
/// The usual memory for a record beside its value, in bytes, and its usual events. They serve until a run has measured its own.
const USUAL_OVERHEAD: f64 = 250.0;
const USUAL_EVENTS: f64 = 10.0;
/// The share of a value that stays in memory. Values are mostly padding, which the simulated disks compress.
const KEPT_OF_A_VALUE: f64 = 0.01;
/// The number of samples from which growth is measured. The first half of them is left out, because a cluster grows faster while
/// each partition gets its first record.
const LEAST_SAMPLES: usize = 6;
/// The first so many records of a partition cost several times the memory of later ones, because its buffers still fill.
const RECORDS_TO_SETTLE: f64 = 400.0;

/// The state of a run at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    /// The real time since the start of the run.
    pub(crate) wall: Duration,
    /// The simulated time since the workload's zero. Zero in the warm-up.
    pub(crate) at: Span,
    /// The memory of the process, in bytes.
    pub(crate) memory: u64,
    pub(crate) events: u64,
}

/// What a whole run needs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Needs {
    pub(crate) wall: Duration,
    /// The likely peak of the process's memory, in bytes.
    pub(crate) memory: u64,
    /// The part of `memory` that neither a single jump in the past nor retention in the future explains.
    pub(crate) least_memory: u64,
    pub(crate) events: u64,
    /// Whether the time comes from the workload so far, and not from the plan.
    pub(crate) is_measured: bool,
}

/// The bytes by which the memory of a run will still grow.
struct Growth {
    likely: f64,
    least: f64,
}

/// The samples of a run, and what it has still to do.
pub(crate) struct Forecast {
    load: Load,
    /// The end of the workload, counted from its zero.
    end: Span,
    /// The samples since the workload's zero.
    samples: Vec<Sample>,
    /// When a log has first lost records to retention or compaction.
    first_removal: Option<Span>,
}

impl Forecast {
    pub(crate) fn new(load: Load, end: Span) -> Forecast {
        Forecast { load, end, samples: Vec::new(), first_removal: None }
    }

    /// Takes in a sample. `has_removed` says whether any log has lost records to retention or compaction by now.
    pub(crate) fn add(&mut self, sample: Sample, has_removed: bool) {
        if has_removed {
            self.first_removal.get_or_insert(sample.at);
        }
        if sample.at > Span::ZERO {
            self.samples.push(sample);
        }
    }

    /// What the run will have needed at its end, as seen from its latest sample.
    pub(crate) fn needs(&self, now: Sample) -> Needs {
        let is_measured = self.samples.len() >= LEAST_SAMPLES;
        let recent = &self.samples[self.samples.len() / 2..];
        let (wall, events) = if is_measured { self.measured_work(recent[0], now) } else { self.planned_work(now) };
        let growth = if is_measured && self.has_settled(now.at) {
            self.measured_growth(recent, now)
        } else {
            self.planned_growth(now)
        };
        Needs {
            wall: wall.mul_f64(WITH_ENDING),
            memory: now.memory.saturating_add((growth.likely * WITH_ENDING) as u64),
            least_memory: now.memory.saturating_add(growth.least as u64),
            events,
            is_measured,
        }
    }

    /// The real time and the events of the whole workload, if it goes on as it has from `first` to `now`.
    fn measured_work(&self, first: Sample, now: Sample) -> (Duration, u64) {
        let times_to_come = self.by_time(first, now, self.end).max(self.by_load(first, now, self.end));
        let wall = now.wall + (now.wall - first.wall).mul_f64(times_to_come.min(1e9));
        let events = now.events.saturating_add(((now.events - first.events) as f64 * times_to_come) as u64);
        (wall, events)
    }

    /// The real time and the events of a workload that has hardly begun: the usual events of its records, at their cost so far.
    fn planned_work(&self, now: Sample) -> (Duration, u64) {
        let events = now.events as f64 + self.load.between(now.at, self.end).records * USUAL_EVENTS;
        let wall = now.wall.mul_f64((events / now.events.max(1) as f64).clamp(1.0, 1e9));
        (wall, events as u64)
    }

    /// Whether the partitions have got so many records by `now` that memory grows as it will later.
    fn has_settled(&self, now: Span) -> bool {
        self.load.between(Span::ZERO, now).records >= self.load.partitions as f64 * RECORDS_TO_SETTLE
    }

    /// The growth that is still to come, if it goes on as in the `recent` samples.
    fn measured_growth(&self, recent: &[Sample], now: Sample) -> Growth {
        let (first, middle) = (recent[0], recent[recent.len() / 2]);
        let until = self.end_of_growth(now.at);
        let growth = |from: Sample, to: Sample| to.memory.saturating_sub(from.memory) as f64;
        let least_like = |from: Sample, to: Sample| {
            growth(from, to) * self.by_time(from, to, until).min(self.by_load(from, to, until))
        };
        let least = least_like(first, middle).min(least_like(middle, now));
        let measured = growth(first, now) * self.by_load(first, now, until);
        // The allocator takes memory in large steps, so a few seconds may show no growth at all.
        let likely = measured.max(least).max(self.planned_growth(now).likely);
        Growth { likely, least }
    }

    /// The growth that is still to come, if the planned records have their usual cost.
    fn planned_growth(&self, now: Sample) -> Growth {
        let likely = weight(self.load.between(now.at, self.end_of_growth(now.at)));
        Growth { likely, least: likely / 2.0 }
    }

    /// The time until which memory grows as it does at `now`. Retention may end the growth, and what remains of it shows only when
    /// the later half of the samples lies after the first removals.
    fn end_of_growth(&self, now: Span) -> Span {
        let (Some(first), Some(last)) = (self.load.first_retention(), self.load.last_retention()) else {
            return self.end;
        };
        let is_settled = self.first_removal.is_some_and(|removal| now > removal.max(last).times(3));
        if is_settled { self.end } else { first.min(self.end) }
    }

    /// How often the time between two samples fits into the time from the second one to `until`.
    fn by_time(&self, from: Sample, to: Sample, until: Span) -> f64 {
        until.0.saturating_sub(to.at.0) as f64 / (to.at.0 - from.at.0).max(1) as f64
    }

    /// How often the load between two samples fits into the load from the second one to `until`. Without a load between them,
    /// the times are compared.
    fn by_load(&self, from: Sample, to: Sample, until: Span) -> f64 {
        let measured = weight(self.load.between(from.at, to.at));
        if measured > 0.0 { weight(self.load.between(to.at, until)) / measured } else { self.by_time(from, to, until) }
    }
}

/// The usual memory for some records, in bytes.
fn weight(amount: Amount) -> f64 {
    amount.bytes * KEPT_OF_A_VALUE + amount.records * USUAL_OVERHEAD
}

#[cfg(test)]
mod tests {
    use tribunal_language::{Plan, Scenario, Source};

    use super::*;

    const MIB: u64 = 1 << 20;

    /// The needs of a run of 1,000 s, whose first `seconds` have each taken a second and left it with this `memory`, in MiB.
    fn needs(topic: &str, producer: &str, seconds: u64, memory: impl Fn(u64) -> u64) -> Needs {
        let text = format!(
            "name = 's'\nduration = '1000s'\ntopic = [{{ name = 't', {topic} }}]\n\
             workload = [{{ kind = 'producer', topic = 't', rate = '1000/s', {producer} }}]"
        );
        let plan = Plan::generate(&Scenario::parse(Source::new("s.toml", text)).unwrap(), 0);
        let sample =
            |s| Sample { wall: Duration::from_secs(s), at: Span::from_secs(s), memory: memory(s) * MIB, events: s };
        let mut forecast = Forecast::new(Load::of(&plan), plan.duration);
        (0..=seconds).for_each(|second| forecast.add(sample(second), false));
        forecast.needs(sample(seconds))
    }

    #[test]
    fn steady_growth_goes_on_to_the_end() {
        let needs = needs("partitions = 1", "for = '1000s'", 10, |second| second);
        assert_eq!((needs.wall.as_secs_f64().round(), needs.events), (1_200.0, 1_000));
        assert!((999..=1_000).contains(&(needs.least_memory / MIB)), "{needs:?}");
    }

    #[test]
    fn growth_ends_with_retention_or_with_the_load() {
        for (topic, producer) in [("retention_ms = 100000", "for = '1000s'"), ("partitions = 1", "for = '100s'")] {
            let needs = needs(topic, producer, 10, |second| second);
            assert!((99..=100).contains(&(needs.least_memory / MIB)), "{needs:?}");
        }
    }

    #[test]
    fn one_jump_is_no_growth() {
        let needs = needs("partitions = 1", "for = '1000s'", 10, |second| if second < 10 { 50 } else { 100 });
        assert_eq!(needs.least_memory, 100 * MIB);
    }

    #[test]
    fn the_plan_decides_in_the_warm_up() {
        let needs = needs("partitions = 1", "for = '1000s', value_size = 5000", 0, |_| 0);
        assert_eq!((needs.is_measured, needs.least_memory), (false, 150_000_000));
    }

    #[test]
    fn a_pause_of_growth_hides_no_planned_records() {
        let needs = needs("partitions = 1", "for = '1000s'", 10, |_| 50);
        assert_eq!(needs.least_memory, 50 * MIB);
        assert!(needs.memory > 50 * MIB + 990_000 * USUAL_OVERHEAD as u64, "{needs:?}");
    }

    #[test]
    fn the_plan_decides_while_the_buffers_of_many_partitions_fill() {
        let needs = needs("partitions = 100", "for = '1000s'", 10, |second| 20 * second);
        assert!(needs.is_measured && (400..600).contains(&(needs.memory / MIB)), "{needs:?}");
    }

    #[test]
    fn growth_at_the_start_is_not_extrapolated() {
        let needs = needs("partitions = 1", "for = '1000s'", 10, |second| 100 * second.min(4) + second);
        assert!((1_400..1_700).contains(&(needs.memory / MIB)), "{needs:?}");
    }
}
