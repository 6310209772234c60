//! Java's properties format, as in `server.properties`. Errors never quote the file, which may hold secrets.

use std::path::{Path, PathBuf};

use java_properties::{LineContent, PropertiesIter};
use regex_lite::{Captures, Regex};

use crate::files;

/// A `name=value` entry.
pub struct Property {
    /// The line on which it starts, from 1.
    pub line: usize,
    /// The name, without escapes and outer spaces.
    pub name: String,
    /// The value, without escapes and outer spaces.
    pub value: String,
}

/// An entry has a `\u` escape that is no character.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{line}: {WRONG_ESCAPE}")]
pub struct WrongEscape {
    file: String,
    line: usize,
}

/// Why a properties file gives no entries.
#[derive(Debug, thiserror::Error)]
pub enum PropertiesError {
    /// The file cannot be read as text.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file's path.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// An entry is invalid.
    #[error(transparent)]
    Escape(#[from] WrongEscape),
}

/// Reads the entries of a file.
///
/// # Errors
/// Those of [`files::read_settings`] and [`parse`].
pub fn read(path: &Path) -> Result<Vec<Property>, PropertiesError> {
    let text = files::read_settings(path).map_err(|source| PropertiesError::Io { path: path.to_owned(), source })?;
    Ok(parse(&path.to_string_lossy(), &text)?)
}

/// The entries of a text, in their order. `file` is its name in messages.
///
/// # Errors
/// If an entry has a `\u` escape that is no character.
pub fn parse(file: &str, text: &str) -> Result<Vec<Property>, WrongEscape> {
    let text = text.replace("\r\n", "\n");
    // Text from a web page may be indented with no-break spaces.
    let lines = Vec::from_iter(text.split(['\n', '\r']).map(str::trim_start));
    // Without a line end, the library drops a last entry that ends in a backslash.
    let text = with_whole_characters(&lines.join("\n")) + "\n";
    let mut properties = Vec::new();
    for parsed in PropertiesIter::new_with_encoding(text.as_bytes(), encoding_rs::UTF_8) {
        match parsed {
            Ok(parsed) => {
                if let LineContent::KVPair(name, value) = parsed.content() {
                    let (name, value) = (name.trim().to_owned(), value.trim().to_owned());
                    properties.push(Property { line: parsed.line_number(), name, value });
                }
            }
            Err(error) => {
                let line = error.line_number().unwrap_or(1);
                // Unlike Java, the library reads escapes in comments too, such as the one in `# see C:\users`.
                if !lines[line - 1].starts_with(['#', '!']) {
                    return Err(WrongEscape { file: file.to_owned(), line });
                }
            }
        }
    }
    Ok(properties)
}

/// Java writes a character beyond U+FFFF as the escapes of two surrogates, and the library refuses each of them.
fn with_whole_characters(text: &str) -> String {
    // An escaped backslash is matched too, so that it cannot begin an escape.
    let pairs =
        Regex::new(r"\\\\|\\u([dD][89abAB][[:xdigit:]]{2})\\u([dD][c-fC-F][[:xdigit:]]{2})").expect("it is valid");
    let joined = pairs.replace_all(text, |found: &Captures<'_>| {
        let unit = |group| u16::from_str_radix(found.get(group)?.as_str(), 16).ok();
        match (unit(1), unit(2)) {
            (Some(high), Some(low)) => String::from_utf16_lossy(&[high, low]),
            _ => found[0].to_owned(),
        }
    });
    joined.into_owned()
}

const WRONG_ESCAPE: &str =
    r"\u needs four hexadecimal digits that are a whole character; write the character itself, or a backslash as \\";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_are_read_as_in_java() {
        let text = "# c\\\r\n ! C:\\users\r\na = 1 \rb:x\\\n   y\n\nc\\:d  \\u00e9\\\\\ne\n\u{a0}f\u{a0}==é\ng=2\\";
        let read = parse("f", text).unwrap();
        let read = Vec::from_iter(read.iter().map(|one| (one.line, &*one.name, &*one.value)));
        assert_eq!(
            read,
            [(3, "a", "1"), (4, "b", "xy"), (7, "c:d", "é\\"), (8, "e", ""), (9, "f", "=é"), (10, "g", "2")]
        );
    }

    #[test]
    fn two_surrogates_are_one_character() {
        let read = parse("f", r"a=\uD83E\udd80 \\ud83e\\udd80").unwrap();
        assert_eq!(read[0].value, r"🦀 \ud83e\udd80");
    }

    #[test]
    fn a_wrong_escape_is_named_by_its_line() {
        for text in ["\na=C:\\users", "# c\ra=\\\n\\ud83e"] {
            assert_eq!(parse("f", text).err().map(|error| error.to_string()), Some(format!("f:2: {WRONG_ESCAPE}")));
        }
    }
}
