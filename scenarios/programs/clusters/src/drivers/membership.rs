//! What the requests of a group's member show of its place in the group, and the check that it loses that only for a cause.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tribunal_hosts::clock;
use tribunal_model::libraries::{GivenUp, Incident};
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Str};
use tribunal_world::external::Work;

use super::Driver;
use super::errors::WireError;
use super::incidents::{LOOK_BACK, before, since};
use super::own_errors::Origin;

#[derive(Debug, Default)]
pub(super) struct Membership {
    /// Whether it has joined, and has not left or lost its partitions since.
    is_member: bool,
    /// When it first had an assignment.
    admitted: Option<Instant>,
    /// Whether it has begun a rebalance that has not ended.
    is_joining: bool,
    /// Its generation or member epoch.
    generation: i32,
    /// The generation of its last commit.
    commit_generation: i32,
    /// `session.timeout.ms` and `max.poll.interval.ms`, as it has told the coordinator.
    session: Option<Duration>,
    poll_interval: Option<Duration>,
    /// The last response that has renewed its session, and the last heartbeat without an error since the first poll.
    renewed: Option<Instant>,
    confirmed: Option<Instant>,
    /// The start of the last poll.
    polled: Option<Instant>,
    /// The last time at which its session or its poll interval may have run out.
    expired: Option<Instant>,
    /// The last sign of a rebalance.
    rebalanced: Option<Instant>,
    /// When the coordinator last refused a commit only because the member had itself joined the next generation.
    stale_commit: Option<Instant>,
    /// The number of partitions of each topic, and when one last changed.
    partitions: BTreeMap<Str, usize>,
    resized: Option<Instant>,
}

impl Membership {
    /// The application closes its client, which then gives up its partitions rightly.
    pub(super) fn close(&mut self) {
        *self = Membership { is_joining: self.is_joining, ..Membership::default() };
    }

    pub(super) fn begin_poll(&mut self) {
        self.note_expiry();
        self.polled = Some(clock::now());
    }

    /// Returns whether a member joins as a new one, which gives up its place.
    pub(super) fn see_request(&mut self, request: &RequestBody) -> bool {
        let length = |millis: i32| u64::try_from(millis).ok().map(Duration::from_millis);
        match request {
            RequestBody::JoinGroup(join) => {
                (self.session, self.poll_interval) =
                    (length(join.session_timeout_ms), length(join.rebalance_timeout_ms));
                (self.is_joining, self.rebalanced) = (true, Some(clock::now()));
                // Until a heartbeat between polls, the responses may have been those of a replaced client.
                self.is_member &= !join.member_id.is_empty() || self.confirmed.is_some();
                return self.is_member && join.member_id.is_empty();
            }
            RequestBody::ConsumerGroupHeartbeat(heartbeat) => {
                self.poll_interval = length(heartbeat.rebalance_timeout_ms).or(self.poll_interval)
            }
            RequestBody::LeaveGroup(_) => self.rebalanced = Some(clock::now()),
            RequestBody::OffsetCommit(commit) => self.commit_generation = commit.generation_id_or_member_epoch,
            _ => {}
        }
        false
    }

    /// The coordinator itself, and no fault, has refused the last commit with ILLEGAL_GENERATION. Returns whether the member's
    /// own rebalance is the reason.
    pub(super) fn see_illegal_generation(&mut self) -> bool {
        let is_stale = self.is_joining || self.commit_generation < self.generation;
        if is_stale {
            self.stale_commit = Some(clock::now());
        }
        is_stale
    }

    pub(super) fn see_response(&mut self, response: &ResponseBody) {
        self.note_expiry();
        let now = Some(clock::now());
        match response {
            ResponseBody::JoinGroup(joined) if joined.error_code == 0 => {
                (self.generation, self.renewed) = (joined.generation_id, now)
            }
            ResponseBody::SyncGroup(synced) if synced.error_code == 0 => {
                (self.is_member, self.is_joining, self.renewed, self.rebalanced) = (true, false, now, now)
            }
            ResponseBody::Heartbeat(heartbeat) if heartbeat.error_code == 0 => {
                (self.renewed, self.confirmed) = (now, self.polled.and(now))
            }
            ResponseBody::Heartbeat(heartbeat) if heartbeat.error_code == ErrorCode::RebalanceInProgress.code() => {
                (self.renewed, self.rebalanced) = (now, now)
            }
            ResponseBody::ConsumerGroupHeartbeat(heartbeat) if heartbeat.error_code == 0 => {
                if heartbeat.assignment.is_some() || heartbeat.member_epoch != self.generation {
                    self.rebalanced = now;
                }
                (self.is_member, self.generation) = (heartbeat.member_epoch > 0, heartbeat.member_epoch);
                (self.renewed, self.confirmed) = (now, self.polled.and(now));
            }
            ResponseBody::Metadata(metadata) => {
                for (name, topic) in metadata.topics.iter().filter_map(|topic| Some((topic.name.clone()?, topic))) {
                    let before = self.partitions.insert(name, topic.partitions.len());
                    if before.is_some_and(|before| before != topic.partitions.len()) {
                        self.resized = now;
                    }
                }
            }
            _ => {}
        }
        self.admitted = self.admitted.or(now.filter(|_| self.is_member));
    }

    /// The library starts its timers a little before the wire shows it, so three quarters of a timeout count as all of it.
    fn note_expiry(&mut self) {
        let is_over = |start: Option<Instant>, limit: Option<Duration>| {
            start.zip(limit).is_some_and(|(start, limit)| clock::since(start) >= limit * 3 / 4)
        };
        if is_over(self.renewed, self.session) || is_over(self.polled, self.poll_interval) {
            self.expired = Some(clock::now());
        }
    }

    pub(super) fn has_expired_since(&mut self, time: Instant) -> bool {
        self.note_expiry();
        self.expired >= Some(time)
    }

    /// When its session was last renewed. `None` if it has no place in its group, or may have lost that since.
    pub(super) fn renewed_session(&mut self) -> Option<Instant> {
        let renewed = self.renewed.filter(|_| self.is_member)?;
        self.note_expiry();
        // A response that ends a long wait both shows an expiry and renews the session.
        (self.expired <= Some(renewed)).then_some(renewed)
    }

    pub(super) fn is_joining(&self) -> bool {
        self.is_joining
    }

    pub(super) fn has_rebalanced_since(&self, time: Instant) -> bool {
        self.is_joining || self.rebalanced >= Some(time)
    }
}

impl Driver {
    /// The library has told its application that it has lost its partitions, or has joined as a new member.
    pub(super) fn lost_partitions(&self) {
        let Work::Member(own) = &self.driven.work else { return };
        let wire = &mut *self.wire.borrow_mut();
        let (member, errors) = (&mut wire.membership, &wire.errors);
        let Some(polled) = member.polled.filter(|_| std::mem::take(&mut member.is_member)) else { return };
        // With the consumer protocol, the session timeout is a setting of the brokers.
        member.session.get_or_insert(Duration::from_nanos(own.client.session_timeout.0));
        // A library may hand out the records that it has fetched before it reports the loss.
        let reported = wire.drained.unwrap_or(polled);
        let stale = member.stale_commit.filter(|at| Some(*at) >= wire.drained && clock::since(*at) < LOOK_BACK);
        let confirmed = member.confirmed.or(member.renewed).map_or(reported, |at| at.min(reported));
        let earliest = member.admitted.into_iter().fold(before(confirmed, LOOK_BACK), Instant::max);
        let (start, is_stale) = (stale.unwrap_or(earliest), stale.is_some());
        let is_cause = |one: &WireError| match (one.api, one.code) {
            _ if matches!(one.origin, Origin::Mistake(_)) => false,
            (ApiKey::OffsetCommit, ErrorCode::IllegalGeneration) => !is_stale,
            (_, code) => code != ErrorCode::RebalanceInProgress,
        };
        let has_cause = errors.since(start).any(|one| is_cause(&one))
            || member.has_expired_since(start)
            || member.resized >= Some(start)
            || wire.cannot_read(|_| true);
        let lost = GivenUp::Partitions { since_confirmed: since(start), has_cause, follows_stale_commit: is_stale };
        self.suffered(Incident::GaveUp(lost));
    }
}
