//! The protocol of Redis, RESP2 and RESP3. A command in a transaction gets its result from the reply to EXEC.

use super::super::calls::{Fate, Outcome, Purpose, Request};
use super::session::Session;
use super::{Protocol, add_value, printable, take, text};

/// The commands that change no key, besides those that `is_read` knows.
const OF_SESSION: [&str; 10] =
    ["AUTH", "CLIENT", "COMMAND", "CONFIG", "HELLO", "INFO", "QUIT", "SCRIPT", "UNWATCH", "WATCH"];
/// The commands that have changed nothing if they return 0. For others, such as HSET, it can mean that they have replaced a value.
const COUNTS_CHANGES: [&str; 14] = [
    "DEL", "EXPIRE", "HDEL", "HSETNX", "LPUSHX", "LREM", "MSETNX", "RPUSHX", "SADD", "SETNX", "SMOVE", "SREM",
    "UNLINK", "ZREM",
];
/// No reply is nested more deeply.
const DEEPEST: u32 = 32;

enum Value<'b> {
    Bulk(&'b [u8]),
    Error(&'b [u8]),
    List(Vec<Value<'b>>),
    Nil,
    /// A message that answers no request.
    Push(Vec<Value<'b>>),
    /// A status or a number.
    Simple(&'b [u8]),
}

#[derive(Default)]
pub(super) struct Redis {
    /// The number of coming commands that CLIENT REPLY has left without a reply.
    silent: usize,
    is_unreadable: bool,
}

/// `None` if it is incomplete.
fn value<'b>(bytes: &mut &'b [u8], depth: u32) -> Option<Value<'b>> {
    let line = take(bytes, memchr::memchr(b'\n', bytes)? + 1)?.trim_ascii_end();
    let Some((kind, rest)) = line.split_first() else { return Some(Value::Nil) };
    let count = str::from_utf8(rest).ok().and_then(|count| count.parse::<u32>().ok()).map(|count| count as usize);
    let mut list = |count: usize| (0..count).map(|_| value(bytes, depth + 1)).collect::<Option<Vec<_>>>();
    Some(match (kind, count) {
        (b'-', _) => Value::Error(rest),
        (b'_', _) | (b'$' | b'*', None) => Value::Nil,
        (b'!', Some(length)) => Value::Error(&take(bytes, length + 2)?[..length]),
        (b'$' | b'=', Some(length)) => Value::Bulk(&take(bytes, length + 2)?[..length]),
        _ if depth == DEEPEST => Value::Simple(rest),
        (b'*' | b'~', Some(count)) => Value::List(list(count)?),
        (b'%', Some(count)) => Value::List(list(2 * count)?),
        (b'>', Some(count)) => Value::Push(list(count)?),
        // The value follows its attributes.
        (b'|', Some(count)) => list(2 * count + 1)?.pop()?,
        _ => Value::Simple(rest),
    })
}

impl Value<'_> {
    fn add_to(&self, data: &mut Vec<u8>) {
        match self {
            Value::Bulk(bytes) => add_value(data, bytes),
            Value::List(all) | Value::Push(all) => all.iter().for_each(|one| one.add_to(data)),
            // A count is no identity, although a script may return one as a status.
            Value::Simple(bytes) if !bytes.iter().all(u8::is_ascii_digit) => add_value(data, bytes),
            Value::Error(_) | Value::Nil | Value::Simple(_) => {}
        }
    }

    /// Makes it the result of a call.
    fn answer(&self, at: usize, session: &mut Session<'_>) {
        let call = &mut session.calls[at];
        let verb = call.request().map_or("", Request::verb);
        // With GET, nil is the old value.
        let returns_old = verb == "GETSET" || verb == "SET" && call.sent.to_ascii_uppercase().ends_with(b"\0GET");
        let (outcome, is_empty) = match self {
            Value::Bulk(bytes) => (Outcome::Done(printable(bytes).unwrap_or_default()), false),
            Value::Error(message) => (Outcome::Failed(text(message)), false),
            Value::List(all) if all.is_empty() => (Outcome::Done("empty".to_owned()), false),
            Value::List(_) | Value::Push(_) => (Outcome::Done(String::new()), false),
            // A script without a result returns nil, whatever it has changed.
            Value::Nil => {
                let is_script = verb.starts_with("EVAL") || verb == "FCALL";
                (Outcome::Done("nil".to_owned()), !returns_old && !is_script)
            }
            Value::Simple(bytes) => (Outcome::Done(text(bytes)), *bytes == b"0" && COUNTS_CHANGES.contains(&verb)),
        };
        self.add_to(&mut call.received);
        session.set_result(at, outcome, is_empty.then_some(0));
    }
}

impl Protocol for Redis {
    fn sent(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        let mut rest = bytes;
        let Value::List(words) = value(&mut rest, 0)? else {
            self.is_unreadable = true;
            return Some(0);
        };
        let (length, mut sent) = (bytes.len() - rest.len(), Vec::new());
        words.iter().for_each(|word| word.add_to(&mut sent));
        let name = tribunal_hosts::RequestNames::default().name(&bytes[..length]).unwrap_or_default().0;
        let purpose = match name.split(' ').next().unwrap_or_default() {
            "DISCARD" | "RESET" => Purpose::Rollback,
            "EXEC" => Purpose::Commit,
            "MULTI" => Purpose::Begin,
            verb if OF_SESSION.contains(&verb) || tribunal_hosts::is_read(verb) => Purpose::Other,
            _ => Purpose::Change,
        };
        let key = if let Some(Value::Bulk(key)) = words.get(1) { Some(key.to_vec()) } else { None };
        if name == "CLIENT" {
            match &sent.to_ascii_uppercase()[..] {
                b"\0CLIENT\0REPLY\0OFF" => self.silent = usize::MAX,
                b"\0CLIENT\0REPLY\0ON" => self.silent = 0,
                b"\0CLIENT\0REPLY\0SKIP" => self.silent = self.silent.max(2),
                _ => {}
            }
        }
        let request = Some(Request { name, purpose, key, ..Request::default() });
        if self.silent == 0 {
            session.send(request, sent);
        } else {
            self.silent -= 1;
            session.add(request, sent);
        }
        Some(length)
    }

    fn received(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        let mut rest = bytes;
        reply(&value(&mut rest, 0)?, session);
        Some(bytes.len() - rest.len())
    }

    fn is_unreadable(&self) -> bool {
        self.is_unreadable
    }
}

fn reply(value: &Value<'_>, session: &mut Session<'_>) -> Option<()> {
    let subscribes = |at: &usize| session.calls[*at].request().is_some_and(|one| one.verb().ends_with("SUBSCRIBE"));
    let Some(at) = session.waiting().filter(|at| !matches!(value, Value::Push(_)) || subscribes(at)) else {
        value.add_to(session.received()?);
        return None;
    };
    let is_open = session.statements.is_open;
    match (session.purpose(at), value) {
        (Purpose::Commit, Value::List(results)) if is_open => {
            let is_queued = |one: &usize| session.calls[*one].outcome == Outcome::Done("queued".to_owned());
            let queued = Vec::from_iter(session.unsettled().iter().copied().filter(is_queued));
            queued.into_iter().zip(results).for_each(|(one, result)| result.answer(one, session));
            session.reply(String::new(), None);
            session.settle(Fate::Stored, Some(at));
        }
        (_, Value::Simple(b"QUEUED")) if is_open => _ = session.reply("queued".to_owned(), None),
        (purpose, _) => {
            session.reply(String::new(), None);
            value.answer(at, session);
            match purpose {
                Purpose::Begin if session.calls[at].is_done() => session.statements.is_open = true,
                Purpose::Commit | Purpose::Rollback if is_open => session.settle(Fate::RolledBack, Some(at)),
                _ if !is_open => session.settle(Fate::Stored, None),
                _ => {}
            }
        }
    }
    Some(())
}
