//! `tribunal man --markdown`: the pages of `docs/reference`, from the definitions behind `--help` and `tribunal list`.

use std::path::{Path, PathBuf};
use std::{fmt, fs};

use clap::{Arg, Command, CommandFactory};
use tribunal_checker::brokers;
use tribunal_checker::config::KEYS;
use tribunal_checker::world::Budget;
use tribunal_clusters::processes::Brokers;
use tribunal_drill::key_use::{self, Reason, Use};
use tribunal_language::{Expect, faults, reference};
use tribunal_model::{Property, PropertyKind};
use tribunal_world::capabilities::{Capabilities, Feature};

use super::Exit;
use super::command::Cli;
use super::list::items;
use super::lookup_args::Listed;
use super::wrong::PathError;

/// The first line of every page. A file without it is somebody's own, and is never overwritten.
const NOTICE: &str = "<!-- Generated. To update: cargo run -- man --markdown docs/reference -->";

/// Writes every page into `folder`.
pub(super) fn write(folder: &Path) -> Result<(), ReferenceError> {
    let pages = [
        ("bugs.md", bugs_page()),
        ("checker-keys.md", checker_page()),
        ("commands.md", commands_page()),
        ("faults.md", faults_page()),
        ("key-use.md", key_use_page()),
        ("observations.md", observations_page()),
        ("properties.md", properties_page()),
        ("scenario-keys.md", keys_page()),
        ("worlds.md", worlds_page()),
    ]
    .map(|(name, page)| (folder.join(name), page));
    for (path, _) in &pages {
        if fs::read(path).is_ok_and(|old| !old.starts_with(NOTICE.as_bytes())) {
            return Err(ReferenceError::OwnFile(path.clone()));
        }
    }
    fs::create_dir_all(folder).map_err(|error| ReferenceError::Write(PathError::new(folder, error)))?;
    pages.iter().try_for_each(|(path, page)| {
        fs::write(path, format!("{NOTICE}\n\n{page}"))
            .map_err(|error| ReferenceError::Write(PathError::new(path, error)))
    })
}

fn worlds_page() -> String {
    let of = |name| Brokers::named(name, &[""; 0]).ok().flatten().expect("it names real brokers").capabilities();
    let worlds = [
        Capabilities::SIMULATOR,
        Capabilities::DETERMINISTIC,
        Capabilities::HOSTED,
        Capabilities::IN_PROCESS,
        of("processes"),
        of("kafka:4.1.1"),
        of("kafka:3.9.1"),
        Capabilities::SIMULATED_PROCESSES,
    ];
    let rows = Feature::ALL.iter().map(|&(feature, text)| {
        let [a, b, c, d, e, f, g, h] = worlds.map(|world| if world.has(feature) { "yes" } else { "no" }.to_owned());
        [text.to_owned(), a, b, c, d, e, f, g, h]
    });
    "# Features by world\n\nEach column is a [choice of brokers and of time](../start.md#choose-the-brokers-and-the-time).\n\
     Every fault, workload and expectation that is not listed works in every world. A scenario that needs a fault, key or\n\
     workload that its world lacks is refused before the start. A check that a world lacks is named in the report.\n".to_owned()
        + &table([
            "Feature",
            "Tribunal's brokers, simulated time",
            "The same with `--deterministic`",
            "The same in turmoil or madsim",
            "Tribunal's brokers, real time (`serve`)",
            "The same with `--world processes`",
            "Apache Kafka 4, real time",
            "Apache Kafka 3, real time",
            "Apache Kafka 4, simulated time",
        ], rows)
}

fn commands_page() -> String {
    let mut cli = Cli::command().disable_help_subcommand(true);
    cli.build();
    let about = |command: &Command| escaped(&command.get_about().map(ToString::to_string).unwrap_or_default());
    let commands = || cli.get_subcommands().filter(|command| !command.is_hide_set());
    let mut page = String::from("# Commands\n\n`tribunal COMMAND --help` prints the same options.\n");
    page += &table(["Command", "Purpose"], commands().map(|command| [link(command.get_name()), about(command)]));
    page += "\n## Exit codes\n\n`tribunal explain CODE` says what to do next.\n";
    page +=
        &table(["Code", "Meaning"], Exit::ALL.iter().map(|(exit, about)| [(*exit as u8).to_string(), escaped(about)]));
    for command in commands() {
        let usage = command.clone().render_usage();
        page += &format!("\n## {}\n\n{}.\n\n```text\n{usage}\n```\n", command.get_name(), about(command));
        let arguments = command.get_arguments().filter(|arg| !arg.is_hide_set() && arg.get_id() != "help");
        page += &table(["Argument", "Meaning"], arguments.map(argument_row));
    }
    page
}

fn argument_row(arg: &Arg) -> [String; 2] {
    let short = arg.get_short().map(|short| format!("`-{short}`, ")).unwrap_or_default();
    let mut meaning = escaped(&arg.get_help().map(ToString::to_string).unwrap_or_default());
    if arg.get_action().takes_values() {
        for default in arg.get_default_values() {
            meaning += &format!(" [default: {}]", default.to_string_lossy());
        }
        for value in arg.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
            let help = value.get_help().map(|help| format!(": {help}")).unwrap_or_default();
            meaning += &format!("<br>`{}`{}", value.get_name(), escaped(&help));
        }
    }
    [format!("{short}`{arg}`"), meaning]
}

fn properties_page() -> String {
    let mut page = String::from(
        "# Properties\n\nA property is named either for a guarantee, such as `strong-isr`, or for an anomaly, such as \
         `lost-write`.\n`tribunal explain NAME` says where to look in the report of a run that violates it.\n\n\
         A property that is enabled *by default* is in the default `never` list of [`[expect]`](scenario-keys.md#expect).\n\
         Your own `never` list replaces that one.\n",
    );
    let defaults = Expect::default().never;
    for (kind, title) in [
        (PropertyKind::Invariant, "Invariants: checked after every event"),
        (PropertyKind::Service, "Service: checked during faults"),
        (PropertyKind::Liveness, "Liveness: checked after healing"),
        (PropertyKind::Validation, "History and final state: checked at the end"),
    ] {
        let rows = Property::ALL.iter().filter(|property| property.kind() == kind).map(|property| {
            let enabled = match (property.always_on(), defaults.contains(property)) {
                (true, _) => "always",
                (false, true) => "by default",
                (false, false) => "if named",
            };
            [code(property.name()), enabled.to_owned(), escaped(property.about())]
        });
        page += &format!("\n## {title}\n{}", table(["Property", "Enabled", "Meaning"], rows));
    }
    let rows = Property::OF_PROGRAM
        .iter()
        .map(|own| [code(own.name()), escaped(own.enabled_by().unwrap_or_default()), escaped(own.about())]);
    page += &format!("\n## Your own program\n{}", table(["Property", "Enabled by", "Meaning"], rows));
    let rows = tribunal_model::Excuse::ALL.iter().map(|rule| {
        let ([event, covers, source], properties) =
            (rule.texts().map(escaped), Vec::from_iter(rule.properties().iter().map(|one| code(one.name()))));
        [
            code(rule.name()),
            if rule.is_standing() { "always" } else { "if named" }.to_owned(),
            event,
            covers,
            properties.join(", "),
            format!("{}: {source}", rule.basis().text()),
        ]
    });
    page + "\n## Excuses\n" + &table(["Excuse", "Applies", "Observed event", "Covers", "Properties", "Source"], rows)
}

fn checker_page() -> String {
    let mut page =
        String::from("# Keys of the model checker\n\nEvery key of a [configuration](../checking.md#configurations).\n");
    let of_keys = |keys: Vec<(&str, &str, &str)>| {
        let row = |(key, default, about): (&str, &str, &str)| {
            [code(key), if default.is_empty() { String::new() } else { code(default) }, escaped(about)]
        };
        table(["Key", "Default", "Meaning"], keys.into_iter().map(row))
    };
    for (name, title) in [("", "Top level"), ("cluster", "`[cluster]`"), ("expect", "`[expect]`")] {
        let keys = KEYS.iter().filter(|(table, ..)| *table == name);
        page += &format!(
            "\n## {title}\n{}",
            of_keys(keys.map(|(_, key, default, about)| (*key, *default, *about)).collect())
        );
    }
    let counts = |rows: Vec<(&str, &str)>| {
        table(["Key", "Counts"], rows.into_iter().map(|(key, about)| [code(key), escaped(about)]))
    };
    page += "\n## `[budgets]`\n\nHow often each event may happen; never if its key is left out. A timer can also be `\"free\"`, without a limit.\n";
    page += &counts(Budget::ALL.iter().map(|budget| (budget.key(), budget.about())).collect());
    page += "\n## Whole brokers\n\nThese keys replace those of the top level, except `nightly`. `[expect]` has no `liveness_every`, \
             because progress is checked in every state.\n";
    page += &of_keys(brokers::KEYS.to_vec());
    page += "\n`[budgets]` has these events. In `start` an event has its name in the singular, with hyphens. A fault lasts until a \
             recovery, unless its row says otherwise.\n";
    page + &counts(brokers::Event::ALL.iter().map(|event| (event.key(), event.about())).collect())
}

fn bugs_page() -> String {
    let intro = "`--bug ID` plants one of these. `tribunal explain ID` names a scenario that catches it.";
    format!("# Planted bugs\n\n{intro}\n{}", list_table(Listed::Bugs))
}

fn observations_page() -> String {
    format!(
        "# Observations\n\nBrokers and clients report these events. Require one with `sometimes`, bound it with `at_most`, \
         or trigger a fault\nwith `when = {{ event = \"NAME\" }}`.\n{}\n## Rare paths\n\n\
         `rare_paths` in `[cluster]` makes brokers take these correct but unusual code paths.\n{}",
        list_table(Listed::Observations),
        list_table(Listed::RarePaths)
    )
}

fn keys_page() -> String {
    let mut page = String::from(
        "# Scenario keys\n\nEvery key of a scenario file, as `tribunal list keys` prints them. \
         [Faults](faults.md) has the keys of each fault action.\n",
    );
    let (listing, faults) = (reference(), faults());
    for section in sections(&listing) {
        if section.name() != "targets" && !faults.iter().any(|(name, _)| *name == section.name()) {
            let (title, about) = section.title.split_once("    ").unwrap_or((section.title, ""));
            let title = if title.is_empty() { "Top level".to_owned() } else { code(title) };
            page += format!("\n## {title}\n\n{}", escaped(about)).trim_end();
            page += &format!("\n{}", section.key_tables());
        }
    }
    page
}

fn key_use_page() -> String {
    const INTRODUCTION: &str = "# What `check`, `drill` and `compare` do with each key\n\n\
        For each of these commands, a [scenario key](scenario-keys.md) is *used*, *cannot matter*, or is *named*. A named key takes \
        no effect, or only some.\nIf your file sets one, a note beside the verdict says so, and JSON output has it in `notes`. A value \
        that asks for nothing, such as\n`cleanup = \"delete\"`, gets no note. The example load and fault of an import get none either.\n\n\
        A listener also has the keys of a group. A drill [lowers rates and partition counts](drills.md#changes-to-your-scenario) \
        to save time, and says so.\n`report --compare` treats scenario files as `compare` does.\n";
    const SETTINGS: &str = "\n## Settings by Kafka's names\n\n\
        A setting in `settings` or `settings_file` that stands for a key has the answer of that key, and a note has the name that you wrote.\n\
        `drill` and `compare` pass the other settings on to their runs, and list those without effect. `check` treats them as follows.\n\n\
        | Setting | `check` |\n|---|---|\n\
        | `offsets.topic.replication.factor`, `transaction.state.log.replication.factor`, `transaction.state.log.min.isr` | used |\n\
        | Any setting of brokers or topics that has Kafka's default value | no note |\n\
        | Timeouts, sizes, thread counts, serializers, compression, `client.id` and `group.id` | cannot matter |\n\
        | Retention, expiration, a group's maximum size, `flush.ms`, and `flush.messages` above 1 | **named** |\n\
        | All others | **named** |\n";
    let answer = |answer| match answer {
        Use::Used => "used".to_owned(),
        Use::CannotMatter(why) => format!("cannot matter: {why}"),
        Use::Named(Reason { why, instead }) => format!("**named**: {why}; {instead}"),
        Use::NamedWithWorld(Reason { why, instead }) => format!("used, but **named** with `--world`: {why}; {instead}"),
        Use::NamedElsewhere(how) => format!("**named**: {how}"),
    };
    let keys = |(table, keys): (&str, Vec<&str>)| match keys[..] {
        ["*"] => format!("**{}**: all keys", key_use::title(table)),
        _ => format!("**{}**: {}", key_use::title(table), Vec::from_iter(keys.into_iter().map(code)).join(", ")),
    };
    let rows = key_use::ROWS.iter().map(|row| {
        [Vec::from_iter(row.tables().map(keys)).join("<br>"), answer(row.check), answer(row.drill), answer(row.compare)]
    });
    format!("{INTRODUCTION}{}{SETTINGS}", table(["Keys", "`check`", "`drill`", "`compare`"], rows))
}

fn faults_page() -> String {
    let mut page =
        String::from("# Faults\n\nA [`[[fault]]`](scenario-keys.md#fault) has a trigger and one of these actions.\n");
    let (listing, faults) = (reference(), faults());
    // An action whose keys are Kafka's own names has no section.
    let title = |name: &str| if sections(&listing).any(|one| one.name() == name) { link(name) } else { code(name) };
    page += &table(["Action", "Effect"], faults.iter().map(|(name, about)| [title(name), escaped(about)]));
    for section in sections(&listing) {
        if let Some((name, about)) = faults.iter().find(|(name, _)| *name == section.name()) {
            page += &format!("\n## {name}\n\n{}\n{}", escaped(about), section.key_tables());
        } else if section.name() == "targets" {
            let targets = section.lines.iter().filter_map(|line| line.split_once("  "));
            let rows = targets.map(|(target, about)| [code(target), escaped(about.trim())]);
            page += &format!("\n## Targets\n{}", table(["Target", "Selects"], rows));
        }
    }
    page
}

/// A paragraph of `tribunal list keys`.
struct Section<'a> {
    /// Empty for the top-level keys.
    title: &'a str,
    lines: Vec<&'a str>,
}

fn sections(listing: &str) -> impl Iterator<Item = Section<'_>> {
    listing.split("\n\n").map(|text| Section {
        title: text.lines().find(|line| !line.starts_with(' ')).unwrap_or_default(),
        lines: text.lines().filter_map(|line| line.strip_prefix("  ")).collect(),
    })
}

impl Section<'_> {
    fn name(&self) -> &str {
        self.title.split(' ').next().unwrap_or_default()
    }

    /// One table of keys, or one for each kind of workload.
    fn key_tables(&self) -> String {
        let starts_kind = |line: &str| self.name() == "[[workload]]" && line.starts_with("kind = ");
        let mut text = String::new();
        for mut lines in self.lines.chunk_by(|_, next| !starts_kind(next)) {
            if starts_kind(lines[0]) {
                let [_, _, about] = key_row(lines[0]);
                text += &format!("\n### kind = {about}\n");
                lines = &lines[1..];
            }
            text += &table(["Key", "Default", "Meaning"], lines.iter().map(|line| key_row(line)));
        }
        text
    }
}

/// Splits `key = default  meaning`. The default is optional, and ends at the first space outside quotes and brackets.
fn key_row(line: &str) -> [String; 3] {
    let (key, rest) = line.split_once(' ').unwrap_or((line, ""));
    let Some(rest) = rest.strip_prefix("= ") else {
        return [code(key), String::new(), escaped(rest.trim())];
    };
    let (mut quoted, mut depth) = (false, 0_i32);
    let end = rest.find(|c: char| {
        match c {
            '"' => quoted = !quoted,
            '[' | '{' if !quoted => depth += 1,
            ']' | '}' if !quoted => depth -= 1,
            _ => {}
        }
        c == ' ' && !quoted && depth == 0
    });
    let (default, about) = rest.split_at(end.unwrap_or(rest.len()));
    [code(key), code(default), escaped(about.trim())]
}

fn list_table(what: Listed) -> String {
    table(["Name", "Meaning"], items(what).iter().map(|item| [code(&item.name), escaped(&item.about)]))
}

fn table<const N: usize>(header: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let mut text = format!("\n| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    for row in rows {
        text += &format!("| {} |\n", row.map(|cell| cell.replace('|', "\\|").replace('\n', " ")).join(" | "));
    }
    text
}

/// Escapes what Markdown would take for a tag or for emphasis, outside code spans.
fn escaped(text: &str) -> String {
    let escape = |part: &str| part.replace('<', "\\<").replace('*', "\\*").replace("__", "\\_\\_");
    let parts = text.split('`').enumerate().map(|(at, part)| if at % 2 == 0 { escape(part) } else { part.to_owned() });
    parts.collect::<Vec<String>>().join("`")
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

fn link(heading: &str) -> String {
    format!("[`{heading}`](#{heading})")
}

/// Why the reference is not written.
#[derive(Debug)]
pub(super) enum ReferenceError {
    OwnFile(PathBuf),
    Write(PathError),
}

impl fmt::Display for ReferenceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OwnFile(path) => {
                write!(f, "{} is not a generated page; move it, or choose another folder", path.display())
            }
            Self::Write(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for ReferenceError {}
