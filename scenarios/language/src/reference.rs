//! The reference of the language: every key, from its definition.

use super::expect::{AtMost, Eventually};
use super::scenario::ScenarioKeys;
use super::workload::Outbox;
use crate::faults::random::RandomFaults;
use crate::faults::trigger::WhenKeys;
use crate::faults::{Action, EachType, FaultType};
use crate::syntax::keys::{Entry, Keys, Value, Visitor};
use crate::workload::recovery::{ErrorHandler, RetryTopics};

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
    Action::for_each_type(&mut FaultSections(&mut out));
    section::<RandomFaults>(&mut out, "random = { … }");
    section::<Eventually>(&mut out, "eventually = { … } of [expect]");
    section::<AtMost>(&mut out, "at_most = [{ … }] of [expect]");
    section::<crate::expect::objectives::Percentiles>(
        &mut out,
        "latency = { … } and delivery_latency = { … } of [expect]",
    );
    section::<crate::budget::TopicObjective>(&mut out, "objectives = [{ … }] of [budget]");
    section::<crate::Occurrence>(&mut out, "failures.NAME = { … } of [budget]");
    section::<crate::cluster::calibration::Calibration>(&mut out, "calibration = { … } of [cluster]");
    section::<crate::cluster::deployment::Deployment>(&mut out, "deployment = { … } of [cluster]");
    section::<crate::Guess>(&mut out, "guesses = [{ … }] of `deployment`");
    section::<crate::Possibility>(&mut out, "others = [{ … }] of a guess");
    out += TARGETS;
    out
}

/// Adds a section for each type of fault that has keys.
struct FaultSections<'o>(&'o mut String);

impl EachType for FaultSections<'_> {
    fn visit<T: FaultType>(&mut self) {
        section::<T>(self.0, &format!("{} = {{ … }}", T::PROFILE.key));
    }
}

/// The keys of all actions, with their descriptions.
pub fn faults() -> Vec<(&'static str, &'static str)> {
    let of_types = Action::PROFILES.iter().map(|profile| (profile.key, profile.summary));
    of_types.chain([("random", RandomFaults::SUMMARY)]).collect()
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
    if !lister.out.is_empty() {
        *out += &format!("\n{title}\n{}", lister.out);
    }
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
