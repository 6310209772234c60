//! Names a request by its first bytes, without its data, so that all rounds of a loop get one name.

use tribunal_contract::SortedMap;

const READS: [&str; 26] = [
    "BEGIN",
    "EXISTS",
    "GET",
    "HEAD",
    "HEXISTS",
    "HGET",
    "HGETALL",
    "HKEYS",
    "HMGET",
    "KEYS",
    "LINDEX",
    "LLEN",
    "LRANGE",
    "MGET",
    "PING",
    "SCAN",
    "SCARD",
    "SELECT",
    "SHOW",
    "SISMEMBER",
    "SMEMBERS",
    "START",
    "TTL",
    "XRANGE",
    "ZRANGE",
    "ZSCORE",
];
/// The commands of Redis whose arguments may be passwords.
const LOGINS: [&str; 2] = ["AUTH", "HELLO"];
/// MySQL's `COM_QUERY`, `COM_STMT_PREPARE`, `COM_STMT_EXECUTE` and `COM_STMT_CLOSE`.
const QUERY: u8 = 3;
const PREPARE: u8 = 22;
const EXECUTE: u8 = 23;
const CLOSE: u8 = 25;
/// The number by which MariaDB's clients execute the statement that they have just prepared.
const LAST_PREPARED: [u8; 4] = [255; 4];

/// What the earlier sends of a connection have shown.
#[derive(Default)]
pub struct RequestNames {
    is_postgres: bool,
    /// Once a request has had a name, a send without one is the rest of a request.
    has_names: bool,
    /// The names of PostgreSQL's prepared statements.
    prepared: SortedMap<Vec<u8>, String>,
    /// The names of MySQL's statements, in the order in which they were prepared.
    in_order: Vec<String>,
    /// The server's number for the first of them. Only its replies have the numbers, which count upwards.
    first_number: Option<u32>,
    /// In a transaction: its last change, which is empty before the first.
    transaction: Option<String>,
}

impl RequestNames {
    /// The name of the request that these bytes begin, and whether it may change something for good. The name is empty for an
    /// unknown protocol. `None` if they begin no request.
    pub fn name(&mut self, bytes: &[u8]) -> Option<(String, bool)> {
        // The start-up message of protocol 3, or the question for encryption before it.
        self.is_postgres |=
            !self.has_names && matches!(bytes, [0, 0, _, _, 0, 3, 0, _, b'a'..=b'z', ..] | [0, 0, 0, 8, 4, 210, ..]);
        let name = match bytes {
            // A record of TLS.
            [23, 3, 3, ..] => None,
            _ if self.is_postgres => return self.of_postgres(bytes),
            [_, _, 0, 0, QUERY, sql @ ..] => self.in_transaction(statement_name(sql)),
            [low, high, 0, 0, PREPARE, rest @ ..] => {
                let length = usize::from(u16::from_le_bytes([*low, *high])).saturating_sub(1);
                let (sql, next) = rest.split_at(length.min(rest.len()));
                self.in_order.push(statement_name(sql));
                self.has_names = true;
                return self.name(next);
            }
            [5, 0, 0, 0, CLOSE, _, _, _, _, next @ ..] if self.has_names => return self.name(next),
            [_, _, 0, 0, EXECUTE, a, b, c, d, ..] => {
                let name = self.of_mysql([*a, *b, *c, *d]).unwrap_or_else(|| "EXECUTE".to_owned());
                self.in_transaction(name)
            }
            _ => of_text(&String::from_utf8_lossy(bytes)).map(|name| (name.clone(), !is_read(&name))),
        };
        self.has_names |= name.is_some();
        name.or_else(|| (!self.has_names).then(|| (String::new(), true)))
    }

    fn of_mysql(&mut self, number: [u8; 4]) -> Option<String> {
        if number == LAST_PREPARED {
            return self.in_order.last().cloned();
        }
        // A new connection counts from 1. MariaDB goes on counting if it gives the connection a thread that it has used before.
        let number = u32::from_le_bytes(number);
        let earliest = number.saturating_sub(self.in_order.len() as u32) + 1;
        let first = *self.first_number.insert(earliest.max(self.first_number.unwrap_or(1)));
        self.in_order.get(number.checked_sub(first)? as usize).cloned()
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
                b'P' => _ = self.prepared.insert(first.to_vec(), statement_name(second)),
                b'Q' => last = self.in_transaction(statement_name(first)),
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

/// Whether a request with this name changes nothing.
pub fn is_read(name: &str) -> bool {
    name.split(' ').next().is_some_and(|verb| READS.contains(&verb))
}

fn is_word(text: &str) -> bool {
    (1..=24).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-".contains(&byte))
}

/// The verb of an SQL statement, and its first table.
pub fn statement_name(sql: &[u8]) -> String {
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
    fn a_statement_of_mysql_has_one_name_however_it_is_prepared() {
        let packet = |command: u8, body: &[u8]| [&[body.len() as u8 + 1, 0, 0, 0, command], body].concat();
        let [insert, delete] = ["INSERT INTO ids", "DELETE FROM ids"];
        for first in [1_u32, 700] {
            let mut names = RequestNames::default();
            for number in (first..first + 300).map(u32::to_le_bytes) {
                assert_eq!(names.name(&packet(PREPARE, insert.as_bytes())), None);
                assert_eq!(names.name(&packet(EXECUTE, &number)).unwrap().0, insert);
                assert_eq!(names.name(&packet(CLOSE, &number)), None);
            }
            let both = [packet(PREPARE, delete.as_bytes()), packet(EXECUTE, &LAST_PREPARED)].concat();
            assert_eq!(names.name(&both).unwrap().0, delete);
            assert_eq!(names.name(&packet(EXECUTE, &first.to_le_bytes())).unwrap().0, insert);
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
