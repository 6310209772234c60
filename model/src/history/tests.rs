//! A history that is judged in parts and windows has the judgement that it has as a whole.

use bytes::Bytes;

use super::store::WINDOW_OFFSETS;
use super::*;

const PRODUCER: NodeId = NodeId(10);
const CONSUMER: NodeId = NodeId(11);
const PROBER: NodeId = NodeId(12);
const AUDITOR: NodeId = NodeId(13);
/// The first offset of the second window.
const SEAM: i64 = WINDOW_OFFSETS;
const END: i64 = SEAM + 10;

/// A record of a log: its offset, and the id of its send, which is also in its value.
type Record = (i64, u64);

/// What the clients of one partition see.
#[derive(Clone)]
struct Seen {
    acknowledged: Vec<Record>,
    consumed: Vec<Record>,
    audited: Vec<Record>,
}

impl Seen {
    /// Every client sees the same log.
    fn of(log: impl IntoIterator<Item = Record>) -> Seen {
        let log = Vec::from_iter(log);
        Seen { acknowledged: log.clone(), consumed: log.clone(), audited: log }
    }
}

fn in_order(offsets: std::ops::Range<i64>) -> impl Iterator<Item = Record> {
    offsets.map(|offset| (offset, offset as u64))
}

/// A history in which partition 0 shows `seen`, and partition 1 has a few later records that are in order.
fn history(seen: &Seen) -> History {
    let mut history = History::new();
    let mut record = |node, obs| history.record(Time(history.operations()), node, &obs);
    let value = |id| Some(Bytes::from(format!("p-{id}")));
    let other = Seen::of((0..5).map(|offset| (offset, (2 * END + offset) as u64)));
    for (partition, seen) in (0..).zip([seen, &other]) {
        let partition = TopicIdPartition { topic: Uuid(7), partition };
        let mut acknowledged = seen.acknowledged.clone();
        acknowledged.sort_unstable_by_key(|(_, id)| *id);
        for (offset, id) in acknowledged {
            record(PRODUCER, ClientObs::Send { id, partition, key: None, value: value(id) });
            record(PRODUCER, ClientObs::Acknowledged { id, partition, offset });
        }
        for (node, polls) in [(CONSUMER, &seen.consumed), (AUDITOR, &seen.audited)] {
            record(node, ClientObs::Assigned { partition, offset: 0 });
            for &(offset, id) in polls {
                record(node, ClientObs::Polled { partition, offset, timestamp: 0, key: None, value: value(id) });
            }
        }
    }
    history
}

/// The properties that the history breaks, which must be the same however it is divided.
fn broken(seen: &Seen) -> Vec<Property> {
    let promises = Promises {
        idempotent: [PRODUCER].into(),
        ordered: [PRODUCER].into(),
        final_polls: true,
        auditor: Some(AUDITOR),
        readers: [(CONSUMER, None)].into(),
        ..Promises::default()
    };
    let (history, names) = (history(seen), Names::default());
    let judge = |parts| Judge::new(&promises, &names, Evidence::default()).counting_sends(Some(PROBER)).judge(&parts);
    let divided = Parts::divided(&history, &promises, &names);
    assert_eq!(divided.all.len(), 2);
    let whole = judge(Parts::whole(&history));
    assert_eq!(judge(divided), whole);
    whole.violations.iter().map(|violation| violation.property).collect()
}

#[test]
fn windows_add_up_their_counts() {
    assert_eq!(broken(&Seen::of(in_order(0..END))), []);
}

#[test]
fn a_skip_across_windows_is_found() {
    let consumed = in_order(0..SEAM - 1).chain(in_order(SEAM..END)).collect();
    assert_eq!(broken(&Seen { consumed, ..Seen::of(in_order(0..END)) }), [Property::PollSkip]);
}

#[test]
fn a_step_back_across_windows_is_found() {
    let consumed = in_order(SEAM..END).chain(in_order(0..SEAM)).collect();
    assert_eq!(broken(&Seen { consumed, ..Seen::of(in_order(0..END)) }), [Property::NonmonotonicPoll]);
}

#[test]
fn sends_swapped_across_windows_are_found() {
    let swapped = [(SEAM - 1, SEAM as u64), (SEAM, SEAM as u64 - 1)];
    let log = in_order(0..SEAM - 1).chain(swapped).chain(in_order(SEAM + 1..END));
    assert_eq!(broken(&Seen::of(log)), [Property::SendOrder, Property::NonmonotonicSend]);
}

#[test]
fn a_copy_in_another_window_is_found() {
    let audited = in_order(0..END).chain([(END, 3)]).collect();
    assert_eq!(broken(&Seen { audited, ..Seen::of(in_order(0..END)) }), [Property::Duplicate, Property::SendOrder]);
}

#[test]
fn a_loss_in_the_last_window_is_found() {
    let audited = in_order(0..END - 1).collect();
    assert_eq!(broken(&Seen { audited, ..Seen::of(in_order(0..END)) }), [Property::LostWrite]);
}

#[test]
fn new_operations_are_taken_once_and_in_order() {
    let mut history = history(&Seen::of(in_order(0..3)));
    let times = Vec::from_iter(history.take_new().iter().map(|op| op.at.0));
    assert_eq!(times, Vec::from_iter(0..history.operations()));
    history.record(Time(100), PRODUCER, &ClientObs::TransactionBegun { number: 0 });
    assert_eq!(history.take_new().len(), 1);
}
