//! Splits an SQL text into its statements, and says what each is for.

use super::super::calls::{Purpose, Request};

/// The verbs that change only the state of a session.
const OF_SESSION: [&str; 15] = [
    "CLOSE",
    "DEALLOCATE",
    "DECLARE",
    "DESCRIBE",
    "DISCARD",
    "EXPLAIN",
    "FETCH",
    "LISTEN",
    "LOCK",
    "PREPARE",
    "RESET",
    "SET",
    "UNLOCK",
    "USE",
    "XA",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    MySql,
    Postgres,
}

#[derive(Clone, Default)]
pub(super) struct Statement {
    pub(super) text: Vec<u8>,
    pub(super) request: Request,
    /// The number of question marks that stand for parameters.
    pub(super) placeholders: usize,
}

/// The length of the quoted text at the front.
fn quoted(sql: &[u8], has_escapes: bool) -> usize {
    let mut at = 1;
    while let Some(byte) = sql.get(at) {
        at += if has_escapes && *byte == b'\\' { 2 } else { 1 };
        if *byte == sql[0] {
            break;
        }
    }
    at.min(sql.len())
}

/// The length of a text such as `$body$ … $body$` at the front.
fn dollar_quoted(sql: &[u8]) -> Option<usize> {
    let end = 1 + sql[1..].iter().position(|byte| !byte.is_ascii_alphabetic() && *byte != b'_')?;
    (sql[end] == b'$').then(|| through(sql, end + 1, &sql[..=end]))
}

/// The length up to and including the next such mark.
fn through(sql: &[u8], from: usize, mark: &[u8]) -> usize {
    memchr::memmem::find(&sql[from..], mark).map_or(sql.len(), |at| from + at + mark.len())
}

/// Leaves out the statements that have only comments.
pub(super) fn split(sql: &[u8], dialect: Dialect) -> Vec<Statement> {
    // `code` is the statement without its comments and texts.
    let (mut all, mut code, mut start, mut at) = (Vec::new(), Vec::new(), 0, 0);
    let (is_mysql, mut depth, mut is_compound) = (dialect == Dialect::MySql, 0, false);
    while let rest @ [first, ..] = &sql[at..] {
        let (length, kept): (usize, &[u8]) = match rest {
            [b'-', b'-', ..] => (through(rest, 2, b"\n"), b" "),
            [b'#', ..] if is_mysql => (through(rest, 1, b"\n"), b" "),
            [b'/', b'*', ..] => (through(rest, 2, b"*/"), b" "),
            [b'\'', ..] => (quoted(rest, is_mysql || matches!(code.last(), Some(b'E' | b'e'))), b" "),
            [b'"', ..] if is_mysql => (quoted(rest, true), b" "),
            [b'"' | b'`', ..] => (quoted(rest, false), &rest[..quoted(rest, false)]),
            [b'$', ..] if !is_mysql && let Some(length) = dollar_quoted(rest) => (length, b" "),
            _ => (1, &rest[..1]),
        };
        at += length;
        depth += i32::from(*first == b'(') - i32::from(*first == b')');
        is_compound = is_compound || *first == b';' && has_body(&words(&code));
        if *first == b';' && depth == 0 && !is_compound {
            all.extend(statement(&sql[start..at], &std::mem::take(&mut code)));
            start = at;
        } else {
            code.extend(kept);
        }
    }
    all.extend(statement(&sql[start..], &code));
    all
}

fn words(code: &[u8]) -> Vec<String> {
    let words = code.split(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_').filter(|word| !word.is_empty());
    words.map(|word| String::from_utf8_lossy(word).to_uppercase()).collect()
}

/// Whether it has statements of its own, whose semicolons do not end it.
fn has_body(words: &[String]) -> bool {
    words.first().is_some_and(|verb| verb == "CREATE") && words.iter().any(|word| word == "BEGIN")
        || words.starts_with(&["BEGIN", "NOT"].map(String::from))
}

fn statement(text: &[u8], code: &[u8]) -> Option<Statement> {
    let words = words(code);
    let (words, last) = (Vec::from_iter(words.iter().map(String::as_str)), words.last()?.clone());
    let is_change = |two: &[&str]| match two {
        ["FOR" | "KEY", "UPDATE"] => false,
        _ => ["DELETE", "INSERT", "MERGE", "UPDATE"].contains(&two[1]),
    };
    let purpose = match words[..] {
        ["BEGIN", "NOT", ..] => Purpose::Change,
        ["BEGIN", ..] | ["START", "TRANSACTION", ..] | ["XA", "BEGIN" | "START", ..] => Purpose::Begin,
        ["COMMIT" | "END", ..] | ["XA", "COMMIT", ..] => Purpose::Commit,
        ["ROLLBACK", ..] if words.contains(&"TO") => Purpose::RollbackTo(last),
        ["ABORT" | "ROLLBACK", ..] | ["XA", "ROLLBACK", ..] => Purpose::Rollback,
        ["RELEASE", ..] => Purpose::Release(last),
        ["SAVEPOINT", ..] => Purpose::Savepoint(last),
        ["COPY", ..] if words.contains(&"STDOUT") => Purpose::Other,
        ["WITH", ..] if !words.windows(2).any(is_change) => Purpose::Other,
        _ if OF_SESSION.contains(&words[0]) || tribunal_hosts::is_read(words[0]) => Purpose::Other,
        _ => Purpose::Change,
    };
    let mut request = Request { name: tribunal_hosts::statement_name(code), purpose, ..Request::default() };
    if let ["PREPARE", "TRANSACTION", ..]
    | ["COMMIT" | "ROLLBACK", "PREPARED", ..]
    | ["XA", "COMMIT" | "PREPARE" | "ROLLBACK", ..] = words[..]
    {
        let quotes = memchr::memchr(b'\'', text).zip(memchr::memrchr(b'\'', text));
        // MySQL's drivers also write the name as hexadecimal numbers.
        let name = quotes.map_or_else(|| words[2..].concat().into_bytes(), |(first, last)| text[first..last].to_vec());
        (request.name, request.prepared) = (words[..2].join(" "), Some(name));
    }
    Some(Statement { text: text.to_vec(), request, placeholders: memchr::memchr_iter(b'?', code).count() })
}
