//! What a hunt may draw for a world that starts programs.

use tribunal_language::{Client, RequestFault, Scenario};

use crate::capabilities::Capabilities;

/// The limits of drawn scenarios.
#[derive(Clone, Debug)]
pub struct HuntScope {
    /// What the world can do.
    pub capabilities: Capabilities,
    /// `None` if the hunt tests the brokers.
    pub library: Option<HuntedLibrary>,
    /// Whether a rolling restart brings another release of the brokers.
    pub is_upgrade: bool,
}

impl HuntScope {
    /// The failed runs of one signature that get a folder. Without a causal chain, one signature can have several causes.
    pub const KEPT_FAILURES: usize = 8;
}

/// The library that a hunt tests.
#[derive(Clone, Debug)]
pub struct HuntedLibrary {
    /// Its driver.
    pub client: Client,
    /// The features that the driver declares.
    pub features: Vec<String>,
    /// The single faults of its roles, in the order in which they are tried.
    pub single_faults: Vec<SingleFault>,
}

/// A fault at a request that a library sends in one of its roles.
#[derive(Clone, Debug)]
pub struct SingleFault {
    /// The scenario without faults. Its name is that of the role.
    pub role: std::sync::Arc<Scenario>,
    /// The fault.
    pub request: RequestFault,
    /// The time after which the fault ends. `None` if a number of requests ends it.
    pub lasts: Option<tribunal_contract::Span>,
}

impl HuntedLibrary {
    /// Whether the driver has a feature of docs/reference/driver-protocol.md.
    pub fn supports(&self, feature: &str) -> bool {
        self.features.iter().any(|own| own == feature)
    }
}
