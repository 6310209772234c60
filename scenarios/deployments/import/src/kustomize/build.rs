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

    /// Changes `objects` as the kustomization `own` at `path` says. The keys apply in Kustomize's order.
    fn transform(&mut self, path: &Path, own: &Yaml, objects: &mut Vec<Object>) -> Result<(), BuildError> {
        for entry in own["configurations"].texts() {
            let documents = self.named(path, entry)?;
            let mut references = documents.iter().flat_map(|document| document["nameReference"].items());
            self.follows_names |= references.any(|reference| reference["kind"].text() == Some("Kafka"));
        }
        self.patch_all(path, own, "patchesStrategicMerge", objects)?;
        self.patch_all(path, own, "patches", objects)?;
        for object in objects.iter_mut() {
            self.set_metadata(own, object)?;
        }
        self.patch_all(path, own, "patchesJson6902", objects)?;
        for entry in own["replicas"].items() {
            scale(entry, objects).map_err(|error| entry_error(path, "replicas", error))?;
        }
        if self.follows_names {
            follow_names(objects);
        }
        self.refuse_other_changes(path, own, objects)
    }

    /// Gives a resource the namespace, the name's prefix and suffix, the labels and the annotations of the kustomization `own`.
    fn set_metadata(&mut self, own: &Yaml, object: &mut Object) -> Result<(), BuildError> {
        let namespace = own["namespace"].text();
        if let Some(namespace) = namespace {
            object.rename("namespace", namespace.to_owned());
        }
        let prefix = own["namePrefix"].text().unwrap_or_default();
        let suffix = own["nameSuffix"].text().unwrap_or_default();
        if !prefix.is_empty() || !suffix.is_empty() {
            object.rename("name", format!("{prefix}{}{suffix}", object.name()));
        }
        for entry in own["labels"].items() {
            self.add_pairs(object, "labels", &entry["pairs"])?;
        }
        self.add_pairs(object, "labels", &own["commonLabels"])?;
        self.add_pairs(object, "annotations", &own["commonAnnotations"])?;
        self.spend(object.name().len() + namespace.map_or(0, str::len))
    }

    /// Copies `pairs` into a resource's `metadata.labels` or `metadata.annotations`, whichever `key` names.
    fn add_pairs(&mut self, object: &mut Object, key: &str, pairs: &Yaml) -> Result<(), BuildError> {
        for (name, value) in pairs.pairs() {
            *object.yaml.entry(&["metadata", key, name]) = value.clone();
        }
        let copied_bytes = if pairs.is_set() { pairs.size().unwrap_or(0) } else { 0 };
        self.spend(copied_bytes)
    }

    /// Applies the list of patches that the kustomization `own` has under `key`.
    fn patch_all(
        &mut self,
        path: &Path,
        own: &Yaml,
        key: &'static str,
        objects: &mut Vec<Object>,
    ) -> Result<(), BuildError> {
        for entry in own[key].items() {
            self.patch(path, entry, objects).map_err(|error| entry_error(path, key, error))?;
        }
        Ok(())
    }

    /// Applies an entry of one of the three lists of patches in the kustomization at `from`.
    fn patch(&mut self, from: &Path, entry: &Yaml, objects: &mut Vec<Object>) -> Result<(), EntryError> {
        let patches = self.patches_of(from, entry)?;
        let has_target = entry["target"].map().is_some();
        let target = if has_target { Some(Target::of(&entry["target"])?) } else { None };
        let may_rename = entry["options"]["allowNameChange"].flag() == Some(true);
        for change in &patches {
            let positions = patched_positions(change, target.as_ref(), objects)?;
            if let Some(target) = &target
                && !objects.iter().any(|object| target.selects(object))
            {
                let kind = entry["target"]["kind"].text().unwrap_or("any kind");
                self.remarks.list("patches whose target selects no resource", format!("{kind} in {}", from.display()));
            }
            // From the end, so that a deletion leaves the other positions valid.
            for at in positions.into_iter().rev() {
                self.spend(change.size().unwrap_or(MAX_WORK))?;
                if patch::deletes(change) {
                    objects.remove(at);
                } else {
                    self.change(&mut objects[at], change, may_rename)?;
                }
            }
        }
        Ok(())
    }

    /// The patches of an entry. It has their text under `patch` or a file name under `path`, or is such a text or name itself.
    fn patches_of(&mut self, from: &Path, entry: &Yaml) -> Result<Vec<Yaml>, EntryError> {
        let looks_like_yaml = |text: &&str| text.contains(['\n', '{']);
        if let Some(text) = entry["patch"].text().or(entry.text().filter(looks_like_yaml)) {
            return Ok(yaml::parse("an inline patch", text, &mut self.remarks)?);
        }
        let file_name = entry["path"].text().or(entry.text()).ok_or(EntryError::NoPatch)?;
        Ok(self.named(from, file_name)?)
    }

    /// Applies one patch to a resource: a list of JSON Patch operations, or else a strategic merge patch.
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
        // A merge does not change what identifies the resource, so those fields are restored after it.
        let mut kept_paths: Vec<&[&str]> = vec![&["apiVersion"], &["kind"], &["metadata", "namespace"]];
        if !may_rename {
            kept_paths.push(&["metadata", "name"]);
        }
        let kept_values = Vec::from_iter(kept_paths.iter().map(|path| object.yaml.entry(path).clone()));
        patch::merge(&mut object.yaml, change);
        for (path, value) in kept_paths.iter().zip(kept_values) {
            *object.yaml.entry(path) = value;
        }
        Ok(())
    }

    /// Fails for `replacements` and `transformers` that may change what is imported.
    fn refuse_other_changes(&mut self, path: &Path, own: &Yaml, objects: &[Object]) -> Result<(), BuildError> {
        let of_cluster = Vec::from_iter(objects.iter().filter(|object| is_of_cluster(&object.yaml)));
        if of_cluster.is_empty() {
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
                if documents.iter().flat_map(Yaml::items).any(|change| may_change_import(change, &of_cluster)) {
                    return Err(refusal(key));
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

/// Whether a transformer or a replacement may change what is imported from the cluster's resources.
fn may_change_import(change: &Yaml, of_cluster: &[&Object]) -> bool {
    const HARMLESS_KINDS: &str = "AnnotationsTransformer ImageTagTransformer LabelTransformer";
    if change["kind"].text().is_some_and(|kind| !is_in(HARMLESS_KINDS, kind)) {
        return true;
    }
    change["targets"].items().iter().any(|target| {
        // A selector that cannot be read may select anything.
        let Ok(selector) = Target::of(&target["select"]) else { return true };
        let selects_cluster = of_cluster.iter().any(|object| selector.selects(object));
        let changes_only_listeners = target["fieldPaths"].texts().iter().all(|field| field.contains(".listeners."));
        selects_cluster && !changes_only_listeners
    })
}

fn entry_error(kustomization: &Path, key: &'static str, error: EntryError) -> BuildError {
    BuildError::Entry { path: kustomization.to_owned(), key, source: Box::new(error) }
}

/// The positions of the cluster's resources that a patch changes: those that its target selects, or else the one that it names.
fn patched_positions(patch: &Yaml, target: Option<&Target>, objects: &[Object]) -> Result<Vec<usize>, EntryError> {
    if let Some(target) = target {
        let is_selected = |object: &Object| is_of_cluster(&object.yaml) && target.selects(object);
        return Ok((0..objects.len()).filter(|at| is_selected(&objects[*at])).collect());
    }
    match patch {
        // A list of operations names no resource.
        Yaml::List(_) => Err(EntryError::NoTarget),
        _ if is_of_cluster(patch) => Ok(vec![named_by(patch, objects)?]),
        _ => Ok(Vec::new()),
    }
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

/// Applies an entry of `replicas`: sets the replica count of the resources that have, or have had, the entry's name.
fn scale(entry: &Yaml, objects: &mut [Object]) -> Result<(), EntryError> {
    // A cluster may share its name with a workload, one of its pools or a topic. Only the first group with that name is scaled.
    const KIND_GROUPS: [&str; 4] =
        ["Deployment ReplicaSet ReplicationController StatefulSet", "KafkaNodePool", "Kafka", "KafkaTopic"];
    let name = entry["name"].text().ok_or(EntryError::NoName)?;
    let is_named_in = |group: &str, object: &Object| object.has_had_name(name) && is_in(group, object.kind());
    let first_group = KIND_GROUPS.into_iter().find(|group| objects.iter().any(|object| is_named_in(group, object)));
    let Some(scaled_group) = first_group else { return Err(EntryError::NoSuchResource(name.to_owned())) };
    let count_path: &[&str] =
        if scaled_group == "Kafka" { &["spec", "kafka", "replicas"] } else { &["spec", "replicas"] };
    for object in objects.iter_mut().filter(|object| is_named_in(scaled_group, object)) {
        *object.yaml.entry(count_path) = entry["count"].clone();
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
