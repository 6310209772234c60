//! Byte streams fail as Linux's TCP does. The times are those of tcp(7).

use tribunal_contract::{Span, Time};
use tribunal_sim::streams::StreamState::*;
use tribunal_sim::streams::{StreamEnd, Streams, TcpTimeouts};
use tribunal_sim::{Fault, Seed};

use super::{cut, heal, node};
use crate::common::Lab;

/// Node 0 has connected to node 1.
struct Pair {
    lab: Lab,
    streams: Streams,
    now: Time,
    own: StreamEnd,
}

impl Pair {
    fn new() -> Pair {
        let mut streams = Streams::new(Seed(0));
        let own = streams.connect(node(0), streams.address(node(1)));
        let mut pair = Pair { lab: Lab::with(2, |_| {}), streams, now: Time(0), own };
        assert_eq!(pair.wait(10).take_news(), [own.peer()]);
        pair.streams.accept(own.peer());
        assert_eq!(pair.wait(10).state(own), Open);
        pair
    }

    fn wait(&mut self, millis: u64) -> &mut Streams {
        let (until, mut next) = (self.now + Span::from_millis(millis), Some(self.now));
        while let Some(now) = next.filter(|next| *next <= until) {
            self.lab.kernel.carry(&mut self.streams, now);
            next = self.streams.due();
        }
        self.now = until;
        &mut self.streams
    }

    fn apply(&mut self, fault: Fault) {
        self.lab.kernel.apply(fault);
        self.streams.apply(fault);
    }
}

#[test]
fn a_cut_times_out_by_the_options_of_the_socket() {
    let (second, user) = (Span::from_secs(1), Some(Span::from_secs(6)));
    let probes = Some((second.times(5), second, 3));
    for (keep_alive, user, writes, millis) in [
        (probes, None, false, 8_000),
        (probes, user, false, 6_000),
        (None, user, true, 6_000),
        (probes, None, true, 924_600),
    ] {
        let (mut pair, mut timeouts) = (Pair::new(), TcpTimeouts::default());
        let own = pair.own;
        (timeouts.keep_alive, timeouts.user) = (keep_alive, user);
        pair.streams.set_timeouts(own, timeouts);
        pair.apply(cut(1, 0, false));
        pair.streams.write(own, vec![0; writes.into()]);
        assert_eq!([millis - 50, 100].map(|millis| pair.wait(millis).state(own)), [Open, TimedOut], "{timeouts:?}");
    }
}

#[test]
fn bytes_outlast_a_cut_and_lost_packets_in_order() {
    let mut pair @ Pair { own, .. } = Pair::new();
    pair.apply(cut(0, 1, true));
    (0..100).for_each(|byte| pair.streams.write(own, vec![byte]));
    pair.streams.shut_down(own);
    assert!(pair.wait(60_000).read(own.peer()).is_empty());
    pair.apply(heal(0, 1, true));
    // The retransmissions come after 102 s and 205 s.
    pair.streams.set_losses(node(1), 100, false);
    assert!(pair.wait(50_000).read(own.peer()).is_empty());
    pair.streams.set_losses(node(1), 0, false);
    assert_eq!(pair.wait(100_000).read(own.peer()), Vec::from_iter(0..100));
    assert_eq!(pair.streams.state(own.peer()), Ended);
    pair.streams.write(own.peer(), vec![7]);
    assert_eq!(pair.wait(10).read(own), [7]);
}

#[test]
fn held_bytes_wait_for_the_next_retransmission() {
    // A cut of only the way back lets the first byte through, and then holds the second.
    for (from, to, early) in [(0, 1, vec![]), (1, 0, vec![1])] {
        for (lasts, arrives) in [(1_000, 1_600), (5_000, 6_400), (30_000, 51_200)] {
            let mut pair @ Pair { own, .. } = Pair::new();
            pair.apply(cut(from, to, false));
            pair.streams.write(own, vec![1]);
            pair.wait(500).write(own, vec![2]);
            pair.wait(lasts - 500);
            pair.apply(heal(from, to, false));
            assert_eq!(pair.wait(arrives - lasts).read(own.peer()), early);
            assert_eq!(pair.wait(arrives / 50).read(own.peer()).last(), Some(&2));
        }
    }
}

#[test]
fn a_connection_can_time_out_after_its_cut_has_healed() {
    // The user timeout ends before the retransmission at 6.4 s, and a closed socket gets none after 102 s.
    for (user, lasts) in [(Some(Span::from_secs(5)), 4_000), (None, 60_000)] {
        let (mut pair @ Pair { own, .. }, mut timeouts) = (Pair::new(), TcpTimeouts::default());
        timeouts.user = user;
        pair.streams.set_timeouts(own, timeouts);
        pair.apply(cut(0, 1, true));
        pair.streams.write(own, vec![1]);
        if user.is_none() {
            pair.streams.close(own);
        }
        pair.wait(lasts);
        pair.apply(heal(0, 1, true));
        assert!(pair.wait(200_000).read(own.peer()).is_empty());
    }
}

#[test]
fn a_host_that_has_lost_power_resets_only_when_it_is_back_at_its_address() {
    for (moves, expected) in [(false, Reset), (true, Open)] {
        let mut pair @ Pair { own, .. } = Pair::new();
        pair.apply(Fault::PowerLoss { node: node(1) });
        pair.streams.close(own.peer());
        pair.streams.write(own, vec![1]);
        assert_eq!(pair.wait(10_000).state(own), Open);
        if moves {
            pair.streams.change_address(node(1));
        }
        pair.apply(Fault::Restart { node: node(1) });
        assert_eq!(pair.wait(10_000).state(own), expected);
    }
}

#[test]
fn a_receiver_that_does_not_read_stops_its_sender_and_resets_when_it_closes() {
    let mut pair @ Pair { own, .. } = Pair::new();
    pair.streams.write(own, vec![0; 4 << 20]);
    assert!(!pair.wait(10).has_space(own));
    pair.streams.take_news();
    pair.streams.read(own.peer());
    assert_eq!((pair.streams.take_news(), pair.streams.has_space(own)), (vec![own], true));
    pair.streams.write(own, vec![0]);
    pair.wait(10).close(own.peer());
    assert_eq!(pair.wait(10).state(own), Reset);
}

#[test]
fn an_unanswered_attempt_ends_with_its_retries() {
    for (retries, millis) in [(None, 127_000), (Some(2), 7_000)] {
        let (mut pair, mut timeouts) = (Pair::new(), TcpTimeouts::default());
        pair.apply(cut(0, 1, true));
        let own = pair.streams.connect(node(0), pair.streams.address(node(1)));
        timeouts.syn_retries = retries;
        pair.streams.set_timeouts(own, timeouts);
        assert_eq!([millis - 1, 1].map(|millis| pair.wait(millis).state(own)), [Opening, TimedOut]);
    }
}

#[test]
fn discarded_bytes_arrive_as_a_reset() {
    let mut pair @ Pair { own, .. } = Pair::new();
    pair.apply(cut(1, 0, false));
    pair.streams.write(own.peer(), vec![1]);
    pair.wait(10).discard_held(node(1));
    assert_eq!(pair.wait(1_000).state(own), Open);
    pair.apply(heal(1, 0, false));
    // The cut has dropped the reset, so only the next segment finds that the connection is gone.
    assert_eq!(pair.wait(1_000).state(own), Open);
    pair.streams.write(own, vec![2]);
    assert_eq!(pair.wait(1_000).state(own), Reset);
}
