//! The requests of client libraries, for a hunt that derives its faults from them.

use std::cell::RefCell;
use std::sync::Arc;

use tribunal_server::faults::{Logged, RequestLog};

thread_local! {
    /// `None` unless somebody has asked for this thread's requests.
    static LOG: RefCell<Option<Arc<RequestLog>>> = const { RefCell::new(None) };
}

pub(crate) fn note_request(request: &tribunal_faults::Request<'_>) {
    if let Some((log, body)) = LOG.with_borrow(Clone::clone).zip(request.body)
        && let Some(entry) = log.add(Logged::of(&Arc::new(0), request.client_id, body, request.topic_name))
    {
        entry.detail(request.version, body);
    }
}

/// The requests that libraries send while this thread does some work.
pub fn requests_during<T>(work: impl FnOnce() -> T) -> Arc<RequestLog> {
    LOG.set(Some(Arc::default()));
    work();
    LOG.take().unwrap_or_default()
}
