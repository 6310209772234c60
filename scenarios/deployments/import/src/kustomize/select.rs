//! Decides which resources a patch applies to.

use regex_lite::Regex;

use super::error::EntryError;
use crate::yaml::Yaml;

/// A resource during a build.
pub(super) struct Object {
    /// The file that defines it.
    pub(super) path: String,
    pub(super) yaml: Yaml,
    /// The names and namespaces that it has had, oldest first. An overlay may use any of them.
    pub(super) former: Vec<(String, String)>,
}

fn identity(yaml: &Yaml) -> (String, String) {
    let text = |key, default: &str| yaml["metadata"][key].text().unwrap_or(default).to_owned();
    (text("name", ""), text("namespace", "default"))
}

impl Object {
    pub(super) fn kind(&self) -> &str {
        self.yaml["kind"].text().unwrap_or_default()
    }

    pub(super) fn name(&self) -> &str {
        self.yaml["metadata"]["name"].text().unwrap_or_default()
    }

    /// Its kind, name and cluster in the file that defines it.
    pub(super) fn first_identity(&self) -> (&str, &str, Option<&str>) {
        let name = self.former.first().map_or(self.name(), |(name, _)| name);
        let cluster = self.yaml["metadata"]["labels"]["strimzi.io/cluster"].text();
        (self.kind(), name, cluster.filter(|_| self.kind() != "Kafka"))
    }

    /// Sets its `name` or `namespace`.
    pub(super) fn rename(&mut self, key: &str, value: String) {
        self.former.push(identity(&self.yaml));
        *self.yaml.entry(&["metadata", key]) = Yaml::Text(value);
    }

    fn identities(&self) -> impl Iterator<Item = (String, String)> {
        self.former.iter().cloned().chain([identity(&self.yaml)])
    }

    pub(super) fn has_had_name(&self, name: &str) -> bool {
        self.name() == name || self.former.iter().any(|(own, _)| own == name)
    }

    /// Whether a patch without a target has its kind and name.
    pub(super) fn is_named_by(&self, patch: &Yaml) -> bool {
        patch["kind"] == self.yaml["kind"]
            && patch["metadata"]["name"].text().is_some_and(|name| self.has_had_name(name))
    }

    pub(super) fn has_had_namespace_of(&self, patch: &Yaml) -> bool {
        self.identities().any(|(_, namespace)| namespace == identity(patch).1)
    }
}

/// The `target` of a patch.
pub(super) struct Target<'y> {
    /// For the group, version, kind, name and namespace. None matches all.
    patterns: Vec<Option<Regex>>,
    yaml: &'y Yaml,
}

impl Target<'_> {
    pub(super) fn of(yaml: &Yaml) -> Result<Target<'_>, EntryError> {
        let pattern = |key| {
            let text = yaml[key].text().filter(|text| !text.is_empty());
            let compiled = text.map(|text| Regex::new(&format!("^(?:{text})$"))).transpose();
            compiled.map_err(|source| EntryError::Pattern { key, source })
        };
        let patterns = ["group", "version", "kind", "name", "namespace"].map(pattern);
        Ok(Target { patterns: patterns.into_iter().collect::<Result<_, _>>()?, yaml })
    }

    pub(super) fn selects(&self, object: &Object) -> bool {
        let fits = |at: usize, text: &str| self.patterns[at].as_ref().is_none_or(|pattern| pattern.is_match(text));
        let api = object.yaml["apiVersion"].text().unwrap_or_default();
        let (group, version) = api.split_once('/').unwrap_or(("", api));
        // Unlike a patch's own name, a target matches only the first and the present identity.
        let ends = || object.identities().take(1).chain([identity(&object.yaml)]);
        let has = |selector, key| has_labels(self.yaml[selector].text().unwrap_or(""), &object.yaml["metadata"][key]);
        fits(0, group)
            && fits(1, version)
            && fits(2, object.kind())
            && ends().any(|(name, _)| fits(3, &name))
            && ends().any(|(_, namespace)| fits(4, &namespace))
            && has("labelSelector", "labels")
            && has("annotationSelector", "annotations")
    }
}

/// Evaluates a selector of Kubernetes, such as `tier=hot,zone notin (a,b),!legacy`.
fn has_labels(selector: &str, labels: &Yaml) -> bool {
    let mut is_in_set = false;
    let requirements = selector.split(|c| {
        is_in_set = c == '(' || is_in_set && c != ')';
        c == ',' && !is_in_set
    });
    let value = |key: &str| labels[key.trim()].text();
    requirements.map(str::trim).filter(|one| !one.is_empty()).all(|one| {
        if let Some((start, set)) = one.split_once('(') {
            let (key, operator) = start.trim().rsplit_once(' ').unwrap_or_default();
            set.trim_end_matches(')').split(',').any(|item| value(key) == Some(item.trim())) == (operator == "in")
        } else if let Some((key, other)) = one.split_once("!=") {
            value(key) != Some(other.trim())
        } else if let Some((key, wanted)) = one.split_once('=') {
            value(key) == Some(wanted.trim_start_matches('=').trim())
        } else {
            one.strip_prefix('!').map_or(value(one).is_some(), |key| value(key).is_none())
        }
    })
}
