//! Everything that ARCHITECTURE.md, the design notes and the crates' front pages name exists.

mod imports;

use std::fs;
use std::path::{Path, PathBuf};

use self::imports::{Sources, shortest_cycle};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the crate is a folder of the repository").to_owned()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Every file and folder of the project, by its path from the root.
fn tree() -> Vec<String> {
    fn walk(folder: &Path, from: &Path, found: &mut Vec<String>) {
        for entry in fs::read_dir(folder).expect("the repository can be read") {
            let path = entry.expect("the repository can be read").path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if name.starts_with('.') && ![".cargo", ".ci"].contains(&name) || name == "target" || name == "node_modules"
            {
                continue;
            }
            found.push(path.strip_prefix(from).expect("it is below").to_string_lossy().into_owned());
            if path.is_dir() {
                walk(&path, from, found);
            }
        }
    }
    let mut found = Vec::new();
    walk(&root(), &root(), &mut found);
    found
}

/// The texts between backticks, without fenced code blocks.
fn quoted(text: &str) -> Vec<&str> {
    let mut quoted = Vec::new();
    for (n, part) in text.split("```").enumerate() {
        if n % 2 == 0 {
            quoted.extend(part.split('`').skip(1).step_by(2));
        }
    }
    quoted
}

#[test]
fn every_path_in_the_developer_docs_exists() {
    let tree = tree();
    let notes: Vec<_> =
        tree.iter().filter(|path| path.starts_with("docs/design/")).map(|path| (path.as_str(), 1)).collect();
    assert!(!notes.is_empty(), "no design notes");
    for (page, least) in [("ARCHITECTURE.md", 50), ("CONTRIBUTING.md", 5)].into_iter().chain(notes) {
        let text = read(&root().join(page));
        let is_path = |name: &&str| name.bytes().all(|b| b.is_ascii_alphanumeric() || b"/_-.".contains(&b));
        let names = quoted(&text).into_iter().filter(|name| name.contains('/') && !name.starts_with("target/"));
        let paths: Vec<&str> = names.filter(is_path).collect();
        assert!(paths.len() > least, "{page}: {} paths", paths.len());
        for path in paths {
            // A path may omit its first folders where the text before it names the crate.
            let end = format!("/{path}");
            assert!(tree.iter().any(|known| known == path || known.ends_with(&end)), "{page}: no `{path}`");
        }
    }
}

/// The crates of the workspace that a manifest names under `[dependencies]`, without the prefix `tribunal-`.
fn dependencies(folder: &str) -> Vec<String> {
    let manifest = read(&root().join(folder).join("Cargo.toml"));
    let (_, dependencies) = manifest.split_once("\n[dependencies]\n").unwrap_or_default();
    let lines = dependencies.lines().take_while(|line| !line.starts_with('['));
    lines.filter_map(|line| line.strip_prefix("tribunal")?.split(['.', ' ']).next()).map(str::to_owned).collect()
}

#[test]
fn a_crate_uses_only_crates_above_it_in_the_map() {
    let (text, workspace) = (read(&root().join("ARCHITECTURE.md")), read(&root().join("Cargo.toml")));
    let (_, map) = text.split_once("\n## The map\n").expect("there is a map");
    let map = map.split("\n## ").next().unwrap_or_default();
    let rows = map.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let mut known = Vec::new();
    for folder in rows {
        let package = read(&root().join(folder).join("Cargo.toml"));
        let name = package.lines().find_map(|line| line.strip_prefix("name = \"tribunal")).expect("a crate has a name");
        for dependency in dependencies(folder) {
            assert!(
                known.contains(&dependency),
                "{folder} uses tribunal{dependency}, which stands below it in the map"
            );
        }
        known.push(name.trim_end_matches('"').to_owned());
    }
    for line in workspace.lines().filter(|line| line.starts_with("tribunal") && line.contains("path = ")) {
        let name = line.split(' ').next().unwrap_or_default().trim_start_matches("tribunal");
        assert!(known.iter().any(|known| known == name), "tribunal{name} has no row in the map");
    }
}

#[test]
fn broker_and_simulator_do_not_know_each_other() {
    assert_eq!(dependencies("sim"), ["-contract"]);
    let brokers = fs::read_dir(root().join("broker")).expect("the repository can be read");
    for entry in brokers.map(|entry| entry.expect("the repository can be read").file_name()) {
        let folder = format!("broker/{}", entry.to_string_lossy());
        if root().join(&folder).join("Cargo.toml").exists() {
            for judge in ["-sim", "-model", "-checker", "-reports", "-world"] {
                assert!(!dependencies(&folder).iter().any(|name| name == judge), "{folder} uses tribunal{judge}");
            }
        }
    }
}

#[test]
fn only_searches_and_commands_use_a_hunt() {
    let above = ["bench", "cli", "deployments/drill", "programs/hunt"].map(|name| format!("scenarios/{name}"));
    let tree = tree();
    for folder in
        tree.iter().filter_map(|path| path.strip_suffix("/Cargo.toml")).filter(|path| !path.starts_with("tests"))
    {
        for name in dependencies(folder) {
            assert!(!name.ends_with("-hunt") || above.iter().any(|own| own == folder), "{folder} uses tribunal{name}");
        }
    }
}

/// Modules that are as large as a crate, and whose own modules therefore form no cycle either. Each has its crate's folder.
const LARGE_MODULES: [(&str, &str); 4] =
    [("scenarios/cli", "commands"), ("reports", "figures"), ("reports", "files"), ("reports", "pages")];

#[test]
fn top_level_modules_do_not_import_each_other() {
    let tree = tree();
    let manifests = tree.iter().filter(|path| path.starts_with("scenarios/") || path.starts_with("reports/"));
    let crates = Vec::from_iter(manifests.filter_map(|path| path.strip_suffix("/Cargo.toml")));
    assert!(crates.len() >= 10, "only {crates:?}");
    let mut cycles = Vec::new();
    for folder in crates {
        let sources = Sources::read(&root().join(folder).join("src"));
        if let Some(cycle) = shortest_cycle(&sources.imports_within(&[])) {
            cycles.push(format!("{folder}: {cycle}"));
        }
        for (_, module) in LARGE_MODULES.into_iter().filter(|(owner, _)| *owner == folder) {
            let imports = sources.imports_within(&[module]);
            assert!(!imports.is_empty(), "{folder} has no module `{module}` with imports");
            if let Some(cycle) = shortest_cycle(&imports) {
                cycles.push(format!("{folder}, in `{module}`: {cycle}"));
            }
        }
    }
    assert!(cycles.is_empty(), "modules import each other. The shortest cycle of each crate:\n{}", cycles.join("\n"));
}

/// The shortest cycle among the modules of `parent`, in a crate of these files.
fn cycle_of(files: &[(&str, &str)], parent: &[&str]) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    shortest_cycle(&Sources::read(folder.path()).imports_within(parent))
}

/// The cycle of a crate in which `b` imports `a`, and `a/inner.rs` has this text.
fn cycle_with(inner: &str) -> Option<String> {
    let files = [
        ("lib.rs", "mod a; mod b; pub use self::{a::A, b::{B as Renamed}}; pub struct Own(b::B);"),
        ("a.rs", "mod inner; pub struct A;"),
        ("a/inner.rs", inner),
        ("b/mod.rs", "use super::A; pub struct B;"),
    ];
    cycle_of(&files, &[])
}

#[test]
fn a_cycle_is_found_however_its_import_is_written() {
    for import in [
        "use crate::b::B;",
        "use crate::{a::{self, A}, b::{self}};",
        "use crate::Renamed;",
        "use super::super::b::*;",
        "mod deeper { use super::super::super::b::B; }",
        "fn f(_: Vec<crate::b::B>) {}",
        "fn f() { assert!(g(super::super::b::h::<u8>())); }",
        "macro_rules! m { () => { use $crate::{a::A, b::B}; }; }",
    ] {
        assert_eq!(cycle_with(import).as_deref(), Some("a -> b (in a/inner.rs), b -> a (in b/mod.rs)"), "{import}");
    }
}

#[test]
fn the_root_is_a_module_if_its_own_items_are_used() {
    let cycle = "(root) -> b (in lib.rs), b -> a (in b/mod.rs), a -> (root) (in a/inner.rs)";
    assert_eq!(cycle_with("use crate::Own;").as_deref(), Some(cycle));
}

#[test]
fn tests_and_comments_form_no_cycle() {
    for text in [
        "#[cfg(test)] mod tests { use crate::b::B; }",
        "/// See [`crate::b::B`].\nconst NAME: &str = \"crate::b\";",
        "use super::A; use other::b::B; pub(in crate::a) struct C;",
    ] {
        assert_eq!(cycle_with(text), None, "{text}");
    }
    let files = [
        ("lib.rs", "mod a; mod b;"),
        ("a.rs", "#[cfg(test)] mod fixtures;"),
        ("a/fixtures.rs", "use crate::b;"),
        ("b.rs", "use crate::a;"),
    ];
    assert_eq!(cycle_of(&files, &[]), None);
}

#[test]
fn a_cycle_within_a_large_module_is_found() {
    let files = [
        ("lib.rs", "mod large; pub use large::B;"),
        ("large.rs", "mod a; mod b; pub use b::B;"),
        ("large/a.rs", "use crate::B;"),
        ("large/b.rs", "use super::a;"),
    ];
    assert_eq!(cycle_of(&files, &[]), None);
    assert_eq!(cycle_of(&files, &["large"]).as_deref(), Some("a -> b (in large/a.rs), b -> a (in large/b.rs)"));
}

#[test]
fn every_function_of_the_walk_is_in_its_file() {
    let text = read(&root().join("ARCHITECTURE.md"));
    let (_, walk) = text.split_once("\n## A record's path\n").expect("there is a walk");
    let walk = walk.split("\n## ").next().unwrap_or_default();
    let mut steps = 0;
    for row in walk.lines().filter(|line| line.starts_with("| ") && line.contains(".rs`")) {
        let (_, named) = row.split_once(" | ").expect("a row has two columns");
        let names = quoted(named);
        let (file, functions) = names.split_last().expect("a row has names");
        let source = read(&root().join(file));
        for function in functions {
            let name = function.rsplit("::").next().unwrap_or(function);
            assert!(source.contains(&format!("fn {name}")), "{file} has no `{function}`");
            if let Some((owner, _)) = function.split_once("::") {
                assert!(source.contains(owner), "{file} does not mention `{owner}`");
            }
            steps += 1;
        }
    }
    assert!(steps >= 15, "{steps} steps");
}

#[test]
fn every_file_that_a_front_page_names_exists() {
    let pages: Vec<String> = tree().into_iter().filter(|path| path.ends_with("src/lib.rs")).collect();
    assert!(pages.len() >= 20, "{} crates", pages.len());
    let mut named = 0;
    for page in pages {
        let page = root().join(page);
        let (source, folder) = (page.parent().expect("it is a file"), page.parent().and_then(Path::parent));
        let text = read(&page);
        for row in text.lines().filter_map(|line| line.strip_prefix("//! | ")) {
            let Some((_, files)) = row.split_once(" | ") else { continue };
            for file in quoted(files) {
                let exists = source.join(file).exists() || folder.is_some_and(|folder| folder.join(file).exists());
                assert!(exists, "{}: no `{file}`", page.display());
                named += 1;
            }
        }
    }
    assert!(named > 100, "{named} files");
}

#[test]
fn no_manifest_turns_off_tests_that_exist() {
    let tree = tree();
    for folder in tree.iter().filter_map(|path| path.strip_suffix("/src/lib.rs")) {
        let manifest = read(&root().join(folder).join("Cargo.toml"));
        let library = manifest.split("\n\n").find(|table| table.starts_with("[lib]")).unwrap_or_default();
        for file in tree.iter().filter(|path| path.starts_with(&format!("{folder}/src/")) && path.ends_with(".rs")) {
            let text = read(&root().join(file));
            for (key, marks) in
                [("\ntest = false", ["#[test]", "::test]"]), ("\ndoctest = false", ["/// ```", "//! ```"])]
            {
                assert!(
                    !library.contains(key) || !marks.iter().any(|mark| text.contains(mark)),
                    "{file} has a test, but its manifest says{key}"
                );
            }
        }
    }
}
