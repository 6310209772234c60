//! Names a failure by what the program did, so that all faults which show one mistake give one finding.

use std::fmt;

use tribunal_model::Property::{self, *};
use tribunal_service::diagnosis::Absence;

use crate::fault::{Fault, Generator};
use crate::options::Options;
use crate::requests::Selector;
use crate::trial::{ARRIVES_WITHIN, Trial, subject_as_met};

/// The most places that a name has. Only a trial that could not be shrunk has more.
const NAMED: usize = 6;
const OF_MEMBERS: [&str; 5] = ["ConsumerGroupHeartbeat", "Heartbeat", "JoinGroup", "OffsetCommit", "SyncGroup"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mistake {
    /// Such as `duplicate`.
    harm: String,
    site: Site,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Site {
    /// A delivery by its name or number, and what its records' path shows, if they have one.
    Delivery {
        name: String,
        is_default: bool,
        call: Option<String>,
        /// Whether the same words mean the same call in another delivery.
        has_target: bool,
    },
    Verifier(String),
    /// An exit code says nothing about records, so the name has the requests or peers at which the program has met its faults.
    Calls(Vec<String>),
    /// A property of the brokers.
    Cluster,
}

impl Mistake {
    /// `None` if the trial has passed, or if only the faults that its failure needs tell the mistake.
    pub(crate) fn of_records(options: &Options, trial: &Trial) -> Option<Mistake> {
        let (symptom, diagnosis) = (trial.symptom()?, &trial.observed.diagnosis);

        trial.observed.violations.first()?;
        let property = Property::of_program(&symptom.kind);
        if let (Some(SilentLoss), Some(records)) = (property, &diagnosis.records) {
            let calls = Vec::from_iter(records.given_up_at.iter().map(|call| options.template.hide(call)));
            return Some(Mistake { harm: "silent loss".to_owned(), site: Site::Calls(calls) });
        }
        let (harm, what) = match (property, symptom.absence) {
            (_, Some(Absence::Late)) => ("delay", "comes late"),
            (_, Some(Absence::Stalled)) => ("stall", "does not follow"),
            (Some(AtLeastOnce), _) => ("loss", "does not take effect"),
            (Some(AtMostOnce), _) => ("duplicate", "runs again"),
            (Some(FilteredOut), _) => ("excluded record", "passes it on"),
            (Some(LastValue), _) => ("outdated value", "does not leave the last one"),
            (Some(OrderPerKey), _) => ("reordering", "is overtaken"),
            (Some(Verify), _) => ("wrong result", ""),
            _ => (&*symptom.kind, ""),
        };
        let site = match (property, &diagnosis.verifier, symptom.delivery) {
            (Some(Verify), Some(app), _) => Site::Verifier(app.clone()),
            (Some(own), _, Some(index)) if own != Expect => {
                let name = options.template.scenario.live().deliveries[index].name.clone();
                let call = diagnosis.wrong_call.as_ref().filter(|_| !what.is_empty());
                Site::Delivery {
                    is_default: name.is_none() && index == 0,
                    name: name.unwrap_or_else(|| (index + 1).to_string()),
                    call: call.map(|call| options.template.hide(&format!("{} {what}", call.name))),
                    has_target: call.is_some_and(|call| call.has_target),
                }
            }
            _ => Site::Cluster,
        };
        Some(Mistake { harm: harm.to_owned(), site })
    }

    /// The mistake of a failed trial that needs these faults.
    pub(crate) fn of(options: &Options, trial: &Trial, faults: &[Fault]) -> Mistake {
        Mistake::of_records(options, trial).unwrap_or_else(|| Mistake::at_calls(trial, faults))
    }

    /// The name that an exit code alone gives it.
    pub(crate) fn at_calls(trial: &Trial, faults: &[Fault]) -> Mistake {
        let mut calls = Vec::<String>::new();
        for call in faults.iter().map(|fault| call_of(fault, trial)) {
            calls.extend((!calls.contains(&call)).then_some(call));
        }
        Mistake { harm: trial.failure().unwrap_or_default().0.to_owned(), site: Site::Calls(calls) }
    }

    /// Whether a failure with the other name shows nothing new.
    pub(crate) fn covers(&self, other: &Mistake) -> bool {
        self.harm == other.harm
            && match (&self.site, &other.site) {
                (Site::Delivery { name, call, has_target, .. }, Site::Delivery { name: other, call: of_other, .. }) => {
                    match (call, of_other) {
                        (Some(call), Some(of_other)) => call == of_other && (*has_target || name == other),
                        _ => name == other,
                    }
                }
                (Site::Calls(own), Site::Calls(other)) => own.iter().all(|call| other.contains(call)),
                (own, other) => own == other,
            }
    }

    /// Whether the path of a record has told it from other mistakes with the same harm.
    pub(crate) fn has_call(&self) -> bool {
        matches!(self.site, Site::Delivery { call: Some(_), .. })
    }

    /// Whether a cause of `--accept` covers it: its own name, that without the call as in real time, that in another delivery, or
    /// that at one of its calls.
    pub(crate) fn is_named(&self, cause: &str) -> bool {
        let is_other_form = || {
            let Site::Delivery { name, call: Some(call), has_target, .. } = &self.site else { return None };
            let rest = cause.strip_prefix(&self.harm)?;
            let delivery = rest.strip_suffix(&format!(": {call}")).filter(|_| *has_target);
            let is_of_delivery = |words: &str| words.is_empty() || words.starts_with(" in delivery ");
            Some(rest == format!(" in delivery {name}") || delivery.is_some_and(is_of_delivery))
        };
        let is_one_of = |calls: &[String]| calls.iter().any(|call| cause == format!("{} at {call}", self.harm));
        cause == self.to_string()
            || is_other_form() == Some(true)
            || matches!(&self.site, Site::Calls(calls) if is_one_of(calls))
    }

    /// Whether the program has met its faults at this request alone.
    pub(crate) fn is_at(&self, request: &Selector) -> bool {
        self.site == Site::Calls(vec![of_request(request)])
    }
}

fn of_request(selector: &Selector) -> String {
    match &selector.group {
        // Whichever of them fails, the program rejoins its group and gets uncommitted records again.
        Some(group) if OF_MEMBERS.contains(&&*selector.api) => format!("the requests of group {group}"),
        _ => selector.subject(),
    }
}

/// The first send or request of a member that meets a fault of the brokers.
fn first_to_meet(fault: &Fault, trial: &Trial) -> Option<Selector> {
    let began = trial.hits().iter().find(|hit| hit.fault.described() == fault.described())?.at;
    let ended = began + fault.cost_ms as f64 / 1e3;
    let later =
        trial.observed.requests.iter().filter(|one| one.at + one.took >= began && one.at <= ended + ARRIVES_WITHIN);
    let request = later
        .filter(|one| one.api == "Produce" || OF_MEMBERS.contains(&&*one.api))
        .min_by_key(|one| one.at > ended || one.response.as_deref() == Some("ok") && one.api != "Produce")?;
    let (api, topic, group) = (request.api.clone(), request.topics.first().cloned(), request.groups.first().cloned());
    Some(if api == "Produce" {
        Selector { api, topic, ..Selector::default() }
    } else {
        Selector { api, group, ..Selector::default() }
    })
}

fn call_of(fault: &Fault, trial: &Trial) -> String {
    match &fault.suspects[0] {
        _ if let Some(met) = subject_as_met(fault, trial, of_request) => met,
        _ if let Some(at) = &fault.request => of_request(&at.selector),
        _ if fault.generator == Generator::Input => format!("the input ({})", fault.kind),
        (_, Some(app)) if fault.generator != Generator::Cluster => format!("app {app}"),
        _ if fault.generator == Generator::Cluster => {
            first_to_meet(fault, trial).map_or("the brokers".to_owned(), |met| of_request(&met))
        }
        _ => fault.subject.clone(),
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let harm = &self.harm;
        match &self.site {
            Site::Delivery { is_default: true, call: Some(call), .. } => write!(f, "{harm}: {call}"),
            Site::Delivery { name, call: Some(call), .. } => write!(f, "{harm} in delivery {name}: {call}"),
            Site::Delivery { name, .. } => write!(f, "{harm} in delivery {name}"),
            Site::Verifier(app) => write!(f, "{harm}: the verifier of {app} rejects it"),
            Site::Calls(calls) if calls.len() > NAMED => write!(f, "{harm} at many calls"),
            Site::Calls(calls) => write!(f, "{harm} at {}", calls.join(" and ")),
            Site::Cluster => f.write_str(harm),
        }
    }
}
