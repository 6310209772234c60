//! The tables that only a live cluster has: the user's processes, what they must deliver, and how `serve` starts.

pub use super::request::RequestOptions;
use crate::RequestFault;
pub use crate::filter::Filter;
pub use crate::live_tables::{App, Delivery, Guarantee, Identity, RegistryOutage, Serve, Server};
pub use crate::request_action::RequestEvent;

/// What a scenario says beyond its [`Scenario`](crate::Scenario).
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Live {
    /// `[serve]`.
    pub serve: Serve,
    /// `[[app]]`.
    pub apps: Vec<App>,
    /// `[[delivery]]`.
    pub deliveries: Vec<Delivery>,
    /// `[[registry_outage]]`.
    pub outages: Vec<RegistryOutage>,
    /// Every request fault in the order of the file, with its line and its options.
    pub requests: Vec<(u32, RequestFault, RequestOptions)>,
}
