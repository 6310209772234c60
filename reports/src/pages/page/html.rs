//! Pieces of HTML that several pages have.

use std::path::Path;

use maud::{Html, html};

/// The address of a file for a page in `folder`. `None` unless the file is in or below that folder.
pub(crate) fn href(file: &Path, folder: &Path) -> Option<String> {
    let (file, folder) = (file.canonicalize().ok()?, folder.canonicalize().ok()?);
    let path = file.strip_prefix(folder).ok()?.to_str()?.replace('%', "%25").replace('#', "%23").replace('?', "%3F");
    Some(format!("./{path}"))
}

/// A command with a button that copies it. `id` must be unique on the page.
pub(crate) fn command(id: &str, text: &str) -> Html {
    html! {
        div class="replay" {
            code id=(id) { (text) }
            button class="copy" type="button" data-of=(id) { "copy" }
        }
    }
}

/// A paragraph of a class for each text.
pub(crate) fn paragraphs(class: &str, texts: &[String]) -> Html {
    html! { @for text in texts { p class=(class) { (with_code(text)) } } }
}

/// A sentence whose words between backticks are code.
pub(crate) fn with_code(text: &str) -> Html {
    let has_pairs = text.matches('`').count().is_multiple_of(2);
    if !has_pairs {
        return html! { (text) };
    }
    html! {
        @for (nth, part) in text.split('`').enumerate() {
            @if nth % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// Says that a table has only the worst of its rows, and which CSV file has all. `note` says of how many, or is empty.
pub(crate) fn only_the_worst(note: &str, file: &str) -> Html {
    html! { @if !note.is_empty() { p class="hint" { "These are " (note) ". csv/" (file) " has all." } } }
}

/// A body that shows only its summary until it is opened.
pub(crate) fn folded(summary: &str, body: &Html) -> Html {
    html! { details { summary { (summary) } (body) } }
}

/// The parts with a separator between each two.
pub(crate) fn joined(parts: impl IntoIterator<Item = Html>, separator: &Html) -> Html {
    html! {
        @for (nth, part) in parts.into_iter().enumerate() {
            @if nth > 0 { (separator) }
            (part)
        }
    }
}

/// A table. Columns whose header begins with `#` hold numbers.
pub(crate) fn table<C: maud::ToHtml>(header: &[&str], rows: &[Vec<C>]) -> Html {
    let class = |column: usize| header.get(column).is_some_and(|name| name.starts_with('#')).then_some("n");
    html! {
        div class="wide" { table {
            thead { tr {
                @for (column, name) in header.iter().enumerate() {
                    th class=[class(column)] { (name.trim_start_matches('#')) }
                }
            } }
            tbody {
                @for row in rows {
                    tr { @for (column, value) in row.iter().enumerate() { td class=[class(column)] { (value) } } }
                }
            }
        } }
    }
}

/// Milliseconds with three significant digits.
pub(crate) fn milliseconds(value: f64) -> String {
    match value {
        v if !v.is_finite() => "–".to_owned(),
        v if v >= 100.0 => format!("{v:.0} ms"),
        v if v >= 10.0 => format!("{v:.1} ms"),
        v => format!("{v:.2} ms"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_a_run_cannot_break_out_of_the_page() {
        let command = command("a\"b", "<a title=\"x\">&").into_string();
        assert!(command.contains("<code id=\"a&quot;b\">&lt;a title=&quot;x&quot;&gt;&amp;</code>"), "{command}");
        assert!(table(&["a"], &[vec!["<b>"]]).into_string().contains("<td>&lt;b&gt;</td>"));
        assert_eq!(with_code("set `<a>` here").into_string(), "set <code>&lt;a&gt;</code> here");
    }
}
