//! What Java's parser reads beyond JSON: comments, and floating-point numbers in quotes.

use crate::json::{Json, Number};
use crate::schema::check_name_length;

/// Parses JSON with `//` and `/* */` comments. They become spaces, so that errors keep their line and column.
pub(super) fn parse(text: &str) -> Result<Json, serde_json::Error> {
    let (mut bytes, mut at, mut in_string) = (text.as_bytes().to_vec(), 0, false);
    while at < bytes.len() {
        let comment = match (in_string, &bytes[at..]) {
            (false, [b'/', b'/', ..]) => text[at..].find(['\n', '\r']).unwrap_or(text.len() - at),
            (false, [b'/', b'*', ..]) => match text[at + 2..].find("*/") {
                Some(end) => end + 4,
                None => break,
            },
            (_, rest) => {
                in_string ^= rest[0] == b'"';
                at += if rest[0] == b'\\' { 2 } else { 1 };
                continue;
            }
        };
        bytes[at..at + comment].iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = b' ');
        at += comment;
    }
    serde_json::from_slice(&bytes)
}

/// A decimal number in the syntax of `Double.valueOf`. One that JSON cannot express stays a string.
pub(super) fn float(text: &str) -> Option<Json> {
    let text = text.trim();
    let value: f64 = match text.trim_start_matches(['+', '-']) {
        "NaN" | "Infinity" => text.parse().ok()?,
        word if word.starts_with(char::is_alphabetic) => return None,
        _ => text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text).parse().ok()?,
    };
    Some(
        Number::from_f64(value)
            .map_or_else(|| Json::String(value.to_string().replace("inf", "Infinity")), Json::Number),
    )
}

/// Refuses long names before the parser copies them.
pub(crate) fn check_limits(text: &str) -> Result<(), String> {
    fn check(json: &Json) -> Result<(), String> {
        ["name", "namespace"].iter().filter_map(|key| json.get(key)?.as_str()).try_for_each(check_name_length)?;
        let inside = ["type", "fields", "items", "values"].iter().filter_map(|key| json.get(key));
        inside.chain(json.as_array().unwrap_or_default()).try_for_each(check)
    }
    parse(text).map_or(Ok(()), |json| check(&json))
}
