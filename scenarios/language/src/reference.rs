//! The reference of the language: every key, from its definition.

use super::action::{Clock, Crash, Elect, Pause, RestartLoop, RollingRestart, Shutdown, SlowCpu};
use super::disk_action::{Corrupt, DiskFault, FullDisk, SlowDisk, StallDisk};
use super::expect::{AtMost, Eventually};
use super::fault::{ACTIONS, ScenarioFault};
use super::kafka_action::{AlterBroker, FailLogDir, Quota};
use super::keys::{Entry, Keys, Value, Visitor};
use super::member_action::{Decommission, Join, Reassign, Unregister};
use super::network_action::{Cut, Reset, SlowLink};
use super::random::RandomFaults;
use super::recovery::{ErrorHandler, RetryTopics};
use super::request_action::RequestFault;
use super::scenario::ScenarioKeys;
use super::service_action::{ExtraInstance, Input, PlaceFault};
use super::topic_action::{AlterTopic, DeleteRecords, RecreateTopic};
use super::trigger::WhenKeys;
use super::workload::Outbox;

/// The reference of the language: every table with its keys, their defaults and their meaning.
pub fn reference() -> String {
    let mut lister = Lister::default();
    ScenarioKeys::unwritten().keys(&mut lister);
    let Lister { mut out, later, .. } = lister;
    out = later.into_iter().fold(out, |out, section| out + &section);
    section::<Outbox>(&mut out, "outbox = { … } of a producer");
    section::<ErrorHandler>(&mut out, "error_handler = { … } of a listener");
    section::<RetryTopics>(&mut out, "retry_topics = { … } of a listener");
    section::<WhenKeys>(&mut out, "when = { … } of a [[fault]]");
    section::<Crash>(&mut out, "crash = { … }");
    section::<Shutdown>(&mut out, "shutdown = { … }");
    section::<Pause>(&mut out, "pause = { … }");
    section::<RollingRestart>(&mut out, "rolling_restart = { … }");
    section::<RestartLoop>(&mut out, "restart_loop = { … }");
    section::<SlowCpu>(&mut out, "slow_cpu = { … }");
    section::<Cut>(&mut out, "partition = { … }");
    section::<Reset>(&mut out, "reset = { … }");
    section::<SlowLink>(&mut out, "slow_link = { … }");
    section::<RequestFault>(&mut out, "request = { … }");
    section::<super::process_action::ProcessFault>(&mut out, "process = { … }");
    section::<PlaceFault>(&mut out, "place = { … }");
    section::<ExtraInstance>(&mut out, "extra_instance = { … }");
    section::<Input>(&mut out, "input = { … }");
    section::<DiskFault>(&mut out, "disk = { … }");
    section::<SlowDisk>(&mut out, "slow_disk = { … }");
    section::<StallDisk>(&mut out, "stall_disk = { … }");
    section::<FullDisk>(&mut out, "full_disk = { … }");
    section::<Corrupt>(&mut out, "corrupt = { … }");
    section::<Clock>(&mut out, "clock = { … }");
    section::<Elect>(&mut out, "elect = { … }");
    section::<Reassign>(&mut out, "reassign = { … }");
    section::<Join>(&mut out, "join = { … }");
    section::<Decommission>(&mut out, "decommission = { … }");
    section::<Unregister>(&mut out, "unregister = { … }");
    section::<DeleteRecords>(&mut out, "delete_records = { … }");
    section::<AlterTopic>(&mut out, "alter_topic = { … }");
    section::<RecreateTopic>(&mut out, "recreate_topic = { … }");
    section::<AlterBroker>(&mut out, "alter_broker = { … }");
    section::<FailLogDir>(&mut out, "fail_log_dir = { … }");
    section::<Quota>(&mut out, "quota = { … }");
    section::<super::kafka_action::Controller>(&mut out, "add_controller = { … }");
    section::<super::kafka_action::Controller>(&mut out, "remove_controller = { … }");
    section::<super::kafka_action::Controller>(&mut out, "replace_controller = { … }");
    section::<RandomFaults>(&mut out, "random = { … }");
    section::<Eventually>(&mut out, "eventually = { … } of [expect]");
    section::<AtMost>(&mut out, "at_most = [{ … }] of [expect]");
    section::<super::objectives::Percentiles>(&mut out, "latency = { … } and delivery_latency = { … } of [expect]");
    section::<super::calibration::Calibration>(&mut out, "calibration = { … } of [cluster]");
    section::<super::deployment::Deployment>(&mut out, "deployment = { … } of [cluster]");
    out += TARGETS;
    out
}

/// The keys of all actions, with their descriptions.
pub fn faults() -> Vec<(&'static str, &'static str)> {
    struct Actions(Vec<(&'static str, &'static str)>);
    impl Visitor for Actions {
        fn key<T: Value>(&mut self, name: &'static str, about: &'static str, _: &mut T) {
            if ACTIONS.contains(&name) || name == "random" {
                self.0.push((name, about));
            }
        }
        fn required<T: Value>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
        fn tables<T: Entry>(&mut self, _: &'static str, _: &'static str, _: &mut Vec<T>) {}
        fn table<T: Keys>(&mut self, _: &'static str, _: &'static str, _: &mut T) {}
    }
    let mut actions = Actions(Vec::new());
    ScenarioFault::list(&mut actions);
    actions.0
}

const TARGETS: &str = "
targets
  broker 2             the broker of that id
  leader:orders/0      the leader of the partition at that moment
  follower:orders/0    one of its followers, chosen by the seed; a crash, pause or shutdown takes one that runs
  followers:orders/0   all of its followers
  isr:orders/0         all of its in-sync replicas, with the leader
  rack:a               every broker and controller on that rack; see `racks` of [cluster]
  controller           the active controller
  controller 2         the second voter of the quorum, dedicated or not
  standby controller   a running voter that is not the active controller, chosen by the seed
  controllers          every voter
  subject              the node that made the observation of `when`: the voter that granted a vote, the follower that fetched
  any                  a running broker, chosen by the seed
  all                  every broker, but no dedicated controller
  client producer 0    a client, numbered over all workloads of its kind
  producers            every producer without an outbox
  producers:orders     those that write to that topic
  clients              every client
  coordinator:billing  the coordinator of that group or transactional id
  member 0 of billing  one member of that group
  members:billing      every member of that group
  app:bank             the application of that name: a producer with an outbox, or one that a test adds
";

fn section<T: Keys>(out: &mut String, title: &str) {
    let mut lister = Lister::default();
    T::default().keys(&mut lister);
    *out += &format!("\n{title}\n{}", lister.out);
}

#[derive(Default)]
struct Lister {
    out: String,
    /// The texts of inner tables, which follow the keys.
    later: Vec<String>,
}

impl Lister {
    fn line<T: Value>(&mut self, name: &str, about: &str, default: Option<String>) {
        let default = default.map_or(String::new(), |text| format!(" = {text}"));
        self.out += &format!("  {:<34} {about}\n", format!("{name}{default}"));
    }
}

impl Visitor for Lister {
    fn key<T: Value>(&mut self, name: &'static str, about: &'static str, field: &mut T) {
        self.line::<T>(name, about, field.write());
    }

    fn required<T: Value>(&mut self, name: &'static str, about: &'static str, _: &mut T) {
        self.line::<T>(name, &format!("(required) {about}"), None);
    }

    fn tables<T: Entry>(&mut self, name: &'static str, about: &'static str, _: &mut Vec<T>) {
        let mut lister = Lister::default();
        T::list(&mut lister);
        self.later.push(format!("\n[[{name}]]    {about}\n{}", lister.out));
    }

    fn table<T: Keys>(&mut self, name: &'static str, about: &'static str, table: &mut T) {
        let mut lister = Lister::default();
        table.keys(&mut lister);
        self.later.push(format!("\n[{name}]    {about}\n{}", lister.out));
    }
}
