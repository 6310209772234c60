//! Names a request by its first bytes, without its data, so that all rounds of a loop get one name.

use tribunal_contract::SortedMap;

const READS: [&str; 11] =
    ["BEGIN", "EXISTS", "GET", "HEAD", "HGET", "HGETALL", "PING", "SELECT", "SHOW", "SISMEMBER", "START"];
/// The commands of Redis whose arguments may be passwords.
const LOGINS: [&str; 2] = ["AUTH", "HELLO"];
/// MySQL's `COM_QUERY`, and `COM_STMT_EXECUTE`.
const QUERY: u8 = 3;
const EXECUTE: u8 = 23;

/// What the earlier sends of a connection have shown.
#[derive(Default)]
pub(crate) struct RequestNames {
    is_postgres: bool,
    /// Once a request has had a name, a send without one is the rest of a request.
    has_names: bool,
    /// The names of PostgreSQL's prepared statements.
    prepared: SortedMap<Vec<u8>, String>,
    /// In a transaction: its last change, which is empty before the first.
    transaction: Option<String>,
}

impl RequestNames {
    /// The name of the request that these bytes begin, and whether it may change something for good. The name is empty for an
    /// unknown protocol. `None` if they begin no request.
    pub(crate) fn name(&mut self, bytes: &[u8]) -> Option<(String, bool)> {
        // The start-up message of protocol 3, or the question for encryption before it.
        self.is_postgres |=
            !self.has_names && matches!(bytes, [0, 0, _, _, 0, 3, 0, _, b'a'..=b'z', ..] | [0, 0, 0, 8, 4, 210, ..]);
        let name = match bytes {
            // A record of TLS.
            [23, 3, 3, ..] => None,
            _ if self.is_postgres => return self.of_postgres(bytes),
            [_, _, 0, 0, QUERY, sql @ ..] => self.in_transaction(statement(sql)),
            [_, _, 0, 0, EXECUTE, number, ..] => self.in_transaction(format!("EXECUTE {number}")),
            _ => of_text(&String::from_utf8_lossy(bytes)).map(|name| (name.clone(), !is_read(&name))),
        };
        self.has_names |= name.is_some();
        name.or_else(|| (!self.has_names).then(|| (String::new(), true)))
    }

    /// A send may have several statements, of which the last one names it.
    fn of_postgres(&mut self, mut bytes: &[u8]) -> Option<(String, bool)> {
        let mut last = None;
        while let [kind, a, b, c, d, rest @ ..] = bytes {
            let length = (u32::from_be_bytes([*a, *b, *c, *d]) as usize).saturating_sub(4).min(rest.len());
            let mut texts = rest[..length].split(|byte| *byte == 0);
            let [first, second] = [(); 2].map(|()| texts.next().unwrap_or_default());
            match kind {
                b'B' => last = self.prepared.get(second).cloned().and_then(|name| self.in_transaction(name)),
                b'P' => _ = self.prepared.insert(first.to_vec(), statement(second)),
                b'Q' => last = self.in_transaction(statement(first)),
                _ => {}
            }
            bytes = &rest[length..];
        }
        last
    }

    fn in_transaction(&mut self, name: String) -> Option<(String, bool)> {
        match (name.as_str(), &mut self.transaction) {
            ("", _) => return None,
            ("BEGIN" | "START", open) => *open = Some(String::new()),
            ("COMMIT", open) => {
                return Some(match open.take() {
                    Some(change) if !change.is_empty() => (format!("COMMIT after {change}"), true),
                    unchanged => (name, unchanged.is_none()),
                });
            }
            ("ROLLBACK", open) => *open = None,
            _ if is_read(&name) => {}
            (_, Some(change)) => change.clone_from(&name),
            (_, None) => return Some((name, true)),
        }
        Some((name, false))
    }
}

fn is_read(name: &str) -> bool {
    name.split(' ').next().is_some_and(|verb| READS.contains(&verb))
}

fn is_word(text: &str) -> bool {
    (1..=24).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-".contains(&byte))
}

/// The verb of an SQL statement, and its first table.
fn statement(sql: &[u8]) -> String {
    let sql = String::from_utf8_lossy(sql).replace(['"', '`'], "");
    let code = sql.lines().filter(|line| !line.trim_start().starts_with("--")).collect::<Vec<_>>().join(" ");
    // Every second part is a quoted value.
    let words = code
        .split('\'')
        .step_by(2)
        .flat_map(|part| part.split(|one: char| !one.is_ascii_alphanumeric() && !"_.".contains(one)));
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    let Some(verb) = words.first().filter(|verb| is_word(verb)).map(|verb| verb.to_uppercase()) else {
        return String::new();
    };
    let table = words
        .windows(2)
        .map(|two| (two[0].to_uppercase(), two[1]))
        .find(|(word, _)| ["CALL", "COPY", "FROM", "INTO", "UPDATE"].contains(&word.as_str()));
    match table {
        Some((word, table)) if word == verb => format!("{verb} {table}"),
        Some((word, table)) => format!("{verb} {word} {table}"),
        None => verb,
    }
}

/// The method and the first folders of an HTTP request, or a command of Redis with the prefix of its key.
fn of_text(text: &str) -> Option<String> {
    let lines = Vec::from_iter(text.lines().take(5));
    if let [method, path, version] = Vec::from_iter(lines.first()?.split(' '))[..]
        && version.starts_with("HTTP/")
    {
        let is_prefix =
            |part: &&str| *part == "api" || part.strip_prefix('v').is_some_and(|rest| rest.parse::<u8>().is_ok());
        let parts = path.split('?').next()?.split('/').skip(1);
        let resource = parts.clone().find(|part| !is_prefix(part)).filter(|part| is_word(part));
        return Some(format!("{method} /{}", Vec::from_iter(parts.take_while(is_prefix).chain(resource)).join("/")));
    }
    let command = lines.get(2).filter(|command| text.starts_with('*') && is_word(command))?.to_uppercase();
    let prefix = lines
        .get(4)
        .and_then(|key| key.split_once(':'))
        .filter(|(prefix, _)| is_word(prefix) && !LOGINS.contains(&command.as_str()));
    Some(prefix.map_or(command.clone(), |(prefix, _)| format!("{command} {prefix}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_no_data() {
        for (bytes, name) in [
            (&b"PUT /api/v1/orders/17?token=x HTTP/1.1\r\n"[..], "PUT /api/v1/orders"),
            (b"*3\r\n$3\r\nset\r\n$6\r\nseen:7\r\n", "SET seen"),
            (b"*2\r\n$4\r\nAUTH\r\n$3\r\na:b\r\n", "AUTH"),
            (b"\x20\0\0\0\x03select 'from home' from `t`", "SELECT FROM t"),
            (b"order-17\n", ""),
        ] {
            assert_eq!(RequestNames::default().name(bytes).unwrap().0, name);
        }
    }

    #[test]
    fn a_commit_is_named_after_its_prepared_change() {
        let mut names = RequestNames::default();
        assert_eq!(names.name(b"\0\0\0\x10\0\x03\0\0user\0a\0\0"), None);
        let mut send =
            |kind: u8, body: &str| names.name(&[&[kind, 0, 0, 0, body.len() as u8 + 4], body.as_bytes()].concat());
        assert_eq!(send(b'P', "s1\0INSERT INTO seen VALUES ($1)\0"), None);
        assert_eq!(send(b'B', "\0s1\0"), Some(("INSERT INTO seen".into(), true)));
        send(b'Q', "begin\0");
        assert_eq!(send(b'B', "\0s1\0"), Some(("INSERT INTO seen".into(), false)));
        assert_eq!(send(b'Q', "COMMIT\0"), Some(("COMMIT after INSERT INTO seen".into(), true)));
    }
}
