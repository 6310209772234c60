//! Reads which modules of a crate import which, and finds cycles among them.
//!
//! Any path in code or in a macro counts as an import. Items under `#[cfg(test)]` do not count. A name that is only
//! reached through a glob, as in `use super::*`, is not followed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use petgraph::algo::astar;
use petgraph::graph::DiGraph;
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, Item, UseTree, Visibility};

/// The segments of a path. Unless a function says otherwise, it starts at the crate's root, without `crate`.
type Segments = Vec<String>;

/// For each pair of an importing and an imported module, the first file with such an import.
pub type Imports = BTreeMap<(String, String), String>;

/// Stands for the parent of the modules, as far as it defines items itself.
const ROOT: &str = "(root)";

/// A path that a module names.
struct Reference {
    file: String,
    module: Segments,
    path: Segments,
    is_reexport: bool,
}

/// What the files of a crate define and name.
#[derive(Default)]
pub struct Sources {
    /// The modules that have a file.
    modules: BTreeSet<Segments>,
    test_modules: Vec<Segments>,
    items: BTreeSet<Segments>,
    /// For each name that a `use` brings into a module, the path that it stands for.
    aliases: BTreeMap<Segments, Segments>,
    references: Vec<Reference>,
}

impl Sources {
    /// Reads all Rust files in and below a crate's `src`.
    pub fn read(src: &Path) -> Sources {
        let mut sources = Sources::default();
        let files = walkdir::WalkDir::new(src).sort_by_file_name().into_iter();
        for path in files.map(|entry| entry.expect("the crate can be read").into_path()) {
            let file = path.strip_prefix(src).expect("it is below").to_string_lossy().into_owned();
            let Some(module) = module_of(&file) else { continue };
            let text = fs::read_to_string(&path).expect("the crate can be read");
            let syntax = syn::parse_file(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            sources.modules.insert(module.clone());
            FileReader { sources: &mut sources, file, module }.visit_file(&syntax);
        }
        sources
    }

    /// The imports among the modules directly below `parent`, which is empty for the crate's root.
    pub fn imports_within(&self, parent: &[&str]) -> Imports {
        let parent = Vec::from_iter(parent.iter().map(|name| name.to_string()));
        let mut imports = Imports::new();
        for reference in self.references.iter().filter(|reference| reference.module.starts_with(&parent)) {
            let is_of_tests = self.test_modules.iter().any(|tests| reference.module.starts_with(tests));
            let importer = self.child_of(&parent, &reference.module).unwrap_or(ROOT);
            // The parent only passes a re-exported name on. Whoever uses the name imports its module.
            if is_of_tests || importer == ROOT && reference.is_reexport {
                continue;
            }
            let path = if importer == ROOT { reference.path.clone() } else { self.unaliased(&reference.path, &parent) };
            if let Some(imported) = self.child_of(&parent, &path)
                && imported != importer
            {
                imports.entry((importer.to_owned(), imported.to_owned())).or_insert_with(|| reference.file.clone());
            }
        }
        imports
    }

    /// The module directly below `parent` into which a path leads, or `ROOT` if it leads to an item of `parent` itself.
    fn child_of<'p>(&self, parent: &[String], path: &'p [String]) -> Option<&'p str> {
        let name = path.strip_prefix(parent)?.first()?;
        let child = &path[..=parent.len()];
        if self.modules.contains(child) {
            return Some(name);
        }
        self.items.contains(child).then_some(ROOT)
    }

    /// A path after following the `use` declarations of `parent`, and those of the modules above it.
    fn unaliased(&self, path: &[String], parent: &[String]) -> Segments {
        let mut path = path.to_vec();
        for length in 1..=parent.len() + 1 {
            // A function may be re-exported under the name of its module.
            if let Some((start, rest)) = path.split_at_checked(length)
                && !self.modules.contains(start)
                && let Some(target) = self.aliases.get(start)
            {
                path = [target, rest].concat();
            }
        }
        path
    }
}

/// The module of a file, which is given by its path from `src`. `None` if the file is not Rust.
fn module_of(file: &str) -> Option<Segments> {
    let stem = file.strip_suffix(".rs")?;
    if stem == "lib" || stem == "main" {
        return Some(Segments::new());
    }
    Some(stem.trim_end_matches("/mod").split('/').map(str::to_owned).collect())
}

/// Adds the contents of one file to the sources.
struct FileReader<'s> {
    sources: &'s mut Sources,
    file: String,
    /// The module that is being read, which may be one within the file.
    module: Segments,
}

impl FileReader<'_> {
    /// The path from the crate's root for a path as the current module writes it.
    fn absolute(&self, written: &[String]) -> Segments {
        let mut path = self.module.clone();
        for segment in written {
            match segment.as_str() {
                "crate" => path.clear(),
                "super" => _ = path.pop(),
                "self" => {}
                _ => path.push(segment.clone()),
            }
        }
        path
    }

    fn note(&mut self, written: &[String], is_reexport: bool) {
        let path = self.absolute(written);
        let reference = Reference { file: self.file.clone(), module: self.module.clone(), path, is_reexport };
        self.sources.references.push(reference);
    }

    /// Notes each path of a `use` declaration, and the name that it brings in. `prefix` stands before `tree`.
    fn read_use(&mut self, prefix: &[String], tree: &UseTree, is_reexport: bool) {
        let extended = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
        let (written, name) = match tree {
            UseTree::Path(path) => return self.read_use(&extended(&path.ident), &path.tree, is_reexport),
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.read_use(prefix, tree, is_reexport));
            }
            UseTree::Glob(_) => return self.note(prefix, is_reexport),
            UseTree::Name(name) => (extended(&name.ident), &name.ident),
            UseTree::Rename(rename) => (extended(&rename.ident), &rename.rename),
        };
        self.note(&written, is_reexport);
        let alias = self.absolute(&[name.to_string()]);
        let target = self.absolute(&written);
        if name != "self" {
            self.sources.aliases.insert(alias, target);
        }
    }

    /// Notes the paths among the tokens of a macro, which have no syntax tree.
    fn read_tokens(&mut self, tokens: TokenStream) {
        let tokens = Vec::from_iter(tokens);
        for (at, token) in tokens.iter().enumerate() {
            let continues_a_path = at >= 2 && starts_with_colons(&tokens[at - 2..]);
            match token {
                _ if continues_a_path => {}
                TokenTree::Group(group) => self.read_tokens(group.stream()),
                TokenTree::Ident(_) if starts_with_colons(&tokens[at + 1..]) => {
                    paths_at(&tokens[at..]).iter().for_each(|path| self.note(path, false));
                }
                _ => {}
            }
        }
    }
}

impl<'ast> Visit<'ast> for FileReader<'_> {
    fn visit_item(&mut self, item: &'ast Item) {
        let (attributes, name) = attributes_and_name(item);
        let path = name.map(|name| self.absolute(&[name.to_string()]));
        if attributes.iter().any(is_only_for_tests) {
            if let Item::Mod(_) = item {
                self.sources.test_modules.extend(path);
            }
            return;
        }
        self.sources.items.extend(path);
        visit::visit_item(self, item);
    }

    fn visit_item_mod(&mut self, module: &'ast syn::ItemMod) {
        self.module.push(module.ident.to_string());
        visit::visit_item_mod(self, module);
        self.module.pop();
    }

    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        self.read_use(&[], &item.tree, !matches!(item.vis, Visibility::Inherited));
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        // A single name may be a local variable that is called like a module.
        if path.segments.len() > 1 {
            self.note(&Vec::from_iter(path.segments.iter().map(|segment| segment.ident.to_string())), false);
        }
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, call: &'ast syn::Macro) {
        self.visit_path(&call.path);
        self.read_tokens(call.tokens.clone());
    }

    /// `pub(in path)` imports nothing.
    fn visit_visibility(&mut self, _: &'ast Visibility) {}
}

/// The attributes of an item, and the name that it defines.
fn attributes_and_name(item: &Item) -> (&[Attribute], Option<&syn::Ident>) {
    match item {
        Item::Const(item) => (&item.attrs, Some(&item.ident)),
        Item::Enum(item) => (&item.attrs, Some(&item.ident)),
        Item::Fn(item) => (&item.attrs, Some(&item.sig.ident)),
        Item::Impl(item) => (&item.attrs, None),
        Item::Macro(item) => (&item.attrs, None),
        Item::Mod(item) => (&item.attrs, Some(&item.ident)),
        Item::Static(item) => (&item.attrs, Some(&item.ident)),
        Item::Struct(item) => (&item.attrs, Some(&item.ident)),
        Item::Trait(item) => (&item.attrs, Some(&item.ident)),
        Item::Type(item) => (&item.attrs, Some(&item.ident)),
        Item::Use(item) => (&item.attrs, None),
        _ => (&[], None),
    }
}

/// Whether an attribute is `#[cfg(test)]`, or `#[cfg(all(test, …))]`.
fn is_only_for_tests(attribute: &Attribute) -> bool {
    let Ok(list) = attribute.meta.require_list() else { return false };
    let condition = list.tokens.to_string().replace(' ', "");
    list.path.is_ident("cfg") && (condition == "test" || condition.starts_with("all(test,"))
}

fn is_punctuation(token: &TokenTree, mark: char) -> bool {
    matches!(token, TokenTree::Punct(punctuation) if punctuation.as_char() == mark)
}

fn starts_with_colons(tokens: &[TokenTree]) -> bool {
    matches!(tokens, [first, second, ..] if is_punctuation(first, ':') && is_punctuation(second, ':'))
}

/// The path with which the tokens begin, as it is written. Braces, as in `a::{b, c}`, give several paths.
fn paths_at(tokens: &[TokenTree]) -> Vec<Segments> {
    match tokens {
        [TokenTree::Ident(name), rest @ ..] => {
            let ends = if starts_with_colons(rest) { paths_at(&rest[2..]) } else { vec![Segments::new()] };
            ends.into_iter().map(|end| [vec![name.to_string()], end].concat()).collect()
        }
        [TokenTree::Group(group), ..] if group.delimiter() == Delimiter::Brace => {
            let inner = Vec::from_iter(group.stream());
            inner.split(|token| is_punctuation(token, ',')).flat_map(paths_at).collect()
        }
        _ => vec![Segments::new()],
    }
}

/// A shortest cycle, with a file for each of its imports: `a -> b (in a.rs), b -> a (in b.rs)`.
pub fn shortest_cycle(imports: &Imports) -> Option<String> {
    let mut graph = DiGraph::<&String, ()>::new();
    let mut nodes = BTreeMap::new();
    for (importer, imported) in imports.keys() {
        let [from, to] = [importer, imported].map(|name| *nodes.entry(name).or_insert_with(|| graph.add_node(name)));
        graph.add_edge(from, to, ());
    }
    // An import is part of a cycle if a way leads back from the imported module to the importer.
    let cycles = imports.keys().filter_map(|(importer, imported)| {
        let (_, way_back) = astar(&graph, nodes[imported], |node| node == nodes[importer], |_| 1, |_| 0)?;
        Some([vec![nodes[importer]], way_back].concat())
    });
    let shortest = cycles.min_by_key(Vec::len)?;
    let steps = shortest.windows(2).map(|pair| {
        let import = (graph[pair[0]].clone(), graph[pair[1]].clone());
        format!("{} -> {} (in {})", import.0, import.1, imports[&import])
    });
    Some(Vec::from_iter(steps).join(", "))
}
