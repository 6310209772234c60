//! Names of planted bugs and observations in command lines and files.

use tribunal_common::Bug;

use super::nearest::nearest;

/// The planted bug with this id.
///
/// # Errors
/// If there is no such bug; the text has the nearest one.
pub fn parse_bug(id: &str) -> Result<Bug, String> {
    if let Some(bug) = Bug::from_id(id).filter(|bug| bug.is_checker_only()) {
        return Err(format!("only the model checker plants this bug: tribunal check --bug {}", bug.id()));
    }
    Bug::from_id(id).ok_or_else(|| match nearest(id, Bug::of_scenarios().map(Bug::id)) {
        Some(near) => format!("unknown bug; did you mean {near}?"),
        None => "unknown bug; `tribunal list bugs` lists them".into(),
    })
}
