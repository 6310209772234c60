//! The run folder of a shrunk failure. Its explanation centres on the events after which reruns still fail.

use std::cmp::Reverse;
use std::path::Path;
use std::sync::Arc;

use tribunal_common::Bug;
use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_reports::words::spell_brokers;
use tribunal_reports::{Finding, ObservationRecord, Reruns, RunFolder, Step};
use tribunal_world::run::{RunError, World};

use super::reruns::{self, jump};
use super::shrunk::Shrunk;
use crate::failure::run_into_folder;

/// An explanation has this many jumps at most, and so many events of each.
const MOST_JUMPS: usize = 2;
const MOST_EVENTS: usize = 3;
/// A latency is drawn when its message leaves, so the event that shows the decision may come this many seconds after a jump.
const IN_FLIGHT_S: f64 = 0.025;

impl Shrunk {
    /// Reruns the failure with the runs that are left of `max_runs`, and writes its folder below `out`, without a report.
    ///
    /// # Errors
    /// If runs cannot be executed, or the folder cannot be written.
    pub fn explain(
        &self,
        bugs: &[Bug],
        max_runs: u64,
        out: &Path,
        world: &dyn World,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<RunFolder, RunError> {
        let (folder, _lock) = run_into_folder(&Arc::new(self.plan.clone()), bugs, out, false, world)?;
        let mut answer = folder.read_answer()?;
        answer.reruns = reruns::measure(self, bugs, max_runs.saturating_sub(self.runs), world, is_stopped)?;
        let property = self.violation.property.name().to_owned();
        if let Some(finding) = answer.findings.iter_mut().find(|one| one.properties.contains(&property))
            && !answer.reruns.is_empty()
        {
            let topics = Vec::from_iter(self.plan.topics.iter().map(|topic| topic.name.as_str()));
            // The reruns count only this property, and the finding's headline may be about another.
            let by = if finding.properties[0] == property { String::new() } else { format!(" `{property}`") };
            add_jumps(finding, &by, &answer.reruns, &folder.read_observations()?, &topics);
        }
        folder.write_answer(&answer)?;
        folder.write_verdict(&folder.read_verdict()?)?;
        Ok(folder)
    }
}

/// The greatest jumps that take no longer than a message, or else the shortest one. A jump may span several times.
fn jumps(reruns: &[Reruns]) -> Vec<(&Reruns, &Reruns)> {
    let (mut all, micros) = (Vec::new(), |seconds: f64| (seconds * 1e6) as u64);
    for (place, to) in reruns.iter().enumerate() {
        for from in &reruns[..place] {
            // A rise that later reruns take back was chance, or an effect of ending the faults.
            let lasts =
                reruns[place..].iter().filter_map(|later| jump(from, later)).count() * 4 >= (reruns.len() - place) * 3;
            all.extend(jump(from, to).filter(|_| lasts).map(|rise| (micros(to.time_s - from.time_s), rise, from, to)));
        }
    }
    all.stable_sort_by_key(|(length, rise, ..)| (micros(IN_FLIGHT_S).max(*length), Reverse(*rise), *length));
    let mut chosen: Vec<(&Reruns, &Reruns)> = Vec::new();
    for (length, _, from, to) in all {
        let is_apart = |(begin, end): &(&Reruns, &Reruns)| to.time_s < begin.time_s || end.time_s < from.time_s;
        if chosen.is_empty()
            || chosen.len() < MOST_JUMPS && length <= micros(IN_FLIGHT_S) && chosen.iter().all(is_apart)
        {
            chosen.push((from, to));
        }
    }
    chosen
}

fn add_jumps(finding: &mut Finding, by: &str, reruns: &[Reruns], observations: &[ObservationRecord], topics: &[&str]) {
    for (from, to) in jumps(reruns) {
        let before = if to.time_s - from.time_s <= IN_FLIGHT_S {
            "just before".to_owned()
        } else {
            format!("from {:.3} s", from.time_s)
        };
        let mut last_s = Step::cut_time(to.time_s);
        for one in deciding(finding, from.time_s, to.time_s, observations) {
            let (time_s, text) =
                (Step::cut_time(one.time_s), spell_brokers(&format!("{} {}", one.name, one.text), topics));
            let place = one
                .partition
                .as_ref()
                .filter(|_| one.partition != finding.partition)
                .map_or(String::new(), |name| format!(" ({name})"));
            last_s = last_s.max(time_s);
            if !finding.steps.iter().any(|step| step.time_s == time_s && step.text.starts_with(&text)) {
                finding.insert_step(Step::exact(one.time_s, text + &place, None));
            }
        }
        let is_damage = to.failed_if_healed + from.failed >= to.failed + from.failed_if_healed;
        let text = match is_damage {
            true => format!(
                "{} of {} reruns fail{by} even if all faults end now; {before}, {}",
                to.failed_if_healed, to.runs, from.failed_if_healed
            ),
            false => {
                format!("{} of {} reruns with other timing fail{by}; {before}, {}", to.failed, to.runs, from.failed)
            }
        };
        finding.insert_step(Step::new(last_s, format!("→ from here, {text}"), None));
    }
}

/// The observations of a jump in the order of time: those of the finding's partition and of the rarest kinds, one of each kind.
fn deciding<'o>(finding: &Finding, from_s: f64, to_s: f64, all: &'o [ObservationRecord]) -> Vec<&'o ObservationRecord> {
    let mut counts = SortedMap::new();
    all.iter().for_each(|one| *counts.entry(&one.observation).or_insert(0) += 1);
    let later = || all.iter().filter(|one| one.time_s >= from_s);
    // A fault is a step already, and no observation.
    let has_step = finding.steps.iter().any(|step| (Step::cut_time(from_s)..=to_s).contains(&step.time_s));
    let next_s = later().next().map(|next| next.time_s).filter(|next_s| !has_step && *next_s <= to_s + IN_FLIGHT_S);
    let mut within = Vec::from_iter(later().take_while(|one| one.time_s <= next_s.unwrap_or(to_s).max(to_s)));
    within.stable_sort_by_key(|one| (one.partition != finding.partition, counts[&one.observation]));
    let mut kinds = SortedSet::new();
    within.retain(|one| kinds.insert(&one.observation));
    within.truncate(MOST_EVENTS);
    within.stable_sort_by_key(|one| one.event);
    within
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(all: &[(f64, u32)]) -> Vec<(f64, f64)> {
        let all = Vec::from_iter(all.iter().map(|&(time_s, failed)| {
            let mut one = Reruns::default();
            (one.time_s, one.runs, one.failed) = (time_s, 10, failed);
            one
        }));
        Vec::from_iter(jumps(&all).into_iter().map(|(from, to)| (from.time_s, to.time_s)))
    }

    #[test]
    fn a_rise_in_small_steps_is_one_jump_and_a_passing_one_is_none() {
        assert_eq!(found(&[(0.0, 0), (1.0, 0), (1.002, 3), (1.004, 6), (1.006, 9), (2.0, 10)]), [(1.0, 1.006)]);
        assert_eq!(found(&[(0.0, 0), (1.0, 3), (1.5, 6), (2.0, 9)]), [(1.0, 2.0)]);
        assert_eq!(found(&[(0.0, 0), (0.001, 5), (1.0, 0), (2.0, 1)]), []);
    }
}
