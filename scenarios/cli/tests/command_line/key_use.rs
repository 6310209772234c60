//! The table of what `check`, `drill` and `compare` do with each key, against the language and against the commands.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Mutex;

use serde_json::Value;
use tribunal_drill::key_use::{self, Command, ROWS, Use};
use tribunal_drill::{Drill, Kind, Origin};
use tribunal_language::{Scenario, Seeds, Source, files, reference};

use crate::support::{err, lines, out, repository, scratch, tribunal};

const COMMANDS: [Command; 4] = [Command::Check, Command::Drill, Command::Compare, Command::CompareWorlds];

/// Each table and key of the rows, with a command's answer.
fn entries(command: Command) -> Vec<(&'static str, &'static str, Use)> {
    let of_row = |row: &'static key_use::Row| {
        row.tables().flat_map(move |(table, keys)| keys.into_iter().map(move |key| (table, key, row.answer(command))))
    };
    ROWS.iter().flat_map(of_row).collect()
}

/// The keys of `tribunal list keys` by their tables. An inline table has the answer of its key, except for `deployment`.
fn keys_of_language() -> BTreeSet<(String, String)> {
    let (mut all, mut table) = (BTreeSet::new(), Some("top".to_owned()));
    let mut is_workload = false;
    for line in reference().lines().filter(|line| !line.is_empty()) {
        let words = Vec::from_iter(line.split_whitespace());
        if !line.starts_with(' ') {
            is_workload = words[0] == "[[workload]]";
            table = (line.starts_with('[') || words[0] == "deployment").then(|| words[0].replace(['[', ']'], ""));
        } else if is_workload && words[0] == "kind" {
            table = Some(words[2].replace('"', ""));
        } else if let Some(table) = table.as_ref().filter(|_| words[0] != "deployment") {
            all.insert((table.clone(), words[0].to_owned()));
        }
    }
    all
}

#[test]
fn every_key_has_one_entry() {
    let (language, mut listed) = (keys_of_language(), BTreeSet::new());
    for (table, key, _) in entries(Command::Check) {
        let meant = Vec::from_iter(language.iter().filter(|known| known.0 == table && (key == "*" || known.1 == key)));
        assert!(!meant.is_empty(), "the language has no key `{key}` in `{table}`");
        for one in meant {
            assert!(listed.insert(one.clone()), "{one:?} has two entries");
        }
    }
    let missing = Vec::from_iter(language.difference(&listed));
    assert!(missing.is_empty(), "add {missing:?} to scenarios/deployments/drill/src/key_use/table.rs");
}

/// Files that together set every key.
fn examples() -> [Source; 2] {
    let folder = repository().join("scenarios/cli/tests/command_line/key_use");
    ["clients.toml", "programs.toml"].map(|name| files::load(&folder.join(name)).unwrap())
}

fn parse(source: &Source) -> Scenario {
    Scenario::parse_for_apps(source.clone().for_simulated_processes()).unwrap_or_else(|wrong| panic!("{wrong}"))
}

/// Each note's reason, with its names.
fn named(command: Command, source: &Source, is_imported: bool) -> Vec<(String, String)> {
    let notes = key_use::notes(command, source, &parse(source), is_imported);
    let parts = notes.iter().map(|note| note.split_once(": ").unwrap());
    let names = |(why, rest): (&str, &str)| {
        Vec::from_iter(rest.split_once("; ").unwrap().0.split(", ").map(|name| (why.to_owned(), name.to_owned())))
    };
    parts.flat_map(names).collect()
}

#[test]
fn every_named_key_gets_a_note() {
    for command in COMMANDS {
        let all = Vec::from_iter(examples().iter().flat_map(|source| named(command, source, false)));
        for (table, key, answer) in entries(command) {
            let Use::Named(reason) = answer else { continue };
            let name = match key {
                "features" => "share.version",
                "ignored_settings" => "authorizer.class.name",
                "not_simulated" if command == Command::Check => "tiered storage",
                _ => key,
            };
            let has = |name: &str| all.contains(&(reason.why.to_owned(), name.to_owned()));
            assert!(has(name) || has(&key_use::title(table)), "{command:?} names no {table}.{key}: {all:#?}");
        }
    }
}

/// The values of a scenario by table, key and the table's index.
fn values(text: &str) -> BTreeMap<(String, String, usize), toml::Value> {
    let (top, mut all): (toml::Table, _) = (text.parse().unwrap(), BTreeMap::new());
    let deployment = top["cluster"].get("deployment").map(|table| ("deployment", table));
    for (name, value) in top.iter().map(|(name, value)| (name.as_str(), value)).chain(deployment) {
        let tables = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        for (index, table) in tables.iter().filter_map(toml::Value::as_table).enumerate() {
            let name = table.get("kind").and_then(toml::Value::as_str).unwrap_or(name);
            all.extend(table.iter().map(|(key, value)| ((name.to_owned(), key.clone(), index), value.clone())));
        }
    }
    all
}

#[test]
fn a_drill_keeps_every_used_key() {
    let mut unseen = BTreeSet::from_iter(
        entries(Command::Drill).into_iter().filter(|entry| entry.2 == Use::Used).map(|(table, key, _)| (table, key)),
    );
    for source in examples() {
        let (mut drill, rows) =
            (Drill::new(source.clone(), Origin::Written, true, true).unwrap(), Mutex::new(Vec::new()));
        drill.select(&[Kind::BrokerCrash]);
        let keep = |row: Result<Scenario, _>| row.map(|row| rows.lock().unwrap().push(row)).map(|()| None);
        drill.admit(Seeds { start: 0, end: 1 }, keep).unwrap_or_else(|wrong| panic!("{wrong}"));
        // The row has Kafka's timeouts, but only where the file has no key.
        let [own, row] = [parse(&source), rows.into_inner().unwrap().remove(0)].map(|one| values(&one.to_toml()));
        for place @ (table, key, _) in values(source.text()).keys() {
            if unseen.iter().any(|used| *used == (table, key)) {
                assert_eq!(row.get(place), own.get(place), "{place:?}");
                unseen.retain(|used| *used != (table, key));
            }
        }
    }
    // The command line turns `time` and `world` into flags, each row has its own name, and only a plan has a checksum.
    // A drill turns damage into faults and replica lists, and guesses into further drills. `drill_deployments.rs` tests those.
    // The budget has runs of its own, which `drill_budget.rs` tests.
    let others = [
        ("budget", "*"),
        ("deployment", "down"),
        ("deployment", "guesses"),
        ("deployment", "out_of_sync"),
        ("producer", "file_checksum"),
        ("top", "name"),
        ("top", "time"),
        ("top", "world"),
    ];
    assert_eq!(Vec::from_iter(unseen), others, "set these keys in the example files");
}

fn names_of_check(folder: &Path, text: &str, is_imported: bool) -> Vec<String> {
    let source = Source::new(folder.join("s.toml").to_string_lossy(), format!("name = 's'\n{text}"));
    named(Command::Check, &source, is_imported).into_iter().map(|(_, name)| name).collect()
}

#[test]
fn check_names_settings_as_they_are_written() {
    let folder = scratch("key-use-settings");
    let broker = "log.retention.hours=1\nlog.flush.interval.messages=100\nproducer.id.expiration.ms=1000\nnum.io.threads=3\n\
                  offsets.topic.replication.factor=2\nmin.insync.replicas=2\nreplica.socket.timeout.ms=9000\n\
                  controlled.shutdown.enable=false\nauto.create.topics.enable=true\nssl.key.password=abc\nhunter2\n";
    fs::write(folder.join("broker.properties"), broker).unwrap();
    let topics =
        (0..500).map(|n| format!("{{ name = 't{n}', settings = {{ cleanup.policy = 'compact', flush.ms = {n} }} }}"));
    let text = format!(
        "cluster = {{ settings_file = 'broker.properties' }}\ntopic = [{}]\n\
         workload = [{{ kind = 'consumer', topic = 't0', settings = {{ 'client.rack' = 'a', 'fetch.max.bytes' = 999999 }} }}]",
        Vec::from_iter(topics).join(", ")
    );
    let expected = "cleanup.policy log.retention.hours flush.ms log.flush.interval.messages broker.properties:11 client.rack \
                    controlled.shutdown.enable producer.id.expiration.ms ssl.key.password";
    assert_eq!(names_of_check(&folder, &text, false).join(" "), expected);
}

#[test]
fn defaults_and_an_imports_examples_get_no_note() {
    let text = "[cluster]\ndefaults = 'kafka'\nrare_paths = []\nfeatures = { metadata.version = '4.0' }\n\
                settings = { 'log.retention.hours' = 168, 'log.flush.interval.messages' = 1 }\n\
                [[topic]]\nname = 't'\ncleanup = 'delete'\nsettings = { 'retention.ms' = -1, 'cleanup.policy' = 'compact' }\n\
                [[workload]]\nkind = 'group'\ngroup = 'g'\ntopics = ['t']\n\
                [[fault]]\nat = '1s'\ncrash = { broker = 'any' }";
    assert_eq!(names_of_check(Path::new(""), text, false), ["[[fault]]"]);
    assert_eq!(names_of_check(Path::new(""), text, true), [""; 0]);
}

#[test]
fn every_form_of_compare_has_the_notes() {
    let folder = scratch("key-use-compare");
    let plain = "name = 'plain'\nduration = '2s'\ntopic = [{ name = 't' }]\n\
                 workload = [{ kind = 'producer', topic = 't', rate = '2/s' }]\n";
    let more = "seeds = '0..2'\nworld = 'processes'\ncluster = { behaviour = 'safe', settings = { 'num.io.threads' = 3 } }\n\
                expect = { sometimes = ['isr-shrunk'] }\nsweep = { knob = 'workload.rate', values = ['2/s', '3/s'] }";
    fs::write(folder.join("plain.toml"), plain).unwrap();
    fs::write(folder.join("more.toml"), plain.replace("plain", "more") + more).unwrap();
    let shared = ["flags: world", "runs: [sweep]", "reaches them: sometimes", "num.io.threads"];
    for (line, record, own) in [
        ("compare plain.toml more.toml --seed 0", "written", "more.toml: a comparison"),
        ("report --compare plain.toml more.toml --seed 0", "written", "more.toml: a comparison"),
        ("compare more.toml --world turmoil", "comparison", "its own seeds: seeds"),
    ] {
        let run = |line: &str| tribunal(&folder, &Vec::from_iter(line.split(' ')));
        let (human, json) = (run(line), run(&format!("{line} --message-format json")));
        let (said, notes): (_, &Value) = (out(&human).to_owned() + &err(&human), &lines(&json, record)[0]["notes"]);
        for says in shared.iter().chain([&own]) {
            assert!(said.contains(says) && notes.to_string().contains(says), "{line} lacks {says}: {said}{notes}");
        }
        assert_eq!(said.matches("follows only its flags").count(), 1, "{said}");
    }
}
