//! The lists of containers, images, networks and volumes, and what each filter of Docker's API selects from them.

use serde_json::{Value, json};
use tribunal_language::ImageKind;

use crate::container::{CREATED_SECONDS, Container, State};
use crate::engine::Engine;
use crate::filters::{Filters, fits_wildcards, has_port, is_match, is_true};
use crate::http::{Request, Response, error};
use crate::inventory::BUILT_IN_NETWORKS;
use crate::names::{image_id, is_image, short_name};

const CONTAINER_FILTERS: &str =
    "ancestor before exited expose health id is-task isolation label name network publish since status volume";
const IMAGE_FILTERS: &str = "before dangling label reference since until";
const NETWORK_FILTERS: &str = "dangling driver id label name scope type";
const VOLUME_FILTERS: &str = "dangling driver label name";

/// A start ends only when the server is ready, so no container is `starting`.
fn health(container: &Container) -> &'static str {
    let check = container.config["Healthcheck"]["Test"][0].as_str();
    if check.is_none_or(|kind| kind == "NONE") {
        return "none";
    }
    if container.state() == State::Running { "healthy" } else { "unhealthy" }
}

impl Engine {
    /// The newest comes first.
    pub(crate) fn list_containers(&self, request: &Request) -> Result<Value, Response> {
        let filters = Filters::of(request, CONTAINER_FILTERS)?;
        for name in [filters.values("before"), filters.values("since")].concat() {
            self.find(&name).ok_or_else(|| error(404, format!("No such container: {name}")))?;
        }
        let limit = request.parameter("limit").and_then(|text| text.parse::<usize>().ok()).filter(|limit| *limit > 0);
        let has_stopped_ones = request.flag("all") || limit.is_some() || !filters.values("status").is_empty();
        let containers = self.containers.borrow();
        let listed = containers
            .iter()
            .rev()
            .filter(|one| !one.is_removed.get() && (has_stopped_ones || one.is_running()))
            .filter(|one| filters.admit(&one.config["Labels"], |name, value| self.container_has(one, name, value)));
        Ok(listed.take(limit.unwrap_or(usize::MAX)).map(|one| one.summary()).collect())
    }

    fn container_has(&self, container: &Container, filter: &str, value: &str) -> bool {
        let ports = container.ports.borrow().clone();
        match filter {
            "ancestor" => is_image(value, container.image()),
            "before" => self.find(value).is_some_and(|other| container.number < other.number),
            "exited" => value.parse().is_ok_and(|code| container.state() == State::Exited(code)),
            "expose" => ports.keys().any(|port| has_port(value, *port)),
            "health" => value == health(container),
            "id" => is_match(&format!("^{value}"), &container.id),
            "is-task" => !is_true(value),
            "isolation" => value == "default",
            "name" => is_match(value, &container.name) || is_match(value, &format!("/{}", container.name)),
            "network" => container.networks.borrow().iter().any(|name| name == value),
            "publish" => ports.values().any(|port| has_port(value, *port)),
            "since" => self.find(value).is_some_and(|other| container.number > other.number),
            "status" => value == container.status(),
            "volume" => {
                container.mounts().iter().any(|mount| mount.source == value || mount.target.as_os_str() == value)
            }
            _ => false,
        }
    }

    /// The newest comes first.
    pub(crate) fn list_images(&self, request: &Request) -> Result<Value, Response> {
        let filters = Filters::of(request, IMAGE_FILTERS)?;
        let inventory = self.inventory.borrow();
        let mut listed = Vec::new();
        for (place, image) in inventory.images.iter().enumerate().rev() {
            let image = &short_name(image);
            let has = |filter: &str, value: &str| match filter {
                "before" => inventory.place_of_image(value).is_some_and(|other| place < other),
                "dangling" => !is_true(value),
                "reference" => fits_wildcards(value, image) || fits_wildcards(value, ImageKind::without_tag(image)),
                "since" => inventory.place_of_image(value).is_some_and(|other| place > other),
                // Every image is older than the run.
                "until" => true,
                _ => false,
            };
            if filters.admit(&Value::Null, has) {
                listed.push(
                    json!({ "Id": image_id(image), "RepoTags": [image], "Created": CREATED_SECONDS, "Labels": {} }),
                );
            }
        }
        Ok(listed.into())
    }

    pub(crate) fn list_networks(&self, request: &Request) -> Result<Value, Response> {
        let filters = Filters::of(request, NETWORK_FILTERS)?;
        let inventory = self.inventory.borrow();
        let built_in = BUILT_IN_NETWORKS.map(|(name, _)| name);
        let mut listed = Vec::new();
        for name in built_in.into_iter().chain(inventory.networks.keys().map(String::as_str)) {
            let network = inventory.network(name);
            let is_built_in = built_in.contains(&name);
            let is_used = is_built_in || self.has_container_with("network", name);
            let has = |filter: &str, value: &str| match filter {
                "dangling" => is_true(value) != is_used,
                "driver" => network["Driver"] == value,
                "id" | "name" => is_match(value, name),
                "scope" => network["Scope"] == value,
                "type" => value == if is_built_in { "builtin" } else { "custom" },
                _ => false,
            };
            if filters.admit(&network["Labels"], has) {
                listed.push(network);
            }
        }
        Ok(listed.into())
    }

    pub(crate) fn list_volumes(&self, request: &Request) -> Result<Value, Response> {
        let filters = Filters::of(request, VOLUME_FILTERS)?;
        let inventory = self.inventory.borrow();
        let mut listed = Vec::new();
        for name in inventory.volumes.keys() {
            let volume = inventory.volume(name);
            let has = |filter: &str, value: &str| match filter {
                "dangling" => is_true(value) != self.has_container_with("volume", name),
                "driver" => volume["Driver"] == value,
                "name" => is_match(value, name),
                _ => false,
            };
            if filters.admit(&volume["Labels"], has) {
                listed.push(volume);
            }
        }
        Ok(json!({ "Volumes": listed, "Warnings": [] }))
    }

    fn has_container_with(&self, filter: &str, value: &str) -> bool {
        self.containers.borrow().iter().any(|one| !one.is_removed.get() && self.container_has(one, filter, value))
    }
}
