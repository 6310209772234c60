//! Reports replaced clients and blocked calls, with the responses that may have caused them.

use std::time::{Duration, Instant};

use tribunal_contract::Span;
use tribunal_hosts::clock;
use tribunal_model::libraries::{Incident, LibraryError};
use tribunal_model::{AppCall, AppEvent};
use tribunal_world::external::{LibraryIncident, SeenError, Work};

use super::Driver;

/// How long before a failure its cause may have come.
pub(super) const LOOK_BACK: Duration = Duration::from_nanos(Incident::BACKOFFS.0);

/// How the application's clients have worked.
#[derive(Debug, Default)]
pub(super) struct Replacements {
    /// The start of the last call that has shown the whole client to work.
    success: Option<Instant>,
    /// Whether the application has no working client since it last replaced one.
    is_replacing: bool,
}

pub(super) fn since(time: Instant) -> Span {
    Span::from_nanos(clock::since(time).as_nanos() as u64)
}

pub(super) fn before(time: Instant, length: Duration) -> Instant {
    time.checked_sub(length).unwrap_or(time)
}

impl Driver {
    pub(super) fn tell(&self, event: AppEvent) {
        self.cluster().facts().borrow_mut().events.push(event);
    }

    /// The call under way has returned.
    pub(super) fn returned(&self, call: AppCall, is_ok: bool) {
        self.tell(AppEvent::WaitsIn(None));
        let wire = &mut *self.wire.borrow_mut();
        let Some((_, began)) = wire.calling.take() else { return };
        if is_ok && matches!(call, AppCall::CommitTransaction | AppCall::Open) {
            wire.replacements = Replacements { success: Some(began), is_replacing: false };
        }
        if is_ok && call == AppCall::Commit {
            wire.committed = Some(began);
        }
        let quiet =
            since(wire.errors.last_time.into_iter().chain(wire.errors.last_produce_response).fold(began, Instant::max));
        if quiet > Incident::BACKOFFS {
            let own_waits = match &self.driven.work {
                Work::Consumer(own) => own.client.max_wait,
                Work::Member(own) => {
                    own.client.consumer.max_wait + own.client.session_timeout + own.client.max_poll_interval
                }
                Work::Producer(own) => own.client.linger,
            };
            self.suffered(Incident::Blocked { call, took: since(began), quiet, own_waits });
        }
    }

    /// The application replaces its client. Its attempts count as one until a new client has opened.
    pub(super) fn replaced(&self, error: LibraryError) {
        self.replaced_after.borrow_mut().push(error.text.clone());
        let wire = &mut *self.wire.borrow_mut();
        if std::mem::replace(&mut wire.replacements.is_replacing, true) {
            return;
        }
        self.cluster().facts().borrow_mut().errors.push(SeenError::of_replacement());
        // A client that has never opened may not fit its driver, which says nothing about the library.
        if let Some(success) = wire.replacements.success {
            let (got_error, was_refused) =
                (wire.errors.last_time >= Some(success), wire.errors.last_refusal >= Some(success));
            let mistake = wire.errors.mistake_behind(error.code, success);
            self.suffered(Incident::Replaced { error, since_success: since(success), got_error, was_refused, mistake });
        }
    }

    pub(super) fn request_timeout(&self) -> Span {
        match &self.driven.work {
            Work::Consumer(own) => own.client.net.request_timeout,
            Work::Member(own) => own.client.consumer.net.request_timeout,
            Work::Producer(own) => own.client.net.request_timeout,
        }
    }

    pub(super) fn suffered(&self, what: Incident) {
        let incident =
            LibraryIncident { node: self.driven.node, request_timeout: self.request_timeout(), what, at: None };
        self.cluster().facts().borrow_mut().incidents.push(incident);
    }
}
