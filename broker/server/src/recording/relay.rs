//! Records that one recorded broker sends to another.
//!
//! The replay of the leader makes them again, so the follower's file names the leader's event in their place. Each record is
//! then in a recording once, however many replicas it has.

use std::collections::VecDeque;

use bytes::Bytes;
use tribunal_contract::{ConnId, Event, SortedMap};
use tribunal_core::BrokerInput;
use tribunal_protocol::{Message, ResponseBody};

use crate::peers::lane_of;

/// The records of an answer to a broker's Fetch.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Relayed {
    /// The connection without its attempt, which each end counts on its own.
    way: ConnId,
    /// The records of the partitions that have any, by their places in the answer.
    records: Vec<(usize, Bytes)>,
}

impl Relayed {
    /// `None` if the message is something else, or has no records.
    pub(super) fn of(conn: ConnId, msg: &Message) -> Option<Relayed> {
        let Message::Response { body: ResponseBody::Fetch(answer), .. } = msg else { return None };
        lane_of(conn)?;
        let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions).enumerate();
        let records = partitions.filter_map(|(place, data)| Some((place, data.records.clone()?)));
        let records: Vec<_> = records.filter(|(_, records)| !records.is_empty()).collect();
        (!records.is_empty()).then_some(Relayed { way: way(conn), records })
    }

    /// Gives the partitions of `msg` that have records in this answer what `make` makes of those records.
    fn fill(&self, msg: &mut Message, make: impl Fn(&Bytes) -> Option<Bytes>) {
        let Message::Response { body: ResponseBody::Fetch(answer), .. } = msg else { return };
        let mut records = self.records.iter().peekable();
        for (place, data) in answer.responses.iter_mut().flat_map(|topic| &mut topic.partitions).enumerate() {
            if let Some((_, records)) = records.next_if(|(at, _)| *at == place) {
                data.records = make(records);
            }
        }
    }
}

fn way(conn: ConnId) -> ConnId {
    ConnId { attempt: 0, ..conn }
}

/// While brokers are recorded: the last answer on each way, with the number of its event and the part of its sender.
#[derive(Debug, Default)]
pub(super) struct Sent(SortedMap<ConnId, (u64, u32, Relayed)>);

impl Sent {
    pub(super) fn add(&mut self, event: u64, part: u32, answer: Relayed) {
        self.0.insert(answer.way, (event, part, answer));
    }

    /// If `event` has the records of the last answer on its way: the number of the sender's event, and `event` without the
    /// records. The sender's part must not be dropped before the receiver's `part`.
    pub(super) fn strip(
        &self,
        event: &Event<Message, BrokerInput>,
        part: u32,
    ) -> Option<(u64, Event<Message, BrokerInput>)> {
        let &Event::Msg { conn, peer, ref msg } = event else { return None };
        let received = Relayed::of(conn, msg)?;
        let (source, ..) = self.0.get(&received.way).filter(|(_, of, sent)| *of >= part && *sent == received)?;
        let mut msg = msg.clone();
        received.fill(&mut msg, |_| None);
        Some((*source, Event::Msg { conn, peer, msg }))
    }
}

/// In a replay: the answers on each way that may still be named, with the numbers of their events.
#[derive(Debug, Default)]
pub(super) struct UnderWay {
    /// The brokers of the recording. Nobody names an answer to another one.
    brokers: Vec<i32>,
    answers: SortedMap<ConnId, VecDeque<(u64, Relayed)>>,
}

impl UnderWay {
    pub(super) fn between(brokers: Vec<i32>) -> UnderWay {
        UnderWay { brokers, answers: SortedMap::new() }
    }

    pub(super) fn add(&mut self, event: u64, answer: Relayed) {
        if self.brokers.contains(&(answer.way.initiator.0 as i32)) {
            self.answers.entry(answer.way).or_default().push_back((event, answer));
        }
    }

    /// Gives `event` the records that were sent at event `source`. `None` if there were none.
    pub(super) fn restore(&mut self, source: u64, event: &mut Event<Message, BrokerInput>) -> Option<()> {
        let Event::Msg { conn, msg, .. } = event else { return None };
        let answers = self.answers.get_mut(&way(*conn))?;
        // Only the last answer on a way is ever named, so earlier ones are of no more use.
        answers.drain(..answers.iter().rposition(|(at, _)| *at == source)?);
        answers.front()?.1.fill(msg, |records| Some(records.clone()));
        Some(())
    }
}
