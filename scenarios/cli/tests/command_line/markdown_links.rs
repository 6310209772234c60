//! Every relative link in the repository's Markdown files leads to a file, and every anchor to a heading.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::support::{repository, scratch};

#[test]
fn every_link_and_anchor_resolves() {
    let pages = markdown_files(&repository());
    assert!(pages.contains(&repository().join("docs/reference/commands.md")));
    let mut broken = Vec::new();
    for page in pages {
        broken.extend(broken_links(&page).iter().map(|link| format!("{}: {link}", page.display())));
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn the_index_links_every_page() {
    let docs = repository().join("docs");
    let linked: Vec<_> = links(&docs.join("README.md")).iter().map(|link| docs.join(link)).collect();
    let mut pages = markdown_files(&docs);
    pages.retain(|page| !linked.iter().any(|link| page.starts_with(link)) && !page.ends_with("README.md"));
    assert!(pages.is_empty(), "docs/README.md links neither these pages nor their folders: {pages:?}");
}

#[test]
fn missing_files_and_headings_are_found() {
    let page = scratch("markdown-links").join("a.md");
    let text = "# The `[x]` key\n# Same\n# Same\n```sh\n# comment\n```\n\
                [a](#the-x-key) [b](a.md#same-1) `[c](code)` [d](#comment) ![e](gone.png) [f](a.md#same-2)";
    fs::write(&page, text).unwrap();
    assert_eq!(broken_links(&page), ["#comment", "gone.png", "a.md#same-2"]);
}

fn markdown_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        if entry.file_type().unwrap().is_dir() {
            let foreign = [".git", "target", "node_modules"].iter().any(|name| path.ends_with(name))
                || ["CACHEDIR.TAG", "pyvenv.cfg"].iter().any(|marker| path.join(marker).exists());
            if !foreign {
                files.extend(markdown_files(&path));
            }
        } else if path.extension().is_some_and(|extension| extension == "md") {
            files.push(path);
        }
    }
    files
}

/// The destinations of a page's relative links and images.
fn links(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let all = Parser::new_ext(&text, Options::ENABLE_TABLES).filter_map(|event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => Some(dest_url.to_string()),
        _ => None,
    });
    all.filter(|link| !link.contains(':')).collect()
}

fn broken_links(page: &Path) -> Vec<String> {
    let resolves = |link: &str| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if file.is_empty() { page.to_owned() } else { page.parent().unwrap().join(file) };
        if anchor.is_empty() { target.exists() } else { anchors(&target).contains(anchor) }
    };
    links(page).into_iter().filter(|link| !resolves(link)).collect()
}

/// The anchors that GitHub gives to a page's headings.
fn anchors(page: &Path) -> BTreeSet<String> {
    let (mut anchors, mut heading) = (BTreeSet::new(), String::new());
    for event in Parser::new(&fs::read_to_string(page).unwrap_or_default()) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(&text),
            Event::End(TagEnd::Heading(_)) => {
                let mut slug = heading.to_lowercase().replace(' ', "-");
                slug.retain(|c| c.is_alphanumeric() || "-_".contains(c));
                let (mut anchor, mut repeats) = (slug.clone(), 0);
                while !anchors.insert(anchor) {
                    repeats += 1;
                    anchor = format!("{slug}-{repeats}");
                }
            }
            _ => {}
        }
    }
    anchors
}
