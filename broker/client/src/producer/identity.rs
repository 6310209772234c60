//! The producer id with which a producer numbers its batches (KIP-98), and its epochs (KIP-360).

use tribunal_common::{DynFx, timers};
use tribunal_contract::{Effects, Lane, NodeId, TimerId};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};

use crate::links::{Links, Readiness};
use crate::metadata::Metadata;
use crate::{NetConfig, backoff};

/// The producer id and epoch by which brokers recognize duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ProducerId {
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

/// The identity of one idempotent producer. Any broker can give it an id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Identity {
    stage: Stage,
    /// The number of requests in a row that failed.
    failures: u8,
    /// The position in the list of brokers of the next one to ask.
    next: u32,
    timer: TimerId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// The producer is not idempotent, or has not accepted a record yet.
    Unwanted,
    /// The producer needs an id.
    Wanted,
    /// This broker was asked.
    Asked(NodeId),
    /// A request failed. The timer ends the backoff.
    BackingOff,
    Known(ProducerId),
}

impl Identity {
    pub(crate) fn new(lane: Lane) -> Identity {
        let timer = TimerId { class: timers::PRODUCER_ID, index: u32::from(lane.0) };
        Identity { stage: Stage::Unwanted, failures: 0, next: 0, timer }
    }

    pub(crate) fn owns_timer(&self, id: TimerId) -> bool {
        id == self.timer
    }

    /// The producer id and epoch. `None` until a broker has given an id.
    pub(crate) fn known(&self) -> Option<ProducerId> {
        match self.stage {
            Stage::Known(id) => Some(id),
            _ => None,
        }
    }

    /// Requests a producer id, unless there is one.
    pub(crate) fn want(&mut self) {
        if self.stage == Stage::Unwanted {
            self.stage = Stage::Wanted;
        }
    }

    /// Begins the next epoch, or asks for a new id after the last epoch.
    pub(crate) fn bump(&mut self) {
        if let Stage::Known(ProducerId { id, epoch }) = self.stage {
            self.stage = match epoch.checked_add(1) {
                Some(epoch) => Stage::Known(ProducerId { id, epoch }),
                None => Stage::Wanted,
            };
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
        if self.stage != Stage::Wanted {
            return None;
        }
        let up = reach_any(config, metadata, links, &mut self.next, fx);
        if let Some(node) = up {
            self.stage = Stage::Asked(node);
        }
        up
    }

    /// Takes the id and epoch that the coordinator of the producer's transactions has given.
    pub(crate) fn set(&mut self, producer: ProducerId) {
        self.stage = Stage::Known(producer);
    }

    pub(crate) fn request() -> InitProducerIdRequest {
        InitProducerIdRequest { transaction_timeout_ms: i32::MAX, ..InitProducerIdRequest::default() }
    }

    /// Handles the answer of `node`. Returns whether there is a producer id now.
    pub(crate) fn answered(
        &mut self,
        config: &NetConfig,
        node: NodeId,
        response: &InitProducerIdResponse,
        fx: &mut DynFx<'_>,
    ) -> bool {
        if self.stage != Stage::Asked(node) {
            return false;
        }
        if response.error_code != ErrorCode::None.code() || response.producer_id < 0 {
            self.back_off(config, fx);
            return false;
        }
        self.failures = 0;
        self.stage = Stage::Known(ProducerId { id: response.producer_id, epoch: response.producer_epoch });
        true
    }

    /// Notes that the connection to `node` is lost.
    pub(crate) fn failed(&mut self, config: &NetConfig, node: NodeId, fx: &mut DynFx<'_>) {
        if self.stage == Stage::Asked(node) {
            self.back_off(config, fx);
        }
    }

    pub(crate) fn timer_fired(&mut self) {
        if self.stage == Stage::BackingOff {
            self.stage = Stage::Wanted;
        }
    }

    fn back_off(&mut self, config: &NetConfig, fx: &mut DynFx<'_>) {
        let (base, max) = (config.retry_backoff, config.retry_backoff_max);
        self.failures = backoff::bump(self.failures, base, max);
        let (min, max) = backoff::range(base, max, self.failures);
        self.stage = Stage::BackingOff;
        fx.set_timer(self.timer, min, max);
    }
}

/// A broker that is connected. Without one, opens a connection to the next broker: they are tried in turn, because the
/// last one may be down.
pub(crate) fn reach_any<C>(
    config: &NetConfig,
    metadata: &Metadata,
    links: &mut Links<C>,
    next: &mut u32,
    fx: &mut DynFx<'_>,
) -> Option<NodeId> {
    let brokers: &[NodeId] = if metadata.brokers.is_empty() { &config.bootstrap } else { &metadata.brokers };
    let up = brokers.iter().copied().find(|&node| matches!(links.readiness(node), Readiness::Up { .. }));
    if up.is_none() && !brokers.iter().any(|&node| links.readiness(node) == Readiness::Connecting) {
        let candidate = brokers.get(*next as usize % brokers.len().max(1)).copied();
        *next = next.wrapping_add(1);
        if let Some(candidate) = candidate {
            links.ready(fx, candidate, 1);
        }
    }
    up
}
