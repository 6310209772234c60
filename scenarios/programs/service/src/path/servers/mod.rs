//! The requests to a database or an app, each with the result that its reply gives.
//!
//! | for | open |
//! |---|---|
//! | which reply belongs to which statement, and what becomes of a transaction | `session.rs` |
//! | the protocols | `postgres.rs`, `mysql.rs`, `redis.rs`; HTTP and unknown ones in `other.rs` |
//! | the statements of an SQL text | `sql.rs` |

mod mysql;
mod other;
mod postgres;
mod prepared;
mod redis;
mod session;
mod sql;
#[cfg(test)]
mod tests;

use tribunal_process::Transfer;

pub(super) use self::prepared::settle_prepared;
use self::session::{Session, Statements};
use super::calls::{Call, Fate, Outcome, break_of};

/// Decodes the bytes of one connection. Each method takes one message from the front of the bytes and returns its length, or `None`
/// if the message is incomplete.
trait Protocol {
    fn sent(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize>;
    fn received(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize>;

    /// Whether the rest of the connection is encrypted or compressed.
    fn is_unreadable(&self) -> bool {
        false
    }
}

#[derive(Default)]
pub(super) struct ServerConnection {
    /// `None` before the first bytes.
    protocol: Option<Box<dyn Protocol>>,
    statements: Statements,
    /// The sent and the received bytes that are no whole message yet.
    incomplete: [Vec<u8>; 2],
    is_broken: bool,
}

impl ServerConnection {
    /// `new` is the call that this transfer would begin.
    pub(super) fn take(&mut self, transfer: Transfer, new: Call, calls: &mut Vec<Call>) {
        let mut session = Session { statements: &mut self.statements, calls, new: &new };
        let (is_sent, mut bytes) = match (break_of(&transfer), transfer) {
            _ if self.is_broken => return,
            (Some(why), transfer) => {
                self.is_broken = true;
                if !session.break_off(&why, matches!(transfer, Transfer::Closed))
                    && matches!(transfer, Transfer::Failed(_))
                {
                    calls.push(Call { outcome: Outcome::Failed(why), ..new });
                }
                return;
            }
            (_, Transfer::Sent(bytes)) => (true, bytes),
            (_, Transfer::Received(bytes)) => (false, bytes),
            (_, Transfer::Closed | Transfer::Failed(_)) => return,
        };
        let protocol = self.protocol.get_or_insert_with(|| protocol_of(is_sent, &bytes));
        let (buffer, mut used) = (&mut self.incomplete[usize::from(is_sent)], 0);
        buffer.append(&mut bytes);
        while let rest @ [_, ..] = &buffer[used..] {
            let length =
                if is_sent { protocol.sent(rest, &mut session) } else { protocol.received(rest, &mut session) };
            let Some(length) = length else { break };
            used += length;
            if protocol.is_unreadable() {
                session.reply(String::new(), None);
                session.settle(Fate::Unknown, None);
                *protocol = Box::<other::Other>::default();
            }
        }
        buffer.drain(..used);
    }

    /// Decides the fate of what the connection has left open.
    pub(super) fn finish(&mut self, calls: &mut [Call]) {
        self.statements.abandon(calls);
    }
}

fn protocol_of(is_sent: bool, first: &[u8]) -> Box<dyn Protocol> {
    match (is_sent, first) {
        // The start-up message of protocol 3, or the question for encryption before it.
        (true, [0, 0, _, _, 0, 3, 0, _, b'a'..=b'z', ..] | [0, 0, 0, 8, 4, 210, ..]) => {
            Box::<postgres::Postgres>::default()
        }
        (true, [b'*', b'1'..=b'9', ..]) => Box::<redis::Redis>::default(),
        // The greeting of protocol 10 or its first bytes. Some clients read the header of a packet on its own.
        (false, [_, 0, 0, 0] | [_, 0, 0, 0, 10 | 0xff, ..]) => Box::<mysql::MySql>::default(),
        _ => Box::<other::Other>::default(),
    }
}

/// The beginning of a message's first line.
fn text(bytes: &[u8]) -> String {
    format!("{:.120}", String::from_utf8_lossy(bytes).lines().next().unwrap_or_default())
}

/// Takes so many bytes from the front.
fn take<'b>(bytes: &mut &'b [u8], count: usize) -> Option<&'b [u8]> {
    bytes.split_off(..count)
}

/// Adds a value to the data in which identities are looked for.
fn add_value(data: &mut Vec<u8>, value: &[u8]) {
    data.push(0);
    data.extend(value);
}

/// A number or a truth value, which a path may print. Any other value of a reply may be a secret.
fn printable(value: &[u8]) -> Option<String> {
    let digits = value.strip_prefix(b"-").unwrap_or(value);
    let is_number = (1..=5).contains(&digits.len()) && digits.iter().all(u8::is_ascii_digit);
    match value {
        b"f" => Some("false".to_owned()),
        b"t" => Some("true".to_owned()),
        _ => is_number.then(|| text(value)),
    }
}

/// A number of rows in words, with the value of a result that has only one.
fn rows(number: u64, value: Option<String>) -> String {
    match (number, value) {
        (0, _) => "no row".to_owned(),
        (1, Some(value)) => format!("1 row ({value})"),
        _ => tribunal_reports::words::count(number, "row"),
    }
}
