//! Java's properties format, as in `server.properties`. Errors never quote the file, which may hold secrets.

/// A `name=value` entry.
pub struct Property {
    /// The line on which it starts, from 1.
    pub line: usize,
    /// The name, without escapes.
    pub name: String,
    /// The value, without escapes and outer spaces.
    pub value: String,
}

/// Parses a file in UTF-8, Latin-1, or UTF-16 with a byte order mark.
///
/// # Errors
/// The line of an entry with a malformed `\u` escape.
pub fn parse(bytes: &[u8]) -> Result<Vec<Property>, usize> {
    let text = decode(bytes).replace("\r\n", "\n");
    let mut lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']).map(str::trim_start).zip(1..);
    let mut properties = Vec::new();
    while let Some((mut part, line)) = lines.next() {
        if part.is_empty() || part.starts_with(['#', '!']) {
            continue;
        }
        let mut entry = String::new();
        while (part.len() - part.trim_end_matches('\\').len()) % 2 == 1 {
            entry.push_str(&part[..part.len() - 1]);
            part = lines.next().map_or("", |(next, _)| next);
        }
        entry.push_str(part);
        let mut escapes = false;
        let end = entry.find(|c: char| {
            let is_escaped = escapes;
            escapes = !is_escaped && c == '\\';
            !is_escaped && (matches!(c, '=' | ':') || c.is_whitespace())
        });
        let (name, rest) = entry.split_at(end.unwrap_or(entry.len()));
        let value = rest.trim_start().strip_prefix(['=', ':']).unwrap_or(rest);
        let (name, value) = unescape(name).zip(unescape(value)).ok_or(line)?;
        properties.push(Property { line, name, value: value.trim().to_owned() });
    }
    Ok(properties)
}

fn decode(bytes: &[u8]) -> String {
    let wide = |unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    match bytes {
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        _ => String::from_utf8(bytes.to_vec()).unwrap_or_else(|_| bytes.iter().copied().map(char::from).collect()),
    }
}

fn unescape(text: &str) -> Option<String> {
    let (mut units, mut chars) = (Vec::new(), text.chars());
    while let Some(c) = chars.next() {
        let plain = match (c == '\\').then(|| chars.next()).flatten() {
            Some('u') => {
                units.push((0..4).try_fold(0, |unit, _| Some(unit * 16 + chars.next()?.to_digit(16)? as u16))?);
                continue;
            }
            Some('f') => '\x0c',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('t') => '\t',
            escaped => escaped.unwrap_or(c),
        };
        units.extend_from_slice(plain.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}
