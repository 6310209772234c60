//! A counterexample of the checker as a plan. It gives the order of the steps, not their times.

use serde::{Deserialize, Serialize};
use toml::de::DeTable;
use tribunal_checker::brokers::Move;
use tribunal_checker::config::{Brokers, Operation};
use tribunal_checker::configuration::{Configuration, Subject};
use tribunal_checker::{Action, CheckConfig, Step, World};
use tribunal_common::Bug;
use tribunal_language::Source;
use tribunal_language::plan::FORMAT;
use tribunal_model::{Property, Violation};

use super::errors::ScriptError;

/// The class of the timers as which files up to release ec4018cc store an administrator's requests.
const OPERATION_TIMER: u8 = 255;

/// A schedule that is followed step by step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// Version of the plan format.
    format: u32,
    /// Version of tribunal that wrote it.
    tribunal: String,
    /// Name of the checker configuration.
    pub check: String,
    /// Planted bugs, by id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    bugs: Vec<String>,
    /// Name of the property that breaks.
    pub property: String,
    /// The violation, in a sentence.
    pub detail: String,
    /// Whether the protocol rules apply. Under them an older counterexample could end early, with another property.
    #[serde(default)]
    pub(super) protocol_rules: bool,
    /// The text of the configuration file.
    configuration: String,
    /// The steps, in order.
    #[serde(rename = "step", default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<Step>,
    /// For whole brokers, instead of the steps: the events after `start`.
    #[serde(rename = "event", default, skip_serializing_if = "Vec::is_empty")]
    pub(super) events: Vec<Move>,
    /// For a cluster that makes no progress: the steps after the faults have ended, in order, during which nothing was
    /// committed. After them the kernel chooses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<Step>,
}

impl Script {
    /// The script of a path from the initial state of `world` to a broken promise. `text` is the text of the world's
    /// configuration.
    pub fn of(world: &World, text: &str, path: &[Action], violation: &Violation) -> Script {
        let after = if violation.property == Property::NoProgress { world.script_after(path) } else { Vec::new() };
        let config = &world.config;
        Script { steps: world.script(path), after, ..Script::empty(&config.name, &config.bugs, text, violation) }
    }

    /// The script of a path of whole brokers.
    pub fn of_brokers(config: &Configuration, path: &[Move], violation: &Violation) -> Script {
        Script { events: path.to_vec(), ..Script::empty(config.name(), config.bugs(), config.text(), violation) }
    }

    fn empty(name: &str, bugs: &[Bug], text: &str, violation: &Violation) -> Script {
        Script {
            format: FORMAT,
            tribunal: tribunal_language::build::id().to_owned(),
            check: name.to_owned(),
            bugs: bugs.iter().map(|bug| bug.id().to_owned()).collect(),
            property: violation.property.name().to_owned(),
            detail: violation.detail.clone(),
            protocol_rules: true,
            configuration: text.to_owned(),
            steps: Vec::new(),
            events: Vec::new(),
            after: Vec::new(),
        }
    }

    /// The number of its steps, or of its events for whole brokers.
    pub fn length(&self) -> usize {
        self.steps.len() + self.events.len()
    }

    /// The build that found the counterexample.
    pub fn build(&self) -> &str {
        &self.tribunal
    }

    /// Whether a plan file is a script.
    pub fn is_script(source: &Source) -> bool {
        let (root, _) = DeTable::parse_recoverable(source.text());
        root.get_ref().contains_key("format") && root.get_ref().contains_key("check")
    }

    /// Reads a script.
    ///
    /// # Errors
    ///
    /// If it has another format, names something unknown, or its steps do not fit its configuration.
    pub fn parse(text: &str) -> Result<Script, ScriptError> {
        let mut script: Script = toml::from_str(text).map_err(ScriptError::Toml)?;
        if script.format != FORMAT {
            return Err(ScriptError::Format { format: script.format, build: script.tribunal });
        }
        if Property::from_name(&script.property).is_none() {
            return Err(ScriptError::UnknownProperty(script.property));
        }
        // Older files store the requests of an administrator as timers.
        for step in script.steps.iter_mut().chain(&mut script.after) {
            if let Step::Timer { node, class: OPERATION_TIMER, index } = *step {
                let operation = operation_of_timer(index).ok_or(ScriptError::UnknownOperation(index))?;
                *step = Step::Operation { node, operation };
            }
        }
        match script.configuration()?.subject() {
            Subject::Brokers(_) if !script.steps.is_empty() => Err(ScriptError::StepsOfWholeBrokers),
            Subject::Parts(_) if !script.events.is_empty() => Err(ScriptError::EventsOfParts),
            Subject::Brokers(_) | Subject::Parts(_) => Ok(script),
        }
    }

    /// The configuration, with its planted bugs.
    ///
    /// # Errors
    ///
    /// If the configuration cannot be read or has whole brokers, or a bug is unknown.
    pub fn config(&self) -> Result<CheckConfig, ScriptError> {
        match self.configuration()?.subject() {
            Subject::Brokers(_) => Err(ScriptError::WholeBrokers(self.check.clone())),
            Subject::Parts(config) => Ok(config.clone()),
        }
    }

    pub(super) fn configuration(&self) -> Result<Configuration, ScriptError> {
        let bugs = self.bugs.iter().map(|id| Bug::from_id(id).ok_or_else(|| ScriptError::UnknownBug(id.clone())));
        let bugs: Vec<Bug> = bugs.collect::<Result<_, _>>()?;
        let config = Configuration::parse(&self.check, &self.configuration).map_err(ScriptError::Configuration)?;
        Ok(config.with_bugs(&bugs))
    }

    /// The script as a file.
    pub fn to_toml(&self) -> String {
        let text = toml::to_string(self).unwrap_or_default();
        format!("# What happens, step by step, until a property is violated. Follow it: tribunal replay FILE\n{text}")
    }
}

/// The request for which the index of an [`OPERATION_TIMER`] stands. Its lowest octal digit is the kind, and the rest is the
/// argument. A reassignment has a digit for each broker, which is its id plus 1.
fn operation_of_timer(index: u32) -> Option<Operation> {
    let (kind, mut argument) = (index % 8, index / 8);
    match kind {
        0 => Some(Operation::CancelReassignment),
        1 => u8::try_from(argument).ok().map(Operation::DeleteRecords),
        2 => Some(Operation::ElectPreferred),
        4 => u8::try_from(argument).ok().map(Operation::MinInsync),
        6 => {
            let mut ids = Vec::new();
            while let Some(id) = (argument % 8).checked_sub(1) {
                ids.push(id as u8);
                argument /= 8;
            }
            Brokers::try_from(ids).ok().map(Operation::Reassign)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_timer(index: u32) -> Result<Script, ScriptError> {
        Script::parse(&format!(
            "format = {FORMAT}\ntribunal = 'ec4018cc'\ncheck = 'mine'\nproperty = 'strong-isr'\ndetail = ''\n\
             configuration = \"machines = 'replicas'\\nnodes = 3\\nexpect.limit = 1\"\n\
             [[step]]\ndo = 'timer'\nnode = 3\nclass = 255\nindex = {index}\n"
        ))
    }

    #[test]
    fn a_stored_timer_becomes_its_operation() {
        for (index, operation) in [
            (0o0, Operation::CancelReassignment),
            (0o21, Operation::DeleteRecords(2)),
            (0o2, Operation::ElectPreferred),
            (0o14, Operation::MinInsync(1)),
            (0o2136, Operation::Reassign(vec![2, 0, 1].try_into().unwrap())),
        ] {
            let script = with_timer(index).unwrap();
            assert_eq!(script.steps, [Step::Operation { node: 3, operation }]);
            assert_eq!(Script::parse(&script.to_toml()).unwrap(), script);
        }
        assert_eq!(with_timer(0o3).unwrap_err().to_string(), "3 is no operation's index");
    }
}
