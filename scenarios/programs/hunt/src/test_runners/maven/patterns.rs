//! Surefire's patterns for test classes, as `includes`, `excludes` and `-Dtest` have them.

use regex_lite::{Regex, escape};

/// The patterns match the path of a class file, such as `shop/OrdersTest.class`.
#[derive(Default)]
pub(super) struct Selection {
    included: Vec<Regex>,
    excluded: Vec<Regex>,
}

impl Selection {
    /// Both are lists with commas. `None` if a pattern names methods, or is a regular expression that only Java understands.
    pub(super) fn of(includes: &str, excludes: &str) -> Option<Selection> {
        let mut selection = Selection::default();
        for (list, is_of_excludes) in [(includes, false), (excludes, true)] {
            for item in list.split(',').map(str::trim).filter(|item| !item.is_empty()) {
                let pattern = compile(item.trim_start_matches('!'))?;
                if is_of_excludes || item.starts_with('!') {
                    selection.excluded.push(pattern);
                } else {
                    selection.included.push(pattern);
                }
            }
        }
        Some(selection)
    }

    pub(super) fn has(&self, class: &str) -> bool {
        let file = class.replace('.', "/") + ".class";
        let is_among = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.is_match(&file));
        (self.included.is_empty() || is_among(&self.included)) && !is_among(&self.excluded)
    }
}

fn compile(pattern: &str) -> Option<Regex> {
    if pattern.contains('#') {
        return None;
    }
    if let Some(expression) = pattern.strip_prefix("%regex[") {
        return Regex::new(&format!("^(?:{})$", expression.strip_suffix(']')?)).ok();
    }
    let without_extension = [".java", ".class", ".*"].iter().find_map(|end| pattern.strip_suffix(end));
    let path = without_extension.unwrap_or(pattern).replace('.', "/");
    let expression = escape(&path)
        .replace(r"\*\*/", "(?:.*/)?")
        .replace(r"\*\*", ".*")
        .replace(r"\*", "[^/]*")
        .replace(r"\?", "[^/]");
    // A pattern may begin in any package.
    Regex::new(&format!(r"^(?:.*/)?{expression}\.class$")).ok()
}
