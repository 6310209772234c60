//! `random = { … }`: faults that the seed draws.

use std::hash::{Hash, Hasher};
use std::sync::LazyLock;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use crate::faults::random_draw::RandomDraw;
use crate::faults::{Action, EachType, Fault, FaultType};
use crate::nearest::UnknownName;
use crate::syntax::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use crate::syntax::units::{SpanRange, string_value};

/// Random faults: their kinds, how often they happen, and how long they last.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RandomFaults {
    /// The kinds, with equal probabilities. A kind that is named twice is twice as likely.
    pub kinds: Vec<FaultKind>,
    /// The mean time from one fault to the next. The times are exponentially distributed.
    pub mean_interval: Span,
    /// The start: no fault strikes before.
    pub from: Span,
    /// The end: no fault strikes from then on; none is the end of the safety phase.
    pub until: Option<Span>,
    /// How long a stopped broker is down.
    pub restart_after: SpanRange,
    /// How long a partition, a pause, a slow disk or a slow link lasts.
    pub heal_after: SpanRange,
    /// The maximum number of brokers that are down or paused at a time.
    pub max_down: u32,
    /// Whether each seed draws its own rate and leaves out some kinds.
    pub swarm: bool,
    /// The line of the scenario that it comes from, from 1.
    pub line: u32,
}

/// A kind of fault that a `random` table can name. Each type of fault defines its own.
#[derive(Clone, Copy, Debug)]
pub struct FaultKind {
    /// Its word in `kinds`.
    pub(crate) name: &'static str,
    pub(crate) requires: Requires,
    /// Draws a fault without its trigger. `None` if none is possible at that time.
    pub(crate) draw: fn(&mut RandomDraw<'_>) -> Option<Fault>,
}

/// What a file must have for a kind of random fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requires {
    Nothing,
    /// A partition of some topic.
    Partition,
    /// A `max_down` that lets a broker stop.
    RoomToStop,
    TwoBrokers,
}

impl FaultKind {
    /// Every kind, in the order of their names.
    pub fn all() -> Vec<FaultKind> {
        struct Kinds(Vec<FaultKind>);
        impl EachType for Kinds {
            fn visit<T: FaultType>(&mut self) {
                self.0.extend(T::RANDOM_KINDS);
            }
        }
        let mut kinds = Kinds(Vec::new());
        Action::for_each_type(&mut kinds);
        kinds.0.sort_unstable_by_key(|kind| kind.name);
        kinds.0
    }

    fn names() -> Vec<&'static str> {
        FaultKind::all().iter().map(|kind| kind.name).collect()
    }

    fn parse(name: &str) -> Result<FaultKind, UnknownName> {
        let named = FaultKind::all().into_iter().find(|kind| kind.name == name);
        named.ok_or_else(|| UnknownName::new(name, &FaultKind::names()))
    }
}

impl PartialEq for FaultKind {
    fn eq(&self, other: &FaultKind) -> bool {
        self.name == other.name
    }
}

impl Eq for FaultKind {}

impl Hash for FaultKind {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.name.hash(hasher);
    }
}

string_value! {
    FaultKind, "a kind of fault", FaultKind::parse, |kind: &FaultKind| kind.name;
}

static ABOUT_KINDS: LazyLock<String> = LazyLock::new(|| {
    format!("Kinds of faults to draw; a kind named twice is twice as likely. Kinds: {}.", FaultKind::names().join(", "))
});

impl RandomFaults {
    /// What the key `random` does, for the reference.
    pub(crate) const SUMMARY: &str = "Faults drawn from the seed; its keys are below.";
}

impl Default for RandomFaults {
    fn default() -> RandomFaults {
        RandomFaults {
            kinds: Vec::new(),
            mean_interval: Span::from_secs(4),
            from: Span::from_secs(1),
            until: None,
            restart_after: SpanRange { min: Span::from_millis(100), max: Span::from_secs(5) },
            heal_after: SpanRange { min: Span::from_millis(100), max: Span::from_secs(5) },
            max_down: 1,
            swarm: false,
            line: 0,
        }
    }
}

impl Keys for RandomFaults {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("kinds", ABOUT_KINDS.as_str(), &mut self.kinds);
        v.key("mean_interval", "Mean time from one fault to the next.", &mut self.mean_interval);
        v.key("from", "No fault starts before this time.", &mut self.from);
        v.key("until", "No fault starts from this time on; the end of the safety phase if left out.", &mut self.until);
        v.key("restart_after", "Time that a stopped broker is down.", &mut self.restart_after);
        v.key("heal_after", "Length of a partition, a pause, a slow disk or link.", &mut self.heal_after);
        v.key("max_down", "Maximum number of brokers that are down or paused at a time.", &mut self.max_down);
        v.key(
            "swarm",
            "Whether each seed draws its own rate around `mean_interval` and leaves out some kinds.",
            &mut self.swarm,
        );
    }
}

impl Value for RandomFaults {
    const FORM: &'static str = "a table such as { kinds = [\"crash\"], mean_interval = \"4s\" }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<RandomFaults> {
        let before = cx.diagnostics.0.len();
        let random: RandomFaults = read_inline(cx, path, value, Self::FORM)?;
        if random.kinds.is_empty() && cx.diagnostics.0.len() == before {
            cx.error_at(&format!("{path}.kinds"), "no kind of fault", "name at least one");
        }
        Some(random)
    }

    fn write(&self) -> Option<String> {
        Some(write_inline(self))
    }
}
