//! What every type of fault must say about itself.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::random::FaultKind;
use crate::faults::{Action, HuntKind};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Value};
use crate::target::Target;

/// The length of a fault that needs one, where the file gives none.
pub(crate) const USUAL_LENGTH: Span = Span::from_secs(2);

/// A type of fault, such as a crash or a stalled disk. Its effect is not here, because the language knows no kernel.
///
/// Only `complete` has a default, so the compiler names each decision that a new type must make.
pub(crate) trait FaultType: Keys + Value + Clone + Into<Action> {
    /// The facts that hold for every fault of the type.
    const PROFILE: Profile;
    /// The kinds by which a `random` table draws it. Seeds of users' scenarios depend on these draws, so they never change.
    const RANDOM_KINDS: &[FaultKind];
    /// The kinds by which a hunt draws it.
    const HUNT_KINDS: &[HuntKind];

    /// The nodes that it names, in a fixed order.
    fn targets(&self) -> Vec<&Target>;

    /// The targets in the order of [`FaultType::targets`], for replacing them.
    fn targets_mut(&mut self) -> Vec<&mut Target>;

    /// Fills in the keys whose default depends on other keys. `None` if the keys contradict each other, which it has then reported.
    fn complete(self, _: &mut Reading<'_>) -> Option<Self> {
        Some(self)
    }

    /// Reports what does not fit the rest of the file.
    fn check(&self, checks: &mut Checks<'_>);

    /// The features that a world needs for it.
    fn needs(&self) -> Vec<Need>;

    /// The time that its own keys take, as those of a series of restarts do.
    fn own_length(&self, cluster: &Cluster) -> Span;

    /// What happens when it begins.
    fn sentence(&self, scene: &Scene) -> String;

    /// A simpler form, which the shrinker tries. `None` if there is none.
    fn milder(&self) -> Option<Self>;
}

/// The facts that hold for every fault of a type. Code that treats several types alike asks for these, and lists no types.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    /// Its key in a `[[fault]]`.
    pub key: &'static str,
    /// What it does, for the reference.
    pub summary: &'static str,
    /// What it happens to.
    pub family: Family,
    /// What others notice of it.
    pub symptom: Symptom,
    /// How a file says when it ends.
    pub length: Length,
    /// Whether it can happen while the cluster starts, when no client, topic or leader exists.
    pub fits_start: bool,
    /// Whether its target must be registered as a broker, which a dedicated controller is not.
    pub needs_registration: bool,
}

/// What a fault happens to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// Whether a process runs.
    Process,
    /// The clock, the processor or the operating system below a process.
    Host,
    /// A disk.
    Disk,
    /// The links between nodes.
    Network,
    /// Single requests.
    Request,
    /// The cluster, through an admin client.
    Admin,
    /// A part of the cluster that only Apache Kafka has.
    Kafka,
    /// A simulated service, through the supervisor of its apps.
    Service,
}

/// What others notice of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// A process ends, and its connections close.
    Stop,
    /// Work does not go on, and nothing reports an error.
    Hang,
    /// Work takes longer.
    Slowness,
    /// Operations fail.
    Errors,
    /// Stored bytes are wrong.
    Damage,
    /// Everything works, with other settings, times or members.
    Change,
}

/// How a file says when a fault ends, and what holds if it does not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// It is over at once.
    Instant,
    /// It ends when it has done its work.
    UntilDone,
    /// By `for`, or else after two seconds.
    TwoSeconds,
    /// By `for`, or else when the cluster is healed.
    UntilHealed,
    /// By `for`. Without it, the fault is one event whose result stays.
    Lasting,
    /// By `restart_after` or `for`. Without them, the process stays down even when the cluster is healed.
    UntilRestart,
    /// By `heal_after` or `for`, or else when the cluster is healed.
    UntilHeal,
}

impl Length {
    /// The keys that give the length. Plans have the first.
    pub(crate) fn keys(self) -> &'static [&'static str] {
        match self {
            Length::Instant | Length::UntilDone => &[],
            Length::TwoSeconds | Length::UntilHealed | Length::Lasting => &["for"],
            Length::UntilRestart => &["restart_after", "for"],
            Length::UntilHeal => &["heal_after", "for"],
        }
    }

    /// The length of a fault whose file gives none.
    pub(crate) fn unwritten(self) -> Option<Span> {
        (self == Length::TwoSeconds).then_some(USUAL_LENGTH)
    }
}

/// A feature that a fault needs of a world.
#[derive(Clone, Copy, Debug)]
pub struct Need {
    /// The feature.
    pub feature: Feature,
    /// The key of the action that asks for it. `None` if the whole action does.
    pub key: Option<&'static str>,
    /// What a refusal calls the part that asks for it. `None` if the key says enough.
    pub name: Option<&'static str>,
}

impl Need {
    pub(crate) fn of(feature: Feature) -> Need {
        Need { feature, key: None, name: None }
    }

    pub(crate) fn of_key(key: &'static str, feature: Feature) -> Need {
        Need { feature, key: Some(key), name: None }
    }

    /// A feature that is needed only for a broker. Workloads run on the kernel in every world, so every fault of their machines works.
    pub(crate) fn of_broker(target: &Target, feature: Feature) -> Vec<Need> {
        if target.is_cluster_node() { vec![Need::of(feature)] } else { Vec::new() }
    }

    pub(crate) fn called(self, name: &'static str) -> Need {
        Need { name: Some(name), ..self }
    }
}

/// What only a run knows about a fault, for its sentence.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    /// The nodes that the fault hits, as the subject of a sentence. For a reassignment, the new replicas.
    pub who: String,
    /// Whether `who` takes a verb in the plural.
    pub is_plural: bool,
    /// Whether a broker is among them.
    pub has_broker: bool,
    /// For a fault of links, both ends with the word between them, such as `broker 1 and broker 2`.
    pub sides: String,
    /// The length of the fault.
    pub lasts: Option<Span>,
}

impl Scene {
    /// The subject with the form of a verb that fits it.
    pub fn with_verb(&self, singular: &str, plural: &str) -> String {
        let verb = if self.is_plural { plural } else { singular };
        format!("{} {verb}", self.who)
    }
}

/// A time as sentences have it.
pub(crate) fn in_words(span: Span) -> String {
    tribunal_words::duration(span.as_secs_f64())
}
