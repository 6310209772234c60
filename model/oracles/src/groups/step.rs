//! One step of a group.

use tribunal_model::Entity;

use super::state::State;
use crate::View;
use crate::exchange::Exchange;
use crate::open::Open;

pub(super) struct Step<'s> {
    pub(super) view: &'s View<'s>,
    pub(super) entity: &'s Entity,
    pub(super) old: &'s State,
    pub(super) new: &'s State,
    /// The requests for the group that have ended in this step, or that may have been carried out in it.
    pub(super) asked: Vec<&'s Exchange>,
    /// The broker's requests without a response.
    pub(super) open: &'s Open,
    /// The producer id of each marker that was written, and whether it commits.
    pub(super) markers: Vec<(i64, bool)>,
    pub(super) has_removed_topic: bool,
}

impl<'s> Step<'s> {
    /// The request of this step, if it is certainly the only one that was carried out.
    pub(super) fn only(&self) -> Option<&'s Exchange> {
        self.asked.iter().copied().find(|one| one.is_new).filter(|_| self.asked.iter().all(|one| one.is_exact))
    }

    /// The requests that may have been carried out in this step.
    pub(super) fn fresh(&self) -> impl Iterator<Item = &'s Exchange> {
        self.asked.iter().copied().filter(|one| one.is_new || !one.is_exact)
    }

    /// All requests for the group that have ended in this step or are being served, including those that only wait.
    pub(super) fn requests(&self) -> impl Iterator<Item = &'s Exchange> {
        self.asked.iter().copied().chain(self.open.dormant(self.entity))
    }

    /// Whether the members, the epochs or the phase have changed.
    pub(super) fn changes_membership(&self) -> bool {
        let phase = |state: &'s State| {
            state.classic.as_ref().map(|group| (group.state, group.generation, &group.members, group.pending()))
        };
        self.old.consumer != self.new.consumer
            || phase(self.old) != phase(self.new)
            || self.old.open.is_empty() != self.new.open.is_empty()
    }
}
