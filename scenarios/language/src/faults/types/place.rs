//! `place`: something happens where an app sends to another app or changes a file.

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::faults::checks::{Checks, Reading};
use crate::faults::fault_type::USUAL_LENGTH;
use crate::faults::random::FaultKind;
use crate::faults::{Family, FaultType, HuntKind, Length, Need, Profile, Scene, Symptom};
use crate::feature::Feature;
use crate::syntax::keys::{Keys, Visitor, inline_table};
use crate::syntax::units::word_value;
use crate::target::Target;

/// `place = { of, call, to, text, nth, event, applied }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PlaceFault {
    /// The app, one of its instances, or the clients for the command.
    pub of: Target,
    /// What it does at the place.
    pub call: PlaceCall,
    /// The app that it sends to, or the name of the file. `None` is any.
    pub to: Option<String>,
    /// The name of the request, such as `INSERT INTO seen`. `None` is any.
    pub text: Option<String>,
    /// The matching call that is affected, from 1.
    pub nth: u32,
    /// What happens there.
    pub event: PlaceEvent,
    /// Whether the call takes effect first.
    pub applied: bool,
}

/// Something that a program does and that others can see.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PlaceCall {
    /// It removes a file.
    Remove,
    /// It gives a file a new name.
    Rename,
    /// It sends a request on a connection that it has opened.
    Send,
    /// It syncs a file or folder.
    Sync,
    /// It writes to a file.
    Write,
}

/// What happens at a place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PlaceEvent {
    /// The request or its reply arrives late.
    Delay,
    /// The process gets SIGKILL.
    Kill,
    /// The reply never arrives, and the connection stays open.
    NoReply,
    /// The process stands still.
    Pause,
    /// The host loses power.
    PowerLoss,
    /// The connection is reset.
    Reset,
    /// The process gets SIGTERM.
    Restart,
    /// Like a delay, but it ends early once another connection has changed the same table, key prefix or path.
    Hold,
}

word_value! {
    PlaceCall, "\"send\", \"write\", \"sync\", \"rename\" or \"remove\"", {
        "remove" => PlaceCall::Remove, "rename" => PlaceCall::Rename, "send" => PlaceCall::Send, "sync" => PlaceCall::Sync,
        "write" => PlaceCall::Write,
    };
    PlaceEvent, "\"kill\", \"restart\", \"power-loss\", \"pause\", \"reset\", \"delay\", \"hold\" or \"no-reply\"", {
        "delay" => PlaceEvent::Delay, "kill" => PlaceEvent::Kill, "no-reply" => PlaceEvent::NoReply, "pause" => PlaceEvent::Pause,
        "power-loss" => PlaceEvent::PowerLoss, "reset" => PlaceEvent::Reset, "restart" => PlaceEvent::Restart, "hold" => PlaceEvent::Hold,
    };
}

impl Default for PlaceFault {
    fn default() -> PlaceFault {
        PlaceFault {
            of: Target::Clients,
            call: PlaceCall::Send,
            to: None,
            text: None,
            nth: 1,
            event: PlaceEvent::Kill,
            applied: false,
        }
    }
}

impl Keys for PlaceFault {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required("of", "The app, one of its instances, or \"clients\" for the command.", &mut self.of);
        v.key("call", "What it does there: \"send\", \"write\", \"sync\", \"rename\" or \"remove\".", &mut self.call);
        v.key(
            "to",
            "The app that it sends to, or the file's name with `*` for each number; any if left out.",
            &mut self.to,
        );
        v.key(
            "text",
            "The name of the request, such as \"INSERT INTO seen\" or \"POST /charges\"; any if left out.",
            &mut self.text,
        );
        v.key("nth", "The matching call that is affected, counted from 1 after the trigger.", &mut self.nth);
        v.required(
            "event",
            "\"kill\", \"restart\" by SIGTERM, \"power-loss\" or \"pause\" of the app; at a send also \"reset\", \"delay\", \"no-reply\", \
             or \"hold\": a delay that ends once another connection has changed the same table, key prefix or path.",
            &mut self.event,
        );
        v.key(
            "applied",
            "Whether the call takes effect first. A reset or a delay then affects the reply.",
            &mut self.applied,
        );
    }
}

inline_table!(PlaceFault, "a table such as { of = \"app:billing\", to = \"db\", event = \"kill\" }");

impl PlaceCall {
    /// Its name, and the preposition before its peer or file.
    pub fn words(self) -> (&'static str, &'static str) {
        match self {
            PlaceCall::Remove => ("removal", "of"),
            PlaceCall::Rename => ("rename", "to"),
            PlaceCall::Send => ("send", "to"),
            PlaceCall::Sync => ("sync", "of"),
            PlaceCall::Write => ("write", "to"),
        }
    }
}

impl PlaceEvent {
    /// Whether it is a wait, which needs a length.
    fn is_wait(self) -> bool {
        matches!(self, PlaceEvent::Delay | PlaceEvent::Hold | PlaceEvent::Pause)
    }

    /// Whether it happens to a connection. The others happen to the process.
    fn is_of_connection(self) -> bool {
        matches!(self, PlaceEvent::Delay | PlaceEvent::Hold | PlaceEvent::NoReply | PlaceEvent::Reset)
    }
}

impl PlaceFault {
    /// What stands in place of an app's name for the command after `--`, whose target is `clients`.
    pub const COMMAND: &str = "the command";

    /// The name of the app or instance whose place it is, or [`PlaceFault::COMMAND`].
    pub fn caller(&self) -> &str {
        self.of.app().unwrap_or(PlaceFault::COMMAND)
    }

    /// Such as `billing's send 2 to db (INSERT INTO seen)`.
    pub fn place(&self) -> String {
        let ((call, preposition), app) = (self.call.words(), self.caller());
        let to = self.to.as_ref().map(|to| format!(" {preposition} {to}")).unwrap_or_default();
        let text = self.text.as_ref().filter(|text| !text.is_empty()).map(|text| format!(" ({text})"));
        format!("{app}'s {call} {}{to}{}", self.nth, text.unwrap_or_default())
    }

    /// Such as `process killed after the send`.
    pub fn effect(&self, lasts: Span) -> String {
        let when = format!("{} the {}", if self.applied { "after" } else { "before" }, self.call.words().0);
        match self.event {
            PlaceEvent::Delay => format!("{} delayed by {lasts:?}", if self.applied { "reply" } else { "request" }),
            PlaceEvent::Hold => {
                let what = if self.applied { "reply" } else { "request" };
                format!("{what} held until another task has written, or for {lasts:?},")
            }
            PlaceEvent::Kill => format!("process killed {when}"),
            PlaceEvent::NoReply => "request that is never answered".to_owned(),
            PlaceEvent::Pause => format!("process paused for {lasts:?} {when}"),
            PlaceEvent::PowerLoss => format!("power loss {when}"),
            PlaceEvent::Reset if lasts > Span::ZERO => format!("connections reset {when} for {lasts:?}"),
            PlaceEvent::Reset if self.applied => "reply lost in a reset after the request arrived".to_owned(),
            PlaceEvent::Reset => format!("connection reset {when}"),
            PlaceEvent::Restart => format!("SIGTERM {when}"),
        }
    }
}

impl FaultType for PlaceFault {
    const PROFILE: Profile = Profile {
        key: "place",
        summary: "With --deterministic: an app has a fault where it sends to another app or changes a file.",
        family: Family::Service,
        symptom: Symptom::Errors,
        length: Length::UntilHealed,
        fits_start: false,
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

    fn complete(self, reading: &mut Reading<'_>) -> Option<Self> {
        if self.event.is_wait() {
            reading.lasts = reading.lasts.or(Some(USUAL_LENGTH));
        } else if reading.lasts == Some(Span::ZERO) {
            // An app that stays down for no time restarts at once, as it does without the key.
            reading.lasts = None;
        }
        Some(self)
    }

    fn check(&self, checks: &mut Checks<'_>) {
        checks.needs_programs();
        if self.of.app().is_none() && self.of != Target::Clients {
            checks.refuse("of", "this is no app", "such as \"app:billing\", or \"clients\" for the command");
        }
        if self.nth == 0 {
            checks.refuse("nth", "`nth` is counted from 1", "");
        }
        if self.of == Target::Clients && !self.event.is_of_connection() {
            let label = "nothing would start it again; use \"reset\", \"delay\", \"hold\" or \"no-reply\"";
            checks.refuse("event", "this event is not for the command", label);
        }
        if self.call != PlaceCall::Send && self.event.is_of_connection() {
            checks.refuse("event", "this event is for a send", "`disk` and `stall_disk` disturb files");
        }
        if self.call != PlaceCall::Send && self.text.is_some() {
            checks.refuse("text", "`text` is for a send", "name the file in `to`");
        }
        if self.event == PlaceEvent::NoReply && checks.lasts.is_some() {
            checks.refuse_length("this reply never comes", "leave `for` out, or use the event \"delay\"");
        }
    }

    fn needs(&self) -> Vec<Need> {
        vec![Need::of(Feature::ProcessFaults)]
    }

    fn own_length(&self, _: &Cluster) -> Span {
        Span::ZERO
    }

    fn sentence(&self, scene: &Scene) -> String {
        format!("{} at {}", self.effect(scene.lasts.unwrap_or_default()), self.place())
    }

    fn milder(&self) -> Option<Self> {
        None
    }
}
