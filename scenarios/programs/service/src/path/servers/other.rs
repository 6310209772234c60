//! HTTP, and protocols that are unknown or encrypted. A reply is whatever arrives before the next request.

use tribunal_hosts::RequestNames;

use super::super::calls::{Fate, Outcome, Purpose, Request};
use super::session::Session;
use super::{Protocol, text};

#[derive(Default)]
pub(super) struct Other {
    names: RequestNames,
}

impl Protocol for Other {
    fn sent(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        match (self.names.name(bytes), session.waiting()) {
            (None, Some(at)) => session.calls[at].sent.extend(bytes),
            (named, _) => {
                // The replies to requests that are sent together are all read after the last.
                if session.reply(String::new(), None).is_some() {
                    session.settle(Fate::Stored, None);
                }
                let request = named.map(|(name, is_lasting)| {
                    let purpose = if is_lasting { Purpose::Change } else { Purpose::Other };
                    Request { name, purpose, ..Request::default() }
                });
                session.send(request, bytes.to_vec());
            }
        }
        Some(bytes.len())
    }

    fn received(&mut self, bytes: &[u8], session: &mut Session<'_>) -> Option<usize> {
        let lacks_status = b"HTTP/".starts_with(bytes) || bytes.starts_with(b"HTTP/") && !bytes.contains(&b'\n');
        if lacks_status && session.waiting().is_some() {
            return None;
        }
        let status = bytes.strip_prefix(b"HTTP/").and_then(|rest| rest.get(4..));
        // The body of the request follows such a response.
        if status.is_some_and(|status| status.starts_with(b"100")) {
            return Some(memchr::memmem::find(bytes, b"\r\n\r\n")? + 4);
        }
        session.received().into_iter().for_each(|received| received.extend(bytes));
        if let Some(at) = session.reply(status.map(text).unwrap_or_default(), None) {
            if let Some(status) = status.filter(|status| *status >= b"400".as_slice()) {
                session.calls[at].outcome = Outcome::Failed(text(status));
            }
            // A server may fail after it has made its change.
            session.settle(if session.calls[at].is_done() { Fate::Stored } else { Fate::Unknown }, None);
        }
        Some(bytes.len())
    }
}
