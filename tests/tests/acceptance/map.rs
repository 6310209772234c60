//! Everything that ARCHITECTURE.md, the design notes and the crates' front pages name exists.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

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

/// The first name of each path that follows `prefix`, also within braces.
fn first_names<'t>(text: &'t str, prefix: &str) -> Vec<&'t str> {
    let name =
        |path: &'t str| path.trim_start().split(|one: char| !one.is_alphanumeric() && one != '_').next().unwrap();
    let paths = text.split(prefix).skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(group) => group.split(';').next().unwrap().split(',').collect(),
        None => vec![rest],
    });
    paths.map(name).collect()
}

/// The names of the items that a file defines outside any block.
fn own_items(text: &str) -> Vec<&str> {
    let lines = text.lines().map(|line| line.trim_start_matches("pub ").trim_start_matches("pub(crate) "));
    let kinds = ["const ", "enum ", "fn ", "static ", "struct ", "trait ", "type "];
    let defining = lines.filter_map(|line| Some((line, kinds.into_iter().find(|kind| line.starts_with(kind))?)));
    defining.map(|(line, kind)| first_names(line, kind)[0]).collect()
}

/// The pairs of top-level modules of which the first names the second, directly or by an import of `lib.rs`. That file is a module
/// too, as far as it defines items itself.
fn module_imports(tree: &[String], source: &str) -> BTreeSet<(String, String)> {
    let files = Vec::from_iter(tree.iter().filter_map(|path| path.strip_prefix(source)?.strip_suffix(".rs")));
    let modules = BTreeSet::from_iter(files.iter().map(|file| file.split('/').next().unwrap()));
    let front = read(&root().join(source).join("lib.rs"));
    let is_used = |line: &&str| !line.trim_start().starts_with("//") && !line.starts_with("pub use ");
    let front_code = Vec::from_iter(front.lines().filter(is_used)).join("\n");
    let used_by_front = modules.iter().filter(|module| front_code.contains(&format!("{module}::")));
    let mut imports = BTreeSet::from_iter(used_by_front.map(|module| ("lib".to_owned(), module.to_string())));
    for file in files.iter().filter(|file| **file != "lib") {
        let text = read(&root().join(format!("{source}{file}.rs")));
        let code = Vec::from_iter(text.lines().filter(|line| !line.trim_start().starts_with("//"))).join("\n");
        let (own, depth) = (file.split('/').next().unwrap(), file.trim_end_matches("/mod").split('/').count());
        let names = [first_names(&code, "crate::"), first_names(&code, &"super::".repeat(depth))].concat();
        if names.iter().any(|name| own_items(&front).contains(name)) {
            imports.insert((own.to_owned(), "lib".to_owned()));
        }
        for module in modules.iter().filter(|module| **module != own) {
            let through_front = first_names(&front, &format!("::{module}::"));
            if names.iter().any(|name| name == module || !name.is_empty() && through_front.contains(name)) {
                imports.insert((own.to_owned(), module.to_string()));
            }
        }
    }
    imports
}

#[test]
fn top_level_modules_do_not_import_each_other() {
    let tree = tree();
    for name in ["programs/clusters", "programs/hunt", "deployments/import", "programs/service"] {
        let mut imports = module_imports(&tree, &format!("scenarios/{name}/src/"));
        assert!(imports.len() >= 10, "{name} has only {imports:?}");
        // An import is part of no cycle if nothing leads to it, or nothing follows it.
        for _ in 0..imports.len() {
            let (importing, imported): (BTreeSet<_>, BTreeSet<_>) = imports.iter().cloned().unzip();
            imports.retain(|(from, to)| imported.contains(from) && importing.contains(to));
        }
        assert!(imports.is_empty(), "these imports of scenarios/{name} form a cycle: {imports:?}");
    }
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
