//! The machines that are checked: parts of a broker, each with its connection table and nothing else.
//!
//! A part is a [`Machine`] of the contract, so the kernel can run it too. Replays of counterexamples rely on that.

pub(crate) mod admin;
mod broker;
mod client;
mod controller;
mod voter;

use core::hash::{Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use tribunal_common::{BrokerConfig, DynFx, Fx, Io, Member, Net, Obs};
use tribunal_contract::{Disk, DynDisk, Effects, Event, Machine, Time};
use tribunal_controller::MetadataImage;
use tribunal_oracles::PartState;
use tribunal_protocol::{Message, MetadataRecord};
use tribunal_records::{BatchBuilder, BatchOptions};

use crate::config::Operation;
use crate::hash::Hashed;
use crate::remembered::Once;

pub use broker::Replica;
pub(crate) use client::MEMBER_METADATA;
pub use client::{Client, GROUP, Role, SECOND_TOPIC};
pub use controller::{Active, TOPIC};
pub use voter::Voter;

/// Metadata records that were committed together, with their offsets.
pub type MetadataBatch = Arc<Vec<(i64, MetadataRecord)>>;

/// An input: a client's operation, or what a part outside the configuration would do.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum PartInput {
    /// To a voter: append the record of this number if it leads.
    Append(u8),
    /// To a member of a group: commit this offset of every partition that it owns.
    Commit(u8),
    /// To the controller: create the topic of this name, which this broker leads.
    Create(&'static str, i32),
    /// To a replica: apply the next committed metadata.
    Metadata(MetadataBatch),
    /// To a replica: a client produces the record of this number. To a producer: send it.
    Produce(u8),
    /// To a replica: it is registered under this broker epoch, with this committed metadata.
    Registered(i64, MetadataImage),
    /// To the controller: a process registers, with its broker id, its incarnation, and the broker epoch after which
    /// its predecessor shut down cleanly.
    Register(i32, u8, i64),
    /// To the controller: a heartbeat of a broker that has applied the metadata below this offset.
    Heartbeat(i32, i64),
    /// To the controller or a replica: an administrator's request arrives.
    Operation(Operation),
    /// To a voter: take a snapshot.
    Snapshot,
}

/// A machine of the checker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Part {
    /// A client.
    Client(Client),
    /// The active controller, whose log commits at once.
    Controller(Host<Option<Active>>),
    /// A broker's partition replicas.
    Replica(Host<Option<Replica>>),
    /// A member of the controller quorum.
    Voter(Host<Option<Voter>>),
}

/// A machine, and what surrounds it in every broker. Both are shared with other states of the node until they change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host<T> {
    cfg: Arc<BrokerConfig>,
    net: Hashed<Net>,
    part: Hashed<T>,
}

/// Tables of equal pieces of parts, so that each piece is stored once.
#[derive(Default)]
pub(crate) struct Pieces {
    nets: Once<Hashed<Net>>,
    controllers: Once<Hashed<Option<Active>>>,
    replicas: Once<Hashed<Option<Replica>>>,
    voters: Once<Hashed<Option<Voter>>>,
}

/// Of the configuration only the incarnation changes, so the rest is not hashed.
impl<T> Hash for Host<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.cfg.incarnation, &self.net, &self.part).hash(hasher);
    }
}

impl<T: Hash> Host<Option<T>> {
    fn new(cfg: BrokerConfig) -> Host<Option<T>> {
        let net = Net::new(cfg.node());
        Host { cfg: Arc::new(cfg), net: Hashed::new(net), part: Hashed::new(None) }
    }

    fn made_of(&self, nets: &mut Once<Hashed<Net>>, parts: &mut Once<Hashed<Option<T>>>) -> Host<Option<T>> {
        Host {
            cfg: Arc::clone(&self.cfg),
            net: nets.same(self.net.fingerprint(), &self.net),
            part: parts.same(self.part.fingerprint(), &self.part),
        }
    }

    /// The machine; none before the first start.
    pub fn get(&self) -> Option<&T> {
        Option::as_ref(&self.part)
    }
}

impl Part {
    /// The client; none if this is another part.
    pub(crate) fn as_client(&self) -> Option<&Client> {
        if let Part::Client(client) = self { Some(client) } else { None }
    }

    /// The controller of `replicas` brokers, on a node of its own.
    pub fn controller(cfg: BrokerConfig) -> Part {
        Part::Controller(Host::new(cfg))
    }

    /// The replicas of a broker.
    pub fn replica(cfg: BrokerConfig) -> Part {
        Part::Replica(Host::new(cfg))
    }

    /// A voter.
    pub fn voter(cfg: BrokerConfig) -> Part {
        Part::Voter(Host::new(cfg))
    }

    /// An equal part that consists of known pieces where possible.
    pub(crate) fn made_of(&self, known: &mut Pieces) -> Part {
        let nets = &mut known.nets;
        match self {
            Part::Client(client) => Part::Client(client.clone()),
            Part::Controller(host) => Part::Controller(host.made_of(nets, &mut known.controllers)),
            Part::Replica(host) => Part::Replica(host.made_of(nets, &mut known.replicas)),
            Part::Voter(host) => Part::Voter(host.made_of(nets, &mut known.voters)),
        }
    }

    /// What the protocol rules see of it; none for a client, or before the start.
    pub(crate) fn for_rules(&self) -> Option<(&BrokerConfig, PartState<'_>)> {
        Some(match self {
            Part::Client(_) => return None,
            Part::Controller(host) => (&host.cfg, PartState::Controller(host.get()?.image())),
            Part::Replica(host) => (&host.cfg, PartState::Replicas(host.get()?.replicas(), host.get()?.image())),
            Part::Voter(host) => (&host.cfg, PartState::Voter(host.get()?.quorum())),
        })
    }

    /// The controller; none if this is another part or has not started.
    pub(crate) fn as_controller(&self) -> Option<&Active> {
        if let Part::Controller(host) = self { host.get() } else { None }
    }

    /// The replicas; none if this is another part or has not started.
    pub fn as_replica(&self) -> Option<&Replica> {
        if let Part::Replica(host) = self { host.get() } else { None }
    }

    /// The voter; none if this is another part or has not started.
    pub(crate) fn as_voter(&self) -> Option<&Voter> {
        if let Part::Voter(host) = self { host.get() } else { None }
    }
}

/// The start of a part.
trait Open: Member<Input = PartInput> + Sized {
    fn open<D: Disk, F: Fx>(io: &mut Io<'_, D, F>) -> Result<Self, String>;
}

#[allow(private_bounds, reason = "only this module starts parts")]
impl<T: Open + Clone + Hash> Host<Option<T>> {
    fn step<D: Disk, F: Fx>(&mut self, now: Time, event: Event<Message, PartInput>, disk: &mut D, fx: &mut F) {
        let Host { cfg, net, part } = self;
        net.change(|net| part.change(|part| handle(part, event, &mut Io { cfg, now, disk, fx, net })));
    }
}

/// Passes an event to a machine, which a start creates first. A machine that has not started ignores other events.
fn handle<T: Open, D: Disk, F: Fx>(part: &mut Option<T>, event: Event<Message, PartInput>, io: &mut Io<'_, D, F>) {
    if let Event::Start = event {
        match T::open(io) {
            Ok(opened) => part.insert(opened).handle(event, io),
            // A node that cannot start breaks a promise of liveness, which the properties detect.
            Err(_) => io.fx.halt("the disk cannot be read"),
        }
    } else if let Some(part) = part {
        part.handle(event, io);
    }
}

impl Machine for Part {
    type Msg = Message;
    type Input = PartInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, PartInput>,
        disk: &mut D,
        fx: &mut F,
    ) {
        self.handle(now, event, &mut disk.erased(), &mut fx.erased());
    }
}

impl Part {
    fn handle(&mut self, now: Time, event: Event<Message, PartInput>, disk: &mut DynDisk<'_>, fx: &mut DynFx<'_>) {
        match self {
            Part::Client(client) => client.step(now, event, fx),
            Part::Controller(host) => host.step(now, event, disk, fx),
            Part::Replica(host) => host.step(now, event, disk, fx),
            Part::Voter(host) => host.step(now, event, disk, fx),
        }
    }
}

/// The value of the record with this number.
fn value(number: u8) -> Bytes {
    Bytes::from(format!("r{number}"))
}

/// The number of the record with this value.
pub(crate) fn number_of(value: &[u8]) -> Option<u8> {
    str::from_utf8(value).ok()?.strip_prefix('r')?.parse().ok()
}

/// A batch that has only the record with this number.
fn batch(number: u8) -> Bytes {
    let mut batch = BatchBuilder::new(BatchOptions::default());
    batch.append(0, None, Some(&value(number)), &[]);
    batch.build()
}
