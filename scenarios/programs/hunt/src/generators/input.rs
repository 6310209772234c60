//! Input that a service will get some day: bursts, odd records, a new partition, and records after hours without any.

use tribunal_contract::Span;
use tribunal_language::{AlterTopic, Circumstance, Fault as PlanFault, Input, InputKind};

use super::profile::{Profile, STEADY, input_step};
use crate::fault::{Class, Fault, Generator, Position, Step};

/// The records of a burst, with its rank.
const BURSTS: [(u32, u32); 2] = [(1_000, 33), (2_500, 70)];
/// The minutes after which a process that has kept running gets input again. Tokens and leases often last one hour, and TCP's
/// keep-alive two.
const LATER_MINUTES: [u64; 2] = [65, 130];

impl Profile<'_> {
    /// A fault that is nothing but this input.
    pub(crate) fn only(&self, named: (&'static str, u32), what: &str, input: Vec<Step>) -> Fault {
        Fault { input, ..self.fault_without_app(Generator::Input, named, "the input", what, 0) }
    }

    pub(super) fn of_input(&self) -> Vec<Fault> {
        let mut all = Vec::from_iter(self.more_partitions());
        if !self.can_feed {
            return all;
        }
        for (records, rank) in BURSTS.into_iter().take(if self.plan.workloads.is_empty() { 1 } else { 2 }) {
            // Input from commands has no large backlog, so its burst comes sooner.
            let (what, rank) = match self.plan.workloads.is_empty() {
                true => ("burst".to_owned(), rank / 2),
                false => (format!("burst of {records} records"), rank),
            };
            let burst = self.only(("burst", rank), &what, self.burst(0, records));
            all.push(Fault { position: Position::Late, ..burst }.assuming(Circumstance::Burst, None));
        }
        let kinds = [
            (InputKind::HotKey, ("hot key", 7), "40 records of one key", Circumstance::HotKey),
            (InputKind::Tombstones, ("tombstone", 9), "records without a value", Circumstance::Tombstone),
            (
                InputKind::Malformed,
                ("malformed record", 9),
                "records whose value is cut short",
                Circumstance::MalformedRecord,
            ),
        ];
        for (kind, named, what, assumed) in kinds.into_iter().filter(|(kind, ..)| self.can_have(*kind)) {
            all.push(self.only(named, what, vec![unusual(0, 40, 20, kind)]).assuming(assumed, None));
        }
        let later = LATER_MINUTES.iter().flat_map(|minutes| self.input(minutes * 60_000, STEADY, 3, 200));
        let idle =
            self.only(("hours without input", 15), "records after one and two hours without any", later.collect());
        all.push(Fault { position: Position::Late, cost_ms: LATER_MINUTES[1] * 60_000, ..idle });
        all
    }

    /// Records of one key for so many seconds of a dense episode.
    pub(super) fn steady_hot_key(&self, seconds: u64) -> Option<Fault> {
        let input =
            Input { records: 4 * seconds as u32, batch: 2, every: Span::from_millis(500), kind: InputKind::HotKey };
        let hot = self.only(("hot key", 0), "many records of one key", vec![input_step(50, input)]);
        self.can_have(InputKind::HotKey)
            .then(|| Fault { class: Class::Background, ..hot }.assuming(Circumstance::HotKey, None))
    }

    /// The fault that adds a partition to the input and then writes to it, if the scenario allows that.
    /// All input topics grow together, because a join needs equal numbers.
    fn more_partitions(&self) -> Option<Fault> {
        /// Its place in the order in which faults are tried, lowest first.
        const RANK: u32 = 18;
        /// Adding a partition is over at once.
        const LENGTH_S: u64 = 0;
        let mut planned = self.fault_without_app(
            Generator::Operations,
            ("more partitions", RANK),
            "the input",
            "one more partition",
            LENGTH_S,
        );
        for topic in self.plan.topics.iter().filter(|topic| self.producers().any(|own| own.topic == topic.name)) {
            let partitions = Some(topic.partitions + 1);
            planned = planned
                .step(0, PlanFault::new(AlterTopic { topic: topic.name.clone(), partitions, ..AlterTopic::default() }));
        }
        let into_new_partition = Input { records: 6, batch: 2, kind: InputKind::LastPartition, ..Input::default() };
        let after_ms = 500;
        planned.input = vec![input_step(after_ms, into_new_partition)];
        // Partitions cannot be removed again.
        planned.position = Position::Last;
        let is_possible = !planned.steps.is_empty()
            && self.can_have(InputKind::LastPartition)
            && self.producers().all(|own| own.partition.is_none());
        is_possible.then(|| planned.assuming(Circumstance::MorePartitions, None))
    }
}

fn unusual(after_ms: u64, records: u32, batch: u32, kind: InputKind) -> Step {
    input_step(after_ms, Input { records, batch, kind, ..Input::default() })
}
