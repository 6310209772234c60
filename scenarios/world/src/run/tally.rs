//! Judges a run by what its scenario expects, and a scenario over all its seeds.

use std::collections::BTreeMap;
use std::time::Duration;

use tribunal_common::ObsKind;
use tribunal_contract::{SortedMap, SortedSet, Span};
use tribunal_language::{Expect, Plan};
use tribunal_model::Property;

use super::outcome::{Fate, RunOutcome, ScenarioOutcome, Verdict};
use crate::trial::Struck;
use crate::trial::untested::Untested;

/// What became of a plan's faults, by their line in the scenario.
pub(crate) fn fates(plan: &Plan, struck: &[Struck]) -> BTreeMap<u32, Fate> {
    let mut fates: BTreeMap<u32, Fate> = plan.faults.iter().map(|fault| (fault.line, Fate::NotDue)).collect();
    for struck in struck {
        let fate = if struck.is_left_out { Fate::LeftOut } else { Fate::Struck };
        // A test that stops a container adds a fault, which has no line.
        let Some(fault) = plan.faults.get(struck.fault) else { continue };
        fates.entry(fault.line).and_modify(|known| *known = fate.max(*known));
    }
    fates
}

/// Collects the runs of one scenario.
#[derive(Clone, Debug)]
pub struct Tally {
    scenario: String,
    path: String,
    expect: Expect,
    /// Whether the runs must show what the scenario asks for.
    required: bool,
    violated: u64,
    shown: SortedMap<Property, u64>,
    reached: SortedSet<ObsKind>,
    fates: SortedMap<u32, Fate>,
    /// `None` before the first run.
    untested: Option<Untested>,
    simulated: u64,
    wall: Duration,
    operations: u64,
    faults: u64,
    hashes: SortedMap<u64, u64>,
}

impl Tally {
    /// A tally without runs. `required` says whether the runs will be at least as many as the scenario's own seeds.
    pub fn of(scenario: &str, path: &str, expect: &Expect, required: bool) -> Tally {
        Tally {
            scenario: scenario.to_owned(),
            path: path.to_owned(),
            expect: expect.clone(),
            required,
            violated: 0,
            shown: SortedMap::new(),
            reached: SortedSet::new(),
            fates: SortedMap::new(),
            untested: None,
            simulated: 0,
            wall: Duration::ZERO,
            operations: 0,
            faults: 0,
            hashes: SortedMap::new(),
        }
    }

    /// Adds a run, in any order.
    pub fn add(&mut self, run: &RunOutcome) {
        self.violated += u64::from(run.verdict == Verdict::Violated);
        let shown: SortedSet<Property> = run.expected.iter().map(|violation| violation.property).collect();
        for property in shown {
            *self.shown.entry(property).or_default() += 1;
        }
        self.reached.extend(&run.reached);
        self.untested = Some(Untested::of_all(self.untested.iter().chain([&run.untested])));
        for (&line, &fate) in &run.fates {
            let known = self.fates.entry(line).or_insert(fate);
            *known = fate.max(*known);
        }
        self.simulated = self.simulated.saturating_add(run.simulated.0);
        self.wall += run.wall;
        self.operations += run.operations;
        self.faults += run.faults;
        self.hashes.insert(run.seed, run.trace_hash);
    }

    /// Judges the runs so far, which need not show what the scenario asks for.
    pub(super) fn so_far(&self) -> ScenarioOutcome {
        let tally = Tally { required: false, untested: None, ..self.clone() };
        ScenarioOutcome { hints: Vec::new(), idle: Vec::new(), ..tally.finish() }
    }

    /// Judges all runs together.
    pub fn finish(self) -> ScenarioOutcome {
        let required = self.required;
        let never_shown = self.expect.must.iter().filter(|name| !self.shown.contains_key(name));
        let never_reached = self.expect.sometimes.iter().filter(|name| !self.reached.contains(name));
        // A violation may end a run before its faults are due.
        let is_idle = |(_, fate): &(u32, Fate)| self.violated == 0 && *fate != Fate::Struck;
        let runs = if self.hashes.len() == 1 { "this run" } else { "these runs" };
        let missing = never_shown.clone().map(|name| name.name()).chain(never_reached.clone().map(|name| name.name()));
        let hints = missing.filter(|_| !required && self.violated == 0).map(|name| {
            format!(
                "the scenario expects `{name}`, which {runs} did not show; that fails it with as many seeds as it has"
            )
        });
        ScenarioOutcome {
            idle: self.fates.iter().map(|(line, fate)| (*line, *fate)).filter(is_idle).collect(),
            untested: self.untested.as_ref().filter(|_| self.violated == 0).and_then(Untested::reason),
            runs: self.hashes.len() as u64,
            violated: self.violated,
            hints: hints.collect(),
            never_shown: never_shown.copied().filter(|_| required).collect(),
            never_reached: never_reached.copied().filter(|_| required).collect(),
            expected: self.shown.into_iter().collect(),
            simulated: Span(self.simulated),
            wall: self.wall,
            operations: self.operations,
            faults: self.faults,
            trace_hash: self.hashes.values().fold(0xcbf2_9ce4_8422_2325, |hash, run| {
                (hash ^ run).wrapping_mul(0x0000_0100_0000_01b3).rotate_left(23)
            }),
            scenario: self.scenario,
            path: self.path,
        }
    }
}
