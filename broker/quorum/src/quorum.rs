//! The state of one quorum member, and read access to it.

use tribunal_common::{Answer, BrokerConfig, DynIo, Obs, QuorumRole};
use tribunal_contract::{ConnId, Effects, NodeId};
use tribunal_protocol::ResponseBody;

use crate::Election;
use crate::metadata_log::MetadataLog;
use crate::role::Role;
use crate::snapshots::Snapshots;
use crate::vote_store::{Promises, VoteStore};
use crate::voters::{VoterSet, majority};

/// One member of the controller quorum, voter or observer, with its copy of the metadata log.
///
/// [`Quorum::open`] opens it and [`Quorum::start`] starts it on `Event::Start`. From then on the caller passes it the
/// events that concern it. It sends everything through [`DynIo`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Quorum {
    pub(crate) log: MetadataLog,
    pub(crate) snapshots: Snapshots,
    /// The epoch, vote and leader in memory. `store` knows how much of that is on disk.
    pub(crate) election: Election,
    pub(crate) store: VoteStore,
    pub(crate) role: Role,
    /// The high watermark as far as this node knows: every record below it is committed.
    pub(crate) hw: i64,
    /// The answers that wait until a promise is on disk.
    pub(crate) held: Vec<Held>,
    /// The voters in their retry backoff after a failed call.
    pub(crate) backoff: VoterSet,
    /// The voters in their retry backoff after a failed fetch.
    pub(crate) fetch_backoff: VoterSet,
    /// The role, epoch and leader as last reported.
    pub(crate) reported: Option<(QuorumRole, i32, Option<i32>)>,
    /// Whether a controlled shutdown has begun. This node then does not stand for election any more.
    pub(crate) stopping: bool,
    /// Whether this voter may have lost its disk and has not yet fetched what is committed. It then votes only for a
    /// candidate that has nothing either, and such a candidate needs the votes of all. `quorum-state` remembers it.
    pub(crate) lost_disk: bool,
    /// Whether a write has failed. This node then does nothing any more.
    pub(crate) failed: bool,
}

/// An answer that must wait until its promise is on disk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Held {
    pub(crate) conn: ConnId,
    /// The promise that must be on disk.
    pub(crate) promise: Election,
    pub(crate) body: ResponseBody,
    /// The vote that the answer grants, if any.
    pub(crate) grants: Option<Granted>,
}

/// A granted vote, for its observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Granted {
    pub(crate) epoch: i32,
    pub(crate) candidate: i32,
    pub(crate) pre_vote: bool,
}

/// The state of a quorum member as invariants see it. It is cheap to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct QuorumView {
    /// The role of the node.
    pub role: QuorumRole,
    /// The quorum epoch.
    pub epoch: i32,
    /// The candidate that it voted for in that epoch, in memory. `None` if it has not voted.
    pub voted: Option<i32>,
    /// Whether that vote, or its absence, is on disk.
    pub durable: bool,
    /// The leader of the epoch, if known.
    pub leader: Option<i32>,
    /// The high watermark.
    pub high_watermark: i64,
    /// The log start offset.
    pub log_start: i64,
    /// The log end offset.
    pub log_end: i64,
    /// The flushed offset: no record below it can be lost.
    pub flushed: i64,
    /// The epoch of the last record. 0 if there never was one.
    pub last_epoch: i32,
    /// The offset at which the leader's epoch begins, if this node leads.
    pub epoch_start: Option<i64>,
    /// The end offset of the latest snapshot, if there is one.
    pub snapshot_end: Option<i64>,
}

impl Quorum {
    /// The quorum epoch.
    pub fn epoch(&self) -> i32 {
        self.election.epoch
    }

    /// The leader of the epoch, if known. A resigned leader still names itself.
    pub fn leader(&self) -> Option<i32> {
        self.election.leader
    }

    /// The role of this node.
    pub fn role(&self) -> QuorumRole {
        self.role.kind()
    }

    /// The high watermark: every record below it is committed.
    pub fn high_watermark(&self) -> i64 {
        self.hw
    }

    /// The log end offset of the metadata log.
    pub fn log_end(&self) -> i64 {
        self.log.end().offset
    }

    /// The log start offset of the metadata log. A snapshot covers the records before it.
    pub fn log_start(&self) -> i64 {
        self.log.start()
    }

    /// Whether this node leads and its high watermark has passed the start of its epoch. It then knows that every
    /// record which earlier leaders committed is committed.
    pub fn is_active(&self) -> bool {
        matches!(&self.role, Role::Leader(leading) if self.hw > leading.epoch_start)
    }

    /// Whether a snapshot is being written. Another one can be taken only after that.
    pub fn is_taking_snapshot(&self) -> bool {
        self.snapshots.is_taking()
    }

    /// The state as invariants see it.
    pub fn view(&self) -> QuorumView {
        let end = self.log.end();
        QuorumView {
            role: self.role.kind(),
            epoch: self.election.epoch,
            voted: self.election.voted,
            durable: self.store.keeps(&self.election),
            leader: self.election.leader,
            high_watermark: self.hw,
            log_start: self.log.start(),
            log_end: end.offset,
            flushed: self.log.flushed(),
            last_epoch: end.epoch,
            epoch_start: match &self.role {
                Role::Leader(leading) => Some(leading.epoch_start),
                _ => None,
            },
            snapshot_end: self.snapshots.latest().map(|id| id.end),
        }
    }

    /// The contents that `quorum-state` must have.
    pub(crate) fn promises(&self) -> Promises {
        Promises { election: self.election, lost_disk: self.lost_disk }
    }

    /// The number of votes that elect this node: a majority. An empty log may be one that was lost, and is elected only
    /// if no voter has anything.
    pub(crate) fn needed_votes(&self, cfg: &BrokerConfig) -> usize {
        let voters = cfg.voters.len();
        if cfg.distrusts_empty_log() && self.log.end().offset == 0 { voters } else { majority(voters) }
    }

    /// The position of a voter in `controller.quorum.voters`. `None` for other ids.
    pub(crate) fn voter(cfg: &BrokerConfig, id: i32) -> Option<usize> {
        cfg.voters.iter().position(|voter| *voter == id)
    }

    /// Answers at once if every promise is on disk, and later otherwise: nobody may learn of an epoch that this node
    /// could forget.
    pub(crate) fn answer(&mut self, conn: ConnId, body: ResponseBody) -> Answer {
        if self.store.keeps(&self.election) {
            return Answer::Now(body);
        }
        self.held.push(Held { conn, promise: self.election, body, grants: None });
        Answer::Later
    }

    /// Answers a parked request, like [`Quorum::answer`].
    pub(crate) fn reply(&mut self, conn: ConnId, body: ResponseBody, io: &mut DynIo<'_>) {
        if let Answer::Now(body) = self.answer(conn, body) {
            io.net.reply(io.fx, conn, body);
        }
    }

    /// Sends the held answers whose promises are on disk by now.
    pub(crate) fn release(&mut self, io: &mut DynIo<'_>) {
        let mut at = 0;
        while at < self.held.len() {
            if !self.store.keeps(&self.held[at].promise) {
                at += 1;
                continue;
            }
            let held = self.held.remove(at);
            if let Some(granted) = held.grants {
                granted.observe(io);
            }
            io.net.reply(io.fx, held.conn, held.body);
        }
    }

    /// Reports role, epoch and leader if one of them has changed.
    pub(crate) fn report(&mut self, io: &mut DynIo<'_>) {
        let now = (self.role.kind(), self.election.epoch, self.election.leader);
        if self.reported != Some(now) {
            self.reported = Some(now);
            let (role, epoch, leader) = now;
            io.fx.observe(Obs::QuorumRoleChanged { role, epoch, leader: leader.unwrap_or(-1) });
        }
    }

    /// Stops this node, because the contents of its disk are unknown. The process must end.
    pub(crate) fn fail(&mut self, why: &'static str, io: &mut DynIo<'_>) {
        self.failed = true;
        io.fx.halt(why);
    }

    /// The value of `result`. Stops this node if it is an error.
    pub(crate) fn check<T, E>(&mut self, result: Result<T, E>, why: &'static str, io: &mut DynIo<'_>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            Err(_) => {
                self.fail(why, io);
                None
            }
        }
    }
}

impl Granted {
    pub(crate) fn observe(self, io: &mut DynIo<'_>) {
        let Granted { epoch, candidate, pre_vote } = self;
        io.fx.observe(Obs::VoteGranted { epoch, candidate, pre_vote });
    }
}

/// The node id of a voter in the world.
pub(crate) fn node(id: i32) -> NodeId {
    NodeId(id as u32)
}
