//! Diagnostics: what is wrong with a file, where, and what to write instead.

use std::fmt;
use std::ops::Range;

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};
use serde::Serialize;
use tribunal_contract::StableSort;

use super::source::{Position, Source};
use crate::text::one_line;

/// One mistake in a scenario, plan or record file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The file.
    pub source: Source,
    /// The bytes that are wrong.
    pub range: Range<usize>,
    /// The mistake, in a sentence.
    pub message: String,
    /// The text beside the caret; may be empty.
    pub label: String,
    /// What to do about it, if the label is not enough.
    pub help: Option<String>,
}

/// All mistakes in a file, in the order of their places. An `Err` has at least one.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Diagnostics(pub Vec<Diagnostic>);

/// A diagnostic as `--message-format json` prints it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DiagnosticRecord<'a> {
    /// The file.
    pub file: &'a str,
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// The mistake, in a sentence.
    pub message: &'a str,
    /// The text beside the caret.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub label: &'a str,
    /// What to do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<&'a str>,
}

impl Diagnostic {
    /// The place where the mistake begins.
    pub fn position(&self) -> Position {
        self.source.position(self.range.start)
    }

    /// The machine-readable form.
    pub fn record(&self) -> DiagnosticRecord<'_> {
        let Position { line, column } = self.position();
        DiagnosticRecord {
            file: self.source.name(),
            line,
            column,
            message: &self.message,
            label: &self.label,
            help: self.help.as_deref(),
        }
    }

    /// The form for people, drawn as rustc does, with terminal colours if `colour`.
    pub fn render(&self, colour: bool) -> String {
        let (text, marked) = self.escaped_line();
        let label = (!self.label.is_empty()).then(|| one_line(&self.label));
        let snippet = Snippet::source(text)
            .path(one_line(self.source.name()))
            .line_start(self.position().line)
            .annotation(AnnotationKind::Primary.span(marked).label(label));
        let help = self.help.as_ref().map(|help| Level::HELP.message(one_line(help)));
        let group = Level::ERROR.primary_title(one_line(&self.message)).element(snippet).elements(help);
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        renderer.term_width(UNLIMITED_WIDTH).render(&[group]) + "\n"
    }

    /// The first line of the range in a form that no terminal or CI runner obeys, and the range's bytes in it.
    fn escaped_line(&self) -> (String, Range<usize>) {
        let number = self.position().line;
        let (line, line_start) = (self.source.line(number), self.source.line_range(number).start);
        let escaped = one_line(line);
        let escaped_offset = |offset: usize| {
            let before = &line[..line.floor_char_boundary(offset.saturating_sub(line_start))];
            escaped.floor_char_boundary(one_line(before).len())
        };
        let marked = escaped_offset(self.range.start)..escaped_offset(self.range.end.max(self.range.start));
        (escaped, marked)
    }
}

/// A width that no line reaches, so that none is shortened.
const UNLIMITED_WIDTH: usize = usize::MAX / 2;

impl Diagnostics {
    /// All mistakes in the form for people, and their number.
    pub fn render(&self, colour: bool) -> String {
        let mut out: String = self.0.iter().map(|d| d.render(colour) + "\n").collect();
        let mut files: Vec<&str> = self.0.iter().map(|d| d.source.name()).collect();
        files.dedup();
        let errors = if self.0.len() == 1 { "1 error".to_owned() } else { format!("{} errors", self.0.len()) };
        out += &format!("{errors} in {}\n", one_line(files.join(", ")));
        out
    }

    /// Sorts the mistakes by place and removes duplicates.
    pub(crate) fn in_order(mut self) -> Diagnostics {
        self.0.stable_sort_by_key(|d| (d.source.name().to_owned(), d.range.start));
        self.0.dedup();
        self
    }
}

impl fmt::Display for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(false))
    }
}

impl std::error::Error for Diagnostics {}

#[cfg(test)]
mod tests {
    use super::*;

    fn diagnostic(range: Range<usize>, help: Option<&str>) -> Diagnostic {
        Diagnostic {
            source: Source::new("scenarios/a.toml", "name = \"a\"\n\n[cluster]\nbrokerz = 3\n"),
            range,
            message: "unknown key `brokerz`".into(),
            label: "did you mean `brokers`?".into(),
            help: help.map(str::to_owned),
        }
    }

    #[test]
    fn a_mistake_shows_file_line_caret_and_help() {
        assert_eq!(
            diagnostic(22..29, Some("see `tribunal new`")).render(false),
            "error: unknown key `brokerz`\n \
             --> scenarios/a.toml:4:1\n  \
             |\n\
             4 | brokerz = 3\n  \
             | ^^^^^^^ did you mean `brokers`?\n  \
             |\n  \
             = help: see `tribunal new`\n"
        );
    }

    #[test]
    fn a_range_of_several_lines_is_marked_on_the_first() {
        let drawn = diagnostic(12..33, None).render(false);
        assert!(drawn.contains("3 | [cluster]\n  | ^^^^^^^^^ did you mean"), "{drawn}");
    }

    #[test]
    fn a_place_past_the_end_still_has_a_caret() {
        let drawn = diagnostic(900..901, None).render(false);
        assert!(drawn.contains("scenarios/a.toml:5:1\n"), "{drawn}");
        assert!(drawn.contains("| ^ did you mean"), "{drawn}");
    }

    #[test]
    fn the_caret_follows_the_escaped_text() {
        let source = Source::new("a.toml", "\x1b ##[error] é = 1");
        let drawn = Diagnostic { source, ..diagnostic(12..14, None) }.render(false);
        assert!(drawn.contains("1 | \\u001b \\u0023#[error] é = 1\n  |                       ^ did"), "{drawn}");
    }

    #[test]
    fn the_column_counts_characters() {
        let source = Source::new("a.csv", "a\r\n語\té\tx\r\n");
        let drawn = Diagnostic { source, ..diagnostic(10..11, None) }.render(false);
        assert!(drawn.contains(" --> a.csv:2:5\n"), "{drawn}");
    }

    #[test]
    fn a_long_line_is_shown_whole() {
        let line = "k".repeat(500);
        let drawn = Diagnostic { source: Source::new("a.toml", &*line), ..diagnostic(100..400, None) }.render(false);
        assert!(drawn.contains(&format!("1 | {line}\n")), "{drawn}");
    }

    #[test]
    fn colours_appear_only_on_request() {
        assert!(!diagnostic(22..29, Some("h")).render(false).contains('\x1b'));
        assert!(diagnostic(22..29, Some("h")).render(true).contains("merror\x1b[0m"));
    }
}
