//! Finds the error behind a failed send, poll or commit, and reports one that the library could have retried.

use std::time::Instant;

use tribunal_client::ProducerConfig;
use tribunal_contract::Span;
use tribunal_hosts::clock;
use tribunal_language::{Client, Library};
use tribunal_model::AppCall;
use tribunal_model::libraries::{GivenUp, Incident, LibraryError};
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_world::external::Work;

use super::errors::WireError;
use super::incidents::{LOOK_BACK, before, since};
use super::own_errors::Origin;
use super::{Driver, settings};

/// The drivers give no library more retries than this.
const MOST_RETRIES: u64 = 10_000;
/// The least default of any library for the time between retries.
const USUAL_BACKOFF: Span = Span::from_millis(100);

/// How long a library retries at least. It may give up when it has used up either limit.
#[derive(Clone, Copy)]
struct Patience {
    time: Span,
    retries: u64,
    /// The least time that those retries take.
    retries_take: Span,
}

/// Whether an error of this API can make this call fail. `None` stands for a send.
fn serves(api: ApiKey, call: Option<AppCall>) -> bool {
    use ApiKey::*;
    let of_producers = matches!(api, AddPartitionsToTxn | InitProducerId | Produce);
    let of_transactions = matches!(api, AddOffsetsToTxn | EndTxn | TxnOffsetCommit);
    match call {
        None => of_producers || matches!(api, FindCoordinator | Metadata),
        Some(AppCall::Commit) => matches!(api, FindCoordinator | OffsetCommit),
        Some(AppCall::AbortTransaction | AppCall::BeginTransaction | AppCall::CommitTransaction) => {
            of_producers || of_transactions || api == FindCoordinator
        }
        Some(AppCall::Poll | AppCall::Seek) => !of_producers && !of_transactions && api != OffsetCommit,
        Some(_) => true,
    }
}

impl Driver {
    /// The errors that can be behind a failure of this call, the last one first.
    fn errors_of(&self, call: Option<AppCall>, began: Instant) -> Vec<WireError> {
        let wire = self.wire.borrow();
        let is_settled = |one: &WireError| match call {
            // Each rebalance begins with this error.
            _ if one.code == ErrorCode::RebalanceInProgress => true,
            // A library may abort a transaction for a reason of its own, after it has retried a request.
            Some(AppCall::CommitTransaction) => one.overcome.is_some(),
            Some(AppCall::Poll) => one.overcome.zip(wire.drained).is_some_and(|(at, drained)| at <= drained),
            _ => one.was_overcome_by(clock::now()),
        };
        wire.errors.since(began).filter(|one| serves(one.api, call) && (one.is_refusal() || !is_settled(one))).collect()
    }

    /// The time from which an error can be behind the call under way. A poll also reports what has happened between polls.
    pub(super) fn start_of(&self, call: AppCall) -> Instant {
        let wire = self.wire.borrow();
        let began = wire.calling.map_or_else(clock::now, |(_, began)| began);
        if call == AppCall::Poll { before(wire.drained.unwrap_or(began), LOOK_BACK) } else { began }
    }

    /// Replaces the driver's code for a failure, unless a broker has sent it or the client raises it by itself.
    pub(super) fn error_on_wire(&self, call: Option<AppCall>, began: Instant, said: LibraryError) -> LibraryError {
        use ErrorCode::*;
        let (errors, wire) = (self.errors_of(call, began), self.wire.borrow());
        let sent = || errors.iter().filter(|one| one.code != NetworkException);
        let last = sent().find(|one| one.is_refusal()).or_else(|| sent().next()).map(|one| one.code);
        let code = match said.code {
            Some(code) if code == RequestTimedOut || errors.iter().any(|one| one.code == code) => Some(code),
            _ if last.is_some() => last,
            // Drivers give this code to what they have no other for.
            Some(UnknownServerError | None) => Option::None,
            Some(code @ (MessageTooLarge | NetworkException | RecordListTooLarge)) => Some(code),
            code => code.filter(|code| wire.errors.has_had(*code) || wire.cannot_read(|api| serves(api, call))),
        };
        let said = LibraryError { code, ..said };
        if code.is_none() {
            self.cluster().facts().borrow_mut().library_messages.note(call.map_or("send", AppCall::name), &said.text);
        }
        said
    }

    /// A send has failed. `oldest` is the time of the oldest send that had no outcome, which may have been in the same batch.
    pub(super) fn send_failed(&self, error: &LibraryError, sent: Instant, oldest: Instant) {
        if self.report_mistake(None, error, oldest) {
            return;
        }
        let Some(patience) = self.producer().and_then(|config| self.patience_for_sends(config)) else { return };
        // A timeout of the library's own has no response.
        if let Some(code) = self.errors_of(None, sent).first().map(|last| last.code).or(error.code) {
            let was_refused = self.wire.borrow().errors.last_refusal >= Some(oldest);
            self.gave_up((None, code, error), oldest, patience, was_refused);
        }
    }

    /// A poll or a commit has failed, and the library has not said that its client cannot go on.
    pub(super) fn call_failed(&self, call: AppCall, error: &LibraryError, began: Instant) {
        let is_judged = match call {
            AppCall::Commit => self.installed.hello.supports("commit-outcome"),
            call => matches!(call, AppCall::CommitTransaction | AppCall::Poll),
        };
        if !is_judged || self.share().is_some() || self.wire.borrow().cannot_read(|api| serves(api, Some(call))) {
            return;
        }
        if self.report_mistake(Some(call), error, began) {
            return;
        }
        let errors = self.errors_of(Some(call), began);
        // A member cannot commit during a rebalance, and nothing can be retried without a place in the group.
        let is_displaced = |time| {
            let member = &mut self.wire.borrow_mut().membership;
            member.has_expired_since(time) || call == AppCall::Commit && member.has_rebalanced_since(time)
        };
        let Some(last) = errors.first() else {
            // The application replaces its client after most failures of a transaction, which has a check of its own.
            if call != AppCall::CommitTransaction {
                let reported = self.wire.borrow().drained.unwrap_or(began);
                let earlier = before(reported, LOOK_BACK);
                // A request that the library has timed out has no response.
                let may_have_timed_out = call == AppCall::Commit && since(began).times(2) >= self.request_timeout();
                // A commit that has succeeded since shows that the member had its place in the group.
                let placed = self
                    .wire
                    .borrow()
                    .committed
                    .filter(|_| call == AppCall::Commit)
                    .map_or(earlier, |at| at.max(earlier));
                let has_cause = may_have_timed_out
                    || is_displaced(placed)
                    || self.wire.borrow().errors.since(earlier).any(|one| !one.was_overcome_by(reported));
                let (text, since_cause) = (error.text.clone(), since(earlier));
                self.suffered(Incident::GaveUp(GivenUp::WithoutError { call, text, since_cause, has_cause }));
            }
            return;
        };
        let Some(patience) = self.patience_for_calls() else { return };
        let is_refusal = |one: &WireError| one.origin == Origin::Outside && !one.code.is_retriable();
        let was_refused = errors.iter().any(is_refusal) || is_displaced(began);
        let first = match call {
            AppCall::Poll => self.wire.borrow().errors.first_of_series(*last, LOOK_BACK),
            _ => began,
        };
        self.gave_up((Some(call), last.code, error), first, patience, was_refused);
    }

    /// Reports a send or a call that has failed with an error that the library has caused. Returns whether it has.
    fn report_mistake(&self, call: Option<AppCall>, error: &LibraryError, began: Instant) -> bool {
        let errors = &self.wire.borrow().errors;
        let Some(mistake) = errors.mistake_behind(error.code, began) else { return false };
        let (text, took, was_refused) = (error.text.clone(), since(began), errors.last_refusal >= Some(began));
        self.suffered(Incident::GaveUp(GivenUp::AfterMistake { call, mistake, text, took, was_refused }));
        true
    }

    fn gave_up(
        &self,
        (call, error, said): (Option<AppCall>, ErrorCode, &LibraryError),
        first: Instant,
        patience: Patience,
        was_refused: bool,
    ) {
        let attempts = self.wire.borrow().errors.since(first).filter(|one| serves(one.api, call)).count() as u64;
        if attempts <= patience.retries {
            let (text, waited, Patience { time, retries_take, .. }) = (said.text.clone(), since(first), patience);
            // A record also uses up retries while it waits behind a failing batch, so responses count only its first attempt.
            let limit = if call.is_none() && attempts != 1 { time.min(retries_take) } else { time };
            self.suffered(Incident::GaveUp(GivenUp::Retriable {
                call,
                error,
                text,
                waited,
                limit,
                retries_take,
                was_refused,
            }));
        }
    }

    fn producer(&self) -> Option<&ProducerConfig> {
        match &self.driven.work {
            Work::Member(own) => own.output.as_ref().map(|output| &output.client),
            Work::Producer(own) => Some(&own.client),
            Work::Consumer(_) => None,
        }
    }

    /// The least value that the library has got for a setting of its producer or its consumer.
    fn setting(&self, name: &str) -> Option<u64> {
        let given = settings::open(&self.driven, self.cluster().plan(), "", Some(""), false);
        let values = ["consumer", "producer"].into_iter().filter_map(|role| given[role][name].as_u64());
        values.min().filter(|_| !self.ignored.borrow().contains(name))
    }

    /// `None` if the limits are unknown.
    fn patience_for_sends(&self, config: &ProducerConfig) -> Option<Patience> {
        let retries = match (self.setting("retries"), &self.driven.client) {
            (Some(retries), _) => retries.min(MOST_RETRIES),
            (None, Client::Library(library, _) | Client::Local(library, _)) => match library {
                Library::Kafkajs => 5,
                Library::Sarama => 3,
                Library::Aiokafka | Library::FranzGo | Library::Java | Library::Librdkafka => MOST_RETRIES,
            },
            (None, Client::Command(_) | Client::Own) => u64::from(config.retries.min(1)),
        };
        let timeout = self.setting("delivery.timeout.ms").map_or(config.net.request_timeout, Span::from_millis);
        self.patience(retries, timeout)
    }

    /// Kafka has no setting for the retries of polls and commits, so these are the libraries' own limits.
    fn patience_for_calls(&self) -> Option<Patience> {
        let retries = match &self.driven.client {
            Client::Library(library, _) | Client::Local(library, _) => match library {
                Library::Aiokafka | Library::Java => MOST_RETRIES,
                Library::FranzGo => 20,
                Library::Kafkajs => self.setting("retries").map_or(5, |given| given.min(5)),
                Library::Librdkafka => 2,
                Library::Sarama => 3,
            },
            Client::Command(_) | Client::Own => 1,
        };
        let session = if let Work::Member(own) = &self.driven.work { Some(own.client.session_timeout) } else { None };
        self.patience(retries, session.into_iter().fold(self.request_timeout(), Span::min))
    }

    fn patience(&self, retries: u64, timeout: Span) -> Option<Patience> {
        // Its own settings have their own names, and any of them may be a limit.
        let is_limit =
            |name: &String| ["buffering", "retr", "timeout"].iter().any(|word| name.to_lowercase().contains(word));
        if self.driven.workload.settings_of_library().0.keys().any(is_limit) {
            return None;
        }
        let of_producer = self.producer().into_iter().flat_map(|own| {
            std::iter::once(own.max_block).chain(own.transactional_id.as_ref().map(|_| own.transaction_timeout))
        });
        // Back-offs have a random part, and a library need not begin one that would end after the timeout.
        let backoff = self.setting("retry.backoff.ms").map_or(USUAL_BACKOFF, Span::from_millis).min(USUAL_BACKOFF);
        let [time, retries_take] =
            [of_producer.fold(timeout, Span::min), backoff.times(retries)].map(|all| Span(all.0 / 2));
        Some(Patience { time, retries, retries_take })
    }
}
