//! The files through which a run and its schema registry, a simulated process, tell each other of schemas and outages.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tribunal_language::{Live, Plan, Server};
use tribunal_world::external::LoadedSchema;

use crate::{FileError, at};

const ORDERS: &str = "orders.json";

/// What the registry does at its start.
#[derive(Serialize, Deserialize)]
pub struct RegistryOrders {
    /// Each with its subject, the id that it must get, and the request that registers it.
    pub schemas: Vec<(String, i32, String)>,
    /// Each with the number of its first request.
    pub outages: Vec<(u32, Duration)>,
}

impl RegistryOrders {
    /// The file with the number of requests so far.
    pub const COUNT: &str = "requests";

    /// Writes the plan's schemas and registry outages to the folder from which the schema registry reads them.
    pub fn write(plan: &Plan, schemas: Vec<LoadedSchema>, folder: &Path) -> Result<(), FileError> {
        let schemas = schemas.into_iter().filter_map(|one| {
            Some((
                format!("{}-value", one.topic),
                one.id?,
                json!({ "schemaType": one.kind, "schema": one.text }).to_string(),
            ))
        });
        let outages =
            plan.live.outages.iter().map(|outage| (outage.nth, Duration::from_nanos(outage.lasts.0))).collect();
        fs::write(folder.join(ORDERS), json!(RegistryOrders { schemas: schemas.collect(), outages }).to_string())
            .map_err(at(folder))
    }

    /// # Errors
    /// If the folder has none.
    pub fn read(folder: &Path) -> Result<RegistryOrders, FileError> {
        fs::read(folder.join(ORDERS)).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)).map_err(at(folder))
    }
}

/// The number of HTTP requests that the run's registry has had.
pub fn registry_requests(live: &Live, temporary: &Path) -> u32 {
    let own = live.servers().into_iter().filter(|app| app.server == Some(Server::Registry));
    own.filter_map(|app| fs::read_to_string(temporary.join(app.name).join(RegistryOrders::COUNT)).ok()?.parse().ok())
        .max()
        .unwrap_or(0)
}
