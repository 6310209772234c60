//! PostgreSQL's protocol 3. The tag of each CommandComplete and the status of each ReadyForQuery give the state of the transaction.

use std::collections::VecDeque;

use tribunal_contract::SortedMap;

use super::super::calls::{Fate, Outcome, Purpose, Request};
use super::session::Session;
use super::sql::{Dialect, Statement, split};
use super::{Protocol, add_value, printable, rows, take, text};

/// The signature of COPY's binary format. The flags and the length of the header's extension follow it.
const BINARY_COPY: &[u8] = b"PGCOPY\n\xff\r\n\0";

/// A message that the server has yet to answer.
enum Expected {
    Parse(Request),
    /// A statement or the start-up, which has a call.
    Result,
    /// The end of a Query or of the start-up.
    Ready,
    Sync,
}

#[derive(Default)]
pub(super) struct Postgres {
    has_started: bool,
    asks_for_encryption: bool,
    is_encrypted: bool,
    prepared: SortedMap<Vec<u8>, Statement>,
    /// The text of each has its parameters.
    portals: SortedMap<Vec<u8>, Statement>,
    expected: VecDeque<Expected>,
    /// The data of a COPY FROM STDIN so far.
    copied: Vec<u8>,
    /// The number of rows of the present result, and its value if it has only one.
    returned: (u64, Option<String>),
    /// The call that has failed since the last ReadyForQuery.
    failed: Option<usize>,
}

fn number<const N: usize>(bytes: &mut &[u8]) -> Option<i64> {
    Some(signed(take(bytes, N)?))
}

fn signed(bytes: &[u8]) -> i64 {
    let sign = if bytes.first().is_some_and(|first| *first >= 0x80) { -1 } else { 0 };
    bytes.iter().fold(sign, |all, byte| all << 8 | i64::from(*byte))
}

fn string<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let found = take(bytes, memchr::memchr(0, bytes)? + 1)?;
    Some(&found[..found.len() - 1])
}

/// A value after its length. NULL is empty.
fn value<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = number::<4>(bytes)?;
    take(bytes, length.max(0) as usize)
}

/// Values after their count.
fn values<'b>(bytes: &mut &'b [u8]) -> Option<Vec<&'b [u8]>> {
    (0..number::<2>(bytes)? as u16).map(|_| value(bytes)).collect()
}

/// The elements of an array in binary format.
fn elements(mut array: &[u8]) -> Option<Vec<&[u8]>> {
    let [dimensions @ 1..=6, 0 | 1] = [number::<4>(&mut array)?, number::<4>(&mut array)?] else { return None };
    // The type of the elements, and the length and lower bound of each dimension.
    take(&mut array, 4 + 8 * dimensions as usize)?;
    std::iter::from_fn(|| (!array.is_empty()).then(|| value(&mut array))).collect()
}

/// A whole number of type `numeric` in binary format, whose digits have the base 10,000.
fn numeric(mut bytes: &[u8]) -> Option<String> {
    let [Some(count), Some(weight @ 0..=8), Some(sign @ (0 | 0x4000)), Some(_)] =
        [(); 4].map(|()| number::<2>(&mut bytes))
    else {
        return None;
    };
    (bytes.len() as i64 == 2 * count && (1..=weight + 1).contains(&count)).then_some(())?;
    let whole = (0..=weight).fold(0_i128, |all, _| all * 10_000 + i128::from(number::<2>(&mut bytes).unwrap_or(0)));
    Some(if sign == 0 { whole } else { -whole }.to_string())
}

/// Adds a value as its text format would have it. The format and the type of a value are often known only to the server and the
/// client, so its form decides. A UUID stays as it is.
fn add_any(data: &mut Vec<u8>, value: &[u8]) {
    let is_text = value.iter().all(|byte| *byte >= b' ' || byte.is_ascii_whitespace());
    let is_integer = matches!(value.len(), 2 | 4 | 8);
    match value {
        [0] => add_value(data, b"f"),
        [1] => add_value(data, b"t"),
        _ if !is_text && let Some(all) = elements(value) => all.into_iter().for_each(|one| add_any(data, one)),
        _ if is_integer && !is_text => add_value(data, signed(value).to_string().as_bytes()),
        _ => {
            add_value(data, value);
            let as_number = if is_integer { Some(signed(value).to_string()) } else { numeric(value) };
            as_number.iter().for_each(|number| add_value(data, number.as_bytes()));
        }
    }
}

/// The kind and the body of the message at the front, and its length.
fn message(mut bytes: &[u8]) -> Option<(u8, &[u8], usize)> {
    let (kind, length) = (number::<1>(&mut bytes)? as u8, number::<4>(&mut bytes)?.max(4) as usize);
    Some((kind, take(&mut bytes, length - 4)?, 1 + length))
}

impl Protocol for Postgres {
    fn sent(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        if self.has_started {
            let (kind, body, length) = message(bytes)?;
            self.request(kind, body, session);
            return Some(length);
        }
        let length = number::<4>(&mut &*bytes)?.max(8) as usize;
        self.asks_for_encryption = bytes.get(..length)?[4..].starts_with(&[4, 210]);
        self.has_started = !self.asks_for_encryption;
        if session.waiting().is_none() {
            session.send(None, Vec::new());
            self.expected.extend([Expected::Result, Expected::Ready]);
        }
        Some(length)
    }

    fn received(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        if std::mem::take(&mut self.asks_for_encryption) && bytes[0] != b'E' {
            self.is_encrypted = bytes[0] != b'N';
            return Some(1);
        }
        let (kind, body, length) = message(bytes)?;
        self.reply(kind, body, session);
        Some(length)
    }

    fn is_unreadable(&self) -> bool {
        self.is_encrypted
    }
}

impl Postgres {
    fn request(&mut self, kind: u8, mut body: &[u8], session: &mut Session<'_>) -> Option<()> {
        let body = &mut body;
        match kind {
            b'B' => {
                let (portal, name) = (string(body)?, string(body)?);
                let (mut bound, formats) = (self.prepared.get(name).cloned().unwrap_or_default(), number::<2>(body)?);
                take(body, 2 * usize::from(formats as u16))?;
                values(body)?.into_iter().for_each(|one| add_any(&mut bound.text, one));
                self.portals.insert(portal.to_vec(), bound);
            }
            b'E' => {
                let bound = string(body).and_then(|portal| self.portals.get(portal)).cloned().unwrap_or_default();
                self.execute(bound, session);
            }
            b'P' => {
                let (name, sql) = (string(body)?, string(body)?);
                let statement = split(sql, Dialect::Postgres).into_iter().next().unwrap_or_default();
                self.expected.push_back(Expected::Parse(statement.request.clone()));
                self.prepared.insert(name.to_vec(), statement);
            }
            b'Q' => {
                split(string(body)?, Dialect::Postgres).into_iter().for_each(|one| self.execute(one, session));
                self.expected.push_back(Expected::Ready);
            }
            b'S' => self.expected.push_back(Expected::Sync),
            b'd' => self.copied.extend(*body),
            b'c' | b'f' => {
                let (copied, copy) = (std::mem::take(&mut self.copied), session.waiting().or(session.last())?);
                let sent = &mut session.calls[copy].sent;
                let Some(mut tuples) = copied.strip_prefix(BINARY_COPY) else {
                    add_value(sent, &copied);
                    return None;
                };
                take(&mut tuples, 4).and_then(|_flags| value(&mut tuples))?;
                std::iter::from_fn(|| values(&mut tuples)).flatten().for_each(|one| add_any(sent, one));
            }
            _ => {}
        }
        Some(())
    }

    fn execute(&mut self, statement: Statement, session: &mut Session<'_>) {
        session.send(Some(statement.request), statement.text);
        self.expected.push_back(Expected::Result);
    }

    /// The messages before the next ReadyForQuery.
    fn group(&self) -> impl Iterator<Item = &Expected> {
        self.expected.iter().take_while(|one| !matches!(one, Expected::Ready | Expected::Sync))
    }

    fn reply(&mut self, kind: u8, mut body: &[u8], session: &mut Session<'_>) -> Option<()> {
        match kind {
            b'1' => _ = self.expected.pop_front_if(|one| matches!(one, Expected::Parse(_))),
            b'A' | b'd' => add_value(session.received()?, body),
            b'C' => self.complete(&text(string(&mut body)?), session)?,
            b'D' => {
                let (all, received) = (values(&mut body)?, session.received()?);
                let before = received.len();
                all.iter().for_each(|one| add_any(received, one));
                let first = received[before..].split(|byte| *byte == 0).nth(1).filter(|_| all.len() == 1);
                self.returned = (self.returned.0 + 1, first.and_then(printable));
            }
            b'E' => {
                let message = body.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(b"M"));
                self.failed = self.fail(text(message.unwrap_or_default()), session);
            }
            // The server ignores a Sync while it copies.
            b'G' if matches!(self.expected.get(1), Some(Expected::Sync)) => _ = self.expected.remove(1),
            // An empty statement, the start of replication, and the end of the start-up.
            b'I' | b'K' | b'W' => self.complete("", session)?,
            b's' => self.complete(&format!("SELECT {}", self.returned.0), session)?,
            b'Z' => self.ready(body == b"I", session),
            _ => {}
        }
        Some(())
    }

    fn complete(&mut self, tag: &str, session: &mut Session<'_>) -> Option<()> {
        self.expected.pop_front_if(|one| matches!(one, Expected::Result))?;
        let (count, value) =
            (tag.rsplit(' ').next().and_then(|last| last.parse().ok()), std::mem::take(&mut self.returned).1);
        let result = count.map(|count| rows(count, value)).unwrap_or_default();
        let at = session.reply(result, count.filter(|_| !tag.starts_with("SELECT")))?;
        match (tag, session.purpose(at)) {
            (_, Purpose::Release(_) | Purpose::RollbackTo(_) | Purpose::Savepoint(_)) => session.apply_savepoint(at),
            ("BEGIN" | "START TRANSACTION", _) => session.statements.is_open = true,
            ("COMMIT", _) => session.settle(Fate::Stored, Some(at)),
            ("PREPARE TRANSACTION", _) => session.settle(Fate::Unknown, Some(at)),
            // That is also the tag of a COMMIT after an error.
            ("ROLLBACK", _) => session.settle(Fate::RolledBack, Some(at)),
            ("", _) if session.calls[at].request().is_none() => session.settle(Fate::Stored, None),
            _ => {}
        }
        Some(())
    }

    /// Returns the call that has got the error.
    fn fail(&mut self, error: String, session: &mut Session<'_>) -> Option<usize> {
        self.returned = (0, None);
        let result = self.group().position(|one| matches!(one, Expected::Result));
        // The error of a Parse is that of the statement which follows it.
        if let Some(place @ (0 | 1)) = result {
            self.expected.drain(..=place);
            return session.refuse(error);
        }
        match (self.expected.front(), session.unsettled()) {
            (Some(Expected::Parse(request)), _) => session.refuse_other(Some(request.clone()), error),
            // A deferred constraint is checked when the Sync commits.
            (Some(Expected::Sync), &[only]) if !session.statements.is_open => {
                session.set_result(only, Outcome::Failed(error), None);
                Some(only)
            }
            (Some(_), _) => session.refuse_other(Some(Request { name: "Sync".into(), ..Request::default() }), error),
            (None, _) => session.refuse_other(None, error),
        }
    }

    fn ready(&mut self, is_idle: bool, session: &mut Session<'_>) {
        let failed = self.failed.take();
        while let Some(one @ (Expected::Parse(_) | Expected::Result)) = self.expected.pop_front() {
            match (one, failed) {
                (Expected::Result, Some(cause)) => {
                    let skipped = session.refuse("skipped after an earlier error".to_owned());
                    skipped.into_iter().for_each(|at| session.link(at, cause));
                }
                (Expected::Result, None) => _ = session.reply(String::new(), None),
                _ => {}
            }
        }
        match (is_idle, failed) {
            (true, None) => session.settle(Fate::Stored, None),
            (true, Some(_)) => session.settle(Fate::RolledBack, failed),
            (false, _) => session.statements.is_open = true,
        }
    }
}
