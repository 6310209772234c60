//! `[[workload]]` with `kind = "registry"`: schema registries, each with an application that uses it.

use tribunal_contract::Span;

use crate::syntax::keys::{Keys, Visitor};
use crate::syntax::units::Rate;

/// The topic in which registries keep their schemas.
pub const SCHEMAS: &str = "_schemas";

/// Schema registries of one cluster. Each has an application beside it that registers, reads and deletes schemas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registries {
    /// How many registries.
    pub registries: u32,
    /// When they start.
    pub start: Span,
    /// The requests of all applications together.
    pub rate: Rate,
    /// The number of subjects whose schemas evolve.
    pub subjects: u32,
    /// The topic: always [`SCHEMAS`].
    pub topic: String,
}

impl Registries {
    /// The name by which faults call the registries, as in `member 0 of registry`.
    pub const NAME: &str = "registry";
}

impl Default for Registries {
    fn default() -> Registries {
        let rate = Rate { count: 50, per: Span::from_secs(1) };
        Registries { registries: 2, start: Span::ZERO, rate, subjects: 3, topic: SCHEMAS.to_owned() }
    }
}

impl Keys for Registries {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "registries",
            "Number of schema registries; faults name them \"member 0 of registry\". They need the topic `_schemas`, with one partition.",
            &mut self.registries,
        );
        v.key("start", "Time at which they start.", &mut self.start);
        v.key("rate", "Requests of all applications together: registrations, questions and deletes.", &mut self.rate);
        v.key("subjects", "Number of subjects whose schemas evolve.", &mut self.subjects);
    }
}
