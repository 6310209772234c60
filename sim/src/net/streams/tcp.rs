//! One connection: retransmissions, resets and timeouts, with Linux's defaults.
//!
//! A write is one segment, and its fate is decided when it would arrive. Acknowledgements take no time, and only a cut stops them.

use std::collections::VecDeque;

use tribunal_contract::{ConnId, NodeId, SortedMap, Span};

use super::{Card, NodeAddress, StreamState, TcpTimeouts, WINDOW};
use crate::net::link::{Links, OF_STREAMS, RETRANSMISSION, retransmission_timeout};
use crate::{NetConfig, Seed};

/// A SYN is sent again after a second, and then twice as long each time, until the attempt is given up.
const FIRST_SYN_TIMEOUT: u64 = Span::from_secs(1).0;
const CONNECTS_WITHIN: u64 = Span::from_secs(127).0;
/// The time of all retransmissions with `tcp_retries2` = 15.
const RETRANSMITS_FOR: u64 = Span::from_millis(924_600).0;
const LONGEST_BACKOFF: u64 = Span::from_secs(120).0;
/// A program may connect again at once, so an attempt takes this long even on a link without latency.
const SHORTEST_HANDSHAKE: u64 = 100_000;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Segment {
    Syn,
    SynAck,
    Data(Vec<u8>),
    Fin,
    Reset,
}

#[derive(Debug)]
pub(super) struct End {
    pub(super) address: NodeAddress,
    pub(super) state: StreamState,
    pub(super) has_owner: bool,
    pub(super) watches_peer: bool,
    pub(super) timeouts: TcpTimeouts,
    pub(super) inbox: Vec<u8>,
    /// The bytes of its segments that have not arrived, and of those that have.
    pub(super) in_flight: usize,
    pub(super) delivered: u64,
    is_shut: bool,
    /// Its segments in order, and the times of arrival of those that have left.
    segments: VecDeque<Segment>,
    arrivals: VecDeque<u64>,
    /// Whether the first segment waits for its path to work again.
    pub(super) is_stalled: bool,
    /// How often in a row that segment was lost.
    losses: u32,
    unacknowledged_since: Option<u64>,
    /// When it last heard of its peer, and the keep-alive probes that it has sent since.
    heard: u64,
    probes: u32,
    /// Whether a SYN has arrived that nobody has taken yet.
    pub(super) has_attempt: bool,
    /// When it next repeats something that a peer without the connection has not answered.
    repeats_at: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Connection {
    /// That of the initiator, and that of the acceptor.
    pub(super) ends: [End; 2],
    pub(super) due: Option<u64>,
    draws: (Seed, u64),
    has_news: [bool; 2],
}

pub(super) struct Surroundings<'a> {
    pub(super) now: u64,
    pub(super) links: &'a mut Links,
    pub(super) config: &'a NetConfig,
    pub(super) cards: &'a SortedMap<NodeId, Card>,
}

impl Surroundings<'_> {
    fn card(&self, address: NodeAddress) -> Card {
        self.cards.get(&address.node).copied().unwrap_or_default()
    }

    fn reaches(&mut self, from: NodeAddress, to: NodeAddress) -> bool {
        let (link, card) = (self.links.between(from.node, to.node), self.card(to));
        !self.links.is_cut(link) && !card.is_off && card.moves == to.moves
    }

    fn arrival(&mut self, from: NodeAddress, to: NodeAddress, bytes: usize) -> u64 {
        let conn = ConnId { initiator: from.node, acceptor: to.node, lane: OF_STREAMS, attempt: 0 };
        let link = self.links.between(from.node, to.node);
        self.links.arrival(link, &conn, self.now, || bytes)
    }
}

impl Segment {
    fn len(&self) -> usize {
        if let Segment::Data(bytes) = self { bytes.len() } else { 0 }
    }
}

impl End {
    fn new(address: NodeAddress, has_owner: bool) -> End {
        End {
            address,
            state: StreamState::Opening,
            has_owner,
            watches_peer: false,
            timeouts: TcpTimeouts::default(),
            inbox: Vec::new(),
            in_flight: 0,
            delivered: 0,
            is_shut: false,
            segments: VecDeque::new(),
            arrivals: VecDeque::new(),
            is_stalled: false,
            losses: 0,
            unacknowledged_since: None,
            heard: 0,
            probes: 0,
            has_attempt: false,
            repeats_at: None,
        }
    }

    fn has_failed(&self) -> bool {
        matches!(self.state, StreamState::Reset | StreamState::TimedOut)
    }

    fn acknowledges(&self) -> bool {
        !self.has_failed() && self.segments.back() != Some(&Segment::Reset)
    }

    pub(super) fn can_send(&self) -> bool {
        !self.is_shut && !self.has_failed()
    }

    pub(super) fn push(&mut self, segment: Segment) {
        self.is_shut |= matches!(segment, Segment::Fin | Segment::Reset);
        self.in_flight += segment.len();
        self.segments.push_back(segment);
    }

    pub(super) fn fail(&mut self, state: StreamState) {
        if !self.has_failed() {
            self.state = state;
        }
        (self.segments, self.arrivals, self.in_flight, self.is_stalled, self.losses, self.unacknowledged_since) =
            Default::default();
    }

    /// A host answers with a reset if no program has the connection.
    fn answer_with_reset(&mut self) {
        if self.segments.back() != Some(&Segment::Reset) {
            self.push(Segment::Reset);
        }
    }

    fn gives_up_at(&self) -> Option<u64> {
        let usual = if self.state == StreamState::Opening { CONNECTS_WITHIN } else { RETRANSMITS_FOR };
        Some(self.unacknowledged_since?.saturating_add(self.timeouts.user.map_or(usual, |limit| limit.0)))
    }

    fn probes_at(&self) -> Option<u64> {
        let is_idle =
            self.has_owner && !self.has_failed() && self.segments.is_empty() && self.unacknowledged_since.is_none();
        let (idle, interval, _) = self.timeouts.keep_alive.filter(|_| is_idle)?;
        Some(self.heard + idle.0 + interval.0 * u64::from(self.probes))
    }
}

impl Connection {
    pub(super) fn new(from: NodeAddress, to: NodeAddress, seed: Seed) -> Connection {
        let mut ends = [End::new(from, true), End::new(to, false)];
        ends[0].push(Segment::Syn);
        Connection { ends, due: None, draws: (seed, 0), has_news: [false; 2] }
    }

    /// Does what is due. Returns for each end whether its owner must look at it.
    pub(super) fn advance(&mut self, around: &mut Surroundings<'_>) -> [bool; 2] {
        loop {
            for side in 0..2 {
                self.transmit(side, around);
                self.check_timeouts(side, around);
            }
            (0..2).for_each(|side| self.repeat_unanswered(side, around));
            if self.ends.iter().all(|end| end.arrivals.len() == end.segments.len()) {
                break;
            }
        }
        let times = |end: &End| {
            [
                end.arrivals.front().copied().filter(|_| !end.is_stalled),
                end.gives_up_at(),
                end.probes_at(),
                end.repeats_at,
            ]
        };
        self.due = self.ends.iter().flat_map(times).flatten().min().map(|at| at.max(around.now));
        std::mem::take(&mut self.has_news)
    }

    fn transmit(&mut self, side: usize, around: &mut Surroundings<'_>) {
        let (now, [from, to], end) =
            (around.now, [side, 1 - side].map(|side| self.ends[side].address), &mut self.ends[side]);
        if end.segments.is_empty() && end.unacknowledged_since.is_none() {
            return;
        }
        while let Some(segment) = end.segments.get(end.arrivals.len()) {
            let is_syn = *segment == Segment::Syn;
            end.unacknowledged_since = end.unacknowledged_since.or(is_syn.then_some(now));
            end.arrivals
                .push_back(around.arrival(from, to, segment.len()).max(now + SHORTEST_HANDSHAKE * u64::from(is_syn)));
        }
        let (passes, returns) = (around.reaches(from, to), around.reaches(to, from));
        if passes && std::mem::take(&mut end.is_stalled) {
            end.arrivals[0] = around.arrival(from, to, 0) + around.config.retransmit.draw(self.draws.0, now);
        }
        while !self.ends[side].is_stalled && self.ends[side].arrivals.front().is_some_and(|at| *at <= now) {
            let (is_lost, end) = (self.is_lost(side, around), &mut self.ends[side]);
            end.unacknowledged_since.get_or_insert(now);
            let is_handshake = matches!(end.segments[0], Segment::Syn | Segment::SynAck);
            if (!passes || is_lost) && end.segments[0] == Segment::Reset {
                // Nothing acknowledges a reset, so it is sent only once.
                end.fail(StreamState::Reset);
            } else if !passes && !is_handshake {
                end.is_stalled = true;
            } else if !passes || is_lost {
                let first = if is_handshake { FIRST_SYN_TIMEOUT } else { RETRANSMISSION.0 };
                end.arrivals[0] = now + retransmission_timeout(first, end.losses);
                end.losses += 1;
            } else if let Some((segment, _)) = end.segments.pop_front().zip(end.arrivals.pop_front()) {
                (end.losses, end.in_flight) = (0, end.in_flight - segment.len());
                let is_syn = segment == Segment::Syn;
                self.deliver(1 - side, segment, now);
                if returns && !is_syn && self.ends[1 - side].acknowledges() {
                    let end = &mut self.ends[side];
                    (end.heard, end.probes, end.unacknowledged_since) = (now, 0, None);
                }
            }
        }
        let (is_acknowledged, end) = (self.ends[1 - side].acknowledges(), &mut self.ends[side]);
        if passes && returns && is_acknowledged && end.losses == 0 && end.state != StreamState::Opening {
            end.unacknowledged_since = None;
        }
    }

    /// Linux repeats a SYN or bytes that are not acknowledged, and probes a closed window (RFC 9293, 3.8.1 and 3.8.6.1). Once they have
    /// arrived, that matters only if the peer has lost the connection since.
    fn repeat_unanswered(&mut self, side: usize, around: &mut Surroundings<'_>) {
        let (now, [end, peer]) = (around.now, self.ends.get_disjoint_mut([side, 1 - side]).expect("two sides"));
        let is_due = end.repeats_at.take().is_some_and(|at| at <= now);
        if !peer.has_failed() || end.has_failed() || !end.has_owner || !end.segments.is_empty() {
            return;
        }
        if peer.inbox.len() >= WINDOW {
            end.unacknowledged_since.get_or_insert(end.heard.max(now.saturating_sub(LONGEST_BACKOFF)));
        }
        let Some(since) = end.unacknowledged_since else { return };
        let is_opening = end.state == StreamState::Opening;
        if is_due && around.reaches(end.address, peer.address) {
            match is_opening {
                true if peer.has_owner => {}
                true => end.push(Segment::Syn),
                false => peer.answer_with_reset(),
            }
        }
        let first = if is_opening { FIRST_SYN_TIMEOUT } else { RETRANSMISSION.0 };
        let mut times = (0..).scan(since, |at, losses| {
            *at += retransmission_timeout(first, losses);
            Some(*at)
        });
        end.repeats_at = times.find(|at| *at > now);
    }

    fn is_lost(&mut self, side: usize, around: &Surroundings<'_>) -> bool {
        let [own, other] = [side, 1 - side].map(|side| self.ends[side].address);
        let percent = around.card(own).loss_percent.max(around.card(other).loss_percent);
        self.draws.1 += 1;
        around.card(own).drops_syns && self.ends[side].segments[0] == Segment::Syn
            || own != other && percent > 0 && self.draws.0.below(self.draws.1, 100) < percent.into()
    }

    fn deliver(&mut self, side: usize, segment: Segment, now: u64) {
        let end = &mut self.ends[side];
        (end.heard, end.probes, self.has_news[side]) = (now, 0, true);
        match segment {
            Segment::Syn => *end = End { heard: now, has_attempt: true, ..End::new(end.address, true) },
            Segment::Reset => end.fail(StreamState::Reset),
            _ if end.has_failed() => end.answer_with_reset(),
            Segment::Fin => end.state = StreamState::Ended,
            _ if !end.has_owner => end.answer_with_reset(),
            Segment::SynAck => (end.state, end.unacknowledged_since) = (StreamState::Open, None),
            Segment::Data(bytes) => {
                end.inbox.extend_from_slice(&bytes);
                self.ends[1 - side].delivered += bytes.len() as u64;
                self.has_news[1 - side] |= self.ends[1 - side].watches_peer;
            }
        }
    }

    fn check_timeouts(&mut self, side: usize, around: &mut Surroundings<'_>) {
        let (now, [from, to], is_forgotten) =
            (around.now, [side, 1 - side].map(|side| self.ends[side].address), self.ends[1 - side].has_failed());
        let end = &mut self.ends[side];
        let mut failure = end.gives_up_at().filter(|at| *at <= now).map(|_| StreamState::TimedOut);
        if let Some((.., count)) = end.timeouts.keep_alive.filter(|_| end.probes_at().is_some_and(|at| at <= now)) {
            // A user timeout replaces the number of probes.
            if end.timeouts.user.map_or(end.probes >= count, |limit| end.probes > 0 && now - end.heard >= limit.0) {
                failure = Some(StreamState::TimedOut);
            } else if around.reaches(from, to) && around.reaches(to, from) {
                (end.heard, end.probes, failure) = (now, 0, is_forgotten.then_some(StreamState::Reset));
            } else {
                end.probes += 1;
            }
        }
        if let Some(state) = failure {
            end.fail(state);
            self.has_news[side] = true;
        }
    }
}
