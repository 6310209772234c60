//! The bound on the memory of a broker's groups, `group.coordinator.max.bytes`. Kafka has none.
//!
//! | if | then |
//! |---|---|
//! | a group of the consumer protocol takes an eighth of it | its members cannot join or subscribe anew |
//! | all groups take half of it | no further group begins, and those that exist go on |
//! | all groups take all of it | nothing is accepted that could add to them |
//!
//! Members can always leave, groups can be deleted, and a commit can replace offsets.

use tribunal_protocol::{ErrorCode, RequestBody, Str};

use crate::groups::Coordinator;

/// The groups are weighed again once requests may have added this fraction of the bound.
const STEPS: usize = 16;
/// The number of refusals after which they are weighed again, because they may have shrunk.
const REFUSALS: usize = 256;
/// What a request may add: bytes for itself, and bytes for each of its bytes.
const COST: (usize, usize) = (4_096, 32);

/// The last weight of the groups.
#[derive(Clone, Debug, Default)]
pub(crate) struct Room {
    weight: usize,
    /// The bytes that requests may have added since.
    added: usize,
}

impl Coordinator {
    /// Refuses a request about a group of this shard if there is no room for what it may add. `bound` is in bytes.
    pub(crate) fn admit(
        &mut self,
        (partition, group): (i32, &Str),
        (version, body): (i16, &RequestBody),
        bound: usize,
    ) -> Result<(), ErrorCode> {
        let subscribes = match body {
            RequestBody::JoinGroup(_) => true,
            RequestBody::ConsumerGroupHeartbeat(beat) => {
                let tells = beat.subscribed_topic_names.is_some()
                    || beat.subscribed_topic_regex.is_some()
                    || beat.rack_id.is_some();
                if beat.member_epoch < 0 || !tells {
                    return Ok(());
                }
                true
            }
            RequestBody::OffsetCommit(_) | RequestBody::SyncGroup(_) | RequestBody::TxnOffsetCommit(_) => false,
            _ => return Ok(()),
        };
        let (room, step) = (&mut *self.shared.room, bound / STEPS);
        if room.added >= step {
            *room = Room { weight: self.shards.values().map(|shard| shard.state.weight()).sum(), added: 0 };
        }
        let groups = &self.shards[&partition].state;
        if subscribes && groups.consumer_group(group).is_some_and(|group| group.weight() > bound / 8) {
            return Err(ErrorCode::GroupMaxSizeReached);
        }
        let is_new = || groups.get(group).is_none() && groups.consumer_group(group).is_none();
        if room.weight >= bound || room.weight >= bound / 2 && is_new() {
            room.added += step.div_ceil(REFUSALS);
            let adds_nothing = matches!(body, RequestBody::OffsetCommit(commit) if groups.is_replacement(commit));
            return if adds_nothing { Ok(()) } else { Err(ErrorCode::CoordinatorNotAvailable) };
        }
        room.added += COST.0 + COST.1 * body.encoded_size(version);
        Ok(())
    }
}
