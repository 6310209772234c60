//! Finds the identity of a record in the data of a call, in the forms that libraries give it.

use memchr::memmem;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};

/// What a URL escapes in a part of its path or query.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The hexadecimal digits of a shorter identity could be any number.
const SHORTEST_IN_HEX: usize = 4;

pub(super) struct Forms {
    /// The identity as it is, and escaped for SQL, JSON and URLs.
    texts: Vec<Vec<u8>>,
    hexadecimal: Vec<String>,
    /// The 16 bytes of a UUID.
    binary: Option<Vec<u8>>,
}

fn of_uuid(text: &[u8]) -> Option<Vec<u8>> {
    let digits = Vec::from_iter(text.iter().filter(|byte| **byte != b'-').map(|byte| char::from(*byte).to_digit(16)));
    (digits.len() == 32 && matches!(text.len(), 32 | 36)).then_some(())?;
    digits.chunks(2).map(|two| Some((two[0]? * 16 + two[1]?) as u8)).collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Forms {
    pub(super) fn of(identity: &[u8]) -> Forms {
        let (binary, text) = (of_uuid(identity), String::from_utf8_lossy(identity));
        let escaped = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let in_ascii = escaped.encode_utf16().map(|unit| match u8::try_from(unit) {
            Ok(byte @ ..0x80) => char::from(byte).to_string(),
            _ => format!("\\u{unit:04x}"),
        });
        let mut texts = vec![
            text.replace('\'', "''"),
            text.replace('\\', "\\\\").replace('\'', "''"),
            escaped.replace('\'', "\\'"),
            in_ascii.collect(),
            percent_encode(identity, RESERVED).to_string(),
            escaped,
        ];
        let mut hexadecimal = Vec::from_iter((identity.len() >= SHORTEST_IN_HEX).then(|| hex(identity)));
        if let Some(digits) = binary.as_deref().map(hex) {
            let dashed = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-");
            texts.extend([dashed.to_uppercase(), dashed]);
            hexadecimal.push(digits);
        }
        hexadecimal.extend(Vec::from_iter(hexadecimal.iter().map(|digits| digits.to_uppercase())));
        let texts = texts.into_iter().map(String::into_bytes).chain([identity.to_vec()]);
        Forms { texts: tribunal_contract::SortedSet::from_iter(texts).into_iter().collect(), hexadecimal, binary }
    }

    pub(super) fn are_in(&self, bytes: &[u8]) -> bool {
        let is_whole = |digits: &String| {
            memmem::find_iter(bytes, digits).any(|at| {
                ![bytes[..at].last(), bytes.get(at + digits.len())].into_iter().flatten().any(u8::is_ascii_hexdigit)
            })
        };
        self.texts.iter().any(|text| mentions(bytes, text))
            || self.hexadecimal.iter().any(is_whole)
            || self.binary.as_ref().is_some_and(|uuid| memmem::find(bytes, uuid).is_some())
    }
}

/// Whether the bytes have this identity, and not as a part of a longer one.
pub(crate) fn mentions(bytes: &[u8], identity: &[u8]) -> bool {
    let is_number = identity.iter().all(u8::is_ascii_digit);
    // Binary formats put the next field directly behind a text, so only a character of the same kind continues it.
    let continues = |edge: Option<&u8>, next: Option<&u8>| match edge.zip(next) {
        Some((_, next)) if is_number => next.is_ascii_alphanumeric() || b"$*-.".contains(next),
        Some((edge, next)) => {
            edge.is_ascii_digit() && next.is_ascii_digit() || edge.is_ascii_lowercase() && next.is_ascii_lowercase()
        }
        None => false,
    };
    !identity.is_empty()
        && memmem::find_iter(bytes, identity).any(|at| {
            // The length in front of a text may look like a letter or a digit.
            let follows_its_length = !is_number && bytes[..at].last() == Some(&(identity.len() as u8));
            (follows_its_length || !continues(identity.first(), bytes[..at].last()))
                && !continues(identity.last(), bytes.get(at + identity.len()))
        })
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_identity_is_not_found_inside_a_longer_one() {
        let value = format!("{:.<100}", "p0-1");
        assert!(super::mentions(format!("\0\0\0\x64{value}").as_bytes(), value.as_bytes()));
        for (bytes, identity, is_found) in [
            ("{p0-17,p0-1}", "p0-1", true),
            ("p0-17", "p0-1", false),
            ("\x04p0-1D\0", "p0-1", true),
            ("/orders/1 ", "1", true),
            ("HTTP/1.1 $1", "1", false),
        ] {
            assert_eq!(super::mentions(bytes.as_bytes(), identity.as_bytes()), is_found, "{bytes}");
        }
    }

    #[test]
    fn an_identity_is_found_in_each_form() {
        let uuid = "5d0c9a7e-41b3-4c6f-9e20-7a1f0b8c3d42";
        for (bytes, identity, is_found) in [
            (&b"\0\x5d\x0c\x9a\x7e\x41\xb3\x4c\x6f\x9e\x20\x7a\x1f\x0b\x8c\x3d\x42"[..], uuid, true),
            (b"X'5D0C9A7E41B34C6F9E207A1F0B8C3D42'", uuid, true),
            (b"'5d0c9a7e41b34c6f9e207a1f0b8c3d41'", uuid, false),
            (b"'\\x70302d31'", "p0-1", true),
            (b"'\\x70302d3137'", "p0-1", false),
            (b"'o''neil'", "o'neil", true),
            (b"'o\\'neil'", "o'neil", true),
            (b"\"k\\u00f6ln\"", "köln", true),
            (b"/orders/a%2Fb ", "a/b", true),
        ] {
            assert_eq!(super::Forms::of(identity.as_bytes()).are_in(bytes), is_found, "{}", bytes.escape_ascii());
        }
    }
}
