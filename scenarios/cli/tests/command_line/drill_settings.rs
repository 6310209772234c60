//! Walks the settings that the simulator implements, each at values far from its default. Whenever a key figure gets clearly
//! worse, the drill must name that setting, and it must never name another one.

use std::collections::BTreeSet;
use std::path::Path;

use rand::SeedableRng;
use rand::seq::SliceRandom;
use serde_json::Value;
use tribunal_common::settings;
use tribunal_drill::{Drill, Kind, Options, Origin};
use tribunal_language::settings::Scope;
use tribunal_language::{Seeds, Source};

/// One failure for each way in which a cluster recovers.
const FAILURES: [Kind; 8] = [
    Kind::BrokerCrash,
    Kind::BrokerPause,
    Kind::ControllerLoss,
    Kind::TransactionCoordinatorCrash,
    Kind::BrokerRollingRestart,
    Kind::ConsumerRollingRestart,
    Kind::LaggingFollower,
    Kind::LossSearch,
];

/// A sound cluster with one setting changed. Two harmless settings give the search something to rule out.
fn drill(scope: Scope, name: &str, value: Option<&str>) -> Option<Drill> {
    let table = |own: Scope, usual: &[(&str, &str)]| {
        let changed = value.filter(|_| own == scope).map(|value| (name, value));
        let all = usual.iter().copied().filter(|(usual, _)| changed.is_none() || *usual != name).chain(changed);
        Vec::from_iter(all.map(|(name, value)| format!("'{name}' = '{value}'"))).join(", ")
    };
    let has = |words: &[&str]| usize::from(words.iter().any(|word| name.contains(word)));
    let brokers = [
        ("default.replication.factor", "3"),
        ("min.insync.replicas", "2"),
        ("num.partitions", "3"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("log.index.interval.bytes", "8192"),
        ("offset.metadata.max.bytes", "8192"),
    ];
    let text = format!(
        "name = 'walk'\ncluster = {{ defaults = 'kafka', settings = {{ {} }} }}\ntopic = [{{ name = 't', settings = {{ {} }} }}]\n\
         workload = [{{ kind = 'producer', topic = 't', rate = '3/s', keys = 1000000, settings = {{ {} }} }},\n\
         {{ kind = 'group', group = 'g', topics = ['t'], members = 2, settings = {{ {} }} }}]",
        table(Scope::Broker, &brokers),
        table(
            Scope::Topic,
            &[("cleanup.policy", "compact")][..has(&["cleaner", "compaction", "dirty", "delete.retention"])]
        ),
        table(Scope::Producer, &[("transactional.id", "shop")][..has(&["transaction"])]),
        table(
            Scope::Group,
            &[("enable.auto.commit", "true"), ("group.protocol", "consumer")][..=has(&["group.consumer", "remote"])]
        ),
    );
    Drill::new(Source::new("walk.toml", text), Origin::Written, false, false).ok()
}

/// The lowest and the highest valid number of a scale, or the other words.
fn far_values(scope: Scope, name: &str) -> Vec<&'static str> {
    let is_valid = |value: &&str| scope.uses(name, value) == Ok(true) && drill(scope, name, Some(value)).is_some();
    let scale = match name.rsplit('.').next().unwrap() {
        "ms" => "50 600 2500 4000 8000 25000 31000 100000 600000",
        "bytes" | "memory" | "size" => "1 1024 1000000 1048576 1000000000",
        "acks" => "0 1",
        "assignor" | "assignors" => "uniform",
        "commit" | "enable" | "idempotence" => "false true",
        "id" => "other",
        "level" => "read_committed",
        "policy" => "compact disabled",
        "protocol" => "consumer",
        "reset" => "latest",
        "strategy" => "roundrobin cooperative-sticky",
        "type" => "LogAppendTime lz4",
        _ => "0 1 2 3 9",
    };
    let mut values = scale.split(' ');
    [values.find(is_valid), values.rfind(is_valid)].into_iter().flatten().collect()
}

fn implemented() -> Vec<(Scope, &'static str)> {
    let with_keys = [Scope::Broker, Scope::Topic, Scope::Producer, Scope::Group].into_iter();
    let mut all = BTreeSet::from_iter(with_keys.flat_map(|scope| scope.keys().map(move |(name, _)| (scope, name))));
    for (scope, table) in [(Scope::Broker, settings::BROKER), (Scope::Topic, settings::TOPIC)] {
        all.extend(
            table.iter().filter(|known| scope.uses(known.name, "1") != Ok(false)).map(|known| (scope, known.name)),
        );
    }
    all.into_iter().collect()
}

/// The rows, and the answer.
fn result(mut drill: Drill) -> (Vec<Value>, Value) {
    drill.select(&FAILURES);
    let mut options = Options::new(Seeds { start: 0, end: 1 }, Path::new("unwritten"));
    options.tries_remedies = false;
    let mut rows = drill.run(&options).unwrap().json(|_| 0);
    let answer = rows.pop().unwrap();
    (rows, answer)
}

/// The first figure that is worse beyond doubt. This rule is not the drill's, so that it can check that one.
fn clearly_worse<'v>(own: &'v Value, usual: &Value) -> Option<&'v String> {
    let worst = |figure: &Value| figure["worst"].as_f64().unwrap_or(0.0);
    let wait = worst(&usual["consumer_stall_s"]);
    let is_worse = |(key, figure): &(&String, &Value)| match key.as_str() {
        "writes_stop" | "consumers_stop" => **figure == true && usual[*key] == false,
        "peak_lag" | "redelivered" | "unsent" => worst(figure) > (worst(&usual[*key]) + wait + 10.0) * 3.0,
        _ if key.ends_with("_s") => worst(figure) > worst(&usual[*key]).max(wait) * 3.0 + 5.0,
        _ => worst(figure) > worst(&usual[*key]) * 3.0,
    };
    own.as_object()?.iter().find(is_worse).map(|(key, _)| key)
}

/// Returns the number of values that do harm.
fn walk(all: &[(Scope, &str)]) -> usize {
    let (mut wrong, mut harmful) = (Vec::new(), 0);
    for &(scope, name) in all {
        let values = far_values(scope, name);
        wrong.extend(values.is_empty().then(|| format!("{name} has no valid value")));
        for value in values {
            let (rows, answer) = result(drill(scope, name, Some(value)).unwrap());
            // If the drill does not reset the setting, its own comparison proves nothing.
            let is_reset = answer["sound_changes"].to_string().contains(name);
            let unchanged = if is_reset { Vec::new() } else { result(drill(scope, name, None).unwrap()).0 };
            let worse = rows.iter().find_map(|row| {
                let usual = unchanged.iter().find(|other| other["name"] == row["name"]);
                Some((
                    row["name"].as_str()?,
                    clearly_worse(&row["figures"], usual.map_or(&row["sound_figures"], |other| &other["figures"]))?,
                ))
            });
            let risks = answer["risks"].as_array().unwrap();
            let names_it = |risk: &Value| {
                let named = risk["settings"].as_array().unwrap();
                // The settings of `__transaction_state` change together, and some settings need the consumer protocol.
                let is_one = named.iter().all(|one| one == name || one == "group.protocol");
                named.contains(&name.into()) && (is_one || risk["cause"] == "transaction-log")
            };
            let texts = Vec::from_iter(risks.iter().filter_map(|risk| risk["text"].as_str()));
            let line = format!("{scope:?} {name}={value}: worse {worse:?}, risks {texts:?}");
            println!("{line}");
            harmful += usize::from(worse.is_some());
            wrong.extend((worse.is_some() && risks.is_empty() || !risks.iter().all(names_it)).then_some(line));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    harmful
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn the_drill_names_each_harmful_setting_of_a_seeded_sample() {
    let mut all = implemented();
    all.shuffle(&mut rand::rngs::StdRng::seed_from_u64(0));
    assert!(walk(&all[..6]) > 0, "the sample needs a setting that does harm");
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn the_drill_names_every_harmful_setting() {
    assert!(walk(&implemented()) >= 20);
}
