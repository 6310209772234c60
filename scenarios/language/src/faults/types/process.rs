//! `process`: a simulated process has a fault below its requests.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::Checks;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::target::Target;

/// `process = { of, connect_hangs, packet_loss, full_send_buffer, unresolved_names, delayed_thread }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProcessFault {
    /// The clients or brokers whose processes it affects.
    pub of: Target,
    /// Whether new connections to brokers get no answer.
    pub connect_hangs: bool,
    /// The percentage of lost packets, in both directions.
    pub packet_loss: u32,
    /// Whether brokers take no bytes, and the sockets' send buffers are full.
    pub full_send_buffer: bool,
    /// Whether host names do not resolve.
    pub unresolved_names: bool,
    /// A part of the name of the thread that stands still. Empty for any thread, and `None` if none does.
    pub delayed_thread: Option<String>,
}

impl Default for ProcessFault {
    fn default() -> ProcessFault {
        ProcessFault {
            of: Target::Clients,
            connect_hangs: false,
            packet_loss: 0,
            full_send_buffer: false,
            unresolved_names: false,
            delayed_thread: None,
        }
    }
}

impl Keys for ProcessFault {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key(
            "of",
            "The app, the client with a library, or with --world the broker; \"clients\" is every program.",
            &mut self.of,
        );
        v.key(
            "connect_hangs",
            "Whether new connections to brokers get no answer. Add a `reset` to end the open ones.",
            &mut self.connect_hangs,
        );
        v.key(
            "packet_loss",
            "Percentage of packets that are lost. TCP sends them again, so messages are late.",
            &mut self.packet_loss,
        );
        v.key(
            "full_send_buffer",
            "Whether brokers take no bytes, so that a write is cut short and then waits.",
            &mut self.full_send_buffer,
        );
        v.key(
            "unresolved_names",
            "Whether host names do not resolve. Add a `reset` to make clients look them up.",
            &mut self.unresolved_names,
        );
        v.key(
            "delayed_thread",
            "A thread whose name contains this text stands still; \"\" is any thread. The seed picks where.",
            &mut self.delayed_thread,
        );
    }
}

inline_table!(ProcessFault, "a table such as { of = \"app:billing\", packet_loss = 20 }");

impl ProcessFault {
    /// Whether it has a part that Tribunal's simulated brokers and clients cannot have. They only lose packets.
    pub fn needs_process(&self) -> bool {
        self.connect_hangs || self.full_send_buffer || self.unresolved_names || self.delayed_thread.is_some()
    }

    /// What it does, such as `a full send buffer and 20% packet loss`.
    pub fn description(&self) -> String {
        let parts = [
            self.connect_hangs.then(|| "connects that hang".to_owned()),
            (self.packet_loss > 0).then(|| format!("{}% packet loss", self.packet_loss)),
            self.full_send_buffer.then(|| "a full send buffer".to_owned()),
            self.unresolved_names.then(|| "names that do not resolve".to_owned()),
            self.delayed_thread.as_ref().map(|_| "a delayed thread".to_owned()),
        ];
        Vec::from_iter(parts.into_iter().flatten()).join(" and ")
    }
}

impl FaultType for ProcessFault {
    const PROFILE: Profile = Profile {
        key: "process",
        summary: "With --deterministic: a program has a fault below its requests.",
        family: Family::Host,
        symptom: Symptom::Errors,
        length: Length::TwoSeconds,
        fits_start: true,
        needs_registration: false,
    };
    const RANDOM_KINDS: &[FaultKind] = &[];
    const HUNT_KINDS: &[HuntKind] = &[];

    fn targets(&self) -> Vec<&Target> {
        vec![&self.of]
    }

    fn targets_mut(&mut self) -> Vec<&mut Target> {
        vec![&mut self.of]
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.target("of", &self.of);
        checks.within("packet_loss", self.packet_loss, 0..=99);
        if !self.needs_process() && self.packet_loss == 0 {
            let label = "needs connect_hangs, packet_loss, full_send_buffer, unresolved_names or delayed_thread";
            checks.refuse_table("a `process` fault that does nothing", label);
        }
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::ProcessFaults)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("{} {}", scene.with_verb("has", "have"), self.description())
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
