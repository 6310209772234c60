//! The errors that a client has got, with those that faults have injected.
//!
//! Each library has its own names for errors, and some have none. So the error of a failed call is taken from here.

use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use tribunal_hosts::clock;
use tribunal_model::libraries::Mistake;
use tribunal_protocol::{ApiKey, ErrorCode, ResponseBody};

use super::own_errors::{Origin, OwnErrors};

/// More errors than this exceed every limit on retries that a check counts.
const KEPT: usize = 1_024;

/// One error of one response. A connection that ended before the response counts as NETWORK_EXCEPTION.
#[derive(Clone, Copy, Debug)]
pub(super) struct WireError {
    pub(super) at: Instant,
    pub(super) api: ApiKey,
    pub(super) code: ErrorCode,
    pub(super) origin: Origin,
    /// The time of the next response of its API without an error.
    pub(super) overcome: Option<Instant>,
}

impl WireError {
    /// Whether a retry had succeeded by this time. A request to another leader says nothing about that.
    pub(super) fn was_overcome_by(&self, time: Instant) -> bool {
        use ApiKey::{Fetch, ListOffsets, OffsetForLeaderEpoch, Produce};
        self.overcome.is_some_and(|at| at <= time)
            && !matches!(self.api, Fetch | ListOffsets | OffsetForLeaderEpoch | Produce)
    }

    /// Whether Kafka does not let a client repeat the request, and does not just ask a member to join again.
    pub(super) fn is_refusal(&self) -> bool {
        use ErrorCode::{IllegalGeneration, RebalanceInProgress, UnknownMemberId};
        let asks_to_rejoin = matches!(self.api, ApiKey::Heartbeat | ApiKey::JoinGroup | ApiKey::SyncGroup)
            && matches!(self.code, IllegalGeneration | RebalanceInProgress | UnknownMemberId);
        !self.code.is_retriable() && !asks_to_rejoin
    }
}

#[derive(Debug, Default)]
pub(super) struct Errors {
    recent: VecDeque<WireError>,
    codes: BTreeSet<i16>,
    /// The APIs with errors that are not overcome.
    failing: BTreeSet<ApiKey>,
    /// The last error that the client has not caused itself, and the last such one that cannot be retried.
    pub(super) last_time: Option<Instant>,
    pub(super) last_refusal: Option<Instant>,
    pub(super) last_produce_response: Option<Instant>,
}

impl Errors {
    pub(super) fn see_response(&mut self, response: &ResponseBody, own: &mut OwnErrors) {
        let (api, mut codes) = (response.api_key(), BTreeSet::new());
        if api == ApiKey::Produce {
            self.last_produce_response = Some(clock::now());
        }
        response.for_each_error(&mut |code| _ = codes.insert(code));
        // These are ordinary steps of their protocols.
        let is_error = |code: &ErrorCode| api != ApiKey::ApiVersions && *code != ErrorCode::MemberIdRequired;
        let codes = Vec::from_iter(codes.into_iter().map(ErrorCode::from_code).filter(is_error));
        if codes.is_empty() && self.failing.remove(&api) {
            self.recent
                .iter_mut()
                .filter(|one| one.api == api)
                .for_each(|one| _ = one.overcome.get_or_insert(clock::now()));
        }
        codes.into_iter().for_each(|code| self.note(api, code, own.take_origin(api, code)));
    }

    pub(super) fn note(&mut self, api: ApiKey, code: ErrorCode, origin: Origin) {
        let error = WireError { at: clock::now(), api, code, origin, overcome: None };
        if self.recent.len() == KEPT {
            self.recent.pop_front();
        }
        self.recent.push_back(error);
        self.codes.insert(code.code());
        self.failing.insert(api);
        if origin == Origin::Outside {
            self.last_time = Some(error.at);
            self.last_refusal = error.is_refusal().then_some(error.at).or(self.last_refusal);
        }
    }

    /// The errors from this time on, the last one first.
    pub(super) fn since(&self, time: Instant) -> impl Iterator<Item = WireError> {
        self.recent.iter().rev().copied().take_while(move |one| one.at >= time)
    }

    /// The mistake by which the client has caused its last error with this code, from this time on.
    pub(super) fn mistake_behind(&self, code: Option<ErrorCode>, time: Instant) -> Option<Mistake> {
        match self.since(time).find(|one| Some(one.code) == code)?.origin {
            Origin::Mistake(mistake) => Some(mistake),
            Origin::Outside | Origin::Overlap => None,
        }
    }

    pub(super) fn has_had(&self, code: ErrorCode) -> bool {
        self.codes.contains(&code.code())
    }

    /// The first of the errors of one API that have led up to `last`, each within `gap` of the next.
    pub(super) fn first_of_series(&self, last: WireError, gap: Duration) -> Instant {
        let own = self.recent.iter().rev().filter(|one| one.api == last.api);
        own.fold(last.at, |first, one| if one.at + gap >= first { first.min(one.at) } else { first })
    }
}
