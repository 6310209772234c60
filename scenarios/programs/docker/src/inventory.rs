//! The images, networks and volumes that clients have asked for.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::container::{CREATED, Container, gateway};
use crate::names::{is_id_of, is_image};

/// What clients have pulled or created, apart from containers. It is kept only to be listed.
#[derive(Default)]
pub(crate) struct Inventory {
    /// Each by the name that a client has first used, the oldest first.
    pub(crate) images: Vec<String>,
    /// By name, each with the body of the request that has created it.
    pub(crate) networks: BTreeMap<String, Value>,
    pub(crate) volumes: BTreeMap<String, Value>,
}

impl Inventory {
    pub(crate) fn add_image(&mut self, image: &str) {
        if self.place_of_image(image).is_none() {
            self.images.push(image.to_owned());
        }
    }

    /// Adds what Docker pulls or creates for a new container.
    pub(crate) fn add_parts_of(&mut self, container: &Container) {
        self.add_image(container.image());
        for mount in container.mounts().into_iter().filter(|mount| !mount.source.contains('/')) {
            self.volumes.entry(mount.source).or_default();
        }
    }

    /// The place of an image among those that exist.
    pub(crate) fn place_of_image(&self, wanted: &str) -> Option<usize> {
        self.images.iter().position(|image| is_image(wanted, image))
    }

    pub(crate) fn image_with_id(&self, id: &str) -> Option<String> {
        self.images.iter().find(|image| is_id_of(id, image)).cloned()
    }

    pub(crate) fn network(&self, name: &str) -> Value {
        let asked = self.networks.get(name).unwrap_or(&Value::Null);
        let usual = BUILT_IN_NETWORKS.iter().find(|(own, _)| *own == name).map_or("bridge", |(_, driver)| driver);
        json!({
            "Name": name, "Id": name, "Created": CREATED, "Scope": "local", "Driver": driver(asked, usual), "Labels": labels(asked),
            "IPAM": { "Config": [{ "Gateway": gateway() }] },
        })
    }

    pub(crate) fn volume(&self, name: &str) -> Value {
        let asked = self.volumes.get(name).unwrap_or(&Value::Null);
        json!({ "Name": name, "Scope": "local", "Driver": driver(asked, "local"), "Labels": labels(asked) })
    }
}

pub(crate) fn driver<'v>(asked: &'v Value, usual: &'v str) -> &'v str {
    asked["Driver"].as_str().filter(|name| !name.is_empty()).unwrap_or(usual)
}

pub(crate) fn labels(asked: &Value) -> Value {
    asked["Labels"].as_object().cloned().unwrap_or_default().into()
}

/// The networks that every engine has, each with its driver.
pub(crate) const BUILT_IN_NETWORKS: [(&str, &str); 3] = [("bridge", "bridge"), ("host", "host"), ("none", "null")];
