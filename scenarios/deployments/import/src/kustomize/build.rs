//! Builds a kustomization as `kustomize build` does, as far as Strimzi's resources go. Other resources are only listed.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_contract::SortedSet;

use super::NAMES;
use super::error::{BuildError, EntryError};
use super::select::{Object, Target};
use crate::input::{is_in, read_text, real_path};
use crate::patch;
use crate::remarks::Remarks;
use crate::strimzi::{is_of_cluster, is_resource};
use crate::yaml::{self, Yaml};

/// The bytes that one build may read and copy.
pub(super) const MAX_WORK: usize = 64 << 20;
const MAX_DEPTH: usize = 32;

/// The keys that are applied, or cannot change what a scenario takes from a resource.
const KNOWN: &str = "apiVersion bases buildMetadata commonAnnotations commonLabels components configurations crds \
    generatorOptions images kind labels metadata namePrefix nameSuffix namespace patches patchesJson6902 \
    patchesStrategicMerge replacements replicas resources sortOptions transformers validators";

const NOT_BUILT: &str = "parts of a kustomization that are not built; if they add or change Kafka's resources, \
    import the output of `kubectl kustomize`";

#[derive(Default)]
pub(super) struct Build {
    pub(super) path: PathBuf,
    pub(super) objects: Vec<Object>,
    pub(super) error: Option<Arc<BuildError>>,
    pub(super) is_component: bool,
    /// The real paths of the files that were read, also if the build has failed.
    pub(super) read: SortedSet<PathBuf>,
    pub(super) remarks: Remarks,
    pub(super) work: usize,
    /// The kustomizations that lead to the present one.
    open: Vec<PathBuf>,
    /// Whether `configurations` says that the label `strimzi.io/cluster` follows the name of a `Kafka`.
    follows_names: bool,
}

impl Build {
    pub(super) fn of(path: &Path) -> Build {
        let (mut build, mut objects) = (Build { path: path.to_owned(), ..Build::default() }, Vec::new());
        build.error = build.kustomization(path, &mut objects).err().map(Arc::new);
        Build { objects, ..build }
    }

    pub(super) fn of_cluster(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter().filter(|object| is_of_cluster(&object.yaml))
    }

    /// Adds a kustomization's resources to `objects`, and then changes all of them. Only a component starts with any.
    fn kustomization(&mut self, path: &Path, objects: &mut Vec<Object>) -> Result<(), BuildError> {
        if self.open.contains(&real_path(path)) || self.open.len() >= MAX_DEPTH {
            return Err(BuildError::TooDeep { path: path.to_owned(), limit: MAX_DEPTH });
        }
        let own = self.load(path)?.into_iter().next().unwrap_or_default();
        self.is_component |= self.open.is_empty() && own["kind"].text() == Some("Component");
        self.open.push(real_path(path));
        for key in ["resources", "bases", "components"] {
            for entry in own[key].texts() {
                self.add(path, key, entry, objects)?;
            }
        }
        self.transform(path, &own, objects)?;
        for (key, _) in own.pairs().filter(|(key, value)| value.is_set() && !is_in(KNOWN, key)) {
            self.remarks.list(NOT_BUILT, format!("{key} in {}", path.display()));
        }
        self.open.pop();
        Ok(())
    }

    /// Adds an entry of `resources`, `bases` or `components`.
    fn add(&mut self, from: &Path, key: &str, entry: &str, objects: &mut Vec<Object>) -> Result<(), BuildError> {
        let path = beside(from, entry);
        if path.is_dir() {
            let file = NAMES.iter().map(|name| path.join(name)).find(|file| file.is_file());
            let file = file
                .ok_or_else(|| BuildError::NoKustomization { named_by: from.to_owned(), folder: entry.to_owned() })?;
            let mut own = if key == "components" { std::mem::take(objects) } else { Vec::new() };
            self.kustomization(&file, &mut own)?;
            objects.append(&mut own);
        } else if !path.exists() && is_remote(entry) {
            // An address may have a password or a token.
            let address = entry.split('?').next().and_then(|start| start.rsplit('@').next()).unwrap_or_default();
            self.remarks.list(NOT_BUILT, format!("the remote {address}"));
        } else {
            let mut waiting = self.named(from, entry)?;
            while let Some(yaml) = waiting.pop() {
                if yaml["kind"].text().is_some_and(|kind| kind.ends_with("List")) {
                    waiting.extend_from_slice(yaml["items"].items());
                } else if is_resource(&yaml) {
                    objects.push(Object { path: path.display().to_string(), yaml, former: Vec::new() });
                } else {
                    return Err(BuildError::NoKind(path));
                }
            }
        }
        Ok(())
    }

    /// Applies the keys in Kustomize's order.
    fn transform(&mut self, path: &Path, own: &Yaml, objects: &mut Vec<Object>) -> Result<(), BuildError> {
        let place = |key| move |error| BuildError::Entry { path: path.to_owned(), key, source: Box::new(error) };
        for entry in own["configurations"].texts() {
            let all = self.named(path, entry)?;
            let mut references = all.iter().flat_map(|one| one["nameReference"].items());
            self.follows_names |= references.any(|one| one["kind"].text() == Some("Kafka"));
        }
        for key in ["patchesStrategicMerge", "patches"] {
            own[key].items().iter().try_for_each(|entry| self.patch(path, entry, objects)).map_err(place(key))?;
        }
        let [prefix, suffix] = ["namePrefix", "nameSuffix"].map(|key| own[key].text().unwrap_or_default());
        let labels = own["labels"].items().iter().map(|entry| &entry["pairs"]).chain([&own["commonLabels"]]);
        let added = labels.map(|pairs| ("labels", pairs)).chain([("annotations", &own["commonAnnotations"])]);
        for object in objects.iter_mut() {
            if let Some(namespace) = own["namespace"].text() {
                object.rename("namespace", namespace.to_owned());
            }
            if !prefix.is_empty() || !suffix.is_empty() {
                object.rename("name", format!("{prefix}{}{suffix}", object.name()));
            }
            for (key, pairs) in added.clone() {
                pairs.pairs().for_each(|(name, value)| *object.yaml.entry(&["metadata", key, name]) = value.clone());
                self.spend(pairs.size().filter(|_| pairs.is_set()).unwrap_or(0))?;
            }
            self.spend(object.name().len() + own["namespace"].text().map_or(0, str::len))?;
        }
        let key = "patchesJson6902";
        own[key].items().iter().try_for_each(|entry| self.patch(path, entry, objects)).map_err(place(key))?;
        own["replicas"].items().iter().try_for_each(|entry| scale(entry, objects)).map_err(place("replicas"))?;
        if self.follows_names {
            follow_names(objects);
        }
        self.refuse_other_changes(path, own, objects)
    }

    /// Applies an entry of one of the three lists of patches.
    fn patch(&mut self, from: &Path, entry: &Yaml, objects: &mut Vec<Object>) -> Result<(), EntryError> {
        let is_inline = |text: &&str| text.contains(['\n', '{']);
        let patches = match (entry["patch"].text().or(entry.text().filter(is_inline)), entry["path"].text()) {
            (Some(text), _) => yaml::parse("an inline patch", text, &mut self.remarks)?,
            (None, name) => self.named(from, name.or(entry.text()).ok_or(EntryError::NoPatch)?)?,
        };
        let target = entry["target"].map().map(|_| Target::of(&entry["target"])).transpose()?;
        for change in &patches {
            let chosen = match (&target, change) {
                (Some(target), _) => {
                    let is_chosen = |at: &usize| is_of_cluster(&objects[*at].yaml) && target.selects(&objects[*at]);
                    (0..objects.len()).filter(is_chosen).collect()
                }
                (None, Yaml::List(_)) => return Err(EntryError::NoTarget),
                (None, _) if is_of_cluster(change) => vec![named_by(change, objects)?],
                (None, _) => Vec::new(),
            };
            if target.as_ref().is_some_and(|target| !objects.iter().any(|object| target.selects(object))) {
                let kind = entry["target"]["kind"].text().unwrap_or("any kind");
                self.remarks.list("patches whose target selects no resource", format!("{kind} in {}", from.display()));
            }
            for at in chosen.into_iter().rev() {
                self.spend(change.size().unwrap_or(MAX_WORK))?;
                if patch::deletes(change) {
                    objects.remove(at);
                } else {
                    self.change(&mut objects[at], change, entry["options"]["allowNameChange"].flag() == Some(true))?;
                }
            }
        }
        Ok(())
    }

    fn change(&mut self, object: &mut Object, change: &Yaml, may_rename: bool) -> Result<(), EntryError> {
        let name = object.name().to_owned();
        // This records its present name, which the patch may change.
        object.rename("name", name.clone());
        if let Yaml::List(operations) = change {
            let kind = object.kind().to_owned();
            for operation in operations {
                patch::operate(&mut object.yaml, operation).map_err(|source| EntryError::Operation {
                    kind: kind.clone(),
                    name: name.clone(),
                    source,
                })?;
                // A few `copy` operations can double a resource many times.
                self.spend(object.yaml.size().map_or(MAX_WORK, |size| size / 64))?;
            }
            return Ok(());
        }
        let kept = [&["apiVersion"][..], &["kind"], &["metadata", "namespace"], &["metadata", "name"]];
        let kept = &kept[..if may_rename { 3 } else { 4 }];
        let values = Vec::from_iter(kept.iter().map(|keys| object.yaml.entry(keys).clone()));
        patch::merge(&mut object.yaml, change);
        kept.iter().zip(values).for_each(|(keys, value)| *object.yaml.entry(keys) = value);
        Ok(())
    }

    /// Fails for `replacements` and `transformers` that may change what is imported.
    fn refuse_other_changes(&mut self, path: &Path, own: &Yaml, objects: &[Object]) -> Result<(), BuildError> {
        let of_cluster = || objects.iter().filter(|object| is_of_cluster(&object.yaml));
        if of_cluster().next().is_none() {
            return Ok(());
        }
        let refusal = |key| BuildError::NotBuilt { path: path.to_owned(), key };
        for key in ["replacements", "transformers"] {
            for entry in own[key].items() {
                let documents = match entry["path"].text().or(entry.text()) {
                    Some(name) if beside(path, name).is_file() => self.named(path, name)?,
                    Some(_) => return Err(refusal(key)),
                    None => vec![entry.clone()],
                };
                for one in documents.iter().flat_map(Yaml::items) {
                    let harmless = "AnnotationsTransformer ImageTagTransformer LabelTransformer";
                    let mut matters = one["kind"].text().is_some_and(|kind| !is_in(harmless, kind));
                    for target in one["targets"].items() {
                        let selector = Target::of(&target["select"]).map_err(|_| refusal(key))?;
                        matters |= of_cluster().any(|object| selector.selects(object))
                            && !target["fieldPaths"].texts().iter().all(|field| field.contains(".listeners."));
                    }
                    if matters {
                        return Err(refusal(key));
                    }
                }
                self.remarks.list(NOT_BUILT, format!("{key} in {}", path.display()));
            }
        }
        Ok(())
    }

    /// The documents of a file that a kustomization names.
    fn named(&mut self, from: &Path, name: &str) -> Result<Vec<Yaml>, BuildError> {
        let path = beside(from, name);
        // Only regular files are opened, since a pipe or device could block.
        if !path.is_file() {
            return Err(BuildError::NoFile(path));
        }
        self.load(&path)
    }

    fn load(&mut self, path: &Path) -> Result<Vec<Yaml>, BuildError> {
        self.read.insert(real_path(path));
        let text = read_text(path)?;
        self.spend(text.len() + 4096)?;
        let documents = yaml::parse(&path.to_string_lossy(), &text, &mut self.remarks)?;
        self.spend(documents.iter().map(|one| one.size().unwrap_or(MAX_WORK) / 8).sum())?;
        Ok(documents)
    }

    fn spend(&mut self, bytes: usize) -> Result<(), BuildError> {
        self.work += bytes;
        if self.work > MAX_WORK {
            return Err(BuildError::TooLarge(self.path.clone()));
        }
        Ok(())
    }
}

fn beside(kustomization: &Path, name: &str) -> PathBuf {
    kustomization.with_file_name("").join(name)
}

fn is_remote(entry: &str) -> bool {
    entry.contains("://")
        || entry.contains("?ref=")
        || ["git@", "github.com"].iter().any(|start| entry.starts_with(start))
}

/// The position of the resource that a patch without a target names.
fn named_by(patch: &Yaml, objects: &[Object]) -> Result<usize, EntryError> {
    let mut found = Vec::from_iter((0..objects.len()).filter(|at| objects[*at].is_named_by(patch)));
    if found.len() > 1 || patch["metadata"]["namespace"].is_set() {
        found.retain(|at| objects[*at].has_had_namespace_of(patch));
    }
    let [kind, name] = [&patch["kind"], &patch["metadata"]["name"]].map(|value| value.text().unwrap_or_default());
    match found[..] {
        [at] => Ok(at),
        _ => Err(EntryError::NotOneResource { kind: kind.to_owned(), name: name.to_owned(), count: found.len() }),
    }
}

/// Applies an entry of `replicas`.
fn scale(entry: &Yaml, objects: &mut [Object]) -> Result<(), EntryError> {
    let name = entry["name"].text().ok_or(EntryError::NoName)?;
    // A cluster may share its name with a workload or one of its pools, which the entry then means.
    let kinds = ["Deployment ReplicaSet ReplicationController StatefulSet", "KafkaNodePool", "Kafka", "KafkaTopic"];
    let is_meant = |kinds: &str, object: &Object| object.has_had_name(name) && is_in(kinds, object.kind());
    let kinds = kinds.into_iter().find(|kinds| objects.iter().any(|object| is_meant(kinds, object)));
    let kinds = kinds.ok_or_else(|| EntryError::NoSuchResource(name.to_owned()))?;
    for object in objects.iter_mut().filter(|object| is_meant(kinds, object)) {
        let keys = if kinds == "Kafka" { &["spec", "kafka", "replicas"][..] } else { &["spec", "replicas"] };
        *object.yaml.entry(keys) = entry["count"].clone();
    }
    Ok(())
}

/// Gives the label `strimzi.io/cluster` the present name of its `Kafka`.
fn follow_names(objects: &mut [Object]) {
    for at in 0..objects.len() {
        let Some(label) = objects[at].yaml["metadata"]["labels"]["strimzi.io/cluster"].text() else { continue };
        let clusters = || objects.iter().filter(|other| other.kind() == "Kafka");
        let kafka = clusters().find(|one| one.name() == label).or(clusters().find(|one| one.has_had_name(label)));
        if let Some(name) = kafka.map(|kafka| kafka.name().to_owned()) {
            *objects[at].yaml.entry(&["metadata", "labels", "strimzi.io/cluster"]) = Yaml::Text(name);
        }
    }
}
