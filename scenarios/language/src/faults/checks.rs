//! What a type of fault uses to report the mistakes in its table. A `key` is one inside the action's table.

use std::ops::{Range, RangeInclusive};

use tribunal_contract::Span;

use crate::cluster::Cluster;
use crate::declared::Declared;
use crate::faults::trigger::Trigger;
use crate::faults::{Action, Fault};
use crate::syntax::keys::{Clients, Context, Table};
use crate::syntax::limits;
use crate::target::{Partition, Target};

/// An action's table that has just been read.
pub(crate) struct Reading<'r> {
    cx: &'r mut Context,
    /// The path of the action's table, such as `fault[2].crash`.
    path: String,
    /// The place of the action's key.
    key_range: Range<usize>,
    /// The fault's length. A type whose default depends on its keys sets it.
    pub(crate) lasts: Option<Span>,
}

impl<'r> Reading<'r> {
    pub(super) fn new(cx: &'r mut Context, fault: &Table<'_>, action_key: &str, lasts: Option<Span>) -> Reading<'r> {
        Reading { cx, path: fault.path_of(action_key), key_range: fault.key_range(action_key), lasts }
    }

    /// Whether the table has the key, even with a wrong value.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.cx.has(&format!("{}.{key}", self.path))
    }

    /// Whether the file declares an `[[app]]`.
    pub(crate) fn has_apps(&self) -> bool {
        self.cx.has("app[0]")
    }

    /// Reports a mistake at the value of a key.
    pub(crate) fn refuse(&mut self, key: &str, message: impl Into<String>, label: impl Into<String>) {
        self.cx.error_at(&format!("{}.{key}", self.path), message, label);
    }

    /// Reports a mistake at the whole table.
    pub(crate) fn refuse_table(&mut self, message: impl Into<String>, label: impl Into<String>) {
        self.cx.error_at(&self.path, message, label);
    }

    /// Reports a mistake at the key that names the action.
    pub(crate) fn refuse_action(&mut self, message: impl Into<String>, label: impl Into<String>) {
        self.cx.error(self.key_range.clone(), message, label);
    }
}

/// A fault in a file that has been read completely.
pub(crate) struct Checks<'c> {
    cx: &'c mut Context,
    /// The path of the action's table, such as `fault[2].crash`.
    path: String,
    /// The path of the key that gives the fault's length.
    length_path: String,
    action_key: &'static str,
    all_faults: &'c [&'c Fault],
    pub(crate) declared: Declared<'c>,
    pub(crate) trigger: &'c Trigger,
    pub(crate) lasts: Option<Span>,
}

/// Checks the action and the length of the fault at `path`. `all_faults` are the single faults of its file.
pub(crate) fn check_action(cx: &mut Context, declared: Declared<'_>, all_faults: &[&Fault], path: &str, fault: &Fault) {
    let profile = fault.action.profile();
    let mut length_paths = profile.length.keys().iter().map(|key| format!("{path}.{key}"));
    let length_path = length_paths.find(|path| cx.has(path)).unwrap_or_else(|| path.to_owned());
    let mut checks = Checks {
        cx,
        path: format!("{path}.{}", profile.key),
        length_path,
        action_key: profile.key,
        all_faults,
        declared,
        trigger: &fault.trigger,
        lasts: fault.lasts,
    };
    fault.action.check(&mut checks);
    if let Some(lasts) = fault.lasts {
        limits::positive(checks.cx, &checks.length_path, lasts);
    }
}

/// Refuses the key at `path` in a run without programs.
pub(crate) fn needs_programs(cx: &mut Context, path: &str, key: &str) {
    if cx.clients != Clients::Real {
        let label = "declare it as an [[app]], and add --deterministic";
        cx.error_at(path, format!("`{key}` is for a simulated service"), label);
    }
}

impl<'c> Checks<'c> {
    fn path_of(&self, key: &str) -> String {
        format!("{}.{key}", self.path)
    }

    pub(crate) fn cluster(&self) -> &'c Cluster {
        self.declared.cluster
    }

    /// Whether the table has the key.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.cx.has(&self.path_of(key))
    }

    /// Whether any fault of the file has such an action.
    pub(crate) fn has_action(&self, is_meant: impl Fn(&Action) -> bool) -> bool {
        self.all_faults.iter().any(|fault| is_meant(&fault.action))
    }

    /// Whether users' programs are among the clients.
    pub(crate) fn has_programs(&self) -> bool {
        self.cx.clients == Clients::Real
    }

    /// Whether further mistakes would not be shown.
    pub(crate) fn has_enough_mistakes(&self) -> bool {
        self.cx.is_full()
    }

    /// Reports a mistake at the value of a key.
    pub(crate) fn refuse(&mut self, key: &str, message: impl Into<String>, label: impl Into<String>) {
        self.cx.error_at(&self.path_of(key), message, label);
    }

    /// Reports a mistake at the whole table.
    pub(crate) fn refuse_table(&mut self, message: impl Into<String>, label: impl Into<String>) {
        self.cx.error_at(&self.path, message, label);
    }

    /// Reports a mistake at the fault's length.
    pub(crate) fn refuse_length(&mut self, message: impl Into<String>, label: impl Into<String>) {
        self.cx.error_at(&self.length_path, message, label);
    }

    /// Requires a run with programs.
    pub(crate) fn needs_programs(&mut self) {
        needs_programs(self.cx, &self.path, self.action_key);
    }

    /// Requires a time above zero.
    pub(crate) fn positive(&mut self, key: &str, span: Span) {
        let path = self.path_of(key);
        limits::positive(self.cx, &path, span);
    }

    /// Requires a number in a range.
    pub(crate) fn within(&mut self, key: &str, number: u32, range: RangeInclusive<u32>) {
        let path = self.path_of(key);
        limits::bounds(self.cx, &path, number, range);
    }

    /// Requires a possible `max.message.bytes`, if there is one.
    pub(crate) fn largest_message(&mut self, key: &str, bytes: Option<u64>) {
        let path = self.path_of(key);
        limits::largest_message(self.cx, &path, bytes);
    }

    /// Requires a topic of the file.
    pub(crate) fn topic(&mut self, key: &str, name: &str) {
        let path = self.path_of(key);
        self.declared.check_topic(self.cx, &path, name);
    }

    /// Requires a partition of the file.
    pub(crate) fn partition(&mut self, key: &str, partition: &Partition) {
        let path = self.path_of(key);
        self.declared.check_partition(self.cx, &path, partition);
    }

    /// Requires any target that exists.
    pub(crate) fn target(&mut self, key: &str, target: &Target) {
        let path = self.path_of(key);
        self.declared.check_target(self.cx, &path, target);
    }

    /// Requires two targets that can have a connection with each other.
    pub(crate) fn pair(&mut self, key: &str, [first, second]: &[Target; 2]) {
        let second_key = format!("{key}[1]");
        self.target(&format!("{key}[0]"), first);
        self.target(&second_key, second);
        if first == second && first.is_one_certain_node() {
            self.refuse(&second_key, format!("`{first}` has no connection with itself"), "the same as the first");
        }
    }

    /// Refuses an application, which has no partitions, no registration and no orderly shutdown.
    pub(crate) fn no_app(&mut self, target: &Target) {
        if target.app().is_some() {
            self.refuse_table(format!("`{target}` is not a broker"), "use `crash`");
        }
    }

    /// Requires a target that is no client of a workload.
    pub(crate) fn broker(&mut self, key: &str, target: &Target) {
        self.target(key, target);
        if !target.is_broker() {
            self.refuse(key, format!("`{target}` is not a broker"), "this fault is for brokers");
        }
    }

    /// Requires a broker with a registration, which a dedicated controller does not have.
    pub(crate) fn registered_broker(&mut self, key: &str, target: &Target) {
        self.no_app(target);
        self.broker(key, target);
        let is_dedicated = matches!(target, Target::Voter(number) if *number > self.cluster().controllers);
        if is_dedicated {
            let label = "on Kafka, `remove_controller` takes it out of a dynamic quorum";
            self.refuse(key, format!("`{target}` is not a broker"), label);
        }
    }

    /// Requires a process that can restart. A consumer without a group cannot, because it would lose its position.
    pub(crate) fn process(&mut self, key: &str, target: &Target) {
        self.target(key, target);
        if !target.is_broker() && !target.is_member() && !target.is_producer() {
            let label = "this fault is for brokers, producers and members of groups";
            self.refuse(key, format!("`{target}` is not a broker"), label);
        }
    }

    /// Requires a process that can close in an orderly way. Of applications, only an `[[app]]` can, by SIGTERM.
    pub(crate) fn closable(&mut self, key: &str, target: &Target) {
        if !self.cx.has("app[0]") {
            self.no_app(target);
        }
        self.process(key, target);
    }

    /// Requires a target with a machine of its own. That is any process, or a single consumer.
    pub(crate) fn machine(&mut self, key: &str, target: &Target) {
        match target {
            Target::Client(..) => self.target(key, target),
            _ => self.process(key, target),
        }
    }

    /// Requires a target with a disk. A client has one only as the simulated process of a driver.
    pub(crate) fn disk_owner(&mut self, key: &str, target: &Target) {
        if self.cx.source.is_for_simulated_processes() {
            self.machine(key, target);
        } else {
            self.broker(key, target);
        }
    }
}
