//! One connection: retransmissions, resets and timeouts, with Linux's defaults.
//!
//! A write is one segment, and its fate is decided when it would arrive. Acknowledgements take no time, and only a cut stops them.
//! No timer runs for a segment that a cut holds: the time of its next retransmission is computed when the cut heals.

use std::collections::VecDeque;

use tribunal_contract::{ConnId, NodeId, SortedMap, Span};

use super::{Card, NodeAddress, StreamState, TcpTimeouts};
use crate::net::link::{
    FIRST_SYN_TIMEOUT, Links, OF_STREAMS, next_retransmission, next_timeout, retransmission_timeout,
};
use crate::{NetConfig, Seed};

/// The bytes that one direction holds until its receiver reads them. Linux grows its buffers to about this size.
const WINDOW: usize = 4 << 20;
/// The window of a receiver without `SO_RCVBUF` that has read nothing yet.
const FIRST_WINDOW: usize = 64 << 10;
/// `tcp_syn_retries`.
const SYN_RETRIES: u32 = 6;
/// The time of all retransmissions with `tcp_retries2` = 15.
const RETRANSMITS_FOR: u64 = Span::from_millis(924_600).0;
/// The time of all retransmissions of a closed socket, which gets 8 of them.
const ORPHAN_RETRANSMITS_FOR: u64 = Span::from_millis(102_200).0;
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
    /// Whether that segment waits for the retransmission timer after a cut.
    is_resent: bool,
    /// How often in a row it was lost.
    losses: u32,
    unacknowledged_since: Option<u64>,
    /// Whether a segment has arrived whose acknowledgement a cut has dropped.
    misses_acknowledgement: bool,
    /// Since when the peer's unread bytes fill its window.
    pub(super) window_closed_at: Option<u64>,
    /// When it last heard of its peer, the keep-alive probes that it has sent since, and the time of the last one.
    heard: u64,
    probes: u32,
    probed: u64,
    /// Whether a SYN has arrived that nobody has taken yet.
    pub(super) has_attempt: bool,
    /// When it next repeats something that has arrived and has got no answer.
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
            is_resent: false,
            losses: 0,
            unacknowledged_since: None,
            misses_acknowledgement: false,
            window_closed_at: None,
            heard: 0,
            probes: 0,
            probed: 0,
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

    pub(super) fn has_space(&self, peer: &End) -> bool {
        let waiting = self.in_flight + peer.inbox.len();
        match self.timeouts.send_buffer {
            _ if self.timeouts.most_unsent.is_some_and(|most| peer.inbox.len() >= peer.window() + most) => false,
            Some(buffer) => self.in_flight < buffer && waiting < buffer + peer.window(),
            None => waiting < WINDOW,
        }
    }

    fn window(&self) -> usize {
        self.timeouts.receive_buffer.unwrap_or(FIRST_WINDOW)
    }

    /// Whether its first segment waits for the end of a cut, or for its retransmission.
    pub(super) fn is_held(&self) -> bool {
        self.is_stalled || self.is_resent
    }

    pub(super) fn is_acknowledged(&self) -> bool {
        self.segments.is_empty() && self.unacknowledged_since.is_none() && self.window_closed_at.is_none()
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
        (self.is_resent, self.misses_acknowledgement, self.window_closed_at) = Default::default();
    }

    /// A host answers with a reset if no program has the connection.
    fn answer_with_reset(&mut self) {
        if self.segments.back() != Some(&Segment::Reset) {
            self.push(Segment::Reset);
        }
    }

    fn gives_up_at(&self) -> Option<u64> {
        let user = self.timeouts.user.map(|limit| limit.0);
        // Only a user timeout ends the probes of a closed window while the peer answers them.
        let since = self.window_closed_at.filter(|_| user.is_some()).or(self.unacknowledged_since)?;
        let limit = if self.state == StreamState::Opening {
            let retries = 0..=self.timeouts.syn_retries.unwrap_or(SYN_RETRIES);
            let all: u64 = retries.map(|losses| retransmission_timeout(FIRST_SYN_TIMEOUT, losses)).sum();
            all.min(user.unwrap_or(all))
        } else {
            user.unwrap_or(if self.has_owner { RETRANSMITS_FOR } else { ORPHAN_RETRANSMITS_FOR })
        };
        Some(since.saturating_add(limit))
    }

    fn probes_at(&self) -> Option<u64> {
        let is_idle =
            self.has_owner && !self.has_failed() && self.segments.is_empty() && self.unacknowledged_since.is_none();
        let (idle, interval, _) = self.timeouts.keep_alive.filter(|_| is_idle)?;
        Some(if self.probes == 0 { self.heard + idle.0 } else { self.probed + interval.0 })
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
            let is_acknowledged = |end: &End| end.is_stalled && end.unacknowledged_since.is_none();
            if self.ends.iter().all(|end| end.arrivals.len() == end.segments.len() && !is_acknowledged(end)) {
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

    pub(super) fn is_backing_off(&self) -> bool {
        self.ends.iter().all(|end| end.has_owner && !end.has_failed())
            && self.ends.iter().any(|end| end.is_resent || end.is_stalled && end.misses_acknowledgement)
    }

    fn backs_off(&self, config: &NetConfig) -> bool {
        config.backs_off() || !self.ends.iter().all(|end| end.timeouts.follows_network)
    }

    fn transmit(&mut self, side: usize, around: &mut Surroundings<'_>) {
        let (now, [from, to], backs_off) =
            (around.now, [side, 1 - side].map(|side| self.ends[side].address), self.backs_off(around.config));
        let end = &mut self.ends[side];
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
        let timeout = around.links.first_timeout(from.node, to.node);
        // From the first timeout on, which follows the tail loss probe, only one segment may be without an acknowledgement.
        let is_limited = |end: &End| {
            end.misses_acknowledgement && end.unacknowledged_since.is_some_and(|since| since + 2 * timeout <= now)
        };
        if end.is_stalled && (passes && !is_limited(end) || end.unacknowledged_since.is_none()) {
            let wait = match end.unacknowledged_since {
                _ if !backs_off => around.config.retransmit.draw(self.draws.0, now),
                Some(since) => next_retransmission(timeout, since, now) - now,
                None => 0,
            };
            (end.arrivals[0], end.is_stalled, end.is_resent) = (around.arrival(from, to, 0) + wait, false, backs_off);
        }
        while !self.ends[side].is_stalled && self.ends[side].arrivals.front().is_some_and(|at| *at <= now) {
            let (is_lost, end) = (self.is_lost(side, around), &mut self.ends[side]);
            let since = *end.unacknowledged_since.get_or_insert(now);
            let is_handshake = matches!(end.segments[0], Segment::Syn | Segment::SynAck);
            let is_reset = end.segments[0] == Segment::Reset;
            end.is_resent = false;
            if (!passes || is_lost) && is_reset {
                // Nothing acknowledges a reset, so it is sent only once.
                end.fail(StreamState::Reset);
            } else if (!passes || is_limited(end)) && !is_handshake && !is_reset {
                end.is_stalled = true;
            } else if !passes || is_lost {
                end.arrivals[0] = match is_handshake {
                    true => now + retransmission_timeout(FIRST_SYN_TIMEOUT, end.losses),
                    false => next_retransmission(timeout, since, now),
                };
                end.losses += 1;
            } else if let Some((segment, _)) = end.segments.pop_front().zip(end.arrivals.pop_front()) {
                let was_full = end.timeouts.send_buffer.is_some_and(|buffer| end.in_flight >= buffer);
                (end.losses, end.in_flight) = (0, end.in_flight - segment.len());
                self.has_news[side] |= was_full;
                let is_syn = segment == Segment::Syn;
                self.deliver(1 - side, segment, now);
                if returns && !is_syn && self.ends[1 - side].acknowledges() {
                    self.acknowledge(side, now);
                } else {
                    self.ends[side].misses_acknowledgement = backs_off && !is_handshake && !is_reset;
                }
            }
        }
        let (is_acknowledged, end) = (self.ends[1 - side].acknowledges(), &mut self.ends[side]);
        let waits_for_timer = end.losses > 0 || end.is_resent || end.misses_acknowledgement;
        if passes && returns && is_acknowledged && !waits_for_timer && end.state != StreamState::Opening {
            end.unacknowledged_since = None;
        }
    }

    /// An end learns that all has arrived that did.
    fn acknowledge(&mut self, side: usize, now: u64) {
        let end = &mut self.ends[side];
        (end.heard, end.probes, end.unacknowledged_since, end.misses_acknowledgement) = (now, 0, None, false);
        self.has_news[side] |= end.timeouts.lingers;
    }

    /// Linux repeats a SYN or bytes that are not acknowledged, and probes a closed window (RFC 9293, 3.8.1 and 3.8.6.1). Once they have
    /// arrived, that matters only if the acknowledgement was dropped, or if the peer has lost the connection since.
    fn repeat_unanswered(&mut self, side: usize, around: &mut Surroundings<'_>) {
        let (now, [end, peer]) = (around.now, self.ends.get_disjoint_mut([side, 1 - side]).expect("two sides"));
        let is_due = end.repeats_at.take().is_some_and(|at| at <= now);
        let is_forgotten = peer.has_failed() && !end.has_failed() && end.has_owner && end.segments.is_empty();
        if !is_forgotten && !end.misses_acknowledgement {
            return;
        }
        if is_forgotten && !end.has_space(peer) {
            end.unacknowledged_since.get_or_insert(end.heard.max(now.saturating_sub(LONGEST_BACKOFF)));
        }
        let Some(since) = end.unacknowledged_since else { return };
        let is_opening = end.state == StreamState::Opening;
        if is_due && around.reaches(end.address, peer.address) {
            match is_opening {
                true if peer.has_owner => {}
                true => end.push(Segment::Syn),
                false if peer.has_failed() => peer.answer_with_reset(),
                false if around.reaches(peer.address, end.address) => return self.acknowledge(side, now),
                false => {}
            }
        }
        end.repeats_at = Some(match is_opening {
            true => next_timeout(FIRST_SYN_TIMEOUT, since, now),
            false => next_retransmission(around.links.first_timeout(end.address.node, peer.address.node), since, now),
        });
    }

    fn is_lost(&mut self, side: usize, around: &Surroundings<'_>) -> bool {
        let [own, other] = [side, 1 - side].map(|side| self.ends[side].address);
        let percent = around.card(own).loss_percent.max(around.card(other).loss_percent);
        self.draws.1 += 1;
        around.card(own).drops_syns && self.ends[side].segments[0] == Segment::Syn
            || own != other && percent > 0 && self.draws.0.below(self.draws.1, 100) < percent.into()
    }

    fn deliver(&mut self, side: usize, segment: Segment, now: u64) {
        // Every segment carries an acknowledgement.
        if self.ends[side].misses_acknowledgement {
            self.acknowledge(side, now);
        }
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
                let (is_full, sender) = (end.inbox.len() > end.window(), &mut self.ends[1 - side]);
                sender.delivered += bytes.len() as u64;
                sender.window_closed_at = sender.window_closed_at.or(is_full.then_some(now));
                self.has_news[1 - side] |= sender.watches_peer;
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
                (end.probes, end.probed) = (end.probes + 1, now);
            }
        }
        if let Some(state) = failure {
            end.fail(state);
            self.has_news[side] = true;
        }
    }
}
