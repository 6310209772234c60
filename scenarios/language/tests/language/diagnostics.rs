//! Every kind of mistake is reported with its place, its caret and the nearest known name.

mod faults;
mod patterns;

use tribunal_language::{Diagnostics, Scenario, Source};

/// A scenario without mistakes. Tests replace a line of it. Lines are counted from 1, and `name` is line 1.
const GOOD: &str = r#"name = "orders-survive"
[cluster]
brokers = 3
[[topic]]
name = "orders"
partitions = 2
replication = 3
min_insync = 2
[[workload]]
kind = "producer"
topic = "orders"
acks = "all"
rate = "200/s"
for = "20s"
[[workload]]
kind = "consumer"
topic = "orders"
[[fault]]
at = "3s"
crash = { broker = "leader:orders/0", power = "lost" }
restart_after = "5s"
[[fault]]
random = { kinds = ["partition"], mean_interval = "4s", until = "15s" }
[expect]
never = ["lost-write"]
sometimes = ["leader-elected"]
"#;

/// The diagnostics for the good scenario with one line replaced.
fn said(old: &str, new: &str) -> Diagnostics {
    assert_eq!(GOOD.matches(old).count(), 1, "`{old}` occurs once");
    parse(&GOOD.replace(old, new)).expect_err(new)
}

fn parse(text: &str) -> Result<Scenario, Diagnostics> {
    Scenario::parse(Source::new("scenarios/orders.toml", text))
}

/// The only diagnostic, as `line:column message | label`.
fn one(old: &str, new: &str) -> String {
    let diagnostics = said(old, new);
    assert_eq!(diagnostics.0.len(), 1, "{diagnostics}");
    brief(&diagnostics)[0].clone()
}

fn brief(diagnostics: &Diagnostics) -> Vec<String> {
    let one = |d: &tribunal_language::Diagnostic| {
        let place = d.position();
        format!("{}:{} {} | {}", place.line, place.column, d.message, d.label)
    };
    diagnostics.0.iter().map(one).collect()
}

#[test]
fn the_good_scenario_is_good() {
    let scenario = parse(GOOD).unwrap();
    assert_eq!(scenario.name, "orders-survive");
    assert_eq!(scenario.cluster.controllers, 3);
    assert_eq!(format!("{:?}", scenario.duration), "20s");
    assert_eq!(scenario.faults.len(), 2);
}

#[test]
fn a_mistake_is_drawn_like_a_compiler_error() {
    assert_eq!(
        said("brokers = 3", "brokerz = 3").to_string(),
        "error: unknown key `brokerz` in [cluster]\n \
         --> scenarios/orders.toml:3:1\n  \
         |\n\
         3 | brokerz = 3\n  \
         | ^^^^^^^ did you mean `brokers`?\n\n\
         1 error in scenarios/orders.toml\n"
    );
}

#[test]
fn unknown_names_get_the_nearest_known_one() {
    for (old, new, expected) in [
        ("[cluster]", "[clutser]", "2:2 unknown key `clutser` in the file | did you mean `cluster`?"),
        ("partitions = 2", "partition = 2", "6:1 unknown key `partition` in [[topic]] | did you mean `partitions`?"),
        ("rate = \"200/s\"", "speed = \"200/s\"", "13:1 unknown key `speed` in [[workload]] | no such name"),
        (
            "kind = \"producer\"",
            "kind = \"producr\"",
            "10:8 expected \"producer\", \"consumer\", \"group\", \"listener\", \"registry\" or \"share-group\", found \"producr\" | did you mean `producer`?",
        ),
        ("topic = \"orders\"\nacks", "topic = \"order\"\nacks", "11:9 unknown topic `order` | did you mean `orders`?"),
        ("crash = { broker", "crsh = { broker", "20:1 unknown key `crsh` in [[fault]] | did you mean `crash`?"),
        ("power = \"lost\"", "powr = \"lost\"", "20:39 unknown key `powr` in `crash` | did you mean `power`?"),
        (
            "leader:orders/0",
            "leadr:orders/0",
            "20:20 expected a target, such as \"broker 2\" or \"leader:orders/0\", found \"leadr:orders/0\" \
             | did you mean `leader`?",
        ),
        (
            "kinds = [\"partition\"]",
            "kinds = [\"partitoin\"]",
            "23:21 expected a kind of fault, found \"partitoin\" | did you mean `partition`?",
        ),
        (
            "never = [\"lost-write\"]",
            "never = [\"lost-writes\"]",
            "25:10 expected the name of a property, found \"lost-writes\" | did you mean `lost-write`?",
        ),
        (
            "[\"leader-elected\"]",
            "[\"isr-shrunk\", \"leader-elect\"]",
            "26:28 expected the name of an observation, found \"leader-elect\" | did you mean `leader-elected`?",
        ),
        ("acks = \"all\"", "acks = 2", "12:8 expected \"all\", 1 or 0, found 2 | must be in -1..=1"),
    ] {
        assert_eq!(one(old, new), expected);
    }
}

#[test]
fn impossible_clusters_are_refused() {
    for (old, new, expected) in [
        ("replication = 3", "replication = 4", "7:15 4 replicas need as many brokers | there are 3 brokers"),
        ("min_insync = 2", "min_insync = 4", "8:14 min_insync 4 can never be met | there are 3 replicas"),
        ("brokers = 3", "brokers = 0", "3:11 `brokers` cannot be 0 | must be from 1 to 200"),
        ("brokers = 3", "brokers = -3", "3:11 expected a whole number, found -3 | cannot be negative"),
        ("brokers = 3", "brokers = \"3\"", "3:11 expected a whole number, found a string | "),
        (
            "brokers = 3",
            "brokers = 3\ncontrollers = 5",
            "4:15 5 controllers are more than there are brokers | there are 3 brokers; `dedicated_controllers` adds voters that are no brokers",
        ),
        (
            "brokers = 3",
            "brokers = 3\nheartbeat_interval = \"9s\"",
            "4:22 every broker would be fenced between two heartbeats | not below the session timeout, 9s",
        ),
        ("partitions = 2", "partitions = 0", "6:14 `partitions` cannot be 0 | must be from 1 to 10000"),
    ] {
        let found = said(old, new);
        assert_eq!(brief(&found)[0], expected, "{found}");
    }
}

#[test]
fn workloads_are_checked() {
    for (old, new, expected) in [
        (
            "for = \"20s\"",
            "for = \"20s\"\nidempotent = true\nmax_in_flight = 6",
            "16:17 idempotence needs max_in_flight of at most 5 | or set idempotent = false",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\nnull_value = \"NULL\"",
            "15:14 `null_value` goes with `file` | generated values are never null",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\nmax_request_size = 0",
            "15:20 an invalid size of a request | from 1 to 2147483647",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\npartitioner = \"key\"",
            "15:15 the records have no keys | \"key\" needs `keys`, such as keys = 100",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\npartitioner = \"explicit\"",
            "15:15 no partition is named | \"explicit\" needs `partition`",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\npartitioner = \"explicit\"\npartition = 2",
            "16:13 `orders` has no partition 2 | it has partitions 0 to 1",
        ),
        (
            "for = \"20s\"",
            "for = \"20s\"\npartition = 1",
            "15:13 `partition` goes with partitioner \"explicit\" | leave it out",
        ),
        (
            "kind = \"consumer\"",
            "kind = \"consumer\"\npartitions = [0, 5]",
            "17:18 `orders` has no partition 5 | it has partitions 0 to 1",
        ),
        (
            "kind = \"consumer\"",
            "kind = \"consumer\"\nisolation = \"serializable\"",
            "17:13 expected \"read-uncommitted\" or \"read-committed\", found \"serializable\" | known: read-uncommitted, read-committed",
        ),
        (
            "kind = \"consumer\"",
            "kind = \"consumer\"\nstart = \"20s\"",
            "17:9 a workload that starts after the end | the run ends at 20s",
        ),
        (
            "kind = \"producer\"\n",
            "",
            "9:1 missing key `kind` in [[workload]] | needs `kind`, \"producer\", \"consumer\", \"group\", \"listener\", \"registry\" or \"share-group\"",
        ),
        ("topic = \"orders\"\nacks", "acks", "9:1 missing key `topic` in [[workload]] | needs `topic`, a text"),
        (
            "for = \"20s\"",
            "for = \"20s\"\nfile = \"no.csv\"",
            "14:7 `for` does not go with `file` | each record of the file is sent once",
        ),
        ("for = \"20s\"", "file = \"no.csv\"", "14:8 cannot read no.csv | scenarios/no.csv: no such file"),
    ] {
        let found = said(old, new);
        assert_eq!(brief(&found)[0], expected, "{found}");
    }
}

#[test]
fn expectations_do_not_contradict_each_other() {
    let both = one("never = [\"lost-write\"]", "never = [\"lost-write\"]\nmust = [\"lost-write\"]");
    assert_eq!(both, "26:9 `lost-write` cannot be in both `never` and `must` | this is the second");
    let twice = one("never = [\"lost-write\"]", "never = [\"unseen\", \"unseen\"]");
    assert_eq!(twice, "25:20 `unseen` twice | ");
    for (allow, said) in [
        ("{ topic = \"order\", properties = [\"unseen\"] }", "26:23 unknown topic `order` | did you mean `orders`?"),
        ("{ topic = \"orders\", properties = [] }", "26:46 nothing is allowed | name a property, or leave this out"),
        (
            "{ topic = \"orders\", properties = [\"unseen\"] }, { topic = \"orders\", properties = [\"poll-skip\"] }",
            "26:70 topic `orders` twice | ",
        ),
        (
            "{ topic = \"orders\", properties = [\"duplicate\"] }]\nallow = [\"duplicate\"",
            "26:47 `duplicate` is in `allow` already, which means every topic | ",
        ),
    ] {
        let found = one("never = [\"lost-write\"]", &format!("never = [\"lost-write\"]\nallow_on = [{allow}]"));
        assert_eq!(found, said);
    }
}

#[test]
fn names_are_unique_and_valid() {
    let second =
        one("[[workload]]\nkind = \"producer\"", "[[topic]]\nname = \"orders\"\n[[workload]]\nkind = \"producer\"");
    assert_eq!(second, "10:8 two topics are called `orders` | this is the second");
    let slash = one("name = \"orders-survive\"", "name = \"orders/survive\"");
    assert_eq!(
        slash,
        "1:8 `orders/survive` is not a name | lower case letters, digits and dashes: it names the folder of the runs"
    );
    let space = said("name = \"orders\"", "name = \"our orders\"");
    assert!(brief(&space)[0].starts_with("5:8 `our orders` is not a topic name"), "{space}");
}

#[test]
fn all_mistakes_are_reported_in_the_order_of_the_file() {
    let text = GOOD
        .replace("brokers = 3", "brokerz = 3")
        .replace("min_insync = 2", "min_insync = 4")
        .replace("at = \"3s\"", "at = \"3 o'clock\"")
        .replace("[\"lost-write\"]", "[\"lost-wrote\"]");
    let found = parse(&text).unwrap_err();
    let lines: Vec<usize> = found.0.iter().map(|d| d.position().line).collect();
    assert_eq!(lines, [3, 8, 19, 25], "{found}");
    assert!(found.to_string().ends_with("\n4 errors in scenarios/orders.toml\n"));
}

#[test]
fn invalid_toml_is_reported_with_its_place() {
    let found = parse("name = \"a\"\n[cluster\nbrokers = 3\n").unwrap_err();
    assert_eq!(found.0[0].position().line, 2, "{found}");
    assert!(found.0[0].message.starts_with("not TOML: "), "{found}");
    let twice = said("brokers = 3", "brokers = 3\nbrokers = 5");
    assert_eq!((twice.0[0].position().line, twice.0[0].position().column), (4, 1), "{twice}");
}

#[test]
fn an_empty_file_lacks_its_required_keys() {
    let found = parse("").unwrap_err();
    assert_eq!(brief(&found)[0], "1:1 missing key `name` in the file | needs `name`, a text");
    let alone = parse("name = \"a\"\n").unwrap_err();
    assert!(alone.0[0].message.starts_with("there is no [[workload]]"), "{alone}");
}

#[test]
fn keys_of_plans_are_refused_in_scenarios() {
    let line = one("restart_after = \"5s\"", "restart_after = \"5s\"\nline = 3");
    assert_eq!(line, "22:1 `line` is written by the tool, into plans | not in a scenario");
}

#[test]
fn help_follows_where_a_label_is_not_enough() {
    let crash = "crash = { broker = \"leader:orders/0\", power = \"lost\" }\nrestart_after = \"5s\"";
    let drawn = said(crash, "pause = { broker = \"any\" }\nshutdown = { broker = \"any\" }").to_string();
    assert!(drawn.contains("\n   = help: write two [[fault]] tables\n"), "{drawn}");
}

#[test]
fn an_unreadable_value_is_one_mistake() {
    for wrong in [
        "clock = { broker = \"any\", offset = \"8y\" }",
        "clock = { broker = \"any\", drift_ppm = \"fast\" }",
        "slow_disk = { broker = \"any\", factor = \"much\" }\nfor = \"1s\"",
        "partition = { groups = [[\"broker 1\"], [\"producer 0\"]] }\nheal_after = \"1s\"",
    ] {
        let text = format!(
            "name = \"x\"\n[[topic]]\nname = \"t\"\n[[workload]]\nkind = \"producer\"\ntopic = \"t\"\n\
             [[fault]]\nat = \"1s\"\n{wrong}\n"
        );
        let said = parse(&text).expect_err(wrong);
        assert_eq!(said.0.len(), 1, "{wrong}: {said}");
    }
}

#[test]
fn consequences_of_a_mistake_are_not_reported() {
    for (old, new) in [("brokers = 3", "brokers = 0"), ("brokers = 3", "brokers = 201")] {
        let found = parse(&GOOD.replace(old, new)).expect_err(new);
        assert_eq!(found.0.len(), 1, "{new}: {found}");
    }
    let text = "name = \"x\"\nduration = \"0s\"\n[[topic]]\nname = \"t\"\n[[workload]]\nkind = \"producer\"\ntopic = \"t\"\n\
                for = \"4s\"\n[[workload]]\nkind = \"consumer\"\ntopic = \"t\"\n[[fault]]\nat = \"1s\"\npause = { broker = \"any\" }\n";
    let found = parse(text).expect_err("accepted");
    assert_eq!(found.0.len(), 1, "{found}");
}

/// The same, where the consumer is replaced by a group with these lines, and the crash is of this target.
fn of_group(lines: &str, target: &str) -> Vec<String> {
    let text = GOOD
        .replace("kind = \"consumer\"\ntopic = \"orders\"", &format!("kind = \"group\"\n{lines}"))
        .replace("{ broker = \"leader:orders/0\", power = \"lost\" }", &format!("{{ broker = \"{target}\" }}"));
    parse(&text).map_or_else(|diagnostics| brief(&diagnostics), |_| Vec::new())
}

#[test]
fn groups_are_checked() {
    let good = "group = \"payments\"\ntopics = [\"orders\"]";
    for target in ["member 2 of payments", "members:payments", "coordinator:payments"] {
        assert_eq!(of_group(good, target), [""; 0]);
    }
    for (lines, expected) in [
        ("topics = [\"orders\"]", "15:1 missing key `group` in [[workload]] | needs `group`, a text"),
        ("group = \"payments\"", "15:1 missing key `topics` in [[workload]] | needs `topics`, a list in brackets"),
        (
            "group = \"a b\"\ntopics = [\"orders\"]",
            "17:9 `a b` is not the name of a group | letters, digits and any of -_.:@+=, because faults name it",
        ),
        ("group = \"g\"\ntopics = [\"orders\", \"order\"]", "18:21 unknown topic `order` | did you mean `orders`?"),
        ("group = \"g\"\ntopics = [\"orders\", \"orders\"]", "18:21 topic `orders` twice | "),
        ("group = \"g\"\ntopics = []", "18:10 a group without a topic | name one"),
        (
            "group = \"g\"\ntopics = [\"orders\"]\nassignor = \"rang\"",
            "19:12 expected an assignor, found \"rang\" | did you mean `range`?",
        ),
        (
            "group = \"g\"\ntopics = [\"orders\"]\ncommit = \"never\"",
            "19:10 expected \"after\", \"before\", \"auto\" or \"transaction\", found \"never\" | known: auto, after, before, transaction",
        ),
        (
            "group = \"g\"\ntopics = [\"orders\"]\nassignor = \"uniform\"",
            "19:12 an assignor of the other protocol | only brokers have it: add protocol = \"consumer\"",
        ),
        (
            "group = \"g\"\ntopics = [\"orders\"]\nprotocol = \"consumer\"\nassignor = \"sticky\"",
            "20:12 an assignor of the other protocol | brokers have \"range\" and \"uniform\"",
        ),
        (
            "group = \"g\"\ntopics = [\"orders\"]\nmembers = 3\nstart_apart = \"10s\"",
            "20:15 a member that starts after the end | the run ends at 20s",
        ),
        (
            "group = \"g\"\ntopics = [\"orders\"]\nheartbeat_interval = \"46s\"",
            "19:22 every session would end between two heartbeats | not below session_timeout, 45s",
        ),
    ] {
        assert_eq!(of_group(lines, "any").first().map(String::as_str), Some(expected), "{lines}");
    }
    for (target, expected) in [
        ("member 3 of payments", "there is no member 3 of payments | members are 0 to 2"),
        ("member 0 of payment", "there is no group `payment` | did you mean `payments`?"),
        ("member 0", "which one? such as \"member 0 of payments\""),
        ("coordinator:", "of which group? such as \"coordinator:payments\""),
        ("client consumer 0", "there is no consumer 0 | there is no consumer"),
    ] {
        let found = of_group(good, target).join("\n");
        assert!(found.contains(expected), "{target}: {found}");
    }
}

#[test]
fn a_bound_counts_one_thing_for_some_time() {
    for (keys, wrong) in [
        ("from = \"1s\"", "counts one of `event`"),
        ("event = \"appended\", request = \"Fetch\"", "counts one of `event`"),
        ("request = \"Fech\"", "`Fetch`"),
        ("error = \"NOT_ENOUGH_REPLICA\"", "`NOT_ENOUGH_REPLICAS`"),
        ("records = \"lost\", from = \"1s\"", "over the whole run"),
        ("request = \"Fetch\", from = \"2s\", until = \"2s\"", "`until` must be later than `from`"),
    ] {
        let said = one("[expect]", &format!("[expect]\nat_most = [{{ count = 1, {keys} }}]"));
        assert!(said.starts_with("25:") && said.contains(wrong), "{said}");
    }
}

#[test]
fn a_pasted_character_is_named() {
    for (text, named) in [
        ("name\u{a0}= \"pay\"", "no-break space"),
        ("name =\u{a0}\"pay\"", "no-break space"),
        ("name = \"pay\"\n\u{200b}seeds = \"0..1\"", "invisible character"),
        ("name = “pay”", "curly quotes"),
    ] {
        let said = Scenario::parse(Source::new("s.toml", text)).unwrap_err().to_string();
        assert!(said.contains(named), "{said}");
    }
}
