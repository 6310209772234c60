//! Standard output and standard error. Users' text passes through here, so that it starts no line and brings no command or escape.
//! Secrets are masked here too.

use std::fmt::Display;
use std::io::Write;

pub(super) use tribunal_language::text::one_line;
use tribunal_language::text::{lines, message};
use tribunal_reports::secrets::mask_document;

/// Prints one line to standard output.
pub(super) fn print_line(text: impl Display) {
    print(&line_of(text));
}

/// Prints lines to standard output. It cannot tell whose a line break is, so make each line with [`line_of`].
pub(super) fn print(text: &str) {
    print_raw(&lines(text));
}

/// One line with its ending.
pub(super) fn line_of(text: impl Display) -> String {
    one_line(text) + "\n"
}

/// Prints our own colours and workflow commands. A closed pipe is no failure.
pub(super) fn print_raw(text: &str) {
    let _ = std::io::stdout().write_all(mask_document(text).as_bytes());
}

/// Prints an error, a warning or a note to standard error.
pub(super) fn note(text: impl Display) {
    eprintln!("{}", mask_document(&message(text)));
}

/// Ends with clap's help or error. An error may quote any argument.
pub(super) fn exit_with(error: &clap::Error) -> ! {
    let is_plain = |word: &str| one_line(word) == word;
    if !error.use_stderr() || std::env::args_os().all(|word| is_plain(&word.to_string_lossy())) {
        error.exit();
    }
    note(error.render());
    std::process::exit(error.exit_code())
}

/// The text with a capital first letter.
pub(super) fn first_upper(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |first| first.to_uppercase().chain(chars).collect())
}
