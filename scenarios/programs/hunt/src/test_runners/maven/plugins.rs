//! The classes that Surefire and Failsafe run in a project. `None` from a function here means that a list of classes cannot say it.

use tribunal_contract::SortedSet;

use super::element::Element;
use super::patterns::Selection;
use super::pom::Project;

/// The execution of Surefire that every project has.
const DEFAULT_EXECUTION: &str = "default-test";

pub(super) struct Plugin {
    /// The beginning of its properties, and the middle of its artifact's name.
    name: &'static str,
    goal: &'static str,
    /// The property that replaces its includes and excludes.
    selecting_property: &'static str,
    default_includes: &'static str,
    /// The parameters that turn it off, each with its property.
    skips: &'static [(&'static str, &'static str)],
}

pub(super) const SUREFIRE: Plugin = Plugin {
    name: "surefire",
    goal: "test",
    selecting_property: "test",
    default_includes: "Test*, *Test, *Tests, *TestCase",
    skips: &[("skip", "maven.test.skip"), ("skipTests", "skipTests")],
};

pub(super) const FAILSAFE: Plugin = Plugin {
    name: "failsafe",
    goal: "integration-test",
    selecting_property: "it.test",
    default_includes: "IT*, *IT, *ITCase",
    skips: &[("skip", "maven.test.skip"), ("skipITs", "skipITs"), ("skipTests", "skipTests")],
};

/// One run of a plug-in.
struct Execution<'p> {
    project: &'p Project<'p>,
    /// An earlier one overrides a later one.
    configurations: Vec<&'p Element>,
}

pub(super) fn runs_tests(plugin: &Element) -> bool {
    SUREFIRE.is(plugin) || FAILSAFE.is(plugin)
}

fn id_of(execution: &Element) -> &str {
    execution.text_at("id").unwrap_or("default")
}

impl Plugin {
    fn is(&self, plugin: &Element) -> bool {
        plugin.text_at("artifactId") == Some(format!("maven-{}-plugin", self.name).as_str())
    }

    /// The selection of each execution that the command reaches.
    pub(super) fn selections(&self, project: &Project<'_>) -> Option<Vec<Selection>> {
        let mut selections = Vec::new();
        for execution in self.executions(project) {
            let is_on =
                |(name, property): &(&str, &str)| execution.parameter(name, property).as_deref() == Some("true");
            if !self.skips.iter().any(is_on) {
                selections.push(self.selection(&execution)?);
            }
        }
        Some(selections)
    }

    fn executions<'p>(&self, project: &'p Project<'p>) -> Vec<Execution<'p>> {
        let declarations_at = |path: &str| {
            Vec::from_iter(project.layers.iter().flat_map(|layer| layer.all(path)).filter(|plugin| self.is(plugin)))
        };
        let (used, managed) =
            (declarations_at("build/plugins/plugin"), declarations_at("build/pluginManagement/plugins/plugin"));
        let is_in_every_build = self.goal == SUREFIRE.goal;
        if used.is_empty() && !is_in_every_build {
            return Vec::new();
        }
        let declarations = [used, managed].concat();
        let written = Vec::from_iter(declarations.iter().flat_map(|plugin| plugin.all("executions/execution")));
        let mut ids = SortedSet::from_iter(written.iter().map(|execution| id_of(execution)));
        // A parent such as Spring Boot's has the execution of Failsafe.
        let has_implied_one = is_in_every_build || project.lacks_parent && written.is_empty();
        if has_implied_one {
            ids.insert(DEFAULT_EXECUTION);
        }
        let mut executions = Vec::new();
        for id in ids {
            let parts = Vec::from_iter(written.iter().copied().filter(|execution| id_of(execution) == id));
            let mut goals = parts.iter().flat_map(|part| part.all("goals/goal"));
            let has_goal = has_implied_one && id == DEFAULT_EXECUTION || goals.any(|goal| goal.text == self.goal);
            // The goal of each plug-in has the name of its default phase.
            let phase = parts.iter().find_map(|part| part.text_at("phase")).unwrap_or(self.goal);
            if has_goal && is_reached(&project.expand(phase), project) {
                let configurations = parts.iter().chain(&declarations).flat_map(|part| part.all("configuration"));
                executions.push(Execution { project, configurations: configurations.collect() });
            }
        }
        executions
    }

    fn selection(&self, execution: &Execution<'_>) -> Option<Selection> {
        // The command line could not override these.
        if !execution.elements("test").is_empty() || !execution.elements("suiteXmlFiles").is_empty() {
            return None;
        }
        if let Some(given) = execution.parameter("test", self.selecting_property) {
            return Selection::of(&given, "");
        }
        let includes = execution.patterns("includes", self.name);
        let includes = if includes.is_empty() { self.default_includes } else { &includes };
        Selection::of(includes, &execution.patterns("excludes", self.name))
    }
}

fn is_reached(phase: &str, project: &Project<'_>) -> bool {
    let is_late = phase.ends_with("integration-test") || ["package", "verify"].contains(&phase);
    phase == "test" || is_late && project.arguments.reaches_integration_tests
}

impl<'p> Execution<'p> {
    /// The elements of a parameter that are left when Maven has merged the configurations.
    fn elements(&self, name: &str) -> Vec<&'p Element> {
        let overrides = |element: &Element| element.has_attribute("combine.self", "override");
        let mut kept = Vec::new();
        for &configuration in &self.configurations {
            for element in configuration.all(name) {
                let is_empty = element.text.is_empty() && element.children.is_empty();
                if !is_empty {
                    kept.push(element);
                }
                let inherits = is_empty || element.has_attribute("combine.children", "append");
                if overrides(element) || !inherits {
                    return kept;
                }
            }
            if overrides(configuration) {
                break;
            }
        }
        kept
    }

    /// A parameter in the POM overrides its property. The items of a list are joined by commas.
    fn parameter(&self, name: &str, property: &str) -> Option<String> {
        let elements = self.elements(name);
        let items = elements.iter().flat_map(|element| std::iter::once(*element).chain(&element.children));
        let mut texts = Vec::from_iter(items.map(|item| self.project.expand(&item.text)));
        texts.retain(|text| !text.is_empty());
        if texts.is_empty() {
            let value = self.project.expand(&self.project.property(property)?);
            return Some(value).filter(|value| !value.is_empty());
        }
        Some(texts.join(","))
    }

    /// The `includes` or the `excludes`, with those of their file, joined by commas.
    fn patterns(&self, name: &str, plugin: &str) -> String {
        let mut all = Vec::from_iter(self.parameter(name, &format!("{plugin}.{name}")));
        if let Some(file) = self.parameter(&format!("{name}File"), &format!("{plugin}.{name}File")) {
            let text = super::text(&self.project.folder.join(file));
            let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
            all.extend(lines.map(str::to_owned));
        }
        all.join(",")
    }
}
