//! Released methods, which only the crate of their type can have.

use tribunal_language::internal::Released;
use tribunal_language::plan::Plan;

use crate::processes::Brokers;

impl Brokers {
    /// The place and the reason, if these brokers cannot run a plan.
    pub fn refusal(&self, plan: &Plan) -> Option<(String, String)> {
        self.capabilities().refusal(self.name(), &plan.to_working())
    }
}
