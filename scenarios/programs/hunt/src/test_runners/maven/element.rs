//! An element of an XML file, which owns its text.

use std::path::Path;

#[derive(Clone)]
pub(super) struct Element {
    pub(super) name: String,
    pub(super) text: String,
    pub(super) children: Vec<Element>,
    attributes: Vec<(String, String)>,
}

impl Element {
    /// The root of a file. `None` if that is missing or malformed.
    pub(super) fn read(file: &Path) -> Option<Element> {
        let text = super::text(file);
        Some(Element::of(roxmltree::Document::parse(&text).ok()?.root_element()))
    }

    fn of(node: roxmltree::Node<'_, '_>) -> Element {
        let texts = node.children().filter(roxmltree::Node::is_text).filter_map(|child| child.text());
        Element {
            name: node.tag_name().name().to_owned(),
            text: String::from_iter(texts).trim().to_owned(),
            children: node.children().filter(roxmltree::Node::is_element).map(Element::of).collect(),
            attributes: node.attributes().map(|one| (one.name().to_owned(), one.value().to_owned())).collect(),
        }
    }

    /// The elements at a path of names, such as `build/plugins/plugin`.
    pub(super) fn all(&self, path: &str) -> Vec<&Element> {
        let mut found = vec![self];
        for name in path.split('/') {
            found = found.into_iter().flat_map(|parent| &parent.children).filter(|child| child.name == name).collect();
        }
        found
    }

    pub(super) fn text_at(&self, path: &str) -> Option<&str> {
        self.all(path).into_iter().next().map(|found| found.text.as_str())
    }

    pub(super) fn has_attribute(&self, name: &str, value: &str) -> bool {
        self.attributes.iter().any(|own| own.0 == name && own.1 == value)
    }

    /// Whether an element at any depth has such a name.
    pub(super) fn contains(&self, is_meant: &dyn Fn(&str) -> bool) -> bool {
        self.children.iter().any(|child| is_meant(&child.name) || child.contains(is_meant))
    }
}
