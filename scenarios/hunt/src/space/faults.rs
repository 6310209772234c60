//! The times and targets of faults in the space.

use proptest::prelude::*;
use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{Condition, Fault, FaultKind, HuntKind, RandomFaults, SpanRange, Trigger};

use super::Shape;

/// A fault without a fixed time: it comes at a distance after the previous one, or when a condition holds.
#[derive(Clone, Debug)]
pub(crate) struct Gene {
    pub(super) gap: Span,
    when: Option<Condition>,
    after: Span,
    untimed: Fault,
}

impl Gene {
    /// A fault at a distance after the previous fault, or at a delay after a condition.
    pub(super) fn new(gap: Span, when: Option<Condition>, after: Span, untimed: Fault) -> Gene {
        Gene { gap, when, after, untimed }
    }

    /// The fault at a time, unless it waits for a condition.
    pub(crate) fn on_the_clock(self, at: Span) -> Fault {
        let trigger = self.when.map_or(Trigger::At(at), Trigger::When);
        Fault { trigger, after: self.after, ..self.untimed }
    }
}

/// The greatest number of faults of a scenario.
const MAX_FAULTS: usize = 9;

/// The faults of a scenario, of a few kinds or of all.
pub(super) fn genes(shape: &Shape) -> impl Strategy<Value = Vec<Gene>> + use<> {
    let shape = shape.clone();
    let few = prop::sample::subsequence(HuntKind::all(), 1..=4);
    let many = prop::sample::subsequence(HuntKind::all(), 5..=HuntKind::all().len());
    let kinds = prop_oneof![4 => few, 1 => many];
    kinds.prop_flat_map(move |kinds| prop::collection::vec(gene_of(&shape, kinds), 1..=MAX_FAULTS))
}

/// Many random faults in quick succession, which replace one leader after the other.
pub(super) fn storm(shape: &Shape) -> impl Strategy<Value = RandomFaults> + use<> {
    let few = prop::sample::subsequence(FaultKind::all(), 2..=5);
    let kinds = prop_oneof![3 => few, 1 => Just(FaultKind::all())];
    let interval = prop::sample::select(vec![150u64, 300, 600, 1_200]);
    let lasts = prop::sample::select(vec![(20u64, 300u64), (20, 1_500), (300, 4_000)]);
    let down = 1..=if shape.brokers > 2 { 2u32 } else { 1 };
    (kinds, interval, lasts.clone(), lasts, down, 4_000u64..12_000).prop_map(
        |(kinds, interval, down, lasts, max_down, until)| {
            let range = |(min, max)| SpanRange { min: Span::from_millis(min), max: Span::from_millis(max) };
            RandomFaults {
                kinds,
                mean_interval: Span::from_millis(interval),
                from: super::FIRST_FAULT,
                until: Some(Span::from_millis(until)),
                restart_after: range(down),
                heal_after: range(lasts),
                max_down,
                ..RandomFaults::default()
            }
        },
    )
}

/// A single fault of any kind.
pub(crate) fn gene(shape: &Shape) -> impl Strategy<Value = Gene> + use<> {
    gene_of(shape, HuntKind::all())
}

pub(super) fn gene_of(shape: &Shape, kinds: Vec<HuntKind>) -> impl Strategy<Value = Gene> + use<> {
    let shape = shape.clone();
    let gap = prop_oneof![
        2 => 0u64..40,
        4 => 40u64..400,
        3 => 400u64..1_500,
        1 => 1_500u64..3_000,
    ];
    let after = prop_oneof![3 => Just(0u64), 2 => 1u64..60, 1 => 60u64..800];
    let when = prop::option::weighted(0.35, condition(&shape));
    let kind = prop::sample::select(kinds);
    (gap, when, after, kind).prop_flat_map(move |(gap, when, after, kind)| {
        let faults = kind.faults(&shape.space(when.is_some()));
        // Only a fault with a trigger has a delay; the others have their distance.
        let after = Span::from_millis(if when.is_some() { after } else { 0 });
        faults.prop_map(move |untimed| Gene::new(Span::from_millis(gap), when.clone(), after, untimed))
    })
}

fn condition(shape: &Shape) -> impl Strategy<Value = Condition> + use<> {
    let partition = shape.space(false).partition();
    let event = prop::sample::select(
        [
            "broker-fenced",
            "broker-unfenced",
            "controller-active",
            "follower-truncated",
            "leader-elected",
            "log-truncated",
            "not-enough-replicas",
            "produce-retried",
            "quorum-leader-elected",
            "snapshot-taken",
            "vote-granted",
        ]
        .into_iter()
        .filter_map(ObsKind::from_name)
        .collect::<Vec<_>>(),
    );
    prop_oneof![
        2 => (partition.clone(), 1..=3u32)
            .prop_map(|(partition, count)| Condition::LeaderElected { partition, count }),
        2 => (partition.clone(), 1..=2u32).prop_map(|(partition, count)| Condition::IsrShrunk { partition, count }),
        2 => (partition.clone(), 1..=2u32).prop_map(|(partition, count)| Condition::IsrExpanded { partition, count }),
        1 => (partition.clone(), 5..200u64)
            .prop_map(|(partition, at_least)| Condition::HighWatermark { partition, at_least }),
        1 => (partition.clone(), 5..200u64)
            .prop_map(|(partition, at_least)| Condition::Acknowledged { partition, at_least }),
        1 => (partition, 1..100u32).prop_map(|(partition, count)| Condition::Fetch { partition, count }),
        2 => (event, 1..=3u32).prop_map(|(event, count)| Condition::Observed { event, of: None, count }),
    ]
}
