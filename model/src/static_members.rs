//! Static members (KIP-345) across coordinators: the member id that an instance was given last must be in the log.

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};
use tribunal_protocol::Str;

use crate::{Names, Property, Violation};

/// A group id and a member id.
type Member = (Str, Str);

/// The judge of [`Property::StaticMemberKept`].
///
/// It goes by what members were assigned, because a coordinator also reports ids whose records are not committed yet.
#[derive(Clone, Debug, Default)]
pub struct StaticMembers {
    /// The instance id of every static member that a generation had.
    instances: SortedMap<Member, Str>,
    /// The member id under which a client was last assigned partitions, by client, group and instance id.
    current: SortedMap<(NodeId, Str, Str), Str>,
    /// The member ids whose client has been assigned partitions under a newer one.
    former: SortedSet<Member>,
    /// The newest epoch in which each partition of `__consumer_offsets` was loaded.
    epochs: SortedMap<TopicIdPartition, i32>,
}

impl StaticMembers {
    /// Takes in an observation.
    ///
    /// # Errors
    /// If a new coordinator knows an instance by a former member id.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, names: &Names) -> Result<(), Box<Violation>> {
        match obs {
            Obs::GenerationStarted { group, members, .. } => {
                let with_instance = members.iter().filter_map(|member| Some((&member.id, member.instance.as_ref()?)));
                self.instances
                    .extend(with_instance.map(|(id, instance)| ((group.clone(), id.clone()), instance.clone())));
            }
            Obs::Client(ClientObs::PartitionsAssigned { group, member, .. }) => {
                let Some(instance) = self.instances.get(&(group.clone(), member.clone())) else { return Ok(()) };
                let before = self.current.insert((node, group.clone(), instance.clone()), member.clone());
                self.former.extend(before.filter(|before| before != member).map(|before| (group.clone(), before)));
            }
            Obs::CoordinatorLoaded { partition, epoch, static_members, .. } => {
                // A broker that was replaced while it loaded has an older log.
                if self.epochs.get(partition).is_some_and(|newest| newest > epoch) {
                    return Ok(());
                }
                self.epochs.insert(*partition, *epoch);
                if let Some((group, id)) = static_members.iter().find(|member| self.former.contains(member)) {
                    let detail = format!(
                        "{group}: {} takes over with the member {id}, whose instance has been assigned partitions under a \
                         newer member id and will be fenced",
                        names.of_node(node)
                    );
                    let (property, node) = (Property::StaticMemberKept, Some(node));
                    return Err(Box::new(Violation {
                        property,
                        partition: None,
                        at,
                        node,
                        detail,
                        cause: Vec::new(),
                        subjects: Vec::new(),
                    }));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
