//! The guarantees of share groups (KIP-932), for one group and one partition.
//!
//! A leader keeps locks only in memory. So a record may be with two members after a change of leader, and a replaced leader may
//! deliver what its successor has seen acknowledged. Each event therefore names the [`Load`] of the state from which it came.

use std::ops::Range;

use tribunal_contract::{SortedMap, Span, Time};
use tribunal_protocol::Str;

use crate::Property;

/// A leader's reading of the partition's state from the share coordinator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// When it began.
    pub at: Time,
    /// The leader's epoch.
    pub leader_epoch: i32,
}

/// A response that gives a record to a member. The broker has locked the record between the two times.
#[derive(Clone, Debug)]
pub struct Delivery {
    /// The member's id.
    pub member: Str,
    /// Its name in sentences.
    pub name: Str,
    /// The state from which it came.
    pub load: Load,
    /// When the request arrived.
    pub asked: Time,
    /// When the response left.
    pub at: Time,
    /// The duration of the lock.
    pub lock: Span,
    /// The broker's count of the record's deliveries.
    pub count: i16,
}

/// What a member does with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acknowledgement {
    /// It has processed the record.
    Accept,
    /// The record is to be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
}

/// The violated property, and the end of a sentence about the record.
pub type Broken = (Property, String);

#[derive(Debug)]
struct Confirmed {
    delivery: Delivery,
    kind: Acknowledgement,
    at: Time,
}

impl Confirmed {
    /// Whether the broker must have known of it when it made a delivery.
    fn precedes(&self, later: &Delivery) -> bool {
        let (own, other) = (self.delivery.load, later.load);
        match own == other {
            true => self.at < later.asked || self.delivery.count < later.count,
            false => self.at < other.at || own.leader_epoch < other.leader_epoch,
        }
    }
}

#[derive(Debug, Default)]
struct Record {
    deliveries: Vec<Delivery>,
    /// The last delivery, until its member acknowledges it.
    holder: Option<Delivery>,
    confirmed: Option<Confirmed>,
    /// Whether a member has asked to accept or reject it. That may have taken effect without a confirmation.
    may_be_settled: bool,
}

/// The records of a partition, as one group has got them.
#[derive(Debug, Default)]
pub struct SharePartition {
    records: SortedMap<i64, Record>,
    /// When each member last ended or replaced a session, which releases its records.
    session_ends: SortedMap<Str, Time>,
    /// The times of the fetches whose responses were not seen. Each may have used an attempt.
    unanswered: Vec<Time>,
    /// When each member last closed its session, as its broker has confirmed.
    closes: SortedMap<Str, Time>,
    /// When the last fetch arrived that got no record, and the state from which it was served.
    empty_fetch: Option<(Time, Load)>,
}

/// The time that a leader gets to store the release of a closed session's records.
const RELEASED_WITHIN: Span = Span::from_secs(5);

impl SharePartition {
    /// The broker has confirmed a member's request to close its session, which arrived at this time.
    pub fn close(&mut self, member: Str, asked: Time) {
        self.closes.insert(member, asked);
    }

    /// A fetch that asked for records has got none.
    pub fn fetch_nothing(&mut self, asked: Time, load: Load) {
        self.empty_fetch = Some((asked, load));
    }

    /// Closing a session releases its records. If this record stayed locked while another member asked for it, returns the time
    /// since the close and the end of a sentence. Call it before [`SharePartition::deliver`].
    pub fn stayed_locked(&self, offset: i64, new: &Delivery) -> Option<(Span, String)> {
        let old = self.records.get(&offset)?.holder.as_ref().filter(|old| old.load == new.load)?;
        let closed = *self.closes.get(&old.member).filter(|closed| old.at <= **closed)?;
        self.empty_fetch.filter(|(asked, load)| *load == new.load && closed + RELEASED_WITHIN < *asked)?;
        let locked = rounded(new.at.since(closed));
        Some((
            locked,
            format!("stayed locked for {locked:?} after {} had closed, while other members got nothing", old.name),
        ))
    }

    /// Checks that no record of an aborted batch was delivered in this time, in which the group had `read_committed`.
    pub fn check_aborted(&self, offsets: Range<i64>, time: Range<Time>) -> Option<(i64, Broken)> {
        self.records.range(offsets).find_map(|(offset, record)| {
            let delivery = record.deliveries.iter().find(|one| time.contains(&one.asked) && time.contains(&one.at))?;
            let what = format!("comes to {} with read_committed, although its transaction is aborted", delivery.name);
            Some((*offset, (Property::TransactionIsolation, what)))
        })
    }

    /// Checks a delivery. `limit` is the most deliveries of a record.
    pub fn deliver(&mut self, offset: i64, new: Delivery, limit: i16) -> Option<Broken> {
        let (record, Delivery { name, count, .. }) = (self.records.entry(offset).or_default(), &new);
        record.deliveries.push(new.clone());
        let still_holds = |old: &Delivery| {
            old.load == new.load
                && old.member != new.member
                && old.count <= new.count
                && new.at < old.asked + old.lock
                && self.session_ends.get(&old.member).is_none_or(|end| *end < old.asked)
        };
        match (record.confirmed.as_ref().filter(|one| one.precedes(&new)), record.holder.replace(new.clone())) {
            (Some(Confirmed { delivery, kind, at }), _) if *kind != Acknowledgement::Release => {
                let (did, after) = (
                    if *kind == Acknowledgement::Accept { "accepted" } else { "rejected" },
                    rounded(new.at.since(*at)),
                );
                Some((
                    Property::GroupRepeated,
                    format!("returns to {name}, {after:?} after {} was told that it is {did}", delivery.name),
                ))
            }
            (Some(Confirmed { delivery, .. }), _) if *count <= delivery.count => Some((
                Property::AttemptsBounded,
                format!(
                    "comes to {name} as delivery {count}, although the release of delivery {} was confirmed",
                    delivery.count
                ),
            )),
            _ if *count > limit => Some((
                Property::AttemptsBounded,
                format!("comes to {name} as delivery {count}, and the limit is {limit}"),
            )),
            (_, Some(old)) if still_holds(&old) => Some((
                Property::OneOwnerPerGeneration,
                format!(
                    "comes to {name} while {} holds it, {:?} into a lock of {:?}",
                    old.name,
                    rounded(new.at.since(old.at)),
                    old.lock
                ),
            )),
            _ => None,
        }
    }

    /// An acknowledgement is about to reach a broker. Returns the delivery that it is for.
    pub fn acknowledge(&mut self, offset: i64, member: &Str, kind: Acknowledgement) -> Option<Delivery> {
        let record = self.records.get_mut(&offset)?;
        record.holder.take_if(|holder| holder.member == *member);
        record.may_be_settled |= kind != Acknowledgement::Release;
        record.deliveries.iter().rfind(|one| one.member == *member).cloned()
    }

    /// The broker has confirmed the acknowledgement of a delivery.
    pub fn confirm(&mut self, offset: i64, delivery: Delivery, kind: Acknowledgement, at: Time) {
        let record = self.records.entry(offset).or_default();
        if record.confirmed.as_ref().is_none_or(|earlier| earlier.kind == Acknowledgement::Release) {
            record.confirmed = Some(Confirmed { delivery, kind, at });
        }
    }

    /// The last delivery of a record to the member with this name.
    pub fn last_delivery(&self, offset: i64, name: &str) -> Option<Delivery> {
        self.records.get(&offset)?.deliveries.iter().rfind(|one| one.name == *name).cloned()
    }

    /// How often the record with this offset was delivered.
    pub fn attempts(&self, offset: i64) -> usize {
        self.records.get(&offset).map_or(0, |record| record.deliveries.len())
    }

    /// A member has ended or replaced its session, or has lost its connection.
    pub fn end_session(&mut self, member: Str, at: Time) {
        self.session_ends.insert(member, at);
    }

    /// The response to a fetch will not be seen.
    pub fn lose_response(&mut self, at: Time) {
        self.unanswered.push(at);
    }

    /// The offsets within a range that have been delivered.
    pub fn delivered(&self, range: Range<i64>) -> impl DoubleEndedIterator<Item = i64> {
        self.records.range(range.start..range.end.max(range.start)).map(|(offset, _)| *offset)
    }

    /// Each offset with its deliveries and its last confirmed acknowledgement.
    pub fn all(&self) -> impl Iterator<Item = (i64, &[Delivery], Option<Acknowledgement>)> {
        self.records
            .iter()
            .map(|(offset, one)| (*offset, &one.deliveries[..], one.confirmed.as_ref().map(|last| last.kind)))
    }

    /// Whether Kafka must still deliver the record with this offset, which was written at this time.
    pub fn is_owed(&self, (offset, written): (i64, Time), limit: i16) -> bool {
        let record = self.records.get(&offset);
        let last = record.and_then(|one| one.deliveries.iter().map(|one| (one.count, one.asked)).max());
        let (count, since) = last.unwrap_or((0, written));
        !record.is_some_and(|one| one.may_be_settled)
            && count as usize + self.unanswered.iter().filter(|at| **at >= since).count() < limit as usize
    }

    /// Checks an owed record when the group has had its time. If no later one was delivered, the group is stuck and has lost nothing.
    pub fn check_owed(&self, offset: i64, limit: i16) -> Option<Broken> {
        let later = self.delivered(offset + 1..i64::MAX).next_back()?;
        let what = match self.records.get(&offset).and_then(|one| one.deliveries.last()) {
            Some(last) => format!(
                "was neither accepted nor rejected, and does not return after delivery {} of {limit}",
                last.count
            ),
            None => "was never delivered".to_owned(),
        };
        Some((Property::GroupMissed, format!("{what}, although the group has gone on to offset {later}")))
    }
}

fn rounded(span: Span) -> Span {
    Span::from_millis(span.as_millis())
}
