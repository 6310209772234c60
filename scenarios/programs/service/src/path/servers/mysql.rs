//! The protocol of MySQL and MariaDB. The status flags of each OK and EOF packet give the state of the transaction.

use std::collections::VecDeque;

use tribunal_contract::SortedMap;

use super::super::calls::{Fate, Purpose, Request};
use super::session::Session;
use super::sql::{Dialect, Statement, split};
use super::{Protocol, add_value, printable, rows, take, text};

/// A packet of this length is continued by the next.
const LONGEST_PACKET: usize = 0xff_ffff;

/// Capabilities. MariaDB's own are the upper 32 bits.
const COMPRESS: u64 = 1 << 5;
const SSL: u64 = 1 << 11;
const DEPRECATE_EOF: u64 = 1 << 24;
const CACHE_METADATA: u64 = 1 << 36;

/// Status flags.
const IN_TRANSACTION: u64 = 1;
const AUTOCOMMIT: u64 = 2;
const MORE_RESULTS: u64 = 8;
const CURSOR_EXISTS: u64 = 0x40;

/// Commands.
const QUIT: u8 = 1;
const QUERY: u8 = 3;
const FIELD_LIST: u8 = 4;
const CHANGE_USER: u8 = 17;
const PREPARE: u8 = 22;
const EXECUTE: u8 = 23;
const SEND_LONG_DATA: u8 = 24;
const CLOSE: u8 = 25;
const FETCH: u8 = 28;
const RESET_CONNECTION: u8 = 31;
const BULK_EXECUTE: u8 = 250;

/// The number by which MariaDB's clients execute the statement that they have just prepared.
const LAST_PREPARED: u64 = 0xffff_ffff;
/// The flag of `BULK_EXECUTE` with which the types of the parameters follow.
const SENDS_TYPES: u64 = 128;

/// Error codes. An error has no status flags, and by default only a deadlock undoes more than its own statement.
const SYNTAX_ERROR: u64 = 1064;
const DEADLOCK: u64 = 1213;
const PROGRESS_REPORT: u64 = 0xffff;

/// The statements that commit an open transaction before they run, even if they then fail.
const DEFINITIONS: [&str; 5] = ["ALTER", "CREATE", "DROP", "RENAME", "TRUNCATE"];

/// A command that the server has yet to answer.
enum Expected {
    /// A login or a reset, which has a call, and ends any transaction.
    Login,
    /// With the index of the statement.
    Prepare(usize),
    /// The results of so many calls, with the index of their prepared statement.
    Results(usize, Option<usize>),
    /// The rows of a cursor or a list of fields, which have no call.
    Rows,
    OnePacket,
}

/// The part of a result that comes next.
#[derive(Clone, Copy, Default)]
enum Part {
    #[default]
    First,
    /// So many definitions of columns.
    Columns(u64),
    EndOfColumns,
    Rows,
    /// So many packets that describe a prepared statement.
    Description(u64),
}

#[derive(Default)]
struct Prepared {
    statement: Statement,
    /// The type and the flags of each parameter. A client sends them only when they change.
    types: Vec<u8>,
    long_data: SortedMap<u64, Vec<u8>>,
    /// The type of each column of its result, which MariaDB sends only when they change.
    columns: Vec<u8>,
}

#[derive(Default)]
pub(super) struct MySql {
    /// Those of the server, and after the client's first packet those of both.
    capabilities: Option<u64>,
    has_login: bool,
    prepared: Vec<Prepared>,
    /// Their indexes by the server's numbers.
    numbers: SortedMap<u64, usize>,
    expected: VecDeque<Expected>,
    part: Part,
    /// The number of rows of the present result, and its value if it has only one.
    returned: (u64, Option<String>),
    /// Whether the client is sending the file of a LOAD DATA.
    is_uploading: bool,
}

fn number(bytes: &mut &[u8], length: usize) -> Option<u64> {
    Some(take(bytes, length)?.iter().rfold(0, |all, byte| all << 8 | u64::from(*byte)))
}

/// A length-encoded integer. NULL is 0.
fn length(bytes: &mut &[u8]) -> Option<u64> {
    match number(bytes, 1)? {
        0xfb => Some(0),
        0xfc => number(bytes, 2),
        0xfd => number(bytes, 3),
        0xfe => number(bytes, 8),
        small => Some(small),
    }
}

fn string<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = length(bytes)?;
    take(bytes, length as usize)
}

/// A value of the binary protocol, as the text protocol would have it if it is a number.
fn binary_value(bytes: &mut &[u8], kind: u8, is_unsigned: bool) -> Option<Vec<u8>> {
    let size = match kind {
        1 => 1,
        2 | 13 => 2,
        3 | 9 => 4,
        8 => 8,
        4 => return Some(f32::from_bits(number(bytes, 4)? as u32).to_string().into()),
        5 => return Some(f64::from_bits(number(bytes, 8)?).to_string().into()),
        6 => return Some(Vec::new()),
        // Dates and times.
        7 | 10..=12 => return string(bytes).map(|_| Vec::new()),
        _ => return string(bytes).map(<[u8]>::to_vec),
    };
    let (value, unused) = (number(bytes, size)?, 64 - 8 * size);
    Some(if is_unsigned { value.to_string() } else { ((value << unused) as i64 >> unused).to_string() }.into())
}

fn is_set(bits: &[u8], index: usize) -> bool {
    bits[index / 8] >> (index % 8) & 1 == 1
}

/// The sequence number and the payload of the packet at the front, and its length.
fn packet(all: &[u8]) -> Option<(u8, Vec<u8>, usize)> {
    let (mut rest, mut parts) = (all, Vec::new());
    while parts.last().is_none_or(|last: &&[u8]| last.len() == LONGEST_PACKET) {
        let length = number(&mut rest, 3)? as usize;
        parts.push(&take(&mut rest, 1 + length)?[1..]);
    }
    Some((all[3], parts.concat(), all.len() - rest.len()))
}

impl Protocol for MySql {
    fn sent(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        let (sequence, payload, length) = packet(bytes)?;
        if !std::mem::replace(&mut self.has_login, true) {
            let of_client = |at: usize| payload.get(at..).and_then(|mut rest| number(&mut rest, 4)).unwrap_or(0);
            self.capabilities = self.capabilities.map(|of_server| of_server & (of_client(0) | of_client(28) << 32));
            session.send(None, Vec::new());
            self.expected.push_back(Expected::Login);
        } else if self.is_uploading {
            self.is_uploading = !payload.is_empty();
            session.waiting().into_iter().for_each(|at| session.calls[at].sent.extend(&payload));
        } else if let (0, [command, body @ ..]) = (sequence, &payload[..]) {
            self.command(*command, body, session);
        }
        Some(length)
    }

    fn received(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        let (_, payload, length) = packet(bytes)?;
        match &payload[..] {
            [0xff, error @ ..] => _ = self.error(error, session),
            [10, greeting @ ..] if self.capabilities.is_none() => self.capabilities = Some(of_greeting(greeting)),
            payload => _ = self.reply(payload, session),
        }
        Some(length)
    }

    fn is_unreadable(&self) -> bool {
        self.has_login && (self.capabilities.is_none() || self.has(SSL | COMPRESS))
    }
}

/// The capabilities of the server.
fn of_greeting(greeting: &[u8]) -> u64 {
    let fixed = memchr::memchr(0, greeting).map_or(&[][..], |end| &greeting[end + 1..]);
    let field = |at: usize, size| fixed.get(at..).and_then(|mut rest| number(&mut rest, size)).unwrap_or(0);
    field(13, 2) | field(18, 2) << 16 | field(27, 4) << 32
}

impl MySql {
    fn has(&self, capability: u64) -> bool {
        self.capabilities.is_some_and(|all| all & capability != 0)
    }

    fn index_of(&self, body: &mut &[u8]) -> Option<usize> {
        match number(body, 4)? {
            LAST_PREPARED => self.prepared.len().checked_sub(1),
            number => self.numbers.get(&number).copied(),
        }
    }

    fn command(&mut self, command: u8, mut body: &[u8], session: &mut Session<'_>) -> Option<()> {
        let expected = match command {
            BULK_EXECUTE | EXECUTE => {
                let index = self.index_of(&mut body);
                let bound = index.map(|index| self.prepared[index].bound(body, command == BULK_EXECUTE));
                let Statement { request, text, .. } = bound.unwrap_or_default();
                session.send(Some(request), text);
                Expected::Results(1, index)
            }
            CHANGE_USER | RESET_CONNECTION => {
                let name = if command == CHANGE_USER { "COM_CHANGE_USER" } else { "COM_RESET_CONNECTION" }.to_owned();
                session.send(Some(Request { name, purpose: Purpose::Rollback, ..Request::default() }), Vec::new());
                Expected::Login
            }
            CLOSE | QUIT => return None,
            FETCH | FIELD_LIST => Expected::Rows,
            PREPARE => {
                let statement = split(body, Dialect::MySql).into_iter().next().unwrap_or_default();
                self.prepared.push(Prepared { statement, ..Prepared::default() });
                Expected::Prepare(self.prepared.len() - 1)
            }
            QUERY => {
                let mut all = split(body, Dialect::MySql);
                all.resize(all.len().max(1), Statement::default());
                Expected::Results(all.into_iter().map(|one| session.send(Some(one.request), one.text)).count(), None)
            }
            SEND_LONG_DATA => {
                let (index, parameter) = (self.index_of(&mut body)?, number(&mut body, 2)?);
                self.prepared[index].long_data.entry(parameter).or_default().extend(body);
                return None;
            }
            _ => Expected::OnePacket,
        };
        self.expected.push_back(expected);
        Some(())
    }

    fn reply(&mut self, payload: &[u8], session: &mut Session<'_>) -> Option<()> {
        let (first, mut body) = payload.split_first().map(|(first, body)| (*first, body))?;
        let (is_end, has_eof) = (first == 0xfe && payload.len() < LONGEST_PACKET, !self.has(DEPRECATE_EOF));
        let after_columns = if has_eof { Part::EndOfColumns } else { Part::Rows };
        match (self.expected.front()?, self.part) {
            (Expected::Login, _) if first == 0 => {
                let (at, status) = (session.reply(String::new(), None), Summary::of_ok(body)?.status);
                session.settle(Fate::RolledBack, at);
                session.statements.lacks_autocommit = status & AUTOCOMMIT == 0;
                self.end_command();
            }
            (Expected::Login, _) => {}
            (Expected::OnePacket, _) => self.end_command(),
            (Expected::Prepare(index), Part::Description(left)) => {
                self.prepared[*index].columns.extend(type_of_column(payload).filter(|_| !is_end));
                self.part = Part::Description(left - 1);
                if left == 1 {
                    self.end_command();
                }
            }
            (Expected::Prepare(index), _) => {
                self.numbers.insert(number(&mut body, 4)?, *index);
                let lists = [number(&mut body, 2)?, number(&mut body, 2)?];
                match lists.iter().filter(|count| **count > 0).map(|count| count + u64::from(has_eof)).sum() {
                    0 => self.end_command(),
                    packets => self.part = Part::Description(packets),
                }
            }
            (Expected::Rows, _) if is_end => self.end_command(),
            (Expected::Rows, _) => add_value(session.received()?, payload),
            (Expected::Results(..), Part::First) if first == 0 => self.result(Summary::of_ok(body)?, session)?,
            (Expected::Results(..), Part::First) if first == 0xfb => self.is_uploading = true,
            (Expected::Results(..), Part::First) => {
                let mut rest = payload;
                let (count, is_cached) = (length(&mut rest)?, self.has(CACHE_METADATA) && rest == [0]);
                self.part = if is_cached { after_columns } else { Part::Columns(count) };
                // The definitions of a statement's parameters have come before those of its columns.
                let kept = if is_cached { count as usize } else { 0 };
                self.columns().into_iter().for_each(|all| _ = all.drain(..all.len().saturating_sub(kept)));
            }
            (Expected::Results(..), Part::Columns(left)) => {
                self.columns().into_iter().for_each(|all| all.extend(type_of_column(payload)));
                self.part = if left > 1 { Part::Columns(left - 1) } else { after_columns };
            }
            (Expected::Results(..), Part::EndOfColumns) if Summary::of_eof(body)?.status & CURSOR_EXISTS == 0 => {
                self.part = Part::Rows;
            }
            (Expected::Results(..), _) if is_end => {
                let summary = if has_eof { Summary::of_eof(body) } else { Summary::of_ok(body) }?;
                self.result(Summary { has_rows: summary.status & CURSOR_EXISTS == 0, ..summary }, session)?;
            }
            (Expected::Results(..), _) => {
                let values = row(payload, self.columns().map(|all| &all[..])).unwrap_or(vec![payload.to_vec()]);
                self.returned = (self.returned.0 + 1, printable(values.first()?).filter(|_| values.len() == 1));
                let received = session.received()?;
                values.iter().for_each(|one| add_value(received, one));
            }
        }
        Some(())
    }

    /// Those of the prepared statement whose result is arriving.
    fn columns(&mut self) -> Option<&mut Vec<u8>> {
        let Expected::Results(_, index) = self.expected.front()? else { return None };
        Some(&mut self.prepared[(*index)?].columns)
    }

    fn end_command(&mut self) {
        self.expected.pop_front();
        (self.part, self.returned) = Default::default();
    }

    fn result(&mut self, summary: Summary<'_>, session: &mut Session<'_>) -> Option<()> {
        let ((count, value), has_more) = (std::mem::take(&mut self.returned), summary.status & MORE_RESULTS != 0);
        let Some(Expected::Results(left, _)) = self.expected.front_mut() else { return None };
        let request = session.calls[session.waiting()?].request()?;
        self.part = Part::First;
        // A procedure has a result for each of its queries before its own.
        if has_more && (*left == 1 || summary.has_rows && request.verb() == "CALL") {
            return None;
        }
        let (is_counted, is_definition) = (request.counts_rows(), is_definition(session, session.waiting()?));
        let (result, changed) = match summary.changed {
            _ if summary.has_rows => (rows(count, value), is_counted.then_some(count)),
            0 if summary.has_matched() => ("a matching row, which stays as it is".to_owned(), Some(0)),
            0 if !is_counted => (String::new(), None),
            changed => (rows(changed, None), Some(changed)),
        };
        let at = session.reply(result, changed)?;
        *left -= 1;
        if !has_more {
            (0..*left).for_each(|_| _ = session.reply(String::new(), None));
            self.end_command();
        }
        let (was_open, is_open) = (session.statements.is_open, summary.status & IN_TRANSACTION != 0);
        match session.purpose(at) {
            Purpose::Commit => session.settle(Fate::Stored, Some(at)),
            Purpose::Release(_) | Purpose::RollbackTo(_) | Purpose::Savepoint(_) => session.apply_savepoint(at),
            Purpose::Rollback if summary.warnings > 0 => {
                session.add_to_result(at, "rolled back, except in tables without transactions");
                session.settle(Fate::Unknown, Some(at));
            }
            Purpose::Rollback => session.settle(Fate::RolledBack, Some(at)),
            _ if !was_open => {}
            purpose
                if is_definition
                    || purpose == Purpose::Begin
                    || !is_open && purpose == Purpose::Other && !summary.has_rows =>
            {
                session.settle_before(Fate::Stored, at);
            }
            _ if is_open => {}
            // With some settings, other errors than a deadlock end the transaction too. So can a procedure, in either way.
            _ => match *session.unsettled() {
                [.., error, _] if session.calls[error].has_failed() => session.settle_before(Fate::RolledBack, error),
                _ => session.settle(Fate::Unknown, Some(at)),
            },
        }
        (session.statements.is_open, session.statements.lacks_autocommit) = (is_open, summary.status & AUTOCOMMIT == 0);
        if !is_open {
            // Without autocommit, a savepoint belongs to the transaction that the next change begins.
            let keeps_savepoints = session.statements.lacks_autocommit && !was_open;
            session.settle_alone(keeps_savepoints);
        }
        Some(())
    }

    fn error(&mut self, mut body: &[u8], session: &mut Session<'_>) -> Option<()> {
        let code = number(&mut body, 2).filter(|code| *code != PROGRESS_REPORT)?;
        // The SQLSTATE comes first.
        let error = text(if body.starts_with(b"#") { body.get(6..)? } else { body });
        let (failed, skipped) = match self.expected.front() {
            Some(Expected::Login) => (session.refuse(error), 0),
            Some(Expected::Prepare(index)) => {
                let request = Request { purpose: Purpose::Other, ..self.prepared[*index].statement.request.clone() };
                (session.refuse_other(Some(request), error), 0)
            }
            Some(Expected::Results(left, _)) => (session.refuse(error), left - 1),
            Some(Expected::OnePacket | Expected::Rows) | None => (session.refuse_other(None, error), 0),
        };
        self.end_command();
        let failed = failed?;
        if code != SYNTAX_ERROR && session.statements.is_open && is_definition(session, failed) {
            session.settle_before(Fate::Stored, failed);
        }
        for at in Vec::from_iter((0..skipped).filter_map(|_| session.refuse("skipped after an earlier error".into()))) {
            session.link(at, failed);
        }
        let is_open = session.statements.is_open;
        session.statements.is_open |= session.statements.lacks_autocommit;
        if code == DEADLOCK || !is_open {
            session.settle(Fate::RolledBack, Some(failed));
        }
        Some(())
    }
}

fn is_definition(session: &Session<'_>, at: usize) -> bool {
    let call = &session.calls[at];
    call.request().is_some_and(|request| DEFINITIONS.contains(&request.verb()))
        && !call.sent.windows(9).any(|word| word.eq_ignore_ascii_case(b"TEMPORARY"))
}

/// The type in the definition of a column. Flags, decimals and two unused bytes follow it.
fn type_of_column(definition: &[u8]) -> Option<u8> {
    definition.get(definition.len().checked_sub(6)?).copied()
}

/// The values of a row. One of a prepared statement needs the types of its columns.
fn row(mut bytes: &[u8], columns: Option<&[u8]>) -> Option<Vec<Vec<u8>>> {
    let Some(columns) = columns else {
        return std::iter::from_fn(|| (!bytes.is_empty()).then(|| string(&mut bytes).map(<[u8]>::to_vec))).collect();
    };
    // After the header, whose byte and the two bits that follow it stand for no column.
    let nulls = take(&mut bytes, (10 + columns.len()).div_ceil(8))?;
    let value = |(index, kind): (usize, &u8)| match is_set(nulls, 10 + index) {
        true => Some(Vec::new()),
        false => binary_value(&mut bytes, *kind, false),
    };
    columns.iter().enumerate().map(value).collect()
}

impl Prepared {
    /// The statement with its parameters after its text.
    fn bound(&mut self, body: &[u8], is_bulk: bool) -> Statement {
        let (mut bound, long_data) = (self.statement.clone(), std::mem::take(&mut self.long_data));
        long_data.values().for_each(|data| add_value(&mut bound.text, data));
        if self.add_parameters(&mut bound.text, (body, is_bulk), &long_data).is_none() {
            add_value(&mut bound.text, body);
        }
        bound
    }

    fn add_parameters(
        &mut self,
        data: &mut Vec<u8>,
        (mut body, is_bulk): (&[u8], bool),
        long_data: &SortedMap<u64, Vec<u8>>,
    ) -> Option<()> {
        let (count, body) = (self.statement.placeholders, &mut body);
        if count == 0 {
            return Some(());
        }
        let (nulls, has_types) = match is_bulk {
            true => (&[][..], number(body, 2)? & SENDS_TYPES != 0),
            // The flags and the number of iterations come first.
            false => (&take(body, 5 + count.div_ceil(8))?[5..], number(body, 1)? == 1),
        };
        if has_types {
            self.types = take(body, 2 * count)?.to_vec();
        }
        for index in (0..count).cycle().take(if is_bulk { usize::MAX } else { count }) {
            let is_absent = match is_bulk {
                _ if body.is_empty() => break,
                true => number(body, 1)? != 0,
                false => is_set(nulls, index) || long_data.contains_key(&(index as u64)),
            };
            if !is_absent {
                let &[kind, flags] = self.types.get(2 * index..2 * index + 2)? else { return None };
                add_value(data, &binary_value(body, kind, flags != 0)?);
            }
        }
        Some(())
    }
}

/// The OK or EOF packet that ends a result.
struct Summary<'p> {
    changed: u64,
    status: u64,
    warnings: u64,
    info: &'p [u8],
    has_rows: bool,
}

impl<'p> Summary<'p> {
    fn of_ok(mut body: &'p [u8]) -> Option<Summary<'p>> {
        let (changed, _last_insert_id) = (length(&mut body)?, length(&mut body)?);
        let (status, warnings) = (number(&mut body, 2)?, number(&mut body, 2)?);
        Some(Summary { changed, status, warnings, info: body, has_rows: false })
    }

    fn of_eof(mut body: &'p [u8]) -> Option<Summary<'p>> {
        let (warnings, status) = (number(&mut body, 2)?, number(&mut body, 2)?);
        Some(Summary { changed: 0, status, warnings, info: &[], has_rows: false })
    }

    /// Whether an UPDATE has found a row. It counts only those whose values it has changed.
    fn has_matched(&self) -> bool {
        let has = |words: &[u8]| memchr::memmem::find(self.info, words).is_some();
        has(b"Rows matched: ") && !has(b"Rows matched: 0")
    }
}
