//! The steps of a counterexample of the model checker.

use serde::{Deserialize, Serialize};

use crate::{FORMAT, ReportError, RunFolder};

const FILE: &str = "steps.json";

/// Every step of a counterexample.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Steps {
    format: u32,
    pub(crate) nodes: Vec<String>,
    pub(crate) steps: Vec<StepRecord>,
}

/// A step with its effects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StepRecord {
    pub(crate) text: String,
    pub(crate) is_fault: bool,
    pub(crate) states: Vec<String>,
    /// What follows from it, a sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<String>,
    /// The harm that shows after it, in a sentence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
    /// The sender, the receiver and the name of each message. Nodes are positions in the list of nodes.
    pub messages: Vec<(usize, usize, String)>,
}

impl StepRecord {
    /// A step without effects and messages. `states` describes each node after it.
    pub fn new(text: String, is_fault: bool, states: Vec<String>) -> StepRecord {
        StepRecord { text, is_fault, states, effects: Vec::new(), harm: None, messages: Vec::new() }
    }
}

impl Steps {
    /// `nodes` has their names.
    pub fn new(nodes: Vec<String>, steps: Vec<StepRecord>) -> Steps {
        Steps { format: FORMAT, nodes, steps }
    }

    /// Stores them with the run that has followed them.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, folder: &RunFolder) -> Result<(), ReportError> {
        folder.write_json(FILE, self)
    }

    /// Empty for any other run.
    pub(crate) fn read(folder: &RunFolder) -> Result<Steps, ReportError> {
        match folder.path().join(FILE).exists() {
            true => folder.read_json(FILE, "list of steps", FORMAT),
            false => Ok(Steps::default()),
        }
    }
}
