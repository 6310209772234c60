//! Reports replaced clients and blocked calls, with the responses that may have caused them.

use std::time::Instant;

use tribunal_client::ProducerConfig;
use tribunal_contract::Span;
use tribunal_hosts::clock;
use tribunal_language::internal::{Client, Library};
use tribunal_model::libraries::{Incident, LibraryError};
use tribunal_model::{AppCall, AppEvent};
use tribunal_protocol::{ApiKey, ErrorCode, ResponseBody};
use tribunal_world::external::{LibraryIncident, SeenError, Work};

use super::{Driver, settings};

/// The drivers give no library more retries than this.
const MOST_RETRIES: u64 = 10_000;
/// The least default of any library for the time between retries.
const USUAL_BACKOFF: Span = Span::from_millis(100);

/// The last times of what can explain an incident.
#[derive(Debug, Default)]
pub(super) struct Causes {
    /// A response with any error, one with an error that cannot be retried, and one to Produce.
    error: Option<Instant>,
    refusal: Option<Instant>,
    produce: Option<Instant>,
    /// The start of the last call that has shown the whole client to work.
    success: Option<Instant>,
    /// Whether the application has no working client since it last replaced one.
    is_replacing: bool,
}

impl Causes {
    pub(super) fn see_response(&mut self, response: &ResponseBody) {
        let (api, now) = (response.api_key(), Some(clock::now()));
        if api == ApiKey::Produce {
            self.produce = now;
        }
        response.for_each_error(&mut |code| {
            let error = ErrorCode::from_code(code);
            // These are ordinary steps of their protocols.
            if api == ApiKey::ApiVersions || error == ErrorCode::MemberIdRequired {
                return;
            }
            let asks_to_rejoin = matches!(api, ApiKey::Heartbeat | ApiKey::JoinGroup | ApiKey::SyncGroup)
                && matches!(
                    error,
                    ErrorCode::IllegalGeneration | ErrorCode::RebalanceInProgress | ErrorCode::UnknownMemberId
                );
            self.error = now;
            if !error.is_retriable() && !asks_to_rejoin {
                self.refusal = now;
            }
        });
    }
}

fn since(time: Instant) -> Span {
    Span::from_nanos(clock::since(time).as_nanos() as u64)
}

impl Driver {
    pub(super) fn tell(&self, event: AppEvent) {
        self.cluster().facts().borrow_mut().events.push(event);
    }

    /// Keeps the library's own words for an error that is none of Kafka's.
    pub(super) fn note_message(&self, operation: &'static str, response: &super::protocol::Response) {
        if let LibraryError { text, code: None, .. } = response.library_error() {
            self.cluster().facts().borrow_mut().library_messages.note(operation, &text);
        }
    }

    /// The call under way has returned.
    pub(super) fn returned(&self, call: AppCall, is_ok: bool) {
        self.tell(AppEvent::WaitsIn(None));
        let wire = &mut *self.wire.borrow_mut();
        let (Some((_, began)), causes) = (wire.calling.take(), &mut wire.causes) else { return };
        if is_ok && matches!(call, AppCall::CommitTransaction | AppCall::Open) {
            (causes.success, causes.is_replacing) = (Some(began), false);
        }
        let quiet = since(causes.error.into_iter().chain(causes.produce).fold(began, Instant::max));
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
        let causes = &mut self.wire.borrow_mut().causes;
        if std::mem::replace(&mut causes.is_replacing, true) {
            return;
        }
        self.cluster().facts().borrow_mut().errors.push(SeenError::of_replacement());
        // A client that has never opened may not fit its driver, which says nothing about the library.
        if let Some(success) = causes.success {
            let (got_error, was_refused) = (causes.error >= causes.success, causes.refusal >= causes.success);
            self.suffered(Incident::Replaced { error, since_success: since(success), got_error, was_refused });
        }
    }

    /// A send has failed with this error. `oldest` is the time of the oldest send that had no outcome.
    pub(super) fn gave_up(&self, error: ErrorCode, oldest: Instant) {
        let config = match &self.driven.work {
            Work::Member(own) => own.output.as_ref().map(|output| &output.client),
            Work::Producer(own) => Some(&own.client),
            Work::Consumer(_) => None,
        };
        if let Some(limit) = config.and_then(|config| self.least_patience(config)) {
            let was_refused = self.wire.borrow().causes.refusal >= Some(oldest);
            self.suffered(Incident::GaveUp { error, waited: since(oldest), limit, was_refused });
        }
    }

    /// The least time after which the library may fail a send by its own limits. `None` if they are unknown.
    fn least_patience(&self, config: &ProducerConfig) -> Option<Span> {
        let (given, ignored) =
            (settings::open(&self.driven, self.cluster().plan(), "", Some(""), false), self.ignored.borrow());
        let setting = |name: &str| given["producer"][name].as_u64().filter(|_| !ignored.contains(name));
        let retries = match (setting("retries"), &self.driven.client) {
            (Some(retries), _) => retries.min(MOST_RETRIES),
            (None, Client::Library(library, _) | Client::Local(library, _)) => match library {
                Library::Kafkajs => 5,
                Library::Sarama => 3,
                Library::Aiokafka | Library::FranzGo | Library::Java | Library::Librdkafka => MOST_RETRIES,
            },
            (None, Client::Command(_) | Client::Own) => return None,
        };
        // Its own settings have their own names, and any of them may be a limit.
        let is_limit = |name: &String| ["retr", "timeout"].iter().any(|word| name.to_lowercase().contains(word));
        if self.driven.workload.settings_of_library().0.keys().any(is_limit) {
            return None;
        }
        // Back-offs have a random part, and a library need not begin one that would end after the timeout.
        let backoff = setting("retry.backoff.ms").map_or(USUAL_BACKOFF, Span::from_millis).min(USUAL_BACKOFF);
        let timeout = setting("delivery.timeout.ms").map_or(config.net.request_timeout, Span::from_millis);
        let timeout = timeout.min(config.max_block).min(if config.transactional_id.is_some() {
            config.transaction_timeout
        } else {
            timeout
        });
        Some(Span(backoff.times(retries).0 / 2).min(Span(timeout.0 / 2)))
    }

    fn suffered(&self, what: Incident) {
        let request_timeout = match &self.driven.work {
            Work::Consumer(own) => own.client.net.request_timeout,
            Work::Member(own) => own.client.consumer.net.request_timeout,
            Work::Producer(own) => own.client.net.request_timeout,
        };
        let incident = LibraryIncident { node: self.driven.node, request_timeout, what, at: None };
        self.cluster().facts().borrow_mut().incidents.push(incident);
    }
}
