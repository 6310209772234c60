//! `slow_link`: messages between nodes take longer.

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_words::count;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::fault_type::in_words;
use crate::faults::hunt_kind::lengths;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::SpanRange;
use crate::target::Target;

/// `slow_link = { between, latency, bandwidth }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SlowLink {
    /// The two nodes, in both directions.
    pub between: [Target; 2],
    /// The latency of a message.
    pub latency: SpanRange,
    /// The bandwidth in bytes a second, for which messages queue; none leaves it unchanged.
    pub bandwidth: Option<u64>,
}

impl Default for SlowLink {
    fn default() -> SlowLink {
        SlowLink {
            between: [Target::Any, Target::Any],
            latency: SpanRange::exactly(Span::from_millis(100)),
            bandwidth: None,
        }
    }
}

impl Keys for SlowLink {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("between", "Two nodes, in both directions.", &mut self.between);
        v.key("latency", "How long a message takes.", &mut self.latency);
        v.key("bandwidth", "Bytes per second, for which messages queue; unchanged if left out.", &mut self.bandwidth);
    }
}

inline_table!(SlowLink, "a table such as { between = [\"broker 1\", \"broker 2\"], latency = \"50ms..200ms\" }");

impl FaultType for SlowLink {
    const PROFILE: Profile = Profile {
        key: "slow_link",
        summary: "Messages take longer.",
        family: Family::Network,
        symptom: Symptom::Slowness,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::SLOW_LINK];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::SLOW_LINK];

    fn targets(&self) -> Vec<&Target> {
        self.between.iter().collect()
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        self.between.iter_mut().collect()
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.pair("between", &self.between);
        checks.positive("latency", self.latency.min);
        if self.bandwidth == Some(0) {
            checks.refuse("bandwidth", "a bandwidth of zero", "use `partition`");
        }
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::SlowLink)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        let rate = match self.bandwidth {
            Some(bytes) => format!(", at {} per second", count(bytes, "byte")),
            None => String::new(),
        };
        format!("messages between {} take up to {}{rate}", scene.sides, in_words(self.latency.max))
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}

impl FaultKind {
    /// A slow link, or one with little bandwidth.
    pub const SLOW_LINK: FaultKind =
        FaultKind { name: "slow_link", requires: Requires::TwoBrokers, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let latency = SpanRange::exactly(Span::from_millis(10 + draw.stream.below(491)));
    let bandwidth = draw.stream.percent(30).then(|| 2_000 + draw.stream.below(200_000));
    Some(Fault::new(SlowLink { between: draw.pair(), latency, bandwidth }).lasting(draw.lasts))
}

impl HuntKind {
    /// The link between two nodes is slow.
    pub const SLOW_LINK: HuntKind = HuntKind { name: "slow_link", weight: 5, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let least_millis = prop_oneof![3 => 10u64..1_500, 1 => 1_500u64..5_000];
    let spread = 1..3u64;
    let bandwidth = prop::option::weighted(0.3, prop::sample::select(vec![2_000u64, 20_000, 200_000]));
    let slowness = |(between, least_millis, spread, bandwidth, lasts): (_, u64, u64, _, Span)| {
        let min = Span::from_millis(least_millis);
        let latency = SpanRange { min, max: min.times(spread) };
        Fault::new(SlowLink { between, latency, bandwidth }).lasting(lasts.times(2))
    };
    (space.pair(), least_millis, spread, bandwidth, lengths()).prop_map(slowness).boxed()
}
