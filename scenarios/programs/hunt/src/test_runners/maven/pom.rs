//! The projects that a Maven command builds, each with its parents and its active profiles.
//!
//! Maven's own `help:effective-pom` needs a plug-in that an offline build lacks. `None` from a function here means that the
//! files do not tell what Maven does.

use std::path::{Path, PathBuf};

use super::arguments::Arguments;
use super::element::Element;
use crate::test_runners::pattern;

/// The most parents of a project, levels of modules, or properties within a property. A cycle would have no end.
const DEEPEST: usize = 20;
/// The beginnings of the names of elements that may change which tests run.
const OF_SELECTION: [&str; 8] =
    ["exclude", "failsafe.", "include", "it.test", "maven.test.skip", "module", "skip", "surefire."];

pub(super) struct Project<'a> {
    pub(super) folder: PathBuf,
    pub(super) arguments: &'a Arguments,
    /// The active profiles and the root of its POM, and then the same for each parent. An earlier one overrides a later one.
    pub(super) layers: Vec<Element>,
    /// Whether a parent is neither among the sources nor in the local repository.
    pub(super) lacks_parent: bool,
    artifact: String,
    modules: Vec<String>,
}

/// A path names a POM, or its folder.
pub(super) fn file_at(path: &Path) -> PathBuf {
    if path.is_dir() { path.join("pom.xml") } else { path.to_owned() }
}

pub(super) fn projects(arguments: &Arguments) -> Option<Vec<Project<'_>>> {
    let mut all = with_modules(&arguments.pom, arguments, 0)?;
    let root = all[0].folder.clone();
    let is_among = |names: &[String], project: &Project<'_>| names.iter().any(|name| project.is_named(name, &root));
    let (wanted, unwanted) = (&arguments.projects.wanted, &arguments.projects.unwanted);
    // Releases of Maven differ in whether the name of a project also stands for its modules.
    let names_modules =
        all.iter().any(|one| !one.modules.is_empty() && (is_among(wanted, one) || is_among(unwanted, one)));
    if names_modules || arguments.follows_build_order {
        return None;
    }
    all.retain(|project| (wanted.is_empty() || is_among(wanted, project)) && !is_among(unwanted, project));
    Some(all)
}

fn with_modules<'a>(file: &Path, arguments: &'a Arguments, depth: usize) -> Option<Vec<Project<'a>>> {
    if depth > DEEPEST {
        return None;
    }
    let project = Project::read(file, arguments)?;
    let mut modules = Vec::new();
    for module in project.modules.iter().filter(|_| arguments.is_recursive) {
        let file = file_at(&project.folder.join(project.expand(module)));
        modules.extend(with_modules(&file, arguments, depth + 1)?);
    }
    Some(std::iter::once(project).chain(modules).collect())
}

impl<'a> Project<'a> {
    fn read(file: &Path, arguments: &'a Arguments) -> Option<Project<'a>> {
        let (mut file, mut pom) = (file.to_owned(), Element::read(file)?);
        let mut project = Project {
            folder: file.parent()?.canonicalize().ok()?,
            arguments,
            layers: Vec::new(),
            lacks_parent: false,
            artifact: pom.text_at("artifactId")?.to_owned(),
            modules: Vec::new(),
        };
        project.add_layers(&pom)?;
        // A project does not inherit the modules of its parent.
        let modules = project.layers.iter().rev().flat_map(|layer| layer.all("modules/module"));
        project.modules = modules.map(|module| module.text.clone()).collect();
        for _ in 0..DEEPEST {
            let Some(&named) = pom.all("parent").first() else { return Some(project) };
            let Some(parent) = find_parent(&file, named, arguments) else {
                project.lacks_parent = true;
                return Some(project);
            };
            (file, pom) = parent;
            project.add_layers(&pom)?;
        }
        None
    }

    /// Adds a POM and its active profiles. `None` if it is unknown whether a profile is active.
    fn add_layers(&mut self, pom: &Element) -> Option<()> {
        let (mut active, mut defaults) = (Vec::new(), Vec::new());
        for profile in pom.all("profiles/profile") {
            let id = profile.text_at("id").unwrap_or("default").to_owned();
            if self.arguments.profiles.unwanted.contains(&id) {
                continue;
            }
            if self.arguments.profiles.wanted.contains(&id) || self.is_activated(profile)? {
                active.push(profile);
            } else if profile.text_at("activation/activeByDefault") == Some("true") {
                defaults.push(profile);
            }
        }
        let profiles = if active.is_empty() { defaults } else { active };
        // The first layer with a setting decides it. A later profile overrides an earlier one, and each overrides its POM.
        self.layers.extend(profiles.into_iter().rev().cloned());
        self.layers.push(pom.clone());
        Some(())
    }

    /// `None` if that depends on what the files do not tell.
    fn is_activated(&self, profile: &Element) -> Option<bool> {
        let conditions = profile.all("activation").into_iter().flat_map(|activation| &activation.children);
        let (mut is_met, mut is_unknown) = (false, false);
        for condition in conditions {
            match condition.name.as_str() {
                "activeByDefault" => {}
                "file" if self.has_file(condition) => is_met = true,
                "property" if self.has_property(condition) => is_met = true,
                "file" | "property" => return Some(false),
                _ => is_unknown = true,
            }
        }
        if !is_unknown {
            return Some(is_met);
        }
        // Most profiles for a JDK or an operating system only set options of the JVM.
        if may_select_tests(profile) { None } else { Some(false) }
    }

    fn has_file(&self, condition: &Element) -> bool {
        let exists = |path: &str| self.folder.join(self.expand(path)).exists();
        match condition.text_at("exists") {
            Some(path) => exists(path),
            None => condition.text_at("missing").is_some_and(|path| !exists(path)),
        }
    }

    /// An exclamation mark negates the name or the value. The properties of a POM activate nothing.
    fn has_property(&self, condition: &Element) -> bool {
        let name = condition.text_at("name").unwrap_or_default();
        let given = self.given_property(name.trim_start_matches('!'));
        match condition.text_at("value") {
            Some(value) => (given.as_deref() == Some(value.trim_start_matches('!'))) != value.starts_with('!'),
            None => given.is_some() != name.starts_with('!'),
        }
    }

    /// A property of the command line, or a variable of the environment.
    fn given_property(&self, name: &str) -> Option<String> {
        match name.strip_prefix("env.") {
            Some(variable) => std::env::var(variable).ok(),
            None => self.arguments.properties.get(name).cloned(),
        }
    }

    pub(super) fn property(&self, name: &str) -> Option<String> {
        if ["basedir", "project.basedir"].contains(&name) {
            return Some(self.folder.display().to_string());
        }
        let of_pom = || self.layers.iter().find_map(|layer| layer.text_at(&format!("properties/{name}")));
        self.given_property(name).or_else(|| of_pom().map(str::to_owned))
    }

    /// Replaces each `${NAME}` by its property, or by nothing.
    pub(super) fn expand(&self, text: &str) -> String {
        let reference = pattern(r"\$\{([^}]+)\}");
        let mut text = text.to_owned();
        for _ in 0..DEEPEST {
            let value = |found: &regex_lite::Captures<'_>| self.property(&found[1]).unwrap_or_default();
            text = reference.replace_all(&text, value).into_owned();
        }
        text
    }

    /// `-pl` takes `[GROUP]:ARTIFACT`, or a path from the root project.
    fn is_named(&self, name: &str, root: &Path) -> bool {
        match name.split_once(':') {
            Some((_, artifact)) => artifact == self.artifact,
            None => root.join(name.trim_end_matches("pom.xml")).canonicalize().is_ok_and(|path| path == self.folder),
        }
    }

    pub(super) fn test_folders(&self) -> Vec<PathBuf> {
        let own = self.layers.iter().find_map(|layer| layer.text_at("build/testSourceDirectory"));
        let mut folders = vec![self.folder.join(self.expand(own.unwrap_or("src/test/java")))];
        folders.push(self.folder.join("src/test/kotlin"));
        folders.dedup();
        folders
    }
}

fn may_select_tests(profile: &Element) -> bool {
    let is_of_selection = |name: &str| OF_SELECTION.iter().any(|start| name.starts_with(start));
    let plugins = [profile.all("build/plugins/plugin"), profile.all("build/pluginManagement/plugins/plugin")].concat();
    let test_plugins = plugins.into_iter().filter(|plugin| super::plugins::runs_tests(plugin));
    let mut parts = test_plugins.chain(profile.all("modules")).chain(profile.all("properties"));
    parts.any(|part| part.contains(&is_of_selection))
}

/// Looks among the sources, and then in the local repository.
fn find_parent(child: &Path, named: &Element, arguments: &Arguments) -> Option<(PathBuf, Element)> {
    let artifact = named.text_at("artifactId")?;
    let beside = file_at(&child.parent()?.join(named.text_at("relativePath").unwrap_or("..")));
    if let Some(pom) = Element::read(&beside).filter(|pom| pom.text_at("artifactId") == Some(artifact)) {
        return Some((beside, pom));
    }
    let repository = match arguments.properties.get("maven.repo.local") {
        Some(given) => PathBuf::from(given),
        None => std::env::home_dir()?.join(".m2/repository"),
    };
    let (group, version) = (named.text_at("groupId")?.replace('.', "/"), named.text_at("version")?);
    let file = repository.join(format!("{group}/{artifact}/{version}/{artifact}-{version}.pom"));
    Element::read(&file).map(|pom| (file, pom))
}
