//! `restart_loop`: a process stops and starts several times.

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_words::count;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::{FaultKind, Requires};
use crate::faults::random_draw::RandomDraw;
use crate::faults::types::Stop;
use crate::faults::{Family, Fault, FaultType, HuntKind, HuntSpace, Length, Need, Profile, Scene, Symptom, millis};
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `restart_loop = { broker, times, up, down, stop }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RestartLoop {
    /// The broker.
    pub broker: Target,
    /// The number of stops.
    pub times: u32,
    /// The time that it is up in between.
    pub up: Span,
    /// The time that it is down, each time.
    pub down: Span,
    /// How it is stopped.
    pub stop: Stop,
}

impl Default for RestartLoop {
    fn default() -> RestartLoop {
        RestartLoop {
            broker: Target::Any,
            times: 5,
            up: Span::from_millis(500),
            down: Span::from_millis(200),
            stop: Stop::Kill,
        }
    }
}

impl Keys for RestartLoop {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("broker", "The broker, group member or producer that stops and starts.", &mut self.broker);
        v.key("times", "Number of stops.", &mut self.times);
        v.key("up", "Time that it is up in between.", &mut self.up);
        v.key("down", "Time that it is down, each time.", &mut self.down);
        v.key("stop", "How it is stopped: \"clean\", \"kill\" or \"power-loss\".", &mut self.stop);
    }
}

inline_table!(RestartLoop, "a table such as { broker = \"broker 2\", times = 5 }");

impl FaultType for RestartLoop {
    const PROFILE: Profile = Profile {
        key: "restart_loop",
        summary: "A process stops and starts several times.",
        family: Family::Process,
        symptom: Symptom::Stop,
        length: Length::UntilDone,
        fits_start: false,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[FaultKind::RESTART_LOOP];
    const HUNT_KINDS: &[HuntKind] = &[HuntKind::RESTART_LOOP];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.broker]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.broker]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.no_app(&self.broker);
        checks.process("broker", &self.broker);
        checks.within("times", self.times, 1..=1_000);
        checks.positive("up", self.up);
        checks.positive("down", self.down);
    }

    fn needs(&self) -> Vec<Need> {
        self.stop.need(&self.broker).into_iter().collect()
    }

    fn own_length(&self, _: &Cluster) -> Span {
        (self.up + self.down).times(self.times.into())
    }

    fn sentence(&self, scene: &Scene) -> String {
        let times = count(self.times.into(), "time");
        format!("{} to restart {times}{}", scene.with_verb("begins", "begin"), self.stop.clause())
    }

    fn milder(&self) -> Option<Self> {
        (self.times > 1).then(|| RestartLoop { times: self.times / 2, ..self.clone() })
    }
}

impl FaultKind {
    /// A process stops and starts several times.
    pub const RESTART_LOOP: FaultKind =
        FaultKind { name: "restart_loop", requires: Requires::RoomToStop, draw: draw_at_random };
}

fn draw_at_random(draw: &mut RandomDraw<'_>) -> Option<Fault> {
    let restarts = RestartLoop {
        broker: draw.broker(),
        times: 2 + draw.stream.below(5) as u32,
        up: Span::from_millis(50 + draw.stream.below(1_500)),
        down: Span::from_millis(20 + draw.stream.below(500)),
        stop: *draw.stream.pick(&Stop::ALL),
    };
    draw.reserve_stop(restarts.own_length(draw.cluster))?;
    Some(Fault::new(restarts))
}

impl HuntKind {
    /// A broker stops and starts several times.
    pub const RESTART_LOOP: HuntKind = HuntKind { name: "restart_loop", weight: 3, strategy };
}

fn strategy(space: &HuntSpace) -> BoxedStrategy<Fault> {
    let stop = prop::sample::select(Stop::ALL.to_vec());
    let restarts = |(broker, times, up, down, stop)| Fault::new(RestartLoop { broker, times, up, down, stop });
    (space.broker(), 2..6u32, millis(20..1_500), millis(20..500), stop).prop_map(restarts).boxed()
}
