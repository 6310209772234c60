//! `[[fault]]`: a trigger and an action, or random faults.

use tribunal_contract::Span;

use super::action::{Action, Clock, Crash, Elect, Pause, RestartLoop, RollingRestart, Shutdown, SlowCpu};
use super::disk_action::{Corrupt, DiskFault, FullDisk, SlowDisk, StallDisk};
use super::kafka_action::{AlterBroker, Controller, FailLogDir, KafkaAction, Quota, VoterChange};
use super::keys::{Context, Entry, Keys, Table, Visitor, Writer, read_keys};
use super::member_action::{Decommission, Join, Reassign, Unregister};
use super::nearest::suggestion;
use super::network_action::{Cut, Direction, Reset, SlowLink};
use super::process_action::ProcessFault;
use super::random::RandomFaults;
use super::request_action::RequestFault;
use super::service_action::{ExtraInstance, Input, PlaceFault, ServiceAction};
use super::topic_action::{AlterTopic, DeleteRecords, RecreateTopic};
use super::trigger::{Condition, Trigger};
use super::units::After;

/// A single fault.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Fault {
    /// The trigger.
    pub trigger: Trigger,
    /// The delay after the trigger.
    pub after: Span,
    /// The action.
    pub action: Action,
    /// The line of the scenario that it comes from, from 1.
    pub line: u32,
    /// Whether a seed or a hunt has chosen it. The fault atlas may weaken such a fault.
    pub is_drawn: bool,
}

impl Fault {
    /// The fault as a scenario file has it, without the header, one key a line.
    pub fn text(&self) -> String {
        let mut writer = Writer::default();
        FaultKeys { line: None, ..FaultKeys::of(self) }.keys(&mut writer);
        writer.finish()
    }
}

/// A `[[fault]]` of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ScenarioFault {
    /// A fault as it is written.
    Once(Fault),
    /// Faults that the seed draws.
    Random(RandomFaults),
}

/// The default duration of a pause, a slow disk, a slow link and similar faults.
const DEFAULT_FOR: Span = Span::from_secs(2);

/// The keys of a fault, before its action is known.
#[derive(Clone, Debug, Default)]
struct FaultKeys {
    at: Option<Span>,
    when: Option<Condition>,
    during_start: Option<Span>,
    episode: Option<u32>,
    after: Option<Span>,
    alter_topic: Option<AlterTopic>,
    clock: Option<Clock>,
    corrupt: Option<Corrupt>,
    crash: Option<Crash>,
    decommission: Option<Decommission>,
    delete_records: Option<DeleteRecords>,
    disk: Option<DiskFault>,
    elect: Option<Elect>,
    join: Option<Join>,
    full_disk: Option<FullDisk>,
    partition: Option<Cut>,
    pause: Option<Pause>,
    process: Option<ProcessFault>,
    place: Option<PlaceFault>,
    extra_instance: Option<ExtraInstance>,
    input: Option<Input>,
    reassign: Option<Reassign>,
    recreate_topic: Option<RecreateTopic>,
    request: Option<RequestFault>,
    reset: Option<Reset>,
    restart_loop: Option<RestartLoop>,
    rolling_restart: Option<RollingRestart>,
    shutdown: Option<Shutdown>,
    slow_cpu: Option<SlowCpu>,
    slow_disk: Option<SlowDisk>,
    slow_link: Option<SlowLink>,
    unregister: Option<Unregister>,
    stall_disk: Option<StallDisk>,
    alter_broker: Option<AlterBroker>,
    fail_log_dir: Option<FailLogDir>,
    quota: Option<Quota>,
    add_controller: Option<Controller>,
    remove_controller: Option<Controller>,
    replace_controller: Option<Controller>,
    upgrade_features: Option<super::features::Features>,
    random: Option<RandomFaults>,
    restart_after: Option<After>,
    heal_after: Option<After>,
    lasts: Option<Span>,
    line: Option<u32>,
    drawn: Option<bool>,
}

impl Keys for FaultKeys {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("at", "Trigger: a time after the workload's zero.", &mut self.at);
        v.key("when", "Or the first time a condition holds; its keys are below.", &mut self.when);
        v.key(
            "during_start",
            "Or a time after the brokers' first start. The topics are created when all such faults have ended.",
            &mut self.during_start,
        );
        v.key(
            "episode",
            "Or the start of this episode of a service. Episode 0 begins with the input. Each later one begins \
             when earlier faults have ended and the service has processed all input.",
            &mut self.episode,
        );
        v.key("after", "Delay after the trigger.", &mut self.after);
        v.key("crash", "A process dies; its machine may lose power too.", &mut self.crash);
        v.key("shutdown", "A broker leaves by controlled shutdown.", &mut self.shutdown);
        v.key("pause", "A process stops running for a while, without dying.", &mut self.pause);
        v.key(
            "rolling_restart",
            "Brokers, group members, producers or the instances of an app restart in turn.",
            &mut self.rolling_restart,
        );
        v.key("restart_loop", "A process stops and starts several times.", &mut self.restart_loop);
        v.key("slow_cpu", "A process needs time for every event.", &mut self.slow_cpu);
        v.key("partition", "Nodes cannot reach each other.", &mut self.partition);
        v.key("reset", "Open connections are reset; everything else stays alive.", &mut self.reset);
        v.key("slow_link", "Messages take longer.", &mut self.slow_link);
        v.key("request", "Single requests fail, or arrive late.", &mut self.request);
        v.key("process", "With --deterministic: a program has a fault below its requests.", &mut self.process);
        v.key(
            "place",
            "With --deterministic: an app has a fault where it sends to another app or changes a file.",
            &mut self.place,
        );
        v.key(
            "extra_instance",
            "With --deterministic: an app has one more instance for a while.",
            &mut self.extra_instance,
        );
        v.key("input", "A service gets further input.", &mut self.input);
        v.key("disk", "Operations of a disk fail.", &mut self.disk);
        v.key("slow_disk", "Syncs of a disk, and a broker's writes, take longer.", &mut self.slow_disk);
        v.key("stall_disk", "Writes and syncs of a disk do not complete.", &mut self.stall_disk);
        v.key("full_disk", "A disk has little space left.", &mut self.full_disk);
        v.key("corrupt", "A bit of a log flips, or a write lands in another file.", &mut self.corrupt);
        v.key("clock", "A clock jumps or drifts.", &mut self.clock);
        v.key("elect", "The controller is asked to elect a leader.", &mut self.elect);
        v.key(
            "reassign",
            "A partition is reassigned to other brokers, or its reassignment is cancelled.",
            &mut self.reassign,
        );
        v.key("join", "A broker of `join_later` starts for the first time.", &mut self.join);
        v.key("decommission", "A broker leaves for good, once others hold its partitions.", &mut self.decommission);
        v.key("unregister", "A broker is unregistered, whatever partitions it holds.", &mut self.unregister);
        v.key(
            "delete_records",
            "Records at the beginning of a partition are deleted on purpose: they count neither as lost nor as skipped.",
            &mut self.delete_records,
        );
        v.key("alter_topic", "Settings of a topic are altered.", &mut self.alter_topic);
        v.key(
            "recreate_topic",
            "A topic is deleted and created again: what was written before counts neither as lost nor as skipped.",
            &mut self.recreate_topic,
        );
        v.key("alter_broker", "On Kafka: settings of brokers are altered.", &mut self.alter_broker);
        v.key("fail_log_dir", "On Kafka: one of a broker's `log_dirs` fails.", &mut self.fail_log_dir);
        v.key("quota", "On Kafka: clients get a quota.", &mut self.quota);
        v.key(
            "add_controller",
            "On Kafka with a dynamic quorum: a controller becomes a voter.",
            &mut self.add_controller,
        );
        v.key(
            "remove_controller",
            "On Kafka with a dynamic quorum: a voter becomes an observer.",
            &mut self.remove_controller,
        );
        v.key("replace_controller", "On Kafka with a dynamic quorum: a voter loses its whole disk, and is removed. After `for`, or 2s, it starts on a new disk and is added.", &mut self.replace_controller);
        v.key(
            "upgrade_features",
            "On Kafka: feature levels are raised, each to a level or to \"latest\".",
            &mut self.upgrade_features,
        );
        v.key("random", "Faults drawn from the seed; its keys are below.", &mut self.random);
        v.key(
            "restart_after",
            "With crash and shutdown: delay until the process starts again, or \"never\": not even after healing, unless a \
             partition would have no leader without it (see `fault_atlas`).",
            &mut self.restart_after,
        );
        v.key(
            "heal_after",
            "With partition: delay until it heals, or \"never\" (until the liveness phase).",
            &mut self.heal_after,
        );
        v.key(
            "for",
            "With extra_instance, full_disk, pause, process, slow_cpu, slow_disk, slow_link and stall_disk: how long; 2s if left out. With request: how long \
             requests are affected; `times` then defaults to all. With disk, fail_log_dir and quota: until healing if left out. With alter_broker and clock: \
             for ever if left out. With crash, shutdown and partition: the same as `restart_after` or `heal_after`. With place: the length of a pause or delay, the time that the app stays down, or the time in which \
             every matching send is reset.",
            &mut self.lasts,
        );
        v.key("line", "In a plan: the line of the scenario that the fault comes from.", &mut self.line);
        v.key(
            "drawn",
            "Whether the fault atlas treats it as one that a seed has drawn. Plans and hunts set it.",
            &mut self.drawn,
        );
    }
}

/// The keys of all actions.
pub(crate) const ACTIONS: [&str; 35] = [
    "add_controller",
    "alter_broker",
    "alter_topic",
    "clock",
    "corrupt",
    "crash",
    "decommission",
    "delete_records",
    "disk",
    "elect",
    "extra_instance",
    "fail_log_dir",
    "full_disk",
    "input",
    "join",
    "partition",
    "pause",
    "place",
    "process",
    "quota",
    "reassign",
    "recreate_topic",
    "remove_controller",
    "replace_controller",
    "request",
    "reset",
    "restart_loop",
    "rolling_restart",
    "shutdown",
    "slow_cpu",
    "slow_disk",
    "slow_link",
    "stall_disk",
    "unregister",
    "upgrade_features",
];

impl Entry for ScenarioFault {
    fn read(cx: &mut Context, table: &mut Table<'_>) -> Option<ScenarioFault> {
        let before = cx.diagnostics.0.len();
        let mut keys: FaultKeys = read_keys(cx, table);
        let unsound = cx.diagnostics.0.len() > before;
        if keys.line.is_some() && !cx.plan {
            cx.error(table.key_range("line"), "`line` is written by the tool, into plans", "not in a scenario");
        }
        let actions: Vec<&str> = ACTIONS.into_iter().chain(["random"]).filter(|key| table.has(key)).collect();
        match actions[..] {
            [] => {
                // A misspelt action is reported as an unknown key, with the nearest known one.
                if table.unknown().next().is_none() {
                    let label = format!("needs one of {}, random", ACTIONS.join(", "));
                    cx.error(table.range.clone(), "a [[fault]] without an action", label);
                }
                None
            }
            ["random"] => keys.random(cx, table),
            [action] => {
                let line = keys.line.unwrap_or_else(|| cx.line(&table.path_of(action)));
                let trigger = keys.trigger(cx, table, unsound);
                let after = keys.after.unwrap_or_default();
                let is_drawn = keys.drawn.unwrap_or_default();
                let action = keys.action(cx, table, action);
                Some(ScenarioFault::Once(Fault { trigger: trigger?, after, action: action?, line, is_drawn }))
            }
            [first, second, ..] => {
                let message = format!("a [[fault]] does one thing, this one has `{first}` and `{second}`");
                cx.error_help(table.key_range(second), message, "a second action", "write two [[fault]] tables");
                None
            }
        }
    }

    fn write(&self, writer: &mut Writer) {
        let mut keys = match self {
            ScenarioFault::Once(fault) => FaultKeys::of(fault),
            ScenarioFault::Random(random) => FaultKeys { random: Some(random.clone()), ..FaultKeys::default() },
        };
        keys.keys(writer);
    }

    fn list<V: Visitor>(v: &mut V) {
        FaultKeys::default().keys(v);
    }
}

impl FaultKeys {
    fn trigger(&self, cx: &mut Context, table: &Table<'_>, unsound: bool) -> Option<Trigger> {
        if let Some(episode) = self.episode {
            let other = ["at", "when", "during_start"].into_iter().find(|key| table.has(key));
            if let Some(key) = other {
                cx.error(
                    table.key_range(key),
                    "a [[fault]] has one trigger",
                    "remove this; `after` is the time within an episode",
                );
            }
            return other.is_none().then_some(Trigger::Episode(episode));
        }
        match (&self.at, &self.when) {
            (Some(_), Some(_)) => {
                cx.error(table.key_range("when"), "a [[fault]] has either `at` or `when`", "this is the second");
                None
            }
            (None, None) if let Some(at) = self.during_start => Some(Trigger::Start(at)),
            _ if self.during_start.is_some() => {
                cx.error(
                    table.key_range("during_start"),
                    "a [[fault]] has one trigger",
                    "remove this, or `at` and `when`",
                );
                None
            }
            (Some(at), None) => Some(Trigger::At(*at)),
            (None, Some(when)) => Some(Trigger::When(when.clone())),
            (None, None) => {
                if !unsound && !table.has("at") && !table.has("when") && !table.has("during_start") {
                    let label = "needs `at`, such as \"3s\", or `when`, such as { leader_elected = \"orders/0\" }";
                    cx.error(table.range.clone(), "a [[fault]] that never happens", label);
                }
                None
            }
        }
    }

    /// The keys that go with an action.
    fn companions(action: &str) -> &'static [&'static str] {
        match action {
            "crash" | "shutdown" => &["restart_after", "for"],
            "clock" | "disk" => &["for"],
            "alter_broker" | "extra_instance" | "fail_log_dir" | "place" | "quota" | "replace_controller" => &["for"],
            "partition" => &["heal_after", "for"],
            "full_disk" | "pause" | "process" | "request" | "slow_cpu" | "slow_disk" | "slow_link" | "stall_disk" => {
                &["for"]
            }
            _ => &[],
        }
    }

    fn action(&mut self, cx: &mut Context, table: &Table<'_>, name: &str) -> Option<Action> {
        let companions = FaultKeys::companions(name);
        for key in ["restart_after", "heal_after", "for"] {
            if table.has(key) && !companions.contains(&key) {
                let label = match companions {
                    [] => "it takes no such key".to_owned(),
                    [right, ..] => format!("did you mean `{right}`?"),
                };
                cx.error(table.key_range(key), format!("`{key}` does not go with `{name}`"), label);
            }
        }
        if let [own, "for"] = companions
            && table.has(own)
            && table.has("for")
        {
            cx.error(table.key_range("for"), format!("`for` and `{own}` both say when this ends"), "remove one");
        }
        let [restart, heal] =
            [self.restart_after, self.heal_after].map(|own| own.or(self.lasts.map(After::Span)).unwrap_or_default());
        let lasts = self.lasts.unwrap_or(DEFAULT_FOR);
        Some(match name {
            "alter_topic" => Action::AlterTopic(alter_topic(cx, table, self.alter_topic.take()?)?),
            "clock" => Action::Clock(Clock { lasts: self.lasts, ..self.clock.take()? }),
            "corrupt" => Action::Corrupt(self.corrupt.take()?),
            "crash" => Action::Crash { what: self.crash.take()?, restart },
            "decommission" => Action::Decommission(self.decommission.take()?),
            "delete_records" => Action::DeleteRecords(self.delete_records.take()?),
            "recreate_topic" => Action::RecreateTopic(self.recreate_topic.take()?),
            "disk" => {
                let (disk, has_once) = (self.disk.take()?, cx.has(&format!("{}.once", table.path_of(name))));
                Action::Disk(DiskFault {
                    lasts: self.lasts,
                    once: disk.once && (has_once || self.lasts.is_none()),
                    ..disk
                })
            }
            "elect" => Action::Elect(self.elect.take()?),
            "join" => Action::Join(self.join.take()?),
            "full_disk" => Action::FullDisk { what: self.full_disk.take()?, lasts },
            "partition" => Action::Partition { what: cut(cx, table, self.partition.take()?)?, heal },
            "pause" => Action::Pause { what: self.pause.take()?, lasts },
            "process" => Action::Process { what: self.process.take()?, lasts },
            "extra_instance" => {
                Action::Service { what: ServiceAction::ExtraInstance(self.extra_instance.take()?), lasts }
            }
            "input" => {
                let input = self.input.take()?;
                Action::Service { lasts: input.length(), what: ServiceAction::Input(input) }
            }
            "place" => {
                let fault = self.place.take()?;
                Action::Service {
                    lasts: self.lasts.unwrap_or(fault.usual_length(lasts)),
                    what: ServiceAction::Place(fault),
                }
            }
            "reassign" => Action::Reassign(reassign(cx, table, self.reassign.take()?)?),
            "request" => Action::Request(
                RequestFault { lasts: self.lasts, ..self.request.take()? }.resolve(cx, &table.path_of(name))?,
            ),
            "reset" => Action::Reset(self.reset.take()?),
            "restart_loop" => Action::RestartLoop(self.restart_loop.take()?),
            "rolling_restart" => Action::RollingRestart(self.rolling_restart.take()?),
            "shutdown" => Action::Shutdown { what: self.shutdown.take()?, restart },
            "slow_cpu" => Action::SlowCpu { what: self.slow_cpu.take()?, lasts },
            "slow_disk" => Action::SlowDisk { what: self.slow_disk.take()?, lasts },
            "unregister" => Action::Unregister(self.unregister.take()?),
            "stall_disk" => Action::StallDisk { what: self.stall_disk.take()?, lasts },
            "alter_broker" => {
                Action::Kafka { what: KafkaAction::AlterBroker(self.alter_broker.take()?), lasts: self.lasts }
            }
            "fail_log_dir" => {
                Action::Kafka { what: KafkaAction::FailLogDir(self.fail_log_dir.take()?), lasts: self.lasts }
            }
            "add_controller" => {
                Action::Kafka { what: KafkaAction::Voters(VoterChange::Add, self.add_controller.take()?), lasts: None }
            }
            "remove_controller" => Action::Kafka {
                what: KafkaAction::Voters(VoterChange::Remove, self.remove_controller.take()?),
                lasts: None,
            },
            "replace_controller" => Action::Kafka {
                what: KafkaAction::Voters(VoterChange::Replace, self.replace_controller.take()?),
                lasts: Some(lasts),
            },
            "upgrade_features" => {
                Action::Kafka { what: KafkaAction::UpgradeFeatures(self.upgrade_features.take()?), lasts: None }
            }
            "quota" => Action::Kafka { what: KafkaAction::Quota(self.quota.take()?), lasts: self.lasts },
            _ => Action::SlowLink { what: self.slow_link.take()?, lasts },
        })
    }

    fn random(&mut self, cx: &mut Context, table: &Table<'_>) -> Option<ScenarioFault> {
        for key in ["at", "when", "episode", "after", "restart_after", "heal_after", "for"] {
            if table.has(key) {
                let label = match suggestion(key, &["from", "restart_after", "heal_after"]) {
                    label if label.starts_with("did") => "write it inside `random`".to_owned(),
                    _ => "the times are drawn from the seed; see `from` and `until`".into(),
                };
                cx.error(table.key_range(key), format!("`{key}` does not go with `random`"), label);
            }
        }
        if cx.plan {
            let label = "a plan is explicit: every fault has its time and its target";
            cx.error(table.key_range("random"), "a plan has no random faults", label);
            return None;
        }
        let mut random = self.random.take()?;
        random.line = cx.line(&table.path_of("random"));
        Some(ScenarioFault::Random(random))
    }

    fn of(fault: &Fault) -> FaultKeys {
        let mut keys = FaultKeys::default();
        match fault.trigger.clone() {
            Trigger::At(at) => keys.at = Some(at),
            Trigger::Episode(episode) => keys.episode = Some(episode),
            Trigger::Start(at) => keys.during_start = Some(at),
            Trigger::When(when) => keys.when = Some(when),
        }
        keys.after = (fault.after != Span::ZERO).then_some(fault.after);
        keys.line = Some(fault.line).filter(|line| *line > 0);
        keys.drawn = fault.is_drawn.then_some(true);
        match fault.action.clone() {
            Action::AlterTopic(what) => keys.alter_topic = Some(what),
            Action::Clock(what) => (keys.lasts, keys.clock) = (what.lasts, Some(what)),
            Action::Corrupt(what) => keys.corrupt = Some(what),
            Action::Crash { what, restart } => (keys.crash, keys.restart_after) = (Some(what), Some(restart)),
            Action::Decommission(what) => keys.decommission = Some(what),
            Action::DeleteRecords(what) => keys.delete_records = Some(what),
            Action::RecreateTopic(what) => keys.recreate_topic = Some(what),
            Action::Disk(what) => (keys.lasts, keys.disk) = (what.lasts, Some(what)),
            Action::Elect(what) => keys.elect = Some(what),
            Action::Join(what) => keys.join = Some(what),
            Action::Kafka { what, lasts } => {
                keys.lasts = lasts;
                match what {
                    KafkaAction::AlterBroker(what) => keys.alter_broker = Some(what),
                    KafkaAction::FailLogDir(what) => keys.fail_log_dir = Some(what),
                    KafkaAction::Quota(what) => keys.quota = Some(what),
                    KafkaAction::UpgradeFeatures(what) => keys.upgrade_features = Some(what),
                    KafkaAction::Voters(VoterChange::Add, what) => keys.add_controller = Some(what),
                    KafkaAction::Voters(VoterChange::Remove, what) => keys.remove_controller = Some(what),
                    KafkaAction::Voters(VoterChange::Replace, what) => keys.replace_controller = Some(what),
                }
            }
            Action::FullDisk { what, lasts } => (keys.full_disk, keys.lasts) = (Some(what), Some(lasts)),
            Action::Partition { what, heal } => (keys.partition, keys.heal_after) = (Some(what), Some(heal)),
            Action::Pause { what, lasts } => (keys.pause, keys.lasts) = (Some(what), Some(lasts)),
            Action::Process { what, lasts } => (keys.process, keys.lasts) = (Some(what), Some(lasts)),
            Action::Reassign(what) => keys.reassign = Some(what),
            Action::Request(what) => (keys.lasts, keys.request) = (what.lasts, Some(what)),
            Action::Reset(what) => keys.reset = Some(what),
            Action::RestartLoop(what) => keys.restart_loop = Some(what),
            Action::RollingRestart(what) => keys.rolling_restart = Some(what),
            Action::Service { what, lasts } => match what {
                ServiceAction::ExtraInstance(what) => (keys.extra_instance, keys.lasts) = (Some(what), Some(lasts)),
                ServiceAction::Input(what) => keys.input = Some(what),
                ServiceAction::Place(what) => {
                    (keys.place, keys.lasts) = (Some(what), (lasts > Span::ZERO).then_some(lasts))
                }
            },
            Action::Shutdown { what, restart } => (keys.shutdown, keys.restart_after) = (Some(what), Some(restart)),
            Action::SlowCpu { what, lasts } => (keys.slow_cpu, keys.lasts) = (Some(what), Some(lasts)),
            Action::SlowDisk { what, lasts } => (keys.slow_disk, keys.lasts) = (Some(what), Some(lasts)),
            Action::SlowLink { what, lasts } => (keys.slow_link, keys.lasts) = (Some(what), Some(lasts)),
            Action::Unregister(what) => keys.unregister = Some(what),
            Action::StallDisk { what, lasts } => (keys.stall_disk, keys.lasts) = (Some(what), Some(lasts)),
        }
        keys
    }
}

/// Requires that an alteration changes at least one setting.
fn alter_topic(cx: &mut Context, table: &Table<'_>, alter: AlterTopic) -> Option<AlterTopic> {
    let AlterTopic { topic: _, partitions, retention_ms, retention_bytes, max_message_bytes, min_insync: _ } = &alter;
    if partitions.is_none()
        && retention_ms.is_none()
        && retention_bytes.is_none()
        && max_message_bytes.is_none()
        && !cx.has(&table.path_of("alter_topic.min_insync"))
    {
        let label = "needs partitions, min_insync, retention_ms, retention_bytes or max_message_bytes";
        cx.error(table.key_range("alter_topic"), "an `alter_topic` that changes no setting", label);
        return None;
    }
    Some(alter)
}

/// Requires that a reassignment names replicas or is a cancellation.
fn reassign(cx: &mut Context, table: &Table<'_>, reassign: Reassign) -> Option<Reassign> {
    let path = table.path_of("reassign");
    match (reassign.replicas.is_empty(), reassign.cancel) {
        (true, false) => {
            cx.error_at(&path, "a reassignment without replicas", "needs `replicas`, or `cancel = true`");
            None
        }
        (false, true) => {
            cx.error_at(&format!("{path}.cancel"), "`cancel` does not go with `replicas`", "leave one out");
            None
        }
        _ => Some(reassign),
    }
}

/// Requires that a cut names its nodes in exactly one way.
fn cut(cx: &mut Context, table: &Table<'_>, cut: Cut) -> Option<Cut> {
    let path = table.path_of("partition");
    let named = ["isolate", "groups", "shape"].map(|key| cx.has(&format!("{path}.{key}")));
    let wrong: Option<(&str, String, &str)> = match (&cut.isolate, &cut.groups) {
        _ if named.iter().filter(|named| **named).count() > 1 => {
            let second = if named[2] { ".shape" } else { ".groups" };
            Some((second, "a partition has one of `isolate`, `groups` and `shape`".into(), "the second"))
        }
        (None, None) if !named.contains(&true) => {
            Some(("", "a partition without nodes".into(), "needs `isolate`, `groups` or `shape`"))
        }
        (None, None) if cut.shape.is_none() => return None,
        (None, None) if cut.clients || cut.direction != Direction::Both => {
            Some((".shape", "a shape cuts brokers from each other, both ways".into(), "goes with neither key"))
        }
        (None, Some(groups)) if groups.len() < 2 => {
            Some((".groups", "a partition needs two groups".into(), "at least two lists"))
        }
        (None, Some(groups)) if groups.iter().any(Vec::is_empty) => {
            Some((".groups", "a group without nodes".into(), "leave it out"))
        }
        (None, Some(_)) if cut.clients => Some((
            ".clients",
            "`clients` goes with `isolate`".into(),
            "put \"clients\" or \"client producer 0\" into a group",
        )),
        _ => None,
    };
    match wrong {
        Some((key, message, label)) => {
            cx.error_at(&format!("{path}{key}"), message, label);
            None
        }
        None => Some(cut),
    }
}
