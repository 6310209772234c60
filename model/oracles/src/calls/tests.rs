use tribunal_protocol::messages::OffsetCommitResponse;
use tribunal_protocol::messages::offset_commit_request::*;

use super::ClientCall::*;
use super::*;

const ID: TopicIdPartition = TopicIdPartition { topic: Uuid(7), partition: 0 };
const NODE: NodeId = NodeId(5);
const CONTENT: Content = Content { key: 1, value: 2, headers: Some(3), timestamp: Some(4) };

struct Run(CallChecks, Names);

impl Run {
    fn new() -> Run {
        let mut names = Names::new(Time(0));
        names.topic(ID.topic, "t");
        names.node(NODE, "app");
        let mut checks = CallChecks::default();
        checks.add_topic("t", false, false);
        Run(checks, names)
    }

    fn calls(mut self, calls: &[ClientCall]) -> Run {
        self.0.step(Time(0), NODE, calls, &self.1);
        self
    }

    fn sees(mut self, obs: Obs) -> Run {
        self.0.observe(NODE, &obs);
        self
    }

    fn commits(mut self, committed_offset: i64) -> Run {
        let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
        self.0.message(
            Time(0),
            NODE,
            &Message::request(9, OffsetCommitRequest { topics, ..Default::default() }),
            &self.1,
        );
        self = self.calls(&[]);
        self.0.message(
            Time(0),
            NODE,
            &Message::Response { version: 9, body: OffsetCommitResponse::default().into() },
            &self.1,
        );
        self
    }

    fn found(self) -> String {
        self.0.found.into_iter().map(|one| one.detail).collect()
    }
}

fn polled(offset: i64) -> ClientCall {
    Polled { partition: ID, offset, content: CONTENT }
}

#[test]
fn every_part_of_a_record_is_compared_with_what_was_sent() {
    let got = |partition, content| {
        let delivered = Delivered { id: 0, place: Some((ID, 7)), timestamp: None };
        Run::new().calls(&[Sent { id: 0, partition, content }, delivered, polled(7)]).found()
    };
    assert_eq!(got(Some(0), CONTENT), "");
    assert_eq!(got(None, Content { headers: None, timestamp: None, ..CONTENT }), "");
    assert_eq!(got(Some(1), CONTENT), "t/0: app sent the record at offset 7 to partition 1");
    for (content, part) in [
        (Content { key: 0, ..CONTENT }, "another key"),
        (Content { value: 0, ..CONTENT }, "another value"),
        (Content { headers: Some(0), ..CONTENT }, "other headers"),
        (Content { timestamp: Some(9), ..CONTENT }, "another timestamp (4, not 9)"),
    ] {
        assert_eq!(got(None, content), format!("t/0: app got the record at offset 7 with {part} than app"));
    }
}

#[test]
fn a_seek_decides_the_next_record_unless_the_position_is_reset_or_its_topic_deleted() {
    let sought = || Run::new().calls(&[polled(5), Seek { partition: ID, offset: 3 }]);
    let assigned = Obs::Client(ClientObs::Assigned { partition: ID, offset: 0 });
    let deleted = |topic| {
        sought().sees(Obs::TopicRemoved { offset: 0, topic }).sees(assigned.clone()).calls(&[polled(0)]).found()
    };
    assert_eq!(sought().calls(&[polled(3)]).found(), "");
    assert_eq!(sought().calls(&[polled(6)]).found(), "t/0: app seeks to offset 3 and then gets 6");
    assert_eq!(
        sought()
            .sees(Obs::Client(ClientObs::Reset { partition: ID, offset: 6, truncated: false }))
            .calls(&[polled(6)])
            .found(),
        ""
    );
    assert_eq!([ID.topic, Uuid(2)].map(deleted), ["", "t/0: app seeks to offset 3 and then gets 0"]);
}

#[test]
fn a_commit_is_that_of_the_records_that_the_application_has() {
    let stores = |offset| {
        Run::new()
            .calls(&[polled(0), polled(1)])
            .commits(offset)
            .calls(&[Committed { partition: ID, offset: 2 }, polled(2)])
            .found()
    };
    assert_eq!(stores(2), "");
    assert_eq!(stores(1), "t/0: app is told that offset 2 is committed, but the coordinator has acknowledged offset 1");
    assert_eq!(stores(3), "t/0: app commits offset 3 before its application gets offset 2");
}
