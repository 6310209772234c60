//! A user's program as the client of a run.

use tribunal_contract::{Span, Time};
use tribunal_explain::evidence::Signal;
use tribunal_language::{Action, After, Fault, RequestFault, Stop};
use tribunal_model::{Property, PropertyKind};

/// How a run serves a program.
#[derive(Clone, Copy, Debug, Default)]
pub struct Serving {
    /// Whether the brokers have started empty, so that their reports can be checked.
    pub is_checked: bool,
    /// Whether the producers feed a service. Then they wait for `Control::feed`, and request faults pass over them.
    pub feeds: bool,
    /// Whether the run ends as one without a program does, with a write to every partition and the final reads.
    pub probes: bool,
    /// The time in which every replica must be in sync at the end, if the file asks for it.
    pub in_sync_within: Option<Span>,
    /// Whether the loss of a program's `acks=1` record fails the run. Only a test of Tribunal's own broker may pass with a warning.
    pub fails_on_lost_write: bool,
    /// `producer.id.expiration.ms` of the brokers, if it is known.
    pub producer_expiration: Option<Span>,
}

impl Serving {
    /// Whether the run's clients show enough to check a property.
    pub fn checks(&self, property: Property) -> bool {
        match property {
            _ if self.probes || OF_ANY_PROGRAM.contains(&property) || property.name().ends_with("-objective") => true,
            Property::AtMost | Property::DeletedKeyReturns | Property::LostWrite | Property::Panic => true,
            Property::NoProgress => self.in_sync_within.is_some(),
            _ => !matches!(property.kind(), PropertyKind::Validation | PropertyKind::Liveness),
        }
    }
}

/// A command, the apps of a scenario, and whoever uses the console, as faults and hosts see them.
pub trait ServedProgram {
    /// How it is served.
    fn serving(&self) -> Serving;
    /// Whether it waits to be given control of the run.
    fn is_waiting(&self) -> bool;
    /// The time of a simulated run at which it must be called next.
    fn due(&self) -> Option<Time> {
        None
    }
    /// Signals the processes that `app:TARGET` means, which stay away for `down`. Returns their names, if any of them ran.
    fn signal(&self, target: &str, signal: Signal, down: After) -> Option<String>;
    /// Begins the `event` of a held request, and releases the request in time. False if the request is not the program's.
    fn on_request(&self, ticket: u64, fault: &RequestFault) -> bool;
    /// The trigger of the service's fault with this index has come true. It reports the effect with `Control::note_effect`.
    fn begin_fault(&self, _fault: usize) {}

    /// Whether a client with this `client.id` may have sent a request.
    fn has_client(&self, id: &str) -> bool;
}

impl std::fmt::Debug for dyn ServedProgram {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serving().fmt(f)
    }
}

/// The app whose processes a fault signals, the signal, and the time until they run again.
pub fn aimed_at_app(fault: &Fault) -> Option<(&str, Signal, After)> {
    let down = fault.lasts.map_or(After::Never, After::Span);
    match &fault.action {
        Action::Crash(crash) => Some((crash.broker.app()?, Signal::Kill, down)),
        Action::Shutdown(shutdown) => Some((shutdown.broker.app()?, Signal::Terminate, down)),
        Action::Pause(pause) => Some((pause.broker.app()?, Signal::Pause, down)),
        Action::RollingRestart(rolling) => {
            let signal = if rolling.stop == Stop::Clean { Signal::Terminate } else { Signal::Kill };
            Some((rolling.of.as_ref()?.app()?, signal, After::Span(rolling.down)))
        }
        _ => None,
    }
}

/// The validations that hold whatever a program does. The others need promises of the program, or final reads.
pub const OF_ANY_PROGRAM: [Property; 7] = [
    Property::AbortedRead,
    Property::Duplicate,
    Property::InconsistentOffsets,
    Property::IntNonmonotonicPoll,
    Property::IntPollSkip,
    Property::NonmonotonicPoll,
    Property::PollSkip,
];
