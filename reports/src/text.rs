//! Keeps users' text from being interpreted by spreadsheets, XML parsers and Markdown.

use std::borrow::Cow;

/// Whether a spreadsheet would evaluate the cell. Leading apostrophes are skipped, so that [`cell`] can be undone.
pub(crate) fn is_formula(text: &str) -> bool {
    let rest = text.trim_start_matches('\'');
    (rest.starts_with(['\t', '\r']) || rest.trim_start().starts_with(['=', '+', '-', '@']))
        && !rest.parse::<f64>().is_ok_and(f64::is_finite)
}

/// A CSV cell, with an apostrophe before what would be a formula.
pub(crate) fn cell(text: &str) -> Cow<'_, str> {
    if is_formula(text) { format!("'{text}").into() } else { text.into() }
}

/// The cells of a CSV row.
pub(crate) fn cells(row: impl IntoIterator<Item = impl AsRef<str>>) -> impl Iterator<Item = String> {
    row.into_iter().map(|text| cell(text.as_ref()).into_owned())
}

/// The text that [`cell`] was given.
pub(crate) fn from_cell(cell: &[u8]) -> &[u8] {
    cell.strip_prefix(b"'").filter(|rest| str::from_utf8(rest).is_ok_and(is_formula)).unwrap_or(cell)
}

/// Replaces the characters that XML forbids even when they are escaped.
pub(crate) fn xml_characters(text: &str) -> String {
    text.replace(
        |c| matches!(c, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}'),
        "\u{fffd}",
    )
}

/// Text in a cell of a Markdown table.
pub(crate) fn markdown(text: &str) -> String {
    let escaped = |c| "\\`*_[]<&|~$".contains(c).then_some('\\').into_iter().chain([c]);
    text.replace(['\r', '\n'], " ").chars().flat_map(escaped).collect()
}

/// Code in a cell of a Markdown table.
pub(crate) fn markdown_code(text: &str) -> String {
    let ticks = text.matches('`').count();
    let (fence, pad) = ("`".repeat(ticks + 1), if ticks > 0 { " " } else { "" });
    format!("{fence}{pad}{}{pad}{fence}", text.replace('|', "\\|").replace(['\r', '\n'], " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_become_text_and_read_back() {
        let texts = ["=1+1", "-A1", " @x", "\tx", "'=1", "'a", "-1.5", "a=b", ""];
        let written = ["'=1+1", "'-A1", "' @x", "'\tx", "''=1", "'a", "-1.5", "a=b", ""];
        assert_eq!(texts.map(cell), written);
        assert_eq!(written.map(|cell| from_cell(cell.as_bytes())), texts.map(str::as_bytes));
    }

    #[test]
    fn markup_stays_text() {
        assert_eq!(xml_characters("a\x01\né"), "a\u{fffd}\né");
        assert_eq!(markdown("<b>|[x]\n"), r"\<b>\|\[x\] ");
        assert_eq!(markdown_code("a`|"), r"`` a`\| ``");
    }
}
