//! What happens in a cluster, for those who judge it while it runs.

use std::collections::HashMap;
use std::sync::mpsc::SyncSender;

use tribunal_common::PartitionState;
use tribunal_contract::{ConnId, Event, SortedSet, Time};
use tribunal_core::{Broker, BrokerInput, Obs};
use tribunal_protocol::messages::produce_request::ProduceRequest;
use tribunal_protocol::messages::produce_response::ProduceResponse;
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str, Uuid};

use crate::recording::Recorder;

/// Something that has happened. Reports of all brokers come in one order, in which a cause is before its effects: a
/// broker reports a step before the messages of the step leave it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// A broker's process has started.
    Started {
        /// The broker's id.
        broker: i32,
        /// Whether its disk has no metadata, so that it has forgotten its votes.
        is_new: bool,
    },
    /// A broker's process has ended.
    Ended {
        /// The broker's id.
        broker: i32,
        /// The time.
        at: Time,
        /// Whether the end of its files may be gone.
        power_lost: bool,
    },
    /// A topic has this name.
    Named {
        /// The topic id.
        topic: Uuid,
        /// The name.
        name: Str,
        /// `min.insync.replicas` of the topic.
        min_insync: i32,
    },
    /// A broker has handled an event.
    Observed {
        /// The broker's id.
        broker: i32,
        /// The time.
        at: Time,
        /// The observations, in their order.
        observations: Vec<Obs>,
    },
    /// A broker has acknowledged the records of a client.
    Acknowledged(Acknowledged),
    /// A broker is about to handle an event. Only replays report it.
    Heard {
        /// The broker's id.
        broker: i32,
        /// The time.
        at: Time,
        /// The event.
        event: Box<Event<Message, BrokerInput>>,
        /// The client id of the caller, if the event is an accepted connection. Empty otherwise.
        caller: Str,
    },
    /// A fault has struck a client's request. Only replays report it.
    Struck {
        /// The time.
        at: Time,
        /// The request, and what became of it.
        strike: Box<crate::faults::Strike>,
    },
    /// A broker has sent messages at the event that was reported last. Only replays report it.
    Sent {
        /// The broker's id.
        broker: i32,
        /// The messages with their connections, in order.
        messages: Vec<(ConnId, Message)>,
    },
}

/// Records of one partition that a broker has acknowledged to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledged {
    /// The broker's id.
    pub broker: i32,
    /// The time.
    pub at: Time,
    /// The topic id.
    pub topic: Uuid,
    /// The partition number.
    pub partition: i32,
    /// The offset of the first record.
    pub base: i64,
    /// The number of records.
    pub count: i64,
    /// Whether the client asked for the acknowledgement of all in-sync replicas.
    pub all: bool,
}

/// Where the reports go. If the receiver falls behind, the brokers wait for it, so memory stays bounded.
pub type Witness = SyncSender<Report>;

/// The reports of one broker.
pub(crate) struct Reporter {
    /// `None` if only a recording takes the reports.
    witness: Option<Witness>,
    /// The observations of the present step.
    seen: Vec<Obs>,
    named: SortedSet<Uuid>,
    /// The requests of clients that wait for their acknowledgement.
    produces: HashMap<ConnId, Produce>,
    /// The connection of the next event, if that is a request whose answer a fault takes away.
    pub(crate) unanswered: Option<ConnId>,
    /// What the present step acknowledges.
    acknowledged: Vec<(Str, Acknowledged)>,
    /// The messages of the present step. `None` if messages are not reported.
    sent: Option<Vec<(ConnId, Message)>>,
}

struct Produce {
    all: bool,
    /// The number of records of each partition, in the order of the request.
    counts: Vec<i64>,
}

/// The place of the last record's number within a batch: after the base offset (8), length (4), leader epoch (4), magic (1),
/// CRC (4) and attributes (2).
const LAST_OFFSET_DELTA: std::ops::Range<usize> = 23..27;

impl Reporter {
    pub(crate) fn new(witness: Option<Witness>, with_messages: bool) -> Reporter {
        Reporter {
            witness,
            seen: Vec::new(),
            named: SortedSet::new(),
            produces: HashMap::new(),
            unanswered: None,
            acknowledged: Vec::new(),
            sent: with_messages.then(Vec::new),
        }
    }

    /// Notes an observation of the present step.
    pub(crate) fn note(&mut self, observation: Obs) {
        self.seen.push(observation);
    }

    /// Notes an event before the machine handles it.
    pub(crate) fn hear(&mut self, event: &Event<Message, BrokerInput>) {
        let unanswered = self.unanswered.take();
        if let Event::Msg { conn, msg: Message::Request { body: RequestBody::Produce(request), .. }, .. } = event
            && request.acks != 0
            && unanswered != Some(*conn)
        {
            self.asked(*conn, request);
        }
    }

    /// Notes a client's request.
    fn asked(&mut self, conn: ConnId, request: &ProduceRequest) {
        let count = |records: &Option<bytes::Bytes>| {
            let last = records.as_ref().and_then(|records| records.get(LAST_OFFSET_DELTA)?.try_into().ok());
            last.map_or(0, |last| i64::from(i32::from_be_bytes(last)) + 1)
        };
        let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
        let counts = partitions.map(|partition| count(&partition.records)).collect();
        self.produces.insert(conn, Produce { all: request.acks == -1, counts });
    }

    /// Notes a message of the present step.
    pub(crate) fn sends(&mut self, conn: ConnId, msg: &Message) {
        if let Message::Response { body: ResponseBody::Produce(response), .. } = msg {
            self.answered(conn, response);
        }
        if let Some(sent) = &mut self.sent {
            sent.push((conn, msg.clone()));
        }
    }

    /// Notes the answer to a client's request.
    fn answered(&mut self, conn: ConnId, response: &ProduceResponse) {
        let Some(Produce { all, counts }) = self.produces.remove(&conn) else { return };
        let partitions = response
            .responses
            .iter()
            .flat_map(|topic| topic.partition_responses.iter().map(move |partition| (topic, partition)));
        for ((topic, partition), count) in partitions.zip(counts) {
            if partition.error_code == 0 && partition.base_offset >= 0 && count > 0 {
                let told = Acknowledged {
                    broker: conn.acceptor.0 as i32,
                    at: Time(0),
                    topic: topic.topic_id,
                    partition: partition.index,
                    base: partition.base_offset,
                    count,
                    all,
                };
                self.acknowledged.push((topic.name.clone(), told));
            }
        }
    }

    /// Forgets a connection.
    pub(crate) fn gone(&mut self, conn: ConnId) {
        self.produces.remove(&conn);
    }

    /// Reports the step that has just ended.
    pub(crate) fn report(&mut self, at: Time, broker: &Broker, mut recorder: Option<&mut Recorder>) {
        let id = broker.config().node_id;
        let mut send = |mut report: Report| {
            if let Some(recorder) = &mut recorder {
                recorder.report(&mut report);
                if matches!(report, Report::Sent { .. }) {
                    return;
                }
            }
            if let Some(witness) = &self.witness {
                // Without a judge nobody needs the reports.
                let _ = witness.send(report);
            }
        };
        if !self.seen.is_empty() {
            for observation in &self.seen {
                // A broker that starts from a snapshot reports no record of a topic, and only opens its logs.
                let (Obs::PartitionCommitted { state: PartitionState { partition, .. }, .. }
                | Obs::LogOpened { log: partition, .. }) = observation
                else {
                    continue;
                };
                let topic = partition.topic;
                let known = broker.image().and_then(|image| Some((image, &image.topic(topic)?.name)));
                if let Some((image, name)) = known.filter(|_| self.named.insert(topic)) {
                    let min_insync = image.topic_config(name, broker.config()).min_insync_replicas;
                    send(Report::Named { topic, name: name.clone(), min_insync });
                }
            }
            let observations = std::mem::take(&mut self.seen);
            send(Report::Observed { broker: id, at, observations });
        }
        if let Some(messages) = self.sent.as_mut().filter(|sent| !sent.is_empty()).map(std::mem::take) {
            send(Report::Sent { broker: id, messages });
        }
        for (name, told) in std::mem::take(&mut self.acknowledged) {
            // Older versions name topics.
            let topic = match name.is_empty() {
                true => Some(told.topic),
                false => broker.image().and_then(|image| image.topic_id(&name)),
            };
            if let Some(topic) = topic {
                send(Report::Acknowledged(Acknowledged { at, topic, ..told }));
            }
        }
    }

    /// The reporter that is still needed once the recording has ended.
    pub(crate) fn without_recording(self) -> Option<Reporter> {
        self.witness.is_some().then_some(Reporter { sent: None, ..self })
    }
}
