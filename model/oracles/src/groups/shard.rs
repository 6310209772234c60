//! The groups of one loaded partition of `__consumer_offsets`, and which of them have changed.

use std::sync::Arc;

use tribunal_contract::{IndexedMap, SharedMap, SortedSet};
use tribunal_groups::{ConsumerGroup, Group, GroupOpenOffsets, Groups};
use tribunal_protocol::Str;

use super::known::Known;
use crate::View;

#[derive(Clone, Default)]
pub(super) struct Shard {
    pub(super) groups: IndexedMap<Str, Known>,
    /// The coordinator's maps at the last search for changes.
    classic: SharedMap<Str, Group>,
    consumers: SharedMap<Str, Arc<ConsumerGroup>>,
    open: SharedMap<Str, GroupOpenOffsets>,
    /// The groups that were seen to change since then. Such a group may be as in those maps again, and so differ from its
    /// known state.
    pub(super) moved: SortedSet<Str>,
}

impl Shard {
    /// Takes the groups as they were loaded, without a check.
    pub(super) fn loaded(view: &View<'_>, all: &Groups) -> Shard {
        let mut shard = Shard::default();
        for id in shard.take_candidates(all) {
            let known = Known::loaded(view, all, &id);
            shard.groups.insert(id, known);
        }
        shard
    }

    /// Adds the ids of the groups that differ from their known state to `changed`.
    #[inline]
    pub(super) fn find_changes(&mut self, all: &Groups, changed: &mut Vec<Str>) {
        let is_untouched = self.classic.is_clone_of(all.classic_by_id())
            && self.consumers.is_clone_of(all.consumers_by_id())
            && self.open.is_clone_of(all.open_offsets_by_group());
        if is_untouched && self.moved.is_empty() {
            return;
        }
        let candidates = self.take_candidates(all).into_iter();
        changed.extend(candidates.filter(|id| self.groups.get(id).is_none_or(|known| !known.state.is(all, id))));
    }

    /// The ids of the groups that may have changed since the last call.
    fn take_candidates(&mut self, all: &Groups) -> SortedSet<Str> {
        let mut ids = std::mem::take(&mut self.moved);
        catch_up(&mut self.classic, all.classic_by_id(), &mut ids);
        catch_up(&mut self.consumers, all.consumers_by_id(), &mut ids);
        catch_up(&mut self.open, all.open_offsets_by_group(), &mut ids);
        ids
    }
}

/// Replaces `seen` by a copy of `now`, and adds the keys at which they differed to `ids`.
fn catch_up<V: PartialEq>(seen: &mut SharedMap<Str, V>, now: &SharedMap<Str, V>, ids: &mut SortedSet<Str>) {
    ids.extend(now.changes_since(seen).map(|change| change.key.clone()));
    seen.clone_from(now);
}
