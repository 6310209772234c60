//! Plans as files: `plan.toml`.

use std::path::Path;

use toml::de::DeTable;
use tribunal_common::Bug;
use tribunal_contract::Span;

use super::Found;
use crate::check::{self, Checked, Setup};
use crate::files::{self, LoadError};
use crate::syntax::keys::{Clients, Context, Keys, Visitor, Writer};
use crate::syntax::units::string_value;
use crate::{
    Branch, Cluster, Diagnostics, Expect, Live, Offset, Plan, ScenarioFault, Source, Timing, Topic, Workload,
    parse_bug, parse_file, parse_seed, resolve_producer, settings,
};

/// The version of the plan format. The tool writes and reads only this one.
pub const FORMAT: u32 = 1;

/// A seed in hexadecimal.
#[derive(Clone, Copy, Debug, Default)]
struct Seed(u64);

/// A trace hash, as in `verdict.json`.
#[derive(Clone, Copy, Debug)]
struct Hash(u64);

/// A planted bug, by its id.
#[derive(Clone, Copy, Debug)]
struct PlantedBug(Bug);

string_value! {
    Hash, "a trace hash, such as \"0x9f3c51e03dd20a77\"", |text| match parse_seed(text) {
        Ok(hash) => Ok(Hash(hash)),
        Err(_) => Err(HashError(text.to_owned())),
    }, |hash: &Hash| {
        format!("{:#018x}", hash.0)
    };
}

string_value! {
    PlantedBug, "a bug, such as \"KIP-101\"", |text| parse_bug(text).map(PlantedBug), |bug: &PlantedBug| {
        bug.0.id().to_owned()
    };
}

string_value! {
    Seed, "a seed, such as \"0x2a\"", |text| parse_seed(text).map(Seed), |seed: &Seed| format!("{:#x}", seed.0);
}

/// The keys of a plan file.
#[derive(Clone, Debug, Default)]
struct PlanKeys {
    format: u32,
    tribunal: String,
    scenario: String,
    about: Option<String>,
    path: String,
    seed: Seed,
    branches: Vec<Branch>,
    shared_lines: Option<Vec<u32>>,
    duration: Span,
    clock_offsets: Vec<Offset>,
    cluster: Cluster,
    topics: Vec<Topic>,
    workloads: Vec<Workload>,
    faults: Vec<ScenarioFault>,
    expect: Expect,
    live: Live,
    signature: Option<String>,
    bugs: Option<Vec<PlantedBug>>,
    trace_hash: Option<Hash>,
}

impl Keys for PlanKeys {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("format", "Version of this format.", &mut self.format);
        v.required("tribunal", "Version of the tool that made it.", &mut self.tribunal);
        v.required("scenario", "The scenario's name.", &mut self.scenario);
        v.key("about", "What the scenario tests, in a sentence.", &mut self.about);
        v.required("path", "The scenario's file.", &mut self.path);
        v.required("seed", "Of all that the world draws.", &mut self.seed);
        v.required("duration", "Of the safety phase.", &mut self.duration);
        v.required("clock_offsets", "How far each broker's clock is off.", &mut self.clock_offsets);
        v.key("signature", "In a regression: what was found.", &mut self.signature);
        v.key("bugs", "In a regression: bugs that were planted, without which it must hold.", &mut self.bugs);
        v.key("trace_hash", "In a regression: of the run that found it.", &mut self.trace_hash);
        v.key("shared_lines", "The lines of the scenario on which several faults are written.", &mut self.shared_lines);
        v.tables("branch", "Another seed from a time on.", &mut self.branches);
        v.table("cluster", "As in a scenario.", &mut self.cluster);
        v.tables("topic", "As in a scenario.", &mut self.topics);
        v.tables("workload", "As in a scenario.", &mut self.workloads);
        self.live.keys(v);
        v.tables("fault", "As in a scenario, but none at random.", &mut self.faults);
        v.table("expect", "As in a scenario.", &mut self.expect);
    }
}

impl Keys for Branch {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        let mut seed = Seed(self.seed);
        v.required("at", "Time until which the run stays the same.", &mut self.at);
        v.required("seed", "Of all that the world draws from then on.", &mut seed);
        self.seed = seed.0;
    }
}

/// Whether a file is a plan and not a scenario, by its first keys.
pub fn is_plan(source: &Source) -> bool {
    let (root, _) = DeTable::parse_recoverable(source.text());
    let has = |key| root.get_ref().contains_key(key);
    // A plan whose `format` was deleted by hand must get messages about plans, not about scenarios.
    has("format") || has("tribunal") && has("clock_offsets")
}

/// Plans up to release ec4018cc put `own-property: ` before the name of a program's property.
fn current_signature(stored: String) -> String {
    let of_program = stored.strip_prefix("own-property: ").and_then(tribunal_model::Property::of_program);
    of_program.map_or(stored, |property| property.name().to_owned())
}

impl Plan {
    /// The plan as a file. Parsing the file gives the same plan.
    pub fn to_toml(&self) -> String {
        let plan = self.clone();
        let mut writer = Writer::default();
        writer.comment("Everything this run does. Edit it and run it again: tribunal replay FILE");
        PlanKeys {
            format: FORMAT,
            tribunal: plan.tribunal,
            scenario: plan.scenario,
            about: Some(plan.about).filter(|about| !about.is_empty()),
            path: plan.path,
            seed: Seed(plan.seed),
            branches: plan.branches,
            shared_lines: Some(plan.shared_lines).filter(|lines| !lines.is_empty()),
            duration: plan.duration,
            clock_offsets: plan.clock_offsets,
            cluster: Cluster { timing: plan.cluster.is_settled().then_some(Timing::Settled), ..plan.cluster },
            topics: plan.topics,
            workloads: plan.workloads,
            faults: plan.faults.into_iter().map(ScenarioFault::Once).collect(),
            expect: plan.expect,
            live: plan.live,
            signature: plan.found.as_ref().map(|found| found.signature.clone()),
            bugs: plan.found.as_ref().map(|found| found.bugs.iter().copied().map(PlantedBug).collect()),
            trace_hash: plan.found.map(|found| Hash(found.trace_hash)),
        }
        .keys(&mut writer);
        writer.finish()
    }

    /// Parses a plan, and checks it as strictly as a scenario.
    pub fn parse(source: Source) -> Result<Plan, Diagnostics> {
        let mut cx = Context::new(source, true);
        let keys: Option<PlanKeys> = parse_file(&mut cx);
        // A value that is no number has its own message.
        let is_number = cx.diagnostics.0.iter().all(|wrong| wrong.range != cx.span("format"));
        let is_other = |keys: &PlanKeys| cx.has("format") && is_number && keys.format != FORMAT;
        let other_format = keys.as_ref().is_some_and(is_other);
        if let Some(keys) = keys.as_ref().filter(|_| other_format) {
            // All other mistakes follow from the format.
            cx.diagnostics.0.clear();
            let message = format!("a plan of format {}, made by tribunal {}", keys.format, keys.tribunal);
            let label = format!("tribunal {} reads format {FORMAT}", crate::build::id());
            cx.error_at("format", message, label);
        }
        let plan = keys.filter(|_| !other_format).map(|keys| keys.resolve(&mut cx));
        match plan {
            Some(plan) if cx.diagnostics.0.is_empty() => Ok(plan),
            _ => Err(cx.diagnostics.in_order()),
        }
    }

    /// Reads a plan file.
    pub fn load(path: &Path) -> Result<Plan, LoadError> {
        Ok(Plan::parse(files::load(path)?)?)
    }
}

impl PlanKeys {
    fn resolve(mut self, cx: &mut Context) -> Plan {
        if self.live != Live::default() {
            cx.clients = Clients::Real;
        }
        // Unlike a scenario, a plan without the key was made for the earlier timing.
        self.cluster.timing = (self.cluster.timing != Some(Timing::Settled)).then_some(Timing::Legacy);
        check::live::check(cx, &self.live);
        settings::resolve(cx, &mut self.cluster, &mut self.topics, &mut self.workloads, &mut self.expect, &self.live);
        self.cluster.complete_topology(cx);
        for (index, workload) in self.workloads.iter_mut().enumerate() {
            if let Workload::Producer(producer) = workload {
                resolve_producer(cx, &format!("workload[{index}]"), producer, Some(self.duration));
            }
        }
        let setup = Setup {
            duration: self.duration,
            cluster: &self.cluster,
            topics: &self.topics,
            workloads: &self.workloads,
            faults: self.faults.iter().filter_map(checked).collect(),
            expect: &self.expect,
        };
        check::name(cx, "scenario", &self.scenario);
        check::setup(cx, &setup);
        let (offsets, brokers) = (self.clock_offsets.len(), self.cluster.brokers);
        if cx.has("clock_offsets") && offsets != brokers as usize {
            cx.error_at("clock_offsets", format!("{offsets} clocks for {brokers} brokers"), "one for each broker");
        }
        for (index, branch) in self.branches.iter().enumerate() {
            let path = format!("branch[{index}].at");
            if branch.at > self.duration {
                cx.error_at(&path, "a branch after the end", format!("the run ends at {:?}", self.duration));
            } else if index > 0 && cx.has(&path) && branch.at < self.branches[index - 1].at {
                cx.error_at(&path, "a branch before the previous one", "list branches in the order of their times");
            }
        }
        let keys = ["signature", "bugs", "trace_hash"];
        if let Some(there) = keys.into_iter().find(|key| cx.has(key))
            && let Some(missing) = keys.into_iter().find(|key| !cx.has(key))
        {
            cx.error_at(there, format!("a regression without `{missing}`"), "these three go together");
        }
        let found = self.signature.zip(self.bugs).zip(self.trace_hash).map(|((signature, bugs), hash)| Found {
            signature: current_signature(signature),
            bugs: bugs.into_iter().map(|bug| bug.0).collect(),
            trace_hash: hash.0,
        });
        Plan {
            found,
            tribunal: self.tribunal,
            scenario: self.scenario,
            about: self.about.unwrap_or_default(),
            path: self.path,
            seed: self.seed.0,
            branches: self.branches,
            shared_lines: self.shared_lines.unwrap_or_default(),
            duration: self.duration,
            cluster: self.cluster,
            clock_offsets: self.clock_offsets,
            topics: self.topics,
            workloads: self.workloads.into_iter().map(Workload::with_assumed_timeouts).collect(),
            faults: self.faults.into_iter().filter_map(once).collect(),
            expect: self.expect,
            live: self.live,
        }
    }
}

fn checked(fault: &ScenarioFault) -> Option<Checked<'_>> {
    match fault {
        ScenarioFault::Once(fault) => Some(Checked::Once(fault)),
        ScenarioFault::Random(_) => None,
    }
}

fn once(fault: ScenarioFault) -> Option<crate::Fault> {
    match fault {
        ScenarioFault::Once(fault) => Some(fault),
        ScenarioFault::Random(_) => None,
    }
}

/// A text that is no trace hash.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is not a hash: 0x and 16 hexadecimal digits")]
struct HashError(String);

#[cfg(test)]
mod tests {
    use super::current_signature;

    #[test]
    fn a_stored_signature_begins_with_its_property() {
        assert_eq!(current_signature("own-property: at-least-once".into()), "at-least-once");
        assert_eq!(current_signature("own-property: Append".into()), "own-property: Append");
    }
}
