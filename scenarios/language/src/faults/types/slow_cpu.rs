//! `slow_cpu`: a process needs time for every event.

use proptest::prelude::*;
use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `slow_cpu = { broker, event }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SlowCpu {
    /// The broker.
    pub broker: Target,
    /// The duration of an event.
    pub event: Span,
}

impl Default for SlowCpu {
    fn default() -> SlowCpu {
        SlowCpu { broker: Target::Any, event: Span::from_millis(1) }
    }
}

impl Keys for SlowCpu {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker that is slow.", &mut self.broker);
        v.key("event", "Time that it needs for every event.", &mut self.event);
    }
}

inline_table!(SlowCpu, "a table such as { broker = \"broker 2\", event = \"1ms\" }");

impl FaultType for SlowCpu {
    const PROFILE: Profile = Profile {
        key: "slow_cpu",
        summary: "A process needs time for every event.",
        family: Family::Host,
        symptom: Symptom::Slowness,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::SLOW_CPU];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::SLOW_CPU];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.process("broker", &self.broker);
        checks.positive("event", self.event);
    }

    fn needs(&self) -> Vec<Need> {
        Need::of_broker(&self.broker, Feature::MachineFaults)
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("the processor of {} becomes slow", scene.who)
    }

    fn milder(&self) -> Option<Self> {
        (self.event.0 > 1).then(|| SlowCpu { event: Span(self.event.0 / 2), ..self.clone() })
    }
}

impl FaultKind {
    /// A slow processor.
    pub const SLOW_CPU: FaultKind = FaultKind { name: "slow_cpu", requires: Requires::Nothing, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let event = Span::from_micros(50 + draw.stream.below(3_000));
    Some(Fault::new(SlowCpu { broker: draw.broker(), event }).lasting(draw.lasts))
}

impl HuntKind {
    /// A broker has a slow processor.
    pub const SLOW_CPU: HuntKind = HuntKind { name: "slow_cpu", weight: 1, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let event = (50u64..3_000).prop_map(Span::from_micros);
    let slowness = |(broker, event, lasts)| Fault::new(SlowCpu { broker, event }).lasting(lasts);
    (space.broker(), event, lengths()).prop_map(slowness).boxed()
}
