//! Reads and writes the table `[[fault]]`.

use std::sync::LazyLock;

use tribunal_contract::Span;

use crate::faults::checks::Reading;
use crate::faults::random::RandomFaults;
use crate::faults::trigger::{Condition, Trigger};
use crate::faults::{Action, Fault, Length, Profile, ScenarioFault};
use crate::nearest::nearest;
use crate::syntax::keys::{Context, Entry, Keys, Table, Visitor, Writer, read_keys};
use crate::syntax::units::After;

/// The keys that give the length of some type of fault.
const LENGTH_KEYS: [&str; 3] = ["restart_after", "heal_after", "for"];

/// The description of `for`, which names the types of each [`Length`].
static ABOUT_FOR: LazyLock<String> = LazyLock::new(|| {
    let keys_with = |length: Length| {
        // These two get a sentence of their own.
        let others = Action::PROFILES.iter().filter(|profile| !["place", "request"].contains(&profile.key));
        let of_length = others.filter(|profile| profile.length == length);
        Vec::from_iter(of_length.map(|profile| profile.key)).join(", ")
    };
    format!(
        "How long the fault lasts. If left out: 2s for {}; until healing for {}; for ever for {}. With crash, shutdown and partition: the same \
         as `restart_after` or `heal_after`. With request: `times` then defaults to all. With place: the length of a pause or delay, which is \
         2s if left out, the time that the app stays down, or the time in which every matching send is reset.",
        keys_with(Length::TwoSeconds),
        keys_with(Length::UntilHealed),
        keys_with(Length::Lasting),
    )
});

/// The keys of a `[[fault]]`, as a file has them.
#[derive(Clone, Debug, Default)]
struct FaultKeys {
    name: Option<String>,
    at: Option<Span>,
    when: Option<Condition>,
    during_start: Option<Span>,
    episode: Option<u32>,
    after: Option<Span>,
    action: Option<Action>,
    random: Option<RandomFaults>,
    restart_after: Option<After>,
    heal_after: Option<After>,
    lasts: Option<Span>,
    line: Option<u32>,
    drawn: Option<bool>,
}

impl Keys for FaultKeys {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.key("name", "Its name in charts and tables, such as \"zone b fails\".", &mut self.name);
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
        Action::keys(&mut self.action, v);
        v.key("random", RandomFaults::SUMMARY, &mut self.random);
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
        v.key("for", ABOUT_FOR.as_str(), &mut self.lasts);
        v.key("line", "In a plan: the line of the scenario that the fault comes from.", &mut self.line);
        v.key(
            "drawn",
            "Whether the fault atlas treats it as one that a seed has drawn. Plans and hunts set it.",
            &mut self.drawn,
        );
    }
}

impl Fault {
    /// The fault as a scenario file has it, without the header, one key a line.
    pub fn text(&self) -> String {
        let mut writer = Writer::default();
        FaultKeys { line: None, ..FaultKeys::of(self) }.keys(&mut writer);
        writer.finish()
    }

    /// [`Fault::brief_text`] as a table, for a file that keeps its user's comments.
    pub fn to_table(&self) -> toml_edit::Table {
        let written: toml_edit::DocumentMut = self.brief_text().parse().expect("the writer writes TOML");
        written.iter().map(|(key, item)| (key, item.clone())).collect()
    }

    /// The fault as a person would write it: like [`Fault::text`], without most keys of the action that have their defaults.
    pub fn brief_text(&self) -> String {
        // These say where, when and how much, which a reader wants to see.
        let mut kept = vec!["batch", "call", "down", "every", "latency", "nth", "of", "offset", "records", "stop"];
        // The defaults of these depend on other keys.
        let has_percent = matches!(&self.action, Action::Request(request) if request.percent.is_some());
        if self.lasts.is_some() || has_percent {
            kept.extend(["once", "times"]);
        }
        let action_line = format!("{} = ", self.action.name());
        let mut text = String::new();
        for line in self.text().lines() {
            if line.starts_with(&action_line) {
                text += &format!("{action_line}{}\n", self.action.brief_table(&kept));
            } else {
                text += &format!("{line}\n");
            }
        }
        text
    }
}

impl Entry for ScenarioFault {
    fn read(cx: &mut Context, table: &mut Table<'_>) -> Option<ScenarioFault> {
        let mistakes_before = cx.diagnostics.0.len();
        let keys: FaultKeys = read_keys(cx, table);
        let has_wrong_value = cx.diagnostics.0.len() > mistakes_before;
        if keys.line.is_some() && !cx.plan {
            cx.error(table.key_range("line"), "`line` is written by the tool, into plans", "not in a scenario");
        }
        let action_key = only_action_key(cx, table)?;
        let Some(profile) = Action::PROFILES.iter().find(|profile| profile.key == action_key) else {
            return keys.into_random(cx, table).map(ScenarioFault::Random);
        };
        let trigger = keys.trigger(cx, table, has_wrong_value);
        check_length_keys(cx, table, profile);
        let mut reading = Reading::new(cx, table, profile.key, keys.length(profile.length));
        let action = keys.action?.complete(&mut reading)?;
        let lasts = reading.lasts;
        Some(ScenarioFault::Once(Fault {
            name: keys.name,
            trigger: trigger?,
            after: keys.after.unwrap_or_default(),
            action,
            lasts,
            line: keys.line.unwrap_or_else(|| cx.line(&table.path_of(profile.key))),
            is_drawn: keys.drawn.unwrap_or_default(),
        }))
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

/// The key of the table's action, or `random`. Reports a table with none, or with two.
fn only_action_key(cx: &mut Context, table: &Table<'_>) -> Option<&'static str> {
    let mut known = Vec::from_iter(Action::PROFILES.iter().map(|profile| profile.key));
    known.sort_unstable();
    known.push("random");
    let given = Vec::from_iter(known.iter().copied().filter(|key| table.has(key)));
    match given[..] {
        [only] => Some(only),
        // A misspelt action is reported as an unknown key, with the nearest known one.
        [] if table.unknown().next().is_some() => None,
        [] => {
            cx.error(
                table.range.clone(),
                "a [[fault]] without an action",
                format!("needs one of {}", known.join(", ")),
            );
            None
        }
        [first, second, ..] => {
            let message = format!("a [[fault]] does one thing, this one has `{first}` and `{second}`");
            cx.error_help(table.key_range(second), message, "a second action", "write two [[fault]] tables");
            None
        }
    }
}

/// Reports a length that the action does not take, or that is given twice.
fn check_length_keys(cx: &mut Context, table: &Table<'_>, profile: &Profile) {
    let fitting = profile.length.keys();
    for key in LENGTH_KEYS {
        if table.has(key) && !fitting.contains(&key) {
            let label = match fitting.first() {
                Some(right) => format!("did you mean `{right}`?"),
                None => "it takes no such key".to_owned(),
            };
            cx.error(table.key_range(key), format!("`{key}` does not go with `{}`", profile.key), label);
        }
    }
    if let [own_key, "for"] = fitting
        && table.has(own_key)
        && table.has("for")
    {
        cx.error(table.key_range("for"), format!("`for` and `{own_key}` both say when this ends"), "remove one");
    }
}

impl FaultKeys {
    /// The table's trigger. Reports a table with two, or with none unless `has_wrong_value` may be the reason for that.
    fn trigger(&self, cx: &mut Context, table: &Table<'_>, has_wrong_value: bool) -> Option<Trigger> {
        const ONE_TRIGGER: &str = "a [[fault]] has one trigger";
        let time_key = ["at", "when", "during_start"].into_iter().find(|key| table.has(key));
        match (self.episode, self.at, &self.when, self.during_start) {
            (Some(episode), ..) => match time_key {
                None => return Some(Trigger::Episode(episode)),
                Some(key) => {
                    cx.error(table.key_range(key), ONE_TRIGGER, "remove this; `after` is the time within an episode")
                }
            },
            (None, Some(at), None, None) => return Some(Trigger::At(at)),
            (None, None, Some(when), None) => return Some(Trigger::When(when.clone())),
            (None, None, None, Some(at)) => return Some(Trigger::Start(at)),
            (None, Some(_), Some(_), _) => {
                cx.error(table.key_range("when"), "a [[fault]] has either `at` or `when`", "this is the second")
            }
            (None, _, _, Some(_)) => {
                cx.error(table.key_range("during_start"), ONE_TRIGGER, "remove this, or `at` and `when`")
            }
            (None, None, None, None) if has_wrong_value || time_key.is_some() => {}
            (None, None, None, None) => {
                let label = "needs `at`, such as \"3s\", or `when`, such as { leader_elected = \"orders/0\" }";
                cx.error(table.range.clone(), "a [[fault]] that never happens", label);
            }
        }
        None
    }

    /// The length that the keys give to a fault of a type.
    fn length(&self, length: Length) -> Option<Span> {
        let of_own_key = match length {
            Length::Instant | Length::UntilDone => return None,
            Length::TwoSeconds | Length::UntilHealed | Length::Lasting => None,
            Length::UntilRestart => self.restart_after,
            Length::UntilHeal => self.heal_after,
        };
        match of_own_key {
            Some(After::Span(span)) => Some(span),
            Some(After::Never) => None,
            None => self.lasts.or(length.unwritten()),
        }
    }

    /// The table as `random`, which takes no trigger and no length.
    fn into_random(self, cx: &mut Context, table: &Table<'_>) -> Option<RandomFaults> {
        for key in ["at", "when", "episode", "after", "restart_after", "heal_after", "for"] {
            if !table.has(key) {
                continue;
            }
            let has_twin_inside = nearest(key, ["from", "restart_after", "heal_after"]).is_some();
            let label = if has_twin_inside {
                "write it inside `random`"
            } else {
                "the times are drawn from the seed; see `from` and `until`"
            };
            cx.error(table.key_range(key), format!("`{key}` does not go with `random`"), label);
        }
        if table.has("name") {
            cx.error(table.key_range("name"), "`name` does not go with `random`", "it draws several faults");
        }
        if cx.plan {
            let label = "a plan is explicit: every fault has its time and its target";
            cx.error(table.key_range("random"), "a plan has no random faults", label);
            return None;
        }
        Some(RandomFaults { line: cx.line(&table.path_of("random")), ..self.random? })
    }

    /// The keys with which a plan stores a fault.
    fn of(fault: &Fault) -> FaultKeys {
        let mut keys = FaultKeys {
            name: fault.name.clone(),
            after: (fault.after != Span::ZERO).then_some(fault.after),
            action: Some(fault.action.clone()),
            line: (fault.line > 0).then_some(fault.line),
            drawn: fault.is_drawn.then_some(true),
            ..FaultKeys::default()
        };
        match fault.trigger.clone() {
            Trigger::At(at) => keys.at = Some(at),
            Trigger::Episode(episode) => keys.episode = Some(episode),
            Trigger::Start(at) => keys.during_start = Some(at),
            Trigger::When(when) => keys.when = Some(when),
        }
        let end = fault.lasts.map_or(After::Never, After::Span);
        match fault.action.profile().length {
            Length::Instant | Length::UntilDone => {}
            Length::TwoSeconds | Length::UntilHealed | Length::Lasting => keys.lasts = fault.lasts,
            Length::UntilRestart => keys.restart_after = Some(end),
            Length::UntilHeal => keys.heal_after = Some(end),
        }
        keys
    }
}
