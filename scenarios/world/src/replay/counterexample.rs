//! A counterexample of the checker as a plan. It gives the order of the steps, not their times.

use serde::{Deserialize, Serialize};
use toml::de::DeTable;
use tribunal_checker::{Action, CheckConfig, PlantedBug, Step, World};
use tribunal_language::Source;
use tribunal_language::plan::FORMAT;
use tribunal_model::{Property, Violation};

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
    /// The text of the configuration file.
    configuration: String,
    /// The steps, in order.
    #[serde(rename = "step", default)]
    pub steps: Vec<Step>,
    /// For a cluster that makes no progress: the steps after the faults have ended, in order, during which nothing was
    /// committed. After them the kernel chooses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<Step>,
}

impl Script {
    /// The script of a path from the initial state of `world` to a broken promise. `text` is the text of the world's
    /// configuration.
    pub fn of(world: &World, text: &str, path: &[Action], violation: &Violation) -> Script {
        Script {
            format: FORMAT,
            tribunal: tribunal_language::build::id().to_owned(),
            check: world.config.name.clone(),
            bugs: world.config.planted().map(|bug| bug.id().to_owned()).collect(),
            property: violation.property.name().to_owned(),
            detail: violation.detail.clone(),
            configuration: text.to_owned(),
            steps: world.script(path),
            after: match violation.property {
                Property::NoProgress => world.script_after(path),
                _ => Vec::new(),
            },
        }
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
    /// A sentence that says what is wrong, and where.
    pub fn parse(text: &str) -> Result<Script, String> {
        let script: Script = toml::from_str(text).map_err(|wrong| wrong.to_string().trim_end().to_owned())?;
        if script.format != FORMAT {
            return Err(format!(
                "a plan of format {}, made by tribunal {}; tribunal {} reads format {FORMAT}",
                script.format,
                script.tribunal,
                tribunal_language::build::id()
            ));
        }
        if Property::from_name(&script.property).is_none() {
            return Err(format!("`{}` is no property; `tribunal list properties` lists them", script.property));
        }
        script.config()?;
        Ok(script)
    }

    /// The configuration, with its planted bugs.
    ///
    /// # Errors
    ///
    /// If the configuration cannot be read, or a bug is unknown.
    pub fn config(&self) -> Result<CheckConfig, String> {
        let bugs = self.bugs.iter().map(|id| PlantedBug::from_id(id).ok_or_else(|| format!("`{id}` is no bug")));
        let bugs: Vec<PlantedBug> = bugs.collect::<Result<_, _>>()?;
        let config = CheckConfig::parse(&self.check, &self.configuration).map_err(|wrong| wrong.to_string())?;
        Ok(config.with_planted(&bugs))
    }

    /// The script as a file.
    pub fn to_toml(&self) -> String {
        let text = toml::to_string(self).unwrap_or_default();
        format!("# What happens, step by step, until a property is violated. Follow it: tribunal replay FILE\n{text}")
    }
}
