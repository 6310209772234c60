//! The rules for one step of a part of a broker, as the model checker runs it.
//!
//! The checker merges states that have different pasts, so the rules keep nothing from one step to the next. They take what they
//! need from the state before the step. Only the rules about requests that wait, and about earlier fetches, need more.

use std::sync::LazyLock;

use tribunal_common::{BrokerConfig, Obs, QuorumRole};
use tribunal_contract::{ConnId, Time};
use tribunal_core::MetadataImage;
use tribunal_model::{Truth, Violation};
use tribunal_protocol::Message;
use tribunal_quorum::{Quorum, QuorumView};
use tribunal_replica::Replicas;

use super::{Rules, State, UnsyncedSegment};

/// What a voter shows of the metadata.
static NO_METADATA: LazyLock<MetadataImage> = LazyLock::new(MetadataImage::default);
/// What a part without a quorum shows of one.
const NO_QUORUM: QuorumView = QuorumView {
    role: QuorumRole::Unattached,
    epoch: 0,
    voted: None,
    durable: true,
    leader: None,
    high_watermark: i64::MAX,
    log_start: 0,
    log_end: 0,
    flushed: 0,
    last_epoch: 0,
    epoch_start: None,
    snapshot_end: None,
};

/// A part of a broker.
#[derive(Clone, Copy)]
pub enum PartState<'s> {
    /// The active controller, with its committed metadata.
    Controller(&'s MetadataImage),
    /// The replicas of a broker, with the metadata that it has applied.
    Replicas(&'s Replicas, &'s MetadataImage),
    /// A member of the quorum.
    Voter(&'s Quorum),
}

/// One step of a part.
pub struct PartStep<'s> {
    config: &'s BrokerConfig,
    before: Option<PartState<'s>>,
    after: PartState<'s>,
    unsynced_segment: UnsyncedSegment<'s>,
    truth: &'s Truth,
}

impl<'s> PartStep<'s> {
    /// There is no state `before` a start. The disk and the truth are those after the step.
    pub fn new(
        config: &'s BrokerConfig,
        (before, after): (Option<PartState<'s>>, PartState<'s>),
        unsynced_segment: UnsyncedSegment<'s>,
        truth: &'s Truth,
    ) -> PartStep<'s> {
        PartStep { config, before, after, unsynced_segment, truth }
    }

    /// The first rule that the step breaks.
    pub fn check<'m>(
        &self,
        at: Time,
        received: Option<(ConnId, &Message)>,
        observed: &[Obs],
        sent: impl Iterator<Item = (ConnId, &'m Message)>,
    ) -> Option<Violation> {
        let (node, after) = (self.config.node(), self.state(self.after));
        let mut rules = Rules::new(u32::MAX);
        let before = self.before.map(|before| self.state(before));
        match self.after {
            PartState::Controller(image) => {
                rules.controller.resume(before.as_ref().map_or(&NO_METADATA, |before| before.image), image)
            }
            // Its metadata was checked at the controller.
            PartState::Replicas(_, image) => rules.controller.skip_to(image),
            PartState::Voter(_) => {}
        }
        if let Some(before) = &before {
            rules.refusals.resume(before);
            rules.replicas.resume(before);
            received.into_iter().for_each(|(conn, message)| rules.receive(before, conn, message));
        }
        observed.iter().for_each(|obs| rules.observe(node, obs));
        sent.for_each(|(conn, message)| rules.sent(conn, message));
        let finding = rules.check_broker(&after);
        rules.note(finding);
        rules.report(at, node, self.truth.names())
    }

    fn state(&self, part: PartState<'s>) -> State<'s> {
        let PartStep { config, unsynced_segment, truth, .. } = *self;
        let (replicas, quorum, image) = match part {
            PartState::Controller(image) => (None, QuorumView { log_end: image.offset() + 1, ..NO_QUORUM }, image),
            PartState::Replicas(replicas, image) => (Some(replicas), NO_QUORUM, image),
            PartState::Voter(quorum) => (None, quorum.view(), &*NO_METADATA),
        };
        let (node, id) = (config.node(), config.node_id);
        State { node, id, config, broker: None, replicas, quorum, image, unsynced_segment, truth }
    }
}
