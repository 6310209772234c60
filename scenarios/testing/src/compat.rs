//! Trials of the released form of a scenario.

use tribunal_language::Scenario;
use tribunal_language::internal::Released;

use crate::Trials;

impl Trials {
    /// Trials of a scenario made in code, at its own seeds.
    pub fn of(scenario: Scenario) -> Trials {
        Trials::new(scenario.to_working())
    }
}
