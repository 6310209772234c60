//! The actions that only a simulated service has: faults at its sends and writes, a further instance, and further input.

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use super::action::{defaults, tables};
use super::keys::{Context, Keys, Value, Visitor, read_inline, write_inline};
use super::target::Target;
use super::units::{quote, read_str, word_value};

/// An action that the supervisor of the apps performs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ServiceAction {
    /// An app has one more instance for a while.
    ExtraInstance(ExtraInstance),
    /// The service gets further input.
    Input(Input),
    /// Something happens where an app sends to another app or changes a file.
    Place(PlaceFault),
}

/// `extra_instance = { of }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ExtraInstance {
    /// The app.
    pub of: Target,
}

/// `input = { records, batch, every, kind }`
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Input {
    /// The number of records of each producer, and of runs of each `from_command`.
    pub records: u32,
    /// The number of them that are sent together.
    pub batch: u32,
    /// The time from one batch to the next.
    pub every: Span,
    /// How they differ from the scenario's own records.
    pub kind: InputKind,
}

/// How further input differs from the scenario's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum InputKind {
    /// All records have one key.
    HotKey,
    /// The records have new keys, and go to the topic's last partition.
    LastPartition,
    /// Some values are cut short.
    Malformed,
    /// Some values are null.
    Tombstones,
    /// Only the identities are new.
    Usual,
}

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

/// Something that a hunt assumes to happen to a service, unless `never` of an app rules it out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Circumstance {
    /// Far more input at once than the scenario has.
    Burst,
    /// Many records of one key in a row.
    HotKey,
    /// A value that cannot be parsed.
    MalformedRecord,
    /// An input topic gets another partition.
    MorePartitions,
    /// The app takes a request, and never answers it.
    NoReply,
    /// The app's process stands still for longer than a session.
    Pause,
    /// The app's host loses power.
    PowerLoss,
    /// The app's process is killed or stopped.
    Restart,
    /// One more instance runs than the file declares.
    SecondInstance,
    /// A record without a value.
    Tombstone,
    /// Requests to the app fail or are slow.
    Unavailable,
}

impl Circumstance {
    /// As a scenario has it, with its quotes.
    pub fn quoted(self) -> String {
        self.write().unwrap_or_default()
    }
}

impl ServiceAction {
    /// The key of the action in a file.
    pub fn name(&self) -> &'static str {
        match self {
            ServiceAction::ExtraInstance(_) => "extra_instance",
            ServiceAction::Input(_) => "input",
            ServiceAction::Place(_) => "place",
        }
    }

    /// What happens, in a sentence.
    pub fn sentence(&self, lasts: Span) -> String {
        match self {
            ServiceAction::ExtraInstance(extra) => {
                format!("one more instance of {} runs for {lasts:?}", extra.of.app().unwrap_or_default())
            }
            ServiceAction::Input(input) => format!("the service gets {}", input.description()),
            ServiceAction::Place(fault) => format!("{} at {}", fault.effect(lasts), fault.place()),
        }
    }
}

impl Input {
    /// The time from the first batch to the last.
    pub fn length(&self) -> Span {
        self.every.times((self.records.saturating_sub(1) / self.batch.max(1)).into())
    }

    /// Such as `40 more records with one key at once`.
    pub fn description(&self) -> String {
        let kind = match self.kind {
            InputKind::HotKey => " with one key",
            InputKind::LastPartition => " in the last partition",
            InputKind::Malformed => ", some of them malformed,",
            InputKind::Tombstones => ", some of them tombstones,",
            InputKind::Usual => "",
        };
        let time =
            if self.length() == Span::ZERO { "at once".to_owned() } else { format!("within {:?}", self.length()) };
        format!("{} more record{}{kind} {time}", self.records, if self.records == 1 { "" } else { "s" })
    }
}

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

    /// Its `for` if that is left out.
    pub(crate) fn usual_length(&self, of_others: Span) -> Span {
        if matches!(self.event, PlaceEvent::Delay | PlaceEvent::Hold | PlaceEvent::Pause) {
            of_others
        } else {
            Span::ZERO
        }
    }
}

defaults! {
    ExtraInstance ExtraInstance { of: Target::Clients };
    Input Input { records: 10, batch: 1, every: Span::from_millis(100), kind: InputKind::Usual };
    PlaceFault PlaceFault {
        of: Target::Clients, call: PlaceCall::Send, to: None, text: None, nth: 1, event: PlaceEvent::Kill, applied: false,
    };
}

tables! {
    ExtraInstance, "a table such as { of = \"app:billing\" }", |this, v| {
        v.required("of", "The app. The instance has the next TRIBUNAL_INSTANCE, and gets SIGTERM after `for`.", &mut this.of);
    };
    Input, "a table such as { records = 100, batch = 100 }", |this, v| {
        v.key("records", "Number of further records from each producer workload and each `from_command`.", &mut this.records);
        v.key("batch", "Number of them that are sent together.", &mut this.batch);
        v.key("every", "Time from one batch to the next.", &mut this.every);
        v.key(
            "kind",
            "\"usual\", \"hot-key\" or \"last-partition\". With \"tombstones\" or \"malformed\", every fifth record is such a one, \
             and need not arrive.",
            &mut this.kind,
        );
    };
    PlaceFault, "a table such as { of = \"app:billing\", to = \"db\", event = \"kill\" }", |this, v| {
        v.required("of", "The app, one of its instances, or \"clients\" for the command.", &mut this.of);
        v.key("call", "What it does there: \"send\", \"write\", \"sync\", \"rename\" or \"remove\".", &mut this.call);
        v.key("to", "The app that it sends to, or the file's name with `*` for each number; any if left out.", &mut this.to);
        v.key("text", "The name of the request, such as \"INSERT INTO seen\" or \"POST /charges\"; any if left out.", &mut this.text);
        v.key("nth", "The matching call that is affected, counted from 1 after the trigger.", &mut this.nth);
        v.required(
            "event",
            "\"kill\", \"restart\" by SIGTERM, \"power-loss\" or \"pause\" of the app; at a send also \"reset\", \"delay\", \"no-reply\", \
             or \"hold\": a delay that ends once another connection has changed the same table, key prefix or path.",
            &mut this.event,
        );
        v.key("applied", "Whether the call takes effect first. A reset or a delay then affects the reply.", &mut this.applied);
    };
}

word_value! {
    Circumstance, "a name such as \"second-instance\"", {
        "burst" => Circumstance::Burst, "hot-key" => Circumstance::HotKey, "malformed-record" => Circumstance::MalformedRecord,
        "more-partitions" => Circumstance::MorePartitions, "no-reply" => Circumstance::NoReply, "pause" => Circumstance::Pause,
        "power-loss" => Circumstance::PowerLoss, "restart" => Circumstance::Restart,
        "second-instance" => Circumstance::SecondInstance, "tombstone" => Circumstance::Tombstone,
        "unavailable" => Circumstance::Unavailable,
    };
    InputKind, "\"usual\", \"hot-key\", \"last-partition\", \"tombstones\" or \"malformed\"", {
        "hot-key" => InputKind::HotKey, "last-partition" => InputKind::LastPartition, "malformed" => InputKind::Malformed,
        "tombstones" => InputKind::Tombstones, "usual" => InputKind::Usual,
    };
    PlaceCall, "\"send\", \"write\", \"sync\", \"rename\" or \"remove\"", {
        "remove" => PlaceCall::Remove, "rename" => PlaceCall::Rename, "send" => PlaceCall::Send, "sync" => PlaceCall::Sync,
        "write" => PlaceCall::Write,
    };
    PlaceEvent, "\"kill\", \"restart\", \"power-loss\", \"pause\", \"reset\", \"delay\", \"hold\" or \"no-reply\"", {
        "delay" => PlaceEvent::Delay, "kill" => PlaceEvent::Kill, "no-reply" => PlaceEvent::NoReply, "pause" => PlaceEvent::Pause,
        "power-loss" => PlaceEvent::PowerLoss, "reset" => PlaceEvent::Reset, "restart" => PlaceEvent::Restart, "hold" => PlaceEvent::Hold,
    };
}
