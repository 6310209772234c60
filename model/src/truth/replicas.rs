//! The replicas of one partition: the log, the role and the high watermark of each.

use std::hash::{Hash, Hasher};

use smallvec::SmallVec;
use tribunal_contract::NodeId;

use super::log::Log;
use super::sequences::Sequences;

/// The role that a replica reported in this incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    Unknown,
    Follower,
    Leader { epoch: i32 },
}

#[derive(Clone, Debug, Hash)]
pub(crate) struct Replica {
    pub(crate) log: Log,
    pub(crate) sequences: Sequences,
    pub(crate) role: Role,
    /// The high watermark last reported in this incarnation, -1 if none.
    pub(crate) high_watermark: i64,
    /// The highest high watermark that it has reported as leader of its current epoch, -1 if none.
    pub(crate) exposed: i64,
    /// Whether it is down, or restarted and still scanning its log. No property is checked on it then.
    pub(crate) settling: bool,
    /// The highest log end offset at any power loss since it last caught up. None if it has caught up since, or never
    /// lost power.
    pub(crate) end_before_power_loss: Option<i64>,
    /// The leader epoch in which the committed metadata removed it from the assignment, if it did. Its log may then be
    /// deleted, until it leads or follows in that epoch or a later one.
    pub(crate) released: Option<i32>,
    /// The log start offset before its log was last opened.
    pub(crate) began_at: i64,
}

impl Default for Replica {
    fn default() -> Replica {
        Replica::new()
    }
}

impl Replica {
    const fn new() -> Replica {
        Replica {
            log: Log::new(),
            sequences: Sequences::new(),
            role: Role::Unknown,
            high_watermark: -1,
            exposed: -1,
            settling: false,
            end_before_power_loss: None,
            released: None,
            began_at: 0,
        }
    }

    /// It leads or follows in `epoch` from now on. It stays released if `epoch` is older than the epoch of its release.
    pub(crate) fn start(&mut self, role: Role, epoch: i32) {
        (self.role, self.settling) = (role, false);
        self.released = self.released.filter(|released| epoch < *released);
    }
}

/// The replica of a node about which nothing has been reported.
static UNTOUCHED: Replica = Replica::new();

/// The place of a node whose replica is [`UNTOUCHED`].
const NO_PLACE: u16 = u16::MAX;

/// A replica for each node, up to the highest node that has one. Only those that have ever changed take memory.
#[derive(Clone, Debug, Default)]
pub(super) struct Replicas {
    /// By index of the node: the place of its replica in `touched`.
    places: SmallVec<[u16; 16]>,
    touched: Vec<Replica>,
}

impl Replicas {
    #[inline]
    pub(super) fn get(&self, node: NodeId) -> Option<&Replica> {
        Some(self.at(*self.places.get(node.index())?))
    }

    #[inline]
    fn at(&self, place: u16) -> &Replica {
        self.touched.get(usize::from(place)).unwrap_or(&UNTOUCHED)
    }

    /// The replica of a node, which gets an empty one at first.
    #[inline]
    pub(super) fn get_mut(&mut self, node: NodeId) -> &mut Replica {
        let place = match self.places.get(node.index()) {
            None | Some(&NO_PLACE) => self.add(node),
            Some(place) => *place,
        };
        &mut self.touched[usize::from(place)]
    }

    /// Gives a node a replica of its own, and returns its place.
    #[cold]
    fn add(&mut self, node: NodeId) -> u16 {
        let place = self.touched.len() as u16;
        self.touched.reserve_exact(1);
        self.touched.push(Replica::new());
        self.places.resize(self.places.len().max(node.index() + 1), NO_PLACE);
        self.places[node.index()] = place;
        place
    }

    /// Every replica, ordered by node.
    pub(super) fn iter(&self) -> impl Iterator<Item = (NodeId, &Replica)> {
        (0..).map(NodeId).zip(self.places.iter().map(|place| self.at(*place)))
    }

    /// The replicas that may differ from an empty one, in any order.
    #[inline]
    pub(super) fn touched(&self) -> &[Replica] {
        &self.touched
    }

    pub(super) fn touched_mut(&mut self) -> &mut [Replica] {
        &mut self.touched
    }
}

/// The order in which nodes have got their replicas makes no difference.
impl Hash for Replicas {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.places.len().hash(hasher);
        self.iter().for_each(|(_, replica)| replica.hash(hasher));
    }
}
