//! The one place where the bytes of users' files become text.
//!
//! Text is UTF-8, or UTF-16 with a byte order mark, as Excel and PowerShell write it. No other encoding is guessed.
//! Errors never quote a file, which may hold secrets.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

/// Reads a file of at most 1 GiB.
///
/// # Errors
/// Those of [`read_at_most`].
pub fn read(path: &Path) -> io::Result<String> {
    read_at_most(path, 1024)
}

/// Reads a file of at most `max_mib` MiB.
///
/// # Errors
/// The system's, [`ErrorKind::FileTooLarge`], or that of [`decode`].
pub fn read_at_most(path: &Path, max_mib: u64) -> io::Result<String> {
    let max_bytes = max_mib << 20;
    let too_large = || io::Error::new(ErrorKind::FileTooLarge, format!("too large: the limit is {max_mib} MiB"));
    let file = File::open(path)?;
    if file.metadata()?.len() > max_bytes {
        return Err(too_large());
    }
    // A pipe or a device has no length until it is read.
    let mut bytes = Vec::new();
    if file.take(max_bytes + 1).read_to_end(&mut bytes)? as u64 > max_bytes {
        return Err(too_large());
    }
    decode(&bytes)
}

/// The text of `bytes`, without a byte order mark.
///
/// # Errors
/// [`ErrorKind::InvalidData`], with the first line that is not text.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, encoding, is_malformed) = UTF_8.decode(bytes);
    if is_malformed {
        let sound = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        return Err(not_text(encoding, 1 + sound.matches('\n').count()));
    }
    // UTF-16 without a byte order mark can be valid UTF-8, with a NUL beside each letter. A later NUL may be part of a record.
    let first_line = text.lines().find(|line| !line.is_empty()).unwrap_or_default();
    if first_line.contains('\0') {
        return Err(not_text(UTF_8, 1));
    }
    Ok(text.into_owned())
}

fn not_text(encoding: &'static Encoding, line: usize) -> io::Error {
    let name = encoding.name();
    io::Error::new(ErrorKind::InvalidData, format!("not {name} text in line {line}; save the file as UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn a_byte_order_mark_selects_the_encoding() {
        let text = "zürich\r\n🦀\u{fffd}\0";
        let marked = format!("\u{feff}{text}");
        let (little, big) = (utf_16(&marked, u16::to_le_bytes), utf_16(&marked, u16::to_be_bytes));
        for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(decode(bytes).unwrap(), text);
        }
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        let latin_1 = b"a\nz\xfcrich".to_vec();
        let unmarked = utf_16("\na=1\n", u16::to_le_bytes);
        let cut_short = b"\xff\xfea\0\n\0b".to_vec();
        let utf_32 = b"\xff\xfe\0\0a\0\0\0".to_vec();
        for (bytes, name, line) in
            [(latin_1, "UTF-8", 2), (unmarked, "UTF-8", 1), (cut_short, "UTF-16LE", 2), (utf_32, "UTF-8", 1)]
        {
            let error = decode(&bytes).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidData);
            assert_eq!(error.to_string(), format!("not {name} text in line {line}; save the file as UTF-8"));
        }
    }

    #[test]
    fn an_endless_file_ends_at_the_limit() {
        let error = read_at_most(Path::new("/dev/zero"), 1).unwrap_err();
        assert_eq!(error.to_string(), "too large: the limit is 1 MiB");
    }
}
