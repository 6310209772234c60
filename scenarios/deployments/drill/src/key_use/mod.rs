//! What `check`, `drill` and `compare` do with each key of a scenario, so that none of them drops a key in silence.
//!
//! `table.rs` has the answers, `written.rs` reads what a file sets, and `settings.rs` decides on settings by Kafka's names.

mod settings;
mod table;
pub(crate) mod written;

use std::collections::{BTreeMap, BTreeSet};

use tribunal_language::{Features, Plan, Scenario, Source};

pub use self::table::ROWS;
use self::written::Table;

/// A command that may not use every key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// `tribunal check`.
    Check,
    /// `tribunal drill`.
    Drill,
    /// `tribunal compare` of scenarios with each other, and `tribunal report --compare`.
    Compare,
    /// `tribunal compare --world`.
    CompareWorlds,
}

/// What a command does with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// The key takes effect.
    Used,
    /// No value changes the answer, for this reason.
    CannotMatter(&'static str),
    /// The key is left out or overridden, at least in part, and [`notes`] names it.
    Named(Reason),
    /// A comparison of worlds leaves the key out and names it. Other comparisons use the key.
    NamedWithWorld(Reason),
    /// The command prints a line of its own, as this text describes.
    NamedElsewhere(&'static str),
}

/// The text of a note before and after its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reason {
    /// Why the keys take no effect.
    pub why: &'static str,
    /// What the user can do instead.
    pub instead: &'static str,
}

/// Keys with the same answers.
pub struct Row {
    /// As `TABLE: KEY KEY; TABLE: KEY`. A workload's table is its kind. `*` stands for all keys of a table.
    keys: &'static str,
    /// The answer of `check`.
    pub check: Use,
    /// The answer of `drill`.
    pub drill: Use,
    /// The answer of `compare`, in all its forms.
    pub compare: Use,
}

impl Row {
    /// Each of its tables, with the keys.
    pub fn tables(&self) -> impl Iterator<Item = (&'static str, Vec<&'static str>)> {
        let tables = self.keys.split("; ").filter_map(|part| part.split_once(": "));
        tables.map(|(table, keys)| (table, keys.split(' ').collect()))
    }

    /// The answer of a command, which is never [`Use::NamedWithWorld`].
    pub fn answer(&self, command: Command) -> Use {
        match (command, self.compare) {
            (Command::Check, _) => self.check,
            (Command::Drill, _) => self.drill,
            (Command::Compare, Use::NamedWithWorld(_)) => Use::Used,
            (Command::CompareWorlds, Use::NamedWithWorld(reason)) => Use::Named(reason),
            (Command::Compare | Command::CompareWorlds, answer) => answer,
        }
    }
}

/// A table of [`Row::tables`] as a file has it.
pub fn title(table: &str) -> String {
    match table {
        "top" => "top level".to_owned(),
        "deployment" => table.to_owned(),
        "budget" | "cluster" | "expect" | "serve" | "sweep" => format!("[{table}]"),
        "consumer" | "group" | "listener" | "producer" | "registry" | "share-group" => format!("kind = \"{table}\""),
        _ => format!("[[{table}]]"),
    }
}

/// The notes on the keys and settings that a file sets and the command does not follow, one for each reason.
///
/// `scenario` is the parsed `source`. Of an import, only the cluster, the topics and the clients are the user's.
pub fn notes(command: Command, source: &Source, scenario: &Scenario, is_imported: bool) -> Vec<String> {
    let mut tables = written::tables(source);
    tables.retain(|table| !(is_imported && ["expect", "fault", "top"].contains(&table.name.as_str())));
    let mut notes = Notes::of_keys(command, &tables);
    // The other commands pass every setting on to their runs, which name those without effect.
    if command == Command::Check {
        settings::name_for_check(&mut notes, source, scenario, &tables);
    }
    notes.sentences()
}

/// The notes of [`Command::CompareWorlds`]. `source` is a scenario or a plan, and `plan` is one of its runs.
pub fn notes_of_worlds(source: &Source, plan: &Plan) -> Vec<String> {
    let mut notes = Notes::of_keys(Command::CompareWorlds, &written::tables(source)).sentences();
    let names = plan.settings_to_note(|_| false);
    notes
        .extend((!names.is_empty()).then(|| format!("settings without effect in the simulator: {}", names.join(", "))));
    notes
}

/// The names for the notes of one command.
struct Notes {
    command: Command,
    /// By table and key: the index of the row, and its answer.
    answers: BTreeMap<(&'static str, &'static str), (usize, Use)>,
    /// By the index of the row, which orders the notes and their names.
    names: BTreeMap<usize, (Reason, BTreeSet<String>)>,
}

impl Notes {
    fn of_keys(command: Command, tables: &[Table]) -> Notes {
        let mut notes = Notes { command, answers: BTreeMap::new(), names: BTreeMap::new() };
        for (index, row) in ROWS.iter().enumerate() {
            for (table, keys) in row.tables() {
                notes.answers.extend(keys.into_iter().map(|key| ((table, key), (index, row.answer(command)))));
            }
        }
        tables.iter().for_each(|table| notes.name_keys(table));
        notes
    }

    fn name_keys(&mut self, table: &Table) {
        if let Some((row, reason)) = self.of_whole(&table.name) {
            self.add(row, reason, title(&table.name));
            if table.name != "listener" {
                return;
            }
        }
        for (key, value) in table.keys.iter() {
            let Some((row, reason)) = self.of_key(table.owner_of_keys(), key) else { continue };
            match key {
                "features" => {
                    let is_used = |name: &String| [Features::ELIGIBLE_LEADERS, Features::METADATA].contains(&&**name);
                    let others = written::by_dotted_name(value).into_keys().filter(|name| !is_used(name));
                    others.for_each(|name| self.add(row, reason, name));
                }
                // `settings.rs` names their items.
                "ignored_settings" | "not_simulated" => {}
                _ if asks_for_nothing(self.command, key, &written::text(value)) => {}
                _ => self.add(row, reason, key.to_owned()),
            }
        }
    }

    /// The row and the reason of a named key.
    fn of_key(&self, table: &str, key: &str) -> Option<(usize, Reason)> {
        match self.answers.get(&(table, key))? {
            (row, Use::Named(reason)) => Some((*row, *reason)),
            _ => None,
        }
    }

    /// The row and the reason of a table whose keys are all named for one reason.
    fn of_whole(&self, table: &str) -> Option<(usize, Reason)> {
        let mut own = self.answers.range((table, "")..).take_while(|((own, _), _)| *own == table);
        let (_, &(row, first @ Use::Named(reason))) = own.next()? else { return None };
        own.all(|(_, (_, answer))| *answer == first).then_some((row, reason))
    }

    fn add(&mut self, row: usize, reason: Reason, name: String) {
        self.names.entry(row).or_insert((reason, BTreeSet::new())).1.insert(name);
    }

    fn sentences(self) -> Vec<String> {
        let mut all: Vec<(Reason, Vec<String>)> = Vec::new();
        for (reason, names) in self.names.into_values() {
            match all.iter_mut().find(|(known, _)| *known == reason) {
                Some((_, known)) => known.extend(names),
                None => all.push((reason, Vec::from_iter(names))),
            }
        }
        let sentence = |(Reason { why, instead }, mut names): (Reason, Vec<String>)| {
            let mut seen = BTreeSet::new();
            names.retain(|name| seen.insert(name.clone()));
            format!("{why}: {}; {instead}", names.join(", "))
        };
        all.into_iter().map(sentence).collect()
    }
}

/// Whether the value of a key, or of a setting that becomes this key, says what the command does anyway.
fn asks_for_nothing(command: Command, key: &str, value: &str) -> bool {
    match (key, value) {
        // An empty list replaces the default one.
        ("never", _) => false,
        // The other world may run in real time, and is never the simulator.
        ("time", "simulated") | ("world", "sim") => command == Command::Compare,
        (_, "[]")
        | ("cleanup", "delete")
        | ("clock_skew" | "processing" | "start_time", "0s" | "0ms")
        | ("fault_atlas", "false")
        | ("fuzz_clients" | "join_later", "0")
        | ("leader_rebalance", "never" | "false")
        | ("retention_bytes" | "retention_ms", "-1") => true,
        _ => false,
    }
}
