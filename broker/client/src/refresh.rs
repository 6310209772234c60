//! Metadata refresh: the decision when to ask, and which broker.
//!
//! A client asks the broker that answers soonest, which is mostly the same one. If that broker is cut off from the controller,
//! it names a deposed leader for as long as the cut lasts. So when errors go on and answers bring no news, all brokers are asked in turn.

use tribunal_common::{DynFx, timers};
use tribunal_contract::{Effects, Lane, NodeId, Span, TimerId};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::metadata_response::MetadataResponse;

use crate::links::{Links, Readiness};
use crate::metadata::Metadata;
use crate::{NetConfig, backoff};

/// The doubts at which all brokers are asked. With the default `retry.backoff.ms`, errors in quick succession take 3 s to raise them.
const MAX_DOUBTS: u8 = 30;
/// The doubts of an error that comes after the back-off has ended, such as a timeout. An earlier error counts once.
const DOUBTS_OF_A_LATE_ERROR: u8 = 10;

/// The refresh of one client. At most one metadata request is in flight, and two requests are at least
/// `retry.backoff.ms` apart, however many errors ask for a refresh.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Refresh {
    stage: Stage,
    /// Whether a topic came into use after the request in flight was encoded.
    again: bool,
    /// The number of rounds in a row in which no broker answered.
    failures: u8,
    /// The weight of the errors since an answer last brought news.
    doubts: u8,
    /// [`NetConfig::asks_all_brokers`].
    may_doubt: bool,
    /// The brokers not tried yet in this round.
    untried: Vec<NodeId>,
    timer: TimerId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// No refresh is needed. The timer fires when the metadata is too old.
    Fresh,
    /// A refresh is needed.
    Wanted,
    /// This broker will be asked as soon as its connection is up.
    Chosen(NodeId),
    /// This broker was asked.
    Asked(NodeId),
    /// A broker has just answered, or all have just failed to. The timer ends the wait.
    Resting { wanted: bool },
}

impl Refresh {
    pub(crate) fn new(lane: Lane, config: &NetConfig) -> Refresh {
        Refresh {
            stage: Stage::Fresh,
            again: false,
            failures: 0,
            doubts: 0,
            may_doubt: config.asks_all_brokers,
            untried: Vec::new(),
            timer: TimerId { class: timers::CLIENT_METADATA, index: u32::from(lane.0) },
        }
    }

    pub(crate) fn owns_timer(&self, id: TimerId) -> bool {
        id == self.timer
    }

    /// Whether no broker has answered in the last round.
    pub(crate) fn has_failed(&self) -> bool {
        self.failures > 0
    }

    /// Asks for a refresh because the metadata is incomplete or wrong.
    pub(crate) fn want(&mut self) {
        let (stage, doubts) = match self.stage {
            Stage::Fresh => (Stage::Wanted, DOUBTS_OF_A_LATE_ERROR),
            Stage::Resting { wanted: false } => (Stage::Resting { wanted: true }, 1),
            Stage::Resting { wanted: true } | Stage::Wanted | Stage::Chosen(_) | Stage::Asked(_) => return,
        };
        self.stage = stage;
        if self.may_doubt {
            self.doubts = MAX_DOUBTS.min(self.doubts + doubts);
        }
    }

    /// Asks for a refresh for a new topic. Unlike after an error there is no wait, unless no broker answers.
    pub(crate) fn want_new_topic(&mut self) {
        match self.stage {
            Stage::Asked(_) => self.again = true,
            Stage::Resting { .. } if self.failures == 0 => self.stage = Stage::Wanted,
            _ => self.want(),
        }
    }

    /// The broker to which the request must be sent now, if any. The request then counts as sent.
    pub(crate) fn next<C>(
        &mut self,
        config: &NetConfig,
        metadata: &Metadata,
        links: &mut Links<C>,
        fx: &mut DynFx<'_>,
    ) -> Option<NodeId> {
        loop {
            match self.stage {
                Stage::Wanted => match self.choose(config, metadata, links, fx) {
                    Some(node) => self.stage = Stage::Chosen(node),
                    None => {
                        self.rest(config, fx);
                        return None;
                    }
                },
                Stage::Chosen(node) => match links.readiness(node) {
                    Readiness::Up { .. } => {
                        self.stage = Stage::Asked(node);
                        return Some(node);
                    }
                    Readiness::BackingOff => self.stage = Stage::Wanted,
                    Readiness::Closed | Readiness::Connecting => {
                        links.ready(fx, node, 1);
                        return None;
                    }
                },
                Stage::Fresh | Stage::Asked(_) | Stage::Resting { .. } => return None,
            }
        }
    }

    /// Chooses one of the brokers that would answer soonest: the least loaded connections first, then connecting ones,
    /// then closed ones. Returns `None` if every broker was tried in this round. Brokers whose connection just failed
    /// count as tried.
    fn choose<C>(
        &mut self,
        config: &NetConfig,
        metadata: &Metadata,
        links: &Links<C>,
        fx: &mut DynFx<'_>,
    ) -> Option<NodeId> {
        if self.untried.is_empty() {
            // The bootstrap brokers are always included. They are the last resort if all known brokers are down
            // (KIP-899).
            self.untried.extend(metadata.brokers.iter().chain(&config.bootstrap));
            self.untried.sort_unstable();
            self.untried.dedup();
        }
        let best = self.untried.iter().map(|&node| links.readiness(node)).min()?;
        if best == Readiness::BackingOff {
            self.untried.clear();
            return None;
        }
        let count = self.untried.iter().filter(|&&node| links.readiness(node) == best).count();
        let nth = if count > 1 { fx.choose(count as u32) as usize } else { 0 };
        let index = (0..self.untried.len()).filter(|&i| links.readiness(self.untried[i]) == best).nth(nth)?;
        Some(self.untried.remove(index))
    }

    /// Notes that the connection to `node` could not be opened or was lost, or that the node answered with an error.
    pub(crate) fn failed(&mut self, config: &NetConfig, node: NodeId, fx: &mut DynFx<'_>) {
        if !matches!(self.stage, Stage::Chosen(chosen) | Stage::Asked(chosen) if chosen == node) {
            return;
        }
        if self.untried.is_empty() {
            self.rest(config, fx);
        } else {
            self.stage = Stage::Wanted;
        }
    }

    fn rest(&mut self, config: &NetConfig, fx: &mut DynFx<'_>) {
        // Every broker has had its turn.
        if self.doubts == MAX_DOUBTS {
            self.doubts = 0;
        }
        let (base, max) = (config.retry_backoff, config.retry_backoff_max);
        self.failures = backoff::bump(self.failures, base, max);
        let (min, max) = backoff::range(base, max, self.failures);
        fx.set_timer(self.timer, min, max);
        self.stage = Stage::Resting { wanted: true };
    }

    /// Handles the answer of `node`. Updates `metadata` unless the answer is an error or blank. Returns whether it did.
    pub(crate) fn answered(
        &mut self,
        config: &NetConfig,
        node: NodeId,
        response: &MetadataResponse,
        metadata: &mut Metadata,
        fx: &mut DynFx<'_>,
    ) -> bool {
        // A broker that has just started knows no broker and no topic. That does not say that the topics are gone.
        let is_blank = response.brokers.is_empty() && response.topics.iter().all(|topic| topic.error_code != 0);
        if is_blank || response.error_code != ErrorCode::None.code() {
            self.failed(config, node, fx);
            return false;
        }
        let before = metadata.progress();
        metadata.update(response);
        let has_asked_all = self.doubts == MAX_DOUBTS && self.untried.is_empty();
        if has_asked_all || metadata.progress() != before {
            self.doubts = 0;
        }
        self.succeeded(config, fx);
        true
    }

    fn succeeded(&mut self, config: &NetConfig, fx: &mut DynFx<'_>) {
        self.failures = 0;
        let asks_all = self.doubts == MAX_DOUBTS;
        if !asks_all {
            self.untried.clear();
        }
        if std::mem::take(&mut self.again) {
            self.stage = Stage::Wanted;
            return;
        }
        self.stage = Stage::Resting { wanted: asks_all };
        let (min, max) = backoff::range(config.retry_backoff, config.retry_backoff_max, 1);
        fx.set_timer(self.timer, min, max);
    }

    /// Handles the timer of [`Refresh::owns_timer`].
    pub(crate) fn timer_fired(&mut self, config: &NetConfig, fx: &mut DynFx<'_>) {
        match self.stage {
            Stage::Resting { wanted: false } => {
                self.stage = Stage::Fresh;
                if config.metadata_max_age > Span::ZERO {
                    fx.set_timer(self.timer, config.metadata_max_age, config.metadata_max_age);
                }
            }
            Stage::Resting { wanted: true } | Stage::Fresh => self.stage = Stage::Wanted,
            Stage::Wanted | Stage::Chosen(_) | Stage::Asked(_) => {}
        }
    }
}
