//! The released form of a scenario.

use std::mem::take;
use std::path::Path;

use tribunal_contract::Span;

use super::annex::pack;
use super::annexed_keys::Tables;
use super::convert::{Released, Unreleased};
use super::live::Live;
use super::lost_keys;
use crate::files;
use crate::{
    Action, Cluster, Diagnostic, Diagnostics, Expect, Fault, ScenarioFault, Seeds, Source, Sweep, Target, Topic,
    Workload, internal,
};

/// A scenario file that has been read and checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The path of the file, as reports show it.
    pub path: String,
    /// The name: the promise that the scenario checks.
    pub name: String,
    /// A description in a sentence; may be empty. Keys without a field follow it, so show [`Scenario::description`].
    pub about: String,
    /// The seeds that `run` uses.
    pub seeds: Seeds,
    /// The length of the safety phase.
    pub duration: Span,
    /// The cluster.
    pub cluster: Cluster,
    /// The topics.
    pub topics: Vec<Topic>,
    /// The workloads.
    pub workloads: Vec<Workload>,
    /// The faults.
    pub faults: Vec<ScenarioFault>,
    /// The expectations.
    pub expect: Expect,
    /// The sweep of a key over several values, for `tribunal sweep`; none if the file has none.
    pub sweep: Option<Sweep>,
}

impl Released for Scenario {
    type Working = internal::Scenario;

    fn to_working(&self) -> internal::Scenario {
        let mut scenario = internal::Scenario {
            about: self.description().to_owned(),
            path: self.path.to_working(),
            name: self.name.to_working(),
            seeds: self.seeds.to_working(),
            duration: self.duration.to_working(),
            cluster: self.cluster.to_working(),
            topics: self.topics.to_working(),
            workloads: self.workloads.to_working(),
            faults: self.faults.to_working(),
            expect: self.expect.to_working(),
            sweep: self.sweep.to_working(),
            live: internal::Live::default(),
        };
        Tables::of_scenario(&mut scenario).set(&self.annexed());
        scenario
    }

    fn from_working(working: &internal::Scenario) -> Result<Scenario, Unreleased> {
        let mut scenario = Scenario {
            about: String::new(),
            path: Released::from_working(&working.path)?,
            name: Released::from_working(&working.name)?,
            seeds: Released::from_working(&working.seeds)?,
            duration: Released::from_working(&working.duration)?,
            cluster: Released::from_working(&working.cluster)?,
            topics: Released::from_working(&working.topics)?,
            workloads: Released::from_working(&working.workloads)?,
            faults: Released::from_working(&working.faults)?,
            expect: Released::from_working(&working.expect)?,
            sweep: Released::from_working(&working.sweep)?,
        };
        let texts = Tables::of_scenario(&mut working.clone()).texts();
        scenario.about =
            pack(&working.about, &texts, &scenario.workloads, scenario.faults.iter().map(ScenarioFault::once));
        Ok(scenario)
    }
}

impl Scenario {
    /// Parses a scenario. Files that it names are relative to it.
    pub fn parse(source: Source) -> Result<Scenario, Diagnostics> {
        Scenario::of_file(&internal::Scenario::parse(source.clone())?, &source)
    }

    /// Parses the scenario of a test, which adds applications. They may be its only clients.
    pub fn parse_for_apps(source: Source) -> Result<Scenario, Diagnostics> {
        Scenario::of_file(&internal::Scenario::parse_for_apps(source.clone())?, &source)
    }

    /// Parses a scenario for a cluster that real clients connect to. It needs no workload, and `duration` ends nothing.
    /// The places are for a world that cannot do all that the file asks for.
    pub fn parse_live(source: Source) -> Result<(Scenario, Places), Diagnostics> {
        let (mut working, places) = internal::Scenario::parse_live(source.clone())?;
        // The places carry these tables, so they do not count as lost.
        let internal::Live { serve, apps, deliveries, outages, .. } = &mut working.live;
        let (mut serve, apps, deliveries, outages) = (take(serve), take(apps), take(deliveries), take(outages));
        // No released program knows `[[image]]`, so it stays behind and is refused.
        working.live.serve.images = take(&mut serve.images);
        let scenario = Scenario::of_file(&working, &source)?;
        let requests = scenario.faults.iter().filter_map(ScenarioFault::once).filter_map(|fault| match &fault.action {
            Action::Request(request) => Some((fault.line, request.clone(), request.split().1)),
            _ => None,
        });
        let live = Live { serve, apps, deliveries, outages, requests: requests.collect() };
        Ok((scenario, Places { places, live }))
    }

    /// The scenario as a file with every key. Parsing the file gives a scenario with the same runs.
    pub fn to_toml(&self) -> String {
        self.to_working().to_toml()
    }

    /// The applications that faults strike, by name, except those with an outbox. Only a test has them.
    pub fn apps(&self) -> Vec<&str> {
        let targets = self.faults.iter().flat_map(|fault| match fault {
            ScenarioFault::Once(fault) => fault.action.targets(),
            ScenarioFault::Random(_) => Vec::new(),
        });
        let is_own = |name: &str| self.workloads.iter().filter_map(Workload::outbox).any(|(_, own)| own.name == name);
        targets.filter_map(Target::app).filter(|name| !is_own(name)).collect()
    }

    /// Reads a scenario file.
    pub fn load(path: &Path) -> Result<Scenario, files::LoadError> {
        Ok(Scenario::parse(files::load(path)?)?)
    }

    fn of_file(working: &internal::Scenario, source: &Source) -> Result<Scenario, Diagnostics> {
        lost_keys::convert_file(working, internal::Scenario::to_toml, source)
    }
}

impl ScenarioFault {
    pub(super) fn once(&self) -> Option<&Fault> {
        if let ScenarioFault::Once(fault) = self { Some(fault) } else { None }
    }
}

/// The places of a scenario's keys in its file.
#[derive(Clone, Debug)]
pub struct Places {
    places: internal::Places,
    live: Live,
}

impl Places {
    /// The tables that only a live cluster has.
    pub fn live(&self) -> &Live {
        &self.live
    }

    /// Whether the file has a key, given by its path, such as `fault[0].crash.power`.
    pub fn has(&self, path: &str) -> bool {
        self.places.has(path)
    }

    /// A mistake at the value of a key.
    pub fn mistake(&self, path: &str, message: impl Into<String>, label: impl Into<String>) -> Diagnostic {
        self.places.mistake(path, message, label)
    }
}
