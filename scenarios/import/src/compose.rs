//! Merges compose files into services, as Compose does. It knows nothing about Kafka.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use tribunal_common::settings::items;
use tribunal_contract::{SortedMap, SortedSet};

use crate::remarks::Remarks;
use crate::service::{Mount, Service};
use crate::variables::{self, Variables};
use crate::yaml::{self, Yaml};

#[derive(Default)]
pub(crate) struct Project {
    /// The files that the user gave.
    pub(crate) paths: Vec<PathBuf>,
    pub(crate) services: SortedMap<String, Service>,
    /// The top-level `configs`.
    configs: SortedMap<String, Mount>,
    /// The variables of the `.env` file.
    variables: Rc<Variables>,
    /// The other files that were read.
    pub(crate) also_read: SortedSet<PathBuf>,
    /// The bytes read and expanded so far.
    work: usize,
    pub(crate) remarks: Remarks,
}

/// A file, with what its paths and variables refer to.
#[derive(Clone, Copy)]
struct File<'f> {
    path: &'f Path,
    document: &'f Yaml,
    folder: &'f Path,
    variables: &'f Variables,
    /// The number of `include` and `extends` that lead to it.
    depth: u32,
}

pub(crate) fn is_project(document: &Yaml) -> bool {
    let is_service = |(_, value): (&str, &Yaml)| value["image"].text().is_some() || value.has_any("build extends");
    let is_first_format = document.pairs().all(is_service)
        && document.pairs().any(|(_, value)| value.has_any("environment env_file links ports"));
    document["services"].map().is_some() || document.has_any("include") || is_first_format
}

/// The first compose format has its services at the top.
fn services(document: &Yaml) -> &Yaml {
    if document.has_any("services include") { &document["services"] } else { document }
}

fn folder_of(path: &Path) -> &Path {
    path.parent().unwrap_or(Path::new(""))
}

impl Project {
    /// Merges a file into the earlier ones. Its paths are relative to the first file, as in Compose.
    pub(crate) fn add(&mut self, path: &Path, document: &Yaml) -> Result<(), String> {
        self.paths.push(path.to_owned());
        let folder = folder_of(&self.paths[0]).to_owned();
        if self.paths.len() == 1 {
            let shell = Variables::from([("PWD".to_owned(), ".".to_owned())]);
            self.variables = Rc::new(self.with_env_file(&folder.join(".env"), &shell)?);
        }
        self.merge(File { path, document, folder: &folder, variables: &self.variables.clone(), depth: 0 })
    }

    /// Whether `docker compose up` starts the service without `--profile`.
    pub(crate) fn is_active(&self, service: &Service) -> bool {
        let mut active = items(self.variables.get("COMPOSE_PROFILES").map_or("", String::as_str));
        service.profiles.is_empty() || active.any(|name| name == "*" || service.profiles.iter().any(|own| own == name))
    }

    /// The override files beside the first file that the user did not give.
    pub(crate) fn unread_overrides(&self) -> impl Iterator<Item = PathBuf> {
        let beside = ["override.yml", "override.yaml"].map(|ending| self.paths[0].with_extension(ending));
        beside
            .into_iter()
            .filter(|path| path.is_file() && self.paths.iter().all(|given| given.file_name() != path.file_name()))
    }

    /// The name and text of the file at a path in a container, if it is mounted and can be read.
    pub(crate) fn mounted(&mut self, service: &Service, inside: &str) -> Result<Option<(String, String)>, String> {
        let mut mounts = service.mounts.iter().rev();
        let found = mounts.find_map(|(target, mount)| Some((mount, Path::new(inside).strip_prefix(target).ok()?)));
        let Some((mount, rest)) = found else { return Ok(None) };
        let mount = if let Mount::Config(name) = mount { self.configs.get(name) } else { Some(mount) };
        Ok(match mount.cloned() {
            Some(Mount::Content(text)) => self.spend(text.len()).map(|()| Some((inside.to_owned(), text)))?,
            Some(Mount::Path(path)) => {
                let path: PathBuf = path.join(rest).components().collect();
                self.read(&path)?.map(|text| (path.display().to_string(), text))
            }
            _ => None,
        })
    }

    /// Completes a service from its Dockerfile.
    pub(crate) fn build(&mut self, service: &mut Service) -> Result<(), String> {
        let Some((context, name)) = service.build.clone() else { return Ok(()) };
        if let Some(text) = self.read(&context.join(name))? {
            crate::dockerfile::apply(&text, &context, service);
        }
        self.spend(service.from_image.values().map(String::len).sum())
    }

    /// Only regular files are opened, since a pipe or device could block.
    fn read(&mut self, path: &Path) -> Result<Option<String>, String> {
        let Some(Ok(text)) = path.is_file().then(|| crate::read_text(path)) else { return Ok(None) };
        self.spend(text.len() + 4096)?;
        self.also_read.insert(path.components().collect());
        Ok(Some(text))
    }

    fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.work += bytes;
        match self.work > 64 << 20 {
            true => {
                Err(format!("{}: over 64 MiB with its variables and the files that it names", self.paths[0].display()))
            }
            false => Ok(()),
        }
    }

    fn with_env_file(&mut self, path: &Path, outer: &Variables) -> Result<Variables, String> {
        let mut all = variables::of_file(&self.read(path)?.unwrap_or_default(), outer, &mut SortedSet::new())?;
        all.extend(outer.clone());
        self.spend(all.iter().map(|(name, value)| name.len() + value.len()).sum())?;
        Ok(all)
    }

    /// The document of a file that `include` or `extends` names.
    fn load(&mut self, path: &Path) -> Result<Yaml, String> {
        let shown = path.display().to_string();
        let Some(text) = self.read(path)? else {
            self.remarks.list(
                "`include` or `extends` names files that cannot be read, so brokers or settings may be missing",
                shown,
            );
            return Ok(Yaml::Null);
        };
        Ok(yaml::parse(&shown, &text, &mut self.remarks)?.into_iter().next().unwrap_or_default())
    }

    fn expanded(&mut self, value: &Yaml, file: File<'_>, defaulted: &mut SortedSet<String>) -> Result<Yaml, String> {
        let mut inner = |value| self.expanded(value, file, defaulted);
        let value = match value {
            Yaml::Null => Yaml::Null,
            Yaml::Text(text) => Yaml::Text(variables::expand(text, file.variables, defaulted)),
            Yaml::List(items) => Yaml::List(items.iter().map(inner).collect::<Result<_, _>>()?),
            Yaml::Map(map) => Yaml::Map(
                map.iter().map(|(key, value)| Ok((key.clone(), inner(value)?))).collect::<Result<_, String>>()?,
            ),
            Yaml::Replace(value) => Yaml::Replace(Box::new(inner(value)?)),
        };
        self.spend(50 + value.text().map_or(0, str::len)).map(|()| value)
    }

    fn merge(&mut self, file: File<'_>) -> Result<(), String> {
        for include in self.expanded(&file.document["include"], file, &mut SortedSet::new())?.items() {
            self.include(include, file)?;
        }
        for (name, config) in self.expanded(&file.document["configs"], file, &mut SortedSet::new())?.pairs() {
            let path = config["file"].text().map(|path| Mount::Path(file.folder.join(path)));
            let content = config["content"].text().map(|text| Mount::Content(text.to_owned()));
            self.configs.insert(name.to_owned(), path.or(content).unwrap_or(Mount::Volume));
        }
        for (name, definition) in services(file.document).pairs() {
            let earlier = self.services.remove(name).filter(|_| !matches!(definition, Yaml::Replace(_)));
            if earlier.is_some() {
                self.remarks.list("services in several files, merged so that the last file wins", name);
            } else if definition.map().is_none() {
                continue;
            }
            let mut service = earlier.unwrap_or_default();
            self.apply(&mut service, name, file)?;
            self.services.insert(name.to_owned(), service);
        }
        Ok(())
    }

    fn include(&mut self, include: &Yaml, file: File<'_>) -> Result<(), String> {
        let beside = |paths: &Yaml| Vec::from_iter(paths.texts().iter().map(|path| file.folder.join(path)));
        let paths = beside(if include.map().is_some() { &include["path"] } else { include });
        let Some(first) = paths.first() else { return Ok(()) };
        let folder = &beside(&include["project_directory"]).pop().unwrap_or(folder_of(first).to_owned());
        let env_files =
            if include.has_any("env_file") { beside(&include["env_file"]) } else { vec![folder.join(".env")] };
        let variables =
            &env_files.iter().rev().try_fold(file.variables.clone(), |outer, path| self.with_env_file(path, &outer))?;
        for path in &paths {
            let document = &self.load(path)?;
            self.merge(File { path, document, folder, variables, ..file.deeper()? })?;
        }
        Ok(())
    }

    /// Merges a file's definition of `name` into a service.
    fn apply(&mut self, service: &mut Service, name: &str, file: File<'_>) -> Result<(), String> {
        let definition = self.expanded(&services(file.document)[name], file, &mut service.defaulted)?;
        if file.document.is_set() && services(file.document).map().is_none_or(|all| !all.contains_key(name)) {
            return Err(format!("{}: there is no service `{name}`, which `extends` names", file.path.display()));
        }
        let extends = &definition["extends"];
        match (extends.text().or(extends["service"].text()), extends["file"].text()) {
            (Some(base), Some(path)) => {
                let path = &file.folder.join(path);
                let document = &self.load(path)?;
                self.apply(service, base, File { path, document, folder: folder_of(path), ..file.deeper()? })?;
            }
            (Some(base), None) => self.apply(service, base, file.deeper()?)?,
            (None, _) => {}
        }
        definition
            .pairs()
            // A null command restores the image's.
            .filter(|(key, value)| **value != Yaml::Null || crate::is_in("command entrypoint", key))
            .for_each(|(key, value)| service.set(key, value, file.folder, file.variables));
        for path in definition["env_file"].items().iter().filter_map(|item| item.text().or(item["path"].text())) {
            let path = file.folder.join(path);
            let Some(text) = self.read(&path)? else {
                service.missing.push(path);
                continue;
            };
            let variables = variables::of_file(&text, file.variables, &mut service.defaulted)?;
            self.spend(variables.values().map(String::len).sum())?;
            service.from_files.extend(variables);
        }
        Ok(())
    }
}

impl File<'_> {
    fn deeper(self) -> Result<Self, String> {
        match self.depth < 16 {
            true => Ok(File { depth: self.depth + 1, ..self }),
            false => Err(format!("{}: `include` or `extends` forms a cycle, or is over 16 deep", self.path.display())),
        }
    }
}
