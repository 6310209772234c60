//! The lists of containers, images, networks and volumes, and what each filter of Docker's API selects from them.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tribunal_language::ImageKind;

use super::Engine;
use super::container::{CREATED, CREATED_SECONDS, Container, State, identifier};
use super::filters::{Filters, fits_wildcards, has_port, is_match, is_true};
use super::http::{Request, Response, error};
use super::network::gateway;

const CONTAINER_FILTERS: &str =
    "ancestor before exited expose health id is-task isolation label name network publish since status volume";
const IMAGE_FILTERS: &str = "before dangling label reference since until";
const NETWORK_FILTERS: &str = "dangling driver id label name scope type";
const VOLUME_FILTERS: &str = "dangling driver label name";
/// The networks that every engine has, each with its driver.
const BUILT_IN_NETWORKS: [(&str, &str); 3] = [("bridge", "bridge"), ("host", "host"), ("none", "null")];

/// What clients have pulled or created, apart from containers. It is kept only to be listed.
#[derive(Default)]
pub(super) struct Inventory {
    /// Each by the name that a client has first used, the oldest first.
    images: Vec<String>,
    /// By name, each with the body of the request that has created it.
    pub(super) networks: BTreeMap<String, Value>,
    pub(super) volumes: BTreeMap<String, Value>,
}

impl Inventory {
    pub(super) fn add_image(&mut self, image: &str) {
        if self.place_of_image(image).is_none() {
            self.images.push(image.to_owned());
        }
    }

    /// Adds what Docker pulls or creates for a new container.
    pub(super) fn add_parts_of(&mut self, container: &Container) {
        self.add_image(container.image());
        for mount in container.mounts().into_iter().filter(|mount| !mount.source.contains('/')) {
            self.volumes.entry(mount.source).or_default();
        }
    }

    /// The place of an image among those that exist.
    fn place_of_image(&self, wanted: &str) -> Option<usize> {
        self.images.iter().position(|image| is_image(wanted, image))
    }

    pub(super) fn image_with_id(&self, id: &str) -> Option<String> {
        self.images.iter().find(|image| is_id_of(id, image)).cloned()
    }

    pub(super) fn network(&self, name: &str) -> Value {
        let asked = self.networks.get(name).unwrap_or(&Value::Null);
        let usual = BUILT_IN_NETWORKS.iter().find(|(own, _)| *own == name).map_or("bridge", |(_, driver)| driver);
        json!({
            "Name": name, "Id": name, "Created": CREATED, "Scope": "local", "Driver": driver(asked, usual), "Labels": labels(asked),
            "IPAM": { "Config": [{ "Gateway": gateway() }] },
        })
    }

    pub(super) fn volume(&self, name: &str) -> Value {
        let asked = self.volumes.get(name).unwrap_or(&Value::Null);
        json!({ "Name": name, "Scope": "local", "Driver": driver(asked, "local"), "Labels": labels(asked) })
    }
}

fn driver<'v>(asked: &'v Value, usual: &'v str) -> &'v str {
    asked["Driver"].as_str().filter(|name| !name.is_empty()).unwrap_or(usual)
}

fn labels(asked: &Value) -> Value {
    asked["Labels"].as_object().cloned().unwrap_or_default().into()
}

/// The name that Docker shows for an image: without its default registry, and with a tag.
pub(super) fn short_name(image: &str) -> String {
    let name = image.strip_prefix("docker.io/").unwrap_or(image);
    let name = name.strip_prefix("library/").unwrap_or(name);
    if ImageKind::without_tag(name) == name { format!("{name}:latest") } else { name.to_owned() }
}

pub(super) fn image_id(image: &str) -> String {
    format!("sha256:{}", identifier(&short_name(image)))
}

/// The beginning of an id is enough.
fn is_id_of(id: &str, image: &str) -> bool {
    let digits = id.strip_prefix("sha256:").unwrap_or(id);
    digits.len() >= 10 && image_id(image).starts_with(&format!("sha256:{digits}"))
}

/// Whether `wanted` is a name or the id of the image.
fn is_image(wanted: &str, image: &str) -> bool {
    short_name(wanted) == short_name(image) || is_id_of(wanted, image)
}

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
    pub(super) fn list_containers(&self, request: &Request) -> Result<Value, Response> {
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
    pub(super) fn list_images(&self, request: &Request) -> Result<Value, Response> {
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

    pub(super) fn list_networks(&self, request: &Request) -> Result<Value, Response> {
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

    pub(super) fn list_volumes(&self, request: &Request) -> Result<Value, Response> {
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
