//! Clients that use every API, correctly and incorrectly. They check nothing: the specifications judge the brokers.
//!
//! They share group ids, instance ids and transactional ids, repeat old requests, fall silent and send old timestamps. They write only to
//! topics and groups of their own, so the workload's promises hold.

mod admin;
mod configs;
mod groups;
mod reads;
mod writes;

use tribunal_common::{DynFx, Obs, timers};
use tribunal_contract::{ConnId, Disk, Effects, Event, Lane, Machine, NodeId, SortedMap, Span, Time, TimerId};
use tribunal_core::partition_of;
use tribunal_language::plan::Stream;
use tribunal_language::{Branch, Plan};
use tribunal_protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use tribunal_protocol::messages::metadata_response::MetadataResponseTopic;
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str, Uuid};

/// A plain topic, a compacted one, and one that grows and is deleted.
pub(crate) const TOPICS: [&str; 3] = ["tribunal-fuzz-a", "tribunal-fuzz-b", "tribunal-fuzz-c"];
/// The ids of groups and of transactional producers.
const IDS: [&str; 3] = ["tribunal-fuzz-0", "tribunal-fuzz-1", "tribunal-fuzz-2"];
const PATIENCE: Span = Span::from_millis(1_500);

/// Where a request goes.
#[derive(Clone)]
enum To {
    Any,
    Leader(Str, i32),
    Group(Str),
    Transaction(Str),
}

type Call = (To, i16, RequestBody);

trait Actor {
    fn ask(&mut self, known: &mut Known) -> Call;
    fn hear(&mut self, known: &mut Known, response: &ResponseBody);
}

/// What all actors share.
struct Known {
    dice: Stream,
    now_ms: i64,
    brokers: u32,
    /// The share of choices that are wrong on purpose, in percent.
    mischief: usize,
    topics: SortedMap<Str, MetadataResponseTopic>,
    /// The member that was last accepted: its group, id and generation.
    member: (Str, Str, i32),
    /// Counts up, so that committed offsets and values differ.
    serial: i64,
}

impl Known {
    fn below(&mut self, n: usize) -> usize {
        self.dice.below(n as u64) as usize
    }

    fn percent(&mut self, chance: usize) -> bool {
        self.below(100) < chance
    }

    fn errs(&mut self) -> bool {
        self.percent(self.mischief)
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    /// Mostly zero: the error in an epoch or a sequence number.
    fn off(&mut self) -> i16 {
        if self.errs() { self.pick(&[-1, -1, 1, -2]) } else { 0 }
    }

    fn next(&mut self) -> i64 {
        self.serial += 1;
        self.serial
    }

    fn id(&self, topic: &str) -> Uuid {
        self.topics.get(topic).map_or(Uuid(7), |topic| topic.topic_id)
    }

    /// A partition of the topics that stay.
    fn partition(&mut self) -> (Str, i32) {
        let (topic, partition) = self.pick(&[(0, 0), (0, 1), (1, 0), (1, 0)]);
        (TOPICS[topic].into(), partition)
    }

    fn route(&mut self, (to, version, body): Call) -> (NodeId, Message) {
        let any = NodeId(1 + self.below(self.brokers as usize) as u32);
        let (topic, partition) = match &to {
            To::Any => return (any, Message::Request { version, body }),
            To::Leader(topic, partition) => (self.topics.get(topic), *partition),
            To::Group(key) | To::Transaction(key) => {
                let (key_type, name) =
                    if matches!(to, To::Group(_)) { (0, "__consumer_offsets") } else { (1, "__transaction_state") };
                let Some(topic) = self.topics.get(name).filter(|topic| !topic.partitions.is_empty()) else {
                    return (
                        any,
                        Message::request(
                            3,
                            FindCoordinatorRequest { key: key.clone(), key_type, ..Default::default() },
                        ),
                    );
                };
                (Some(topic), partition_of(key, topic.partitions.len() as i32))
            }
        };
        let leader = topic.and_then(|topic| topic.partitions.get(partition as usize)?.leader_id.try_into().ok());
        (leader.filter(|_| !self.percent(1)).map_or(any, NodeId), Message::Request { version, body })
    }
}

/// An actor with its connections. It has one request under way at a time, on the lane of its number.
struct Client {
    actor: Box<dyn Actor>,
    /// None while the connection is being opened.
    connections: SortedMap<NodeId, Option<ConnId>>,
    /// The broker that it waits for, and the request until it is sent.
    call: Option<(NodeId, Option<Message>)>,
    recent: Vec<Call>,
}

pub(crate) struct Fuzzer {
    known: Known,
    clients: Vec<Client>,
    /// The branches of the plan that are still to come, and the time from which they count.
    branches: std::collections::VecDeque<Branch>,
    zero: Option<Time>,
}

impl std::fmt::Debug for Fuzzer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Fuzzer").finish_non_exhaustive()
    }
}

impl Fuzzer {
    pub(crate) fn new(plan: &Plan) -> Fuzzer {
        let mut known = Known {
            dice: Stream::new(plan.seed, "fuzzer", 0),
            now_ms: 0,
            brokers: plan.cluster.first_brokers(),
            mischief: 0,
            topics: SortedMap::new(),
            member: Default::default(),
            serial: 0,
        };
        known.mischief = known.pick(&[1, 3, 8]);
        // Each seed concentrates on some kinds of actors, so that they meet each other. Beyond six clients, groups meet transactions.
        let (kinds, ids) = (
            known.pick(&["cccocctt", "nnnonntt", "cntocntt", "tttottcn", "ttfittcc", "tifftinn", "cnotif"]),
            known.pick(&[1, 2, 3]),
        );
        let mut actors: Vec<Box<dyn Actor>> = vec![Box::new(admin::Admin::default())];
        for kind in kinds.chars().cycle().take(plan.cluster.fuzz_clients.unwrap_or(0) as usize) {
            let id = Str::from(known.pick(&IDS[..ids]));
            actors.push(match kind {
                'c' | 'n' | 'o' => Box::new(groups::Member::new(&mut known, id, kind)),
                't' | 'i' => Box::new(writes::Writer::new(&mut known, kind == 't', plan.cluster.transaction_version)),
                _ => Box::new(reads::Reader::default()),
            });
        }
        Fuzzer {
            known,
            branches: plan.branches.iter().copied().collect(),
            zero: None,
            clients: actors
                .into_iter()
                .map(|actor| Client { actor, connections: SortedMap::new(), call: None, recent: Vec::new() })
                .collect(),
        }
    }

    fn call(&mut self, lane: Lane, fx: &mut DynFx<'_>) {
        let (known, client) = (&mut self.known, &mut self.clients[usize::from(lane.0)]);
        if let Some((node, None)) = client.call {
            client.connections.remove(&node).flatten().into_iter().for_each(|conn| fx.close(conn));
        }
        let call = if !client.recent.is_empty() && known.errs() {
            known.pick(&client.recent)
        } else {
            client.actor.ask(known)
        };
        client.recent.insert(0, call.clone());
        client.recent.truncate(8);
        let (node, message) = known.route(call);
        client.call = Some((node, Some(message)));
        let conn = *client.connections.entry(node).or_insert_with(|| {
            fx.connect(node, lane);
            None
        });
        conn.into_iter().for_each(|conn| client.send(conn, fx));
        let patience = if known.errs() && known.percent(30) { Span::from_millis(2) } else { PATIENCE };
        fx.set_timer(timer(lane), patience, patience);
    }

    fn rest(&mut self, lane: Lane, fx: &mut DynFx<'_>) {
        self.clients[usize::from(lane.0)].call = None;
        let longest = if lane.0 > 0 && self.known.percent(1) { 2_000 } else { self.known.pick(&[2, 20, 80]) };
        fx.set_timer(timer(lane), Span::from_micros(100), Span::from_millis(longest));
    }
}

fn timer(lane: Lane) -> TimerId {
    TimerId { class: timers::WORKLOAD, index: lane.0.into() }
}

impl Client {
    fn send(&mut self, conn: ConnId, fx: &mut DynFx<'_>) {
        let message =
            self.call.as_mut().filter(|(node, _)| *node == conn.acceptor).and_then(|(_, message)| message.take());
        message.into_iter().for_each(|message| fx.send(conn, message));
    }
}

impl Machine for Fuzzer {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(&mut self, now: Time, event: Event<Message, ()>, _: &mut D, fx: &mut F) {
        let fx = &mut fx.erased();
        let zero = *self.zero.get_or_insert(now);
        while let Some(branch) = self.branches.pop_front_if(|branch| zero + branch.at <= now) {
            self.known.dice = Stream::new(branch.seed, "fuzzer", 1);
        }
        self.known.now_ms = now.as_millis();
        match event {
            Event::Start => (0..self.clients.len()).for_each(|lane| self.rest(Lane(lane as u8), fx)),
            Event::Timer(id) => self.call(Lane(id.index as u8), fx),
            Event::Up { conn, peer, .. } => {
                let client = &mut self.clients[usize::from(conn.lane.0)];
                client.connections.insert(peer, Some(conn));
                client.send(conn, fx);
            }
            Event::Refused { peer, lane } | Event::Down { conn: ConnId { lane, .. }, peer } => {
                let client = &mut self.clients[usize::from(lane.0)];
                client.connections.remove(&peer);
                if client.call.as_ref().is_some_and(|(node, _)| *node == peer) {
                    self.rest(lane, fx);
                }
            }
            Event::Msg { conn, msg: Message::Response { body, .. }, .. } => {
                self.clients[usize::from(conn.lane.0)].actor.hear(&mut self.known, &body);
                self.rest(conn.lane, fx);
            }
            _ => {}
        }
    }
}
