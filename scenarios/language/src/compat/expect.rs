//! The released form of `[expect]`.

use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_model::Property;
use tribunal_protocol::ApiKey;

use super::convert::{Released, Unreleased, fields};
use crate::{AllowOn, Eventually};

/// The expectations of a scenario. Invariants are always judged, unless they are expected or allowed to break.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Expect {
    /// Anomalies of the history that fail a run.
    pub never: Vec<Property>,
    /// Properties that at least one run over the seeds must break. These violations are reported as expected.
    pub must: Vec<Property>,
    /// Properties that runs may break. The violations are counted.
    pub allow: Vec<Property>,
    /// Properties that runs may break on partitions of some topics.
    pub allow_on: Vec<AllowOn>,
    /// The required progress in the liveness phase.
    pub eventually: Eventually,
    /// Observations that at least one run over the seeds must reach.
    pub sometimes: Vec<ObsKind>,
    /// How often an observation or a request may occur in a run.
    pub at_most: Vec<AtMost>,
}

fields!(Expect: never, must, allow, allow_on, eventually, sometimes, at_most);

/// `{ event = "quorum-leader-elected", count = 0 }` or `{ request = "Fetch", count = 100, from = "5s", until = "10s" }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AtMost {
    /// The observation that is counted, unless requests are.
    pub event: Option<ObsKind>,
    /// The API whose requests are counted when they reach a broker, from clients and from other brokers.
    pub request: Option<ApiKey>,
    /// The maximum number of occurrences.
    pub count: u64,
    /// The time from which they count; none is the workload's zero.
    pub from: Option<Span>,
    /// The time from which they no longer count; none is the end of the run.
    pub until: Option<Span>,
}

// Its working form keeps the `ApiKey`, which `fields!` would convert.
impl Released for AtMost {
    type Working = crate::internal::AtMost;

    fn to_working(&self) -> Self::Working {
        let AtMost { event, request, count, from, until } = *self;
        Self::Working { event, request, count, from, until, ..Default::default() }
    }

    fn from_working(working: &Self::Working) -> Result<AtMost, Unreleased> {
        let crate::internal::AtMost { event, request, count, from, until, .. } = *working;
        Ok(AtMost { event, request, count, from, until })
    }
}

impl Default for AtMost {
    fn default() -> AtMost {
        AtMost::from_working(&Default::default()).expect("released keys keep their defaults")
    }
}

impl Expect {
    /// Whether a property may break, everywhere or on the partitions of this topic.
    pub fn allows(&self, property: Property, topic: Option<&str>) -> bool {
        self.to_working().allows(property, topic)
    }

    /// Whether the scenario says anything about a property.
    pub fn names(&self, property: Property) -> bool {
        self.to_working().names(property)
    }

    /// Removes the defaults that contradict what the file expects or allows.
    pub fn yield_defaults(&mut self) {
        let Expect { never, must, allow, .. } = self;
        never.retain(|name| !must.contains(name) && !allow.contains(name));
    }
}
