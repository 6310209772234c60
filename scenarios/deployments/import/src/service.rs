//! A compose service, and how each of its keys is merged.

use std::path::{Path, PathBuf};

use tribunal_contract::{SortedMap, SortedSet};

use crate::variables::{self, Variables};
use crate::yaml::Yaml;

#[derive(Default)]
pub(crate) struct Service {
    pub(crate) image: String,
    /// The context of `build`, and the Dockerfile in it.
    pub(crate) build: Option<(PathBuf, String)>,
    pub(crate) build_args: Variables,
    pub(crate) entrypoint: String,
    pub(crate) command: String,
    /// The same two as words.
    pub(crate) words: [Vec<String>; 2],
    pub(crate) health_check: Vec<String>,
    pub(crate) depends_on: SortedMap<String, Condition>,
    /// `scale` or `deploy.replicas`, as it is written.
    pub(crate) replicas: Option<String>,
    pub(crate) is_on_every_host: bool,
    pub(crate) shares_network: bool,
    /// Its other names on the network.
    pub(crate) aliases: SortedSet<String>,
    /// Services by the names that `links` gives them.
    pub(crate) links: SortedMap<String, String>,
    pub(crate) profiles: Vec<String>,
    /// The ports of the user's computer that lead to it.
    pub(crate) published_ports: Vec<u16>,
    /// By the path in the container.
    pub(crate) mounts: SortedMap<String, Mount>,
    /// The folders in the container that are in memory.
    tmpfs: SortedSet<String>,
    /// The variables whose default was used.
    pub(crate) defaulted: SortedSet<String>,
    /// The environment files that could not be read.
    pub(crate) missing: Vec<PathBuf>,
    pub(crate) from_image: Variables,
    pub(crate) from_files: Variables,
    environment: Variables,
}

/// What a service waits for in another one.
pub(crate) enum Condition {
    Completed,
    Healthy,
    Started,
}

#[derive(Clone, PartialEq)]
pub(crate) enum Mount {
    Path(PathBuf),
    /// The name of a top-level config.
    Config(String),
    Content(String),
    /// A named volume, whose content is unknown.
    Volume,
    /// A volume of the type `tmpfs`.
    Memory,
}

impl Mount {
    pub(crate) fn path(&self) -> Option<&Path> {
        if let Mount::Path(path) = self { Some(path) } else { None }
    }
}

impl Service {
    /// The environment of its containers.
    pub(crate) fn variables(&self) -> Variables {
        [&self.from_image, &self.from_files, &self.environment].into_iter().flat_map(Variables::clone).collect()
    }

    /// Whether a folder of the container is in memory. The innermost mount decides.
    pub(crate) fn is_in_memory(&self, folder: &str) -> bool {
        let of_volumes = self.mounts.iter().map(|(target, mount)| (target, *mount == Mount::Memory));
        let all = of_volumes.chain(self.tmpfs.iter().map(|target| (target, true)));
        let around = all.filter(|(target, _)| Path::new(folder).starts_with(target));
        around.max_by_key(|(target, _)| target.len()).is_some_and(|(_, is_in_memory)| is_in_memory)
    }

    /// Whether it has an image to start from.
    pub(crate) fn is_whole(&self) -> bool {
        !self.image.is_empty() || self.build.is_some()
    }

    /// Whether two definitions of a service are alternatives: their order would matter, or each is whole and has
    /// variables that the other lacks.
    pub(crate) fn contradicts(&self, other: &Service) -> bool {
        let texts = |of: &Service| {
            [&of.image, &of.entrypoint, &of.command, of.replicas.as_ref().unwrap_or(&String::new())].map(String::clone)
        };
        let (own, others) = (self.variables(), other.variables());
        let has_more = |one: &Variables, other: &Variables| one.keys().any(|name| !other.contains_key(name));
        texts(self).iter().zip(&texts(other)).any(|(a, b)| !a.is_empty() && !b.is_empty() && a != b)
            || self.build.as_ref().zip(other.build.as_ref()).is_some_and(|(a, b)| a != b)
            || own.iter().any(|(name, value)| others.get(name).is_some_and(|other| other != value))
            || self.mounts.iter().any(|(target, mount)| other.mounts.get(target).is_some_and(|other| other != mount))
            || self.is_whole() && other.is_whole() && has_more(&own, &others) && has_more(&others, &own)
    }

    /// Merges one key of a definition. Its paths are relative to `folder`.
    pub(crate) fn set(&mut self, key: &str, value: &Yaml, folder: &Path, variables: &Variables) {
        if matches!(value, Yaml::Replace(_)) {
            match key {
                "build" => (self.build, self.build_args) = Default::default(),
                "configs" => self.mounts.retain(|_, mount| !matches!(mount, Mount::Config(_))),
                "depends_on" => self.depends_on.clear(),
                "deploy" => (self.replicas, self.is_on_every_host) = (None, false),
                "env_file" => (self.from_files, self.missing) = Default::default(),
                "environment" => self.environment.clear(),
                "healthcheck" => self.health_check.clear(),
                "links" => self.links.clear(),
                "ports" => self.published_ports.clear(),
                "profiles" => self.profiles.clear(),
                "tmpfs" => self.tmpfs.clear(),
                "volumes" => self.mounts.retain(|_, mount| matches!(mount, Mount::Config(_))),
                _ => {}
            }
        }
        let owned = |value: &Yaml| Vec::from_iter(value.texts().into_iter().map(str::to_owned));
        let words = || value.text().and_then(shlex::split).unwrap_or_else(|| owned(value));
        match key {
            "build" => {
                let (context, name) = self.build.take().unwrap_or((folder.to_owned(), "Dockerfile".to_owned()));
                let context = value.text().or(value["context"].text()).map_or(context, |own| folder.join(own));
                self.build = value.is_set().then(|| (context, owned(&value["dockerfile"]).pop().unwrap_or(name)));
                if matches!(value["args"], Yaml::Replace(_)) {
                    self.build_args.clear();
                }
                assign(&mut self.build_args, &value["args"], variables);
            }
            "command" => (self.command, self.words[1]) = (value.texts().join(" "), words()),
            "depends_on" => {
                let condition = |of: &Yaml| match of["condition"].text() {
                    Some("service_completed_successfully") => Condition::Completed,
                    Some("service_healthy") => Condition::Healthy,
                    _ => Condition::Started,
                };
                self.depends_on.extend(owned(value).into_iter().map(|name| (name, Condition::Started)));
                self.depends_on.extend(value.pairs().map(|(name, of)| (name.to_owned(), condition(of))));
            }
            "healthcheck" if value["disable"].flag() == Some(true) => self.health_check.clear(),
            "healthcheck" if value.has_any("test") => {
                self.health_check = match &value["test"].texts()[..] {
                    [] | ["NONE"] => Vec::new(),
                    ["CMD", words @ ..] => words.iter().map(|word| (*word).to_owned()).collect(),
                    ["CMD-SHELL", script @ ..] | script => vec!["sh".to_owned(), "-c".to_owned(), script.join(" ")],
                }
            }
            "configs" => {
                for config in value.items() {
                    let name = config.text().or(config["source"].text()).unwrap_or_default();
                    let target = config["target"].text().map_or(format!("/{name}"), str::to_owned);
                    self.mounts.insert(target, Mount::Config(name.to_owned()));
                }
            }
            "container_name" | "hostname" => self.aliases.extend(owned(value)),
            "deploy" if value.has_any("replicas") => self.replicas = owned(&value["replicas"]).pop(),
            "deploy" => self.is_on_every_host |= value["mode"].text() == Some("global"),
            "entrypoint" => (self.entrypoint, self.words[0]) = (value.texts().join(" "), words()),
            "environment" => assign(&mut self.environment, value, variables),
            "image" => self.image = value.texts().concat(),
            "links" => {
                let links = value.texts().into_iter().filter_map(|link| link.split_once(':'));
                self.links.extend(links.map(|(service, alias)| (alias.to_owned(), service.to_owned())));
            }
            "net" | "network_mode" => self.shares_network = value.text().is_some_and(|mode| mode != "bridge"),
            "networks" => {
                let names = value.pairs().flat_map(|(_, network)| [&network["aliases"], &network["ipv4_address"]]);
                self.aliases.extend(names.flat_map(owned));
            }
            "ports" => {
                let published = |port: &Yaml| {
                    port["published"].text().or_else(|| port.text()?.rsplit(':').nth(1))?.trim().parse::<u16>().ok()
                };
                self.published_ports.extend(value.items().iter().filter_map(published));
            }
            "profiles" => self.profiles.extend(owned(value)),
            "scale" => self.replicas = owned(value).pop(),
            "tmpfs" => {
                self.tmpfs.extend(value.texts().iter().filter_map(|own| own.split(':').next()).map(str::to_owned))
            }
            "volumes" => self.mounts.extend(value.items().iter().filter_map(|volume| mount(volume, folder))),
            _ => {}
        }
    }
}

/// Merges a list or mapping of variables. A name without a value takes that of `outer`.
fn assign(into: &mut Variables, from: &Yaml, outer: &Variables) {
    let listed = from
        .texts()
        .into_iter()
        .map(|pair| pair.split_once('=').map_or((pair, None), |(name, value)| (name, Some(value))));
    let mapped = from.items().iter().flat_map(Yaml::pairs).map(|(name, value)| (name, value.text()));
    for (name, value) in listed.chain(mapped) {
        // Without `=`, the rest of an item such as "NAME: secret" would count as part of the name.
        let name = name.trim().split([' ', ':']).next().unwrap_or(name);
        if value.is_none() && matches!(from[name], Yaml::Replace(_)) {
            into.remove(name);
            continue;
        }
        let inherited = || variables::expand(&format!("${name}"), outer, &mut SortedSet::new());
        into.insert(name.to_owned(), value.map_or_else(inherited, str::to_owned));
    }
}

fn mount(volume: &Yaml, folder: &Path) -> Option<(String, Mount)> {
    if volume["type"].text() == Some("tmpfs") {
        return Some((volume["target"].text()?.trim_end_matches('/').to_owned(), Mount::Memory));
    }
    let (source, target) = match volume.text() {
        Some(short) => short.rfind(":/").and_then(|at| Some((&short[..at], short[at + 1..].split(':').next()?)))?,
        None => (volume["source"].text()?, volume["target"].text()?),
    };
    let is_path = source.contains(['.', '/']) || volume["type"].text() == Some("bind");
    let mount = if is_path { Mount::Path(folder.join(source.replace('\\', "/"))) } else { Mount::Volume };
    Some((target.trim_end_matches('/').to_owned(), mount))
}
