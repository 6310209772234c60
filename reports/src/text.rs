//! Keeps users' text from being interpreted by spreadsheets, XML parsers, browsers and Markdown.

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
pub(crate) fn from_cell(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|rest| is_formula(rest)).unwrap_or(cell)
}

/// Replaces the characters that XML forbids even when they are escaped.
pub(crate) fn xml_characters(text: &str) -> String {
    text.replace(
        |c| matches!(c, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffe}' | '\u{ffff}'),
        "\u{fffd}",
    )
}

/// Removes a terminal's escape sequences (ECMA-48), control characters other than tab and line feed, and the
/// characters that reorder the text around them.
pub(crate) fn printable(text: &str) -> String {
    let is_shown = |c: &char| match c {
        '\t' | '\n' => true,
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => false,
        _ => !c.is_control(),
    };
    anstream::adapter::strip_str(text).flat_map(str::chars).filter(is_shown).collect()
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
        assert_eq!(written.map(from_cell), texts);
    }

    #[test]
    fn terminal_sequences_are_removed() {
        assert_eq!(printable("\x1b[1;38;5;196mred\x1b(B\x1b[m\x1b[2K é"), "red é");
        assert_eq!(printable("\x1b]8;;file:///a\x1b\\link\x1b]8;;\x07."), "link.");
        assert_eq!(printable("\ta\0\x08\u{9b}\u{202e}b\r"), "\tab");
        // A sequence lasts up to its final character, which is one of ASCII.
        assert_eq!(["a\x1b", "a\x1b[3", "\x1b[émé"].map(printable), ["a", "a", "é"]);
    }

    #[test]
    fn markup_stays_text() {
        assert_eq!(xml_characters("a\x01\né"), "a\u{fffd}\né");
        assert_eq!(markdown("<b>|[x]\n"), r"\<b>\|\[x\] ");
        assert_eq!(markdown_code("a`|"), r"`` a`\| ``");
    }
}
