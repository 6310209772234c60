//! Links: the network path from one node to another, and the connections opened over it.

use tribunal_contract::{ConnId, Lane, NodeId, Span, Time};

use super::saturation::Saturations;
use crate::MachineCosts;
use crate::{Latency, NetConfig, Seed};

/// The lane of byte streams, which decide at a segment's arrival whether it is lost.
pub(super) const OF_STREAMS: Lane = Lane(u8::MAX);
/// Linux's least and greatest retransmission timeout.
pub(super) const RETRANSMISSION: (u64, u64) = (Span::from_millis(200).0, Span::from_secs(120).0);

/// The time after which a packet is sent again that was already lost so often before.
pub(super) fn retransmission_timeout(first: u64, losses: u32) -> u64 {
    (first << losses.min(10)).min(RETRANSMISSION.1)
}

/// The timeout of a SYN and of its answer, for which no round trip is known yet.
pub(super) const FIRST_SYN_TIMEOUT: u64 = Span::from_secs(1).0;

/// The first time after `now` at which a packet is sent again, if its timeout doubles from `first` on (RFC 6298, 5.5).
pub(super) fn next_timeout(first: u64, since: u64, now: u64) -> u64 {
    let (mut at, mut losses) = (since, 0);
    while at <= now {
        (at, losses) = (at.saturating_add(retransmission_timeout(first, losses)), losses + 1);
    }
    at
}

/// When unacknowledged data is next sent. Its first repetition is a tail loss probe, after which the timer begins again (RFC 8985, 7.3).
pub(super) fn next_retransmission(first: u64, since: u64, now: u64) -> u64 {
    next_timeout(first, since.saturating_add(first), now)
}

impl NetConfig {
    /// Whether held bytes wait for Linux's timer. A network whose connections time out within seconds has no time for that.
    pub(super) fn backs_off(&self) -> bool {
        self.tcp_timeout.min.0 >= RETRANSMISSION.1
    }
}

#[derive(Clone, Debug)]
struct Link {
    ends: [NodeId; 2],
    seed: Seed,
    latency: Latency,
    /// Bytes a second; 0 for unlimited.
    bandwidth: u64,
    /// The time at which the last byte sent so far has left, if bandwidth is limited.
    busy_until: u64,
    /// The index of the next latency draw.
    sent: u64,
    cut: bool,
    /// Connections opened from the link's start to its end, by lane.
    lanes: Vec<LaneOf>,
}

/// The connections of one lane. Usually one is alive, and old ones may linger at the acceptor.
#[derive(Clone, Debug)]
struct LaneOf {
    next_attempt: u32,
    newest: Option<(u32, u32)>,
    older: Vec<(u32, u32)>,
}

/// The links of the world. A link exists once its nodes were connected or a fault affected it.
#[derive(Clone, Debug)]
pub(crate) struct Links {
    seed: Seed,
    /// The index of a new link's first draw.
    first_draw: u64,
    default_latency: Latency,
    spread_percent: u32,
    default_bandwidth: u64,
    machines: Option<MachineCosts>,
    /// By node: until when it is sending, and until when it is receiving.
    busy_until: Vec<[u64; 2]>,
    links: Vec<Link>,
    /// The place in `links` plus one, by start and end of the link; 0 is none. Rows grow on demand.
    places: Vec<Vec<u32>>,
    pub(super) saturations: Saturations,
    /// The nodes that lose packets, each with the percentage and the end of that.
    pub(crate) losses: Vec<(NodeId, u32, u64)>,
}

impl Links {
    pub(super) fn new(seed: Seed, config: &NetConfig) -> Links {
        Links {
            seed: seed.fork("links"),
            first_draw: 0,
            default_latency: config.latency,
            spread_percent: config.spread_percent,
            default_bandwidth: config.bandwidth.unwrap_or(0),
            links: Vec::new(),
            machines: (config.machines != MachineCosts::default()).then(|| config.machines.clone()),
            busy_until: Vec::new(),
            places: Vec::new(),
            saturations: Saturations::default(),
            losses: Vec::new(),
        }
    }

    /// A link keeps its seed, because its usual latency comes from that, and goes on at another place in its draws.
    pub(super) fn reseed(&mut self, seed: Seed) {
        self.first_draw = seed.0 >> 1;
        self.links.iter_mut().for_each(|link| link.sent = self.first_draw);
    }

    /// Sends an item over `link` at `now` and returns its time of arrival.
    #[inline]
    pub(super) fn arrival(&mut self, link: u32, conn: &ConnId, now: u64, size: impl Fn() -> usize) -> u64 {
        let (now, delay) =
            if self.machines.is_some() { self.through_machines(link, conn, now, size()) } else { (now, 0) };
        let link = &mut self.links[link as usize];
        let latency = link.latency.draw(link.seed, link.sent);
        link.sent += 1;
        let mut sent_at = now;
        if link.bandwidth != 0 {
            let nanos = size() as u128 * 1_000_000_000 / u128::from(link.bandwidth);
            sent_at = link.busy_until.max(now).saturating_add(nanos.min(u128::from(u64::MAX)) as u64);
            link.busy_until = sent_at;
            // Another bandwidth is a fault, which is known as such.
            if link.bandwidth == self.default_bandwidth {
                self.saturations.note(link.ends, None, Time(now), Time(sent_at));
            }
        }
        sent_at.saturating_add(latency + delay)
    }

    pub(crate) fn add_loss(&mut self, node: NodeId, percent: u32, until: u64) {
        self.machines.get_or_insert_default();
        self.losses.push((node, percent, until));
    }

    /// The time that the next message of a link loses to retransmissions.
    fn retransmitting(&self, link: &Link, now: u64) -> u64 {
        let (mut delay, mut losses) = (0, 0);
        while self.losses.iter().any(|&(node, percent, until)| {
            link.ends.contains(&node)
                && now + delay < until
                && link.seed.fork("loss").index(link.sent).below(u64::from(losses), 100) < percent.into()
        }) {
            (delay, losses) = (delay + retransmission_timeout(RETRANSMISSION.0, losses), losses + 1);
        }
        delay
    }

    /// When a message has passed the queues of both machines, and the delay that they add to its latency.
    fn through_machines(&mut self, link: u32, conn: &ConnId, now: u64, size: usize) -> (u64, u64) {
        let (Some(machines), link) = (&self.machines, &self.links[link as usize]) else { return (now, 0) };
        let ([from, to], mut passed) = (link.ends.map(NodeId::index), now);
        if from == to {
            return (now, 0);
        }
        if let Some(bandwidth) = machines.bandwidth.filter(|_| size > 0) {
            self.busy_until.resize(self.busy_until.len().max(from.max(to) + 1), [0; 2]);
            for (way, node) in [from, to].into_iter().enumerate() {
                let until = &mut self.busy_until[node][way];
                *until = now.max(*until).saturating_add((size as u64).saturating_mul(1_000_000_000) / bandwidth.max(1));
                passed = passed.max(*until);
                self.saturations.note(link.ends, Some(link.ends[way]), Time(now), Time(*until));
            }
        }
        let zone = |node: usize| machines.zones.get(node).copied().flatten();
        let slow = machines
            .slow_lane
            .filter(|(lane, _)| *lane == conn.lane && conn.initiator.index() == to)
            .map(|(_, delay)| delay);
        let is_far = zone(from).zip(zone(to)).is_some_and(|(from, to)| from != to);
        let delays = [
            machines.overhead,
            machines.service.get(to).copied().flatten(),
            machines.between_zones.filter(|_| is_far),
            slow,
        ];
        let delays = (0..).zip(delays).filter_map(|(n, delay)| Some(delay?.draw(link.seed.index(n), link.sent)));
        (passed, delays.chain((conn.lane != OF_STREAMS).then(|| self.retransmitting(link, passed))).sum())
    }

    /// Begins a connection over `link` on `lane`. Returns the number of the attempt.
    pub(super) fn open(&mut self, link: u32, lane: Lane, slot: u32) -> u32 {
        let lanes = &mut self.links[link as usize].lanes;
        while lanes.len() <= lane.0 as usize {
            lanes.push(LaneOf { next_attempt: 0, newest: None, older: Vec::new() });
        }
        let lane = &mut lanes[lane.0 as usize];
        let attempt = lane.next_attempt;
        lane.next_attempt += 1;
        lane.older.extend(lane.newest.replace((attempt, slot)));
        attempt
    }

    /// The place of a connection, unless it is retired.
    #[inline]
    pub(super) fn find(&self, conn: ConnId) -> Option<u32> {
        let link = self.place(conn.initiator, conn.acceptor)?;
        let lane = self.links[link as usize].lanes.get(conn.lane.0 as usize)?;
        match lane.newest {
            Some((attempt, slot)) if attempt == conn.attempt => Some(slot),
            _ => lane.older.iter().find(|(attempt, _)| *attempt == conn.attempt).map(|&(_, slot)| slot),
        }
    }

    /// Retires a connection that is over for both ends. False if it was retired before.
    pub(super) fn retire(&mut self, conn: ConnId, slot: u32) -> bool {
        let Some(link) = self.place(conn.initiator, conn.acceptor) else { return false };
        let lane = &mut self.links[link as usize].lanes[conn.lane.0 as usize];
        if lane.newest == Some((conn.attempt, slot)) {
            lane.newest = None;
            return true;
        }
        let before = lane.older.len();
        lane.older.retain(|&old| old != (conn.attempt, slot));
        lane.older.len() < before
    }

    /// The link from one node to another. Creates it if it does not exist.
    pub(super) fn between(&mut self, from: NodeId, to: NodeId) -> u32 {
        if let Some(link) = self.place(from, to) {
            return link;
        }
        let seed = self.seed.index(from.0.into()).index(to.0.into());
        // A machine reaches itself without the network.
        let (latency, bandwidth) =
            if from == to { (Latency::fixed(Span::ZERO), 0) } else { (self.usual(seed), self.default_bandwidth) };
        if self.places.len() <= from.index() {
            self.places.resize_with(from.index() + 1, Vec::new);
        }
        let row = &mut self.places[from.index()];
        if row.len() <= to.index() {
            row.resize(to.index() + 1, 0);
        }
        self.links.push(Link {
            ends: [from, to],
            seed,
            latency,
            bandwidth,
            busy_until: 0,
            sent: self.first_draw,
            cut: false,
            lanes: Vec::new(),
        });
        row[to.index()] = self.links.len() as u32;
        self.links.len() as u32 - 1
    }

    #[inline]
    fn place(&self, from: NodeId, to: NodeId) -> Option<u32> {
        self.places.get(from.index())?.get(to.index())?.checked_sub(1)
    }

    pub(super) fn is_cut(&self, link: u32) -> bool {
        self.links[link as usize].cut
    }

    /// Cuts or heals a link. False if nothing changed.
    pub(super) fn set_cut(&mut self, link: u32, cut: bool) -> bool {
        let link = &mut self.links[link as usize];
        let changed = link.cut != cut;
        link.cut = cut;
        changed
    }

    /// Heals every link. False if none was cut.
    pub(super) fn heal_all(&mut self) -> bool {
        let mut any = false;
        for link in &mut self.links {
            any |= link.cut;
            link.cut = false;
        }
        any
    }

    pub(super) fn latency(&self, link: u32) -> Latency {
        self.links[link as usize].latency
    }

    /// The first retransmission timeout between two nodes. Linux adds its least one to the round trip.
    pub(super) fn first_timeout(&self, a: NodeId, b: NodeId) -> u64 {
        let ways = [self.place(a, b), self.place(b, a)].into_iter().flatten();
        ways.fold(RETRANSMISSION.0, |sum, link| sum.saturating_add(self.latency(link).min.0)).min(RETRANSMISSION.1)
    }

    pub(super) fn set_latency(&mut self, from: NodeId, to: NodeId, latency: Option<Latency>) {
        let link = self.between(from, to);
        let latency = latency.unwrap_or_else(|| self.usual(self.links[link as usize].seed));
        self.links[link as usize].latency = latency;
    }

    /// The latency of a link without its own setting: the default, slowed by the link's share of the spread.
    fn usual(&self, seed: Seed) -> Latency {
        let default = self.default_latency;
        if self.spread_percent == 0 {
            return default;
        }
        let percent = 100 + seed.fork("spread").below(0, u64::from(self.spread_percent) + 1);
        let scale = |span: Span| Span::from_nanos((u128::from(span.as_nanos()) * u128::from(percent) / 100) as u64);
        Latency { min: scale(default.min), tail: scale(default.tail), max: scale(default.max) }
    }

    /// Sets the bandwidth of a link. Bytes waiting to be sent continue at the new rate. Scheduled arrivals stay.
    pub(super) fn set_bandwidth(&mut self, now: u64, from: NodeId, to: NodeId, bandwidth: Option<u64>) {
        let bandwidth = bandwidth.map_or(self.default_bandwidth, |b| b.max(1));
        let link = self.between(from, to);
        let link = &mut self.links[link as usize];
        let bytes_by_rate = u128::from(link.busy_until.saturating_sub(now)) * u128::from(link.bandwidth);
        let waits = bytes_by_rate.checked_div(u128::from(bandwidth)).unwrap_or(0);
        link.busy_until = now.saturating_add(waits.min(u128::from(u64::MAX)) as u64);
        link.bandwidth = bandwidth;
    }
}
