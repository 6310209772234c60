//! Walks the table of Kafka's settings: each one is described as it was given, in every way of giving it.

use std::collections::BTreeMap;
use std::fs;
use std::process::{Command, Stdio};

use tribunal_common::settings::{BROKER, Kind, Setting, Support, TOPIC, is_of_deployment};
use tribunal_language::{Plan, Scenario, Source};

use super::described;
use crate::serve_scenario::{Served, brokers};
use crate::support::{TRIBUNAL, out, own_broker, scratch, tribunal};

type Values = BTreeMap<&'static str, String>;

/// A valid value that is not the default. Free texts have none.
fn changed(setting: &Setting) -> Option<String> {
    let default = setting.default.unwrap_or("");
    Some(match (setting.name, setting.kind) {
        ("cleanup.policy" | "log.cleanup.policy", _) => "compact,delete".to_owned(),
        ("group.consumer.assignors", _) => "range".to_owned(),
        ("group.consumer.migration.policy", _) => "upgrade".to_owned(),
        ("group.coordinator.rebalance.protocols", _) => "classic".to_owned(),
        ("transaction.version", _) => "0".to_owned(),
        // These would hide `leader.imbalance.check.interval.seconds` and `segment.bytes`.
        ("auto.leader.rebalance.enable", _) => default.to_owned(),
        ("internal.segment.bytes", _) => return None,
        (_, Kind::Boolean) => (default != "true").to_string(),
        (_, Kind::Double(..)) => "0.255".to_owned(),
        (_, Kind::GzipLevel) => "4".to_owned(),
        (_, Kind::OneOf(words)) => (*words.iter().rfind(|word| **word != default)?).to_owned(),
        (_, Kind::Short(min, _) | Kind::Int(min, _) | Kind::Long(min, _)) => match default.parse::<i64>() {
            Ok(..0 | i64::MAX) | Err(_) => 9_000_000,
            Ok(usual) if usual > min.max(1) => usual - 1,
            Ok(usual) => usual + 1,
        }
        .to_string(),
        _ => return None,
    })
}

fn values(table: &'static [Setting], value: fn(&Setting) -> Option<String>) -> Values {
    let given =
        table.iter().filter(|one| !is_of_deployment(one.name) && !matches!(one.support, Support::DefaultOnly(_)));
    given.filter_map(|one| Some((one.name, changed(one).and(value(one))?))).collect()
}

fn default(setting: &Setting) -> Option<String> {
    setting.default.map(str::to_owned)
}

fn pairs(values: &Values) -> Vec<String> {
    values.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

fn inline(values: &Values) -> String {
    format!("{{{}}}", Vec::from_iter(values.iter().map(|(name, value)| format!("'{name}'='{value}'"))).join(","))
}

#[test]
fn brokers_and_topics_describe_what_was_given() {
    let (given, usual, none) = (values(BROKER, changed), values(BROKER, default), Values::new());
    let (of_topic, reset) = (values(TOPIC, changed), values(TOPIC, default));
    let folder = scratch("every-setting");
    fs::write(folder.join("topic"), pairs(&of_topic).join("\n")).unwrap();
    let ways = ["settings_file", "settings", "--config-file", "[serve] config", "--config"];
    for (way, world) in (0..ways.len()).flat_map(|way| [(way, None), (way, Some("--world=processes"))]) {
        // The weaker ways give Kafka's defaults.
        let [file, settings, config_file, serve, flags] = std::array::from_fn(|at| {
            if at < way {
                &usual
            } else if at == way {
                &given
            } else {
                &none
            }
        });
        fs::write(folder.join("cluster"), pairs(file).join("\n")).unwrap();
        fs::write(folder.join("f"), pairs(config_file).join("\n")).unwrap();
        let scenario = format!(
            "name='s'\nserve.config={:?}\n[cluster]\ncontrollers=1\nsettings_file='cluster'\nsettings={}\n[[topic]]\nname='plain'\n\
             [[topic]]\nname='own'\nsettings_file='topic'\n[[topic]]\nname='reset'\nsettings_file='topic'\nsettings={}",
            pairs(serve),
            inline(settings),
            inline(&reset)
        );
        fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
        let mut command = Command::new(TRIBUNAL);
        command
            .args(["serve", "--listen=127.0.0.1:0", "--scenario=s.toml", "--config-file=f", "--no-report"])
            .args(world);
        command
            .args(pairs(flags).iter().map(|pair| format!("--config={pair}")))
            .current_dir(&folder)
            .stdout(Stdio::piped());
        let (served, ready) = Served::start(command);
        let inherited = TOPIC.iter().filter_map(|one| Some((one.name, given.get(one.synonym?)?.clone()))).collect();
        let mut wrong = Vec::new();
        for (kind, resource, values) in
            [(4, "1", &given), (2, "plain", &inherited), (2, "own", &of_topic), (2, "reset", &reset)]
        {
            let all = described(brokers(&ready)[0], kind, resource);
            for (name, value) in values {
                let source = match resource {
                    "1" => "",
                    "plain" => "4",
                    _ => "1",
                };
                let said = all.get(*name).map_or("nothing", String::as_str);
                wrong.extend(
                    (!said.starts_with(&format!("{value}/{source}")))
                        .then(|| format!("{resource}: {name}={value} is {said}")),
                );
            }
        }
        served.interrupt();
        assert!(wrong.is_empty(), "{} {world:?}: {wrong:#?}", ways[way]);
    }
}

/// A run compares DescribeConfigs of its topics with the plan itself.
#[test]
fn the_simulator_applies_or_names_every_setting() {
    let (given, of_topic) = (values(BROKER, changed), values(TOPIC, changed));
    let text = format!(
        "name='s'\nduration='1s'\nworkload=[{{kind='producer',topic='t',keys=3}}]\ncluster.settings={}\n\
         [[topic]]\nname='t'\nsettings={}\n[[topic]]\nname='reset'\nsettings={}",
        inline(&given),
        inline(&of_topic),
        inline(&values(TOPIC, default))
    );
    let folder = scratch("every-simulated-setting");
    fs::write(folder.join("s.toml"), own_broker(&text)).unwrap();
    let output = tribunal(&folder, &["run", "s.toml", "--seed=0", "--no-report"]);
    assert!(output.status.success(), "{output:?}");
    let is_named = |name: &str| out(&output).split([' ', ',', '\n']).any(|word| word == name);
    let plan = Plan::generate(&Scenario::parse(Source::new("s", text.clone())).unwrap(), 0);
    let cfg = tribunal_world::broker_settings(&plan);
    for setting in BROKER.iter().filter(|one| given.contains_key(one.name) && one.name != "transaction.version") {
        let has = setting.get(&cfg).or(cfg.given(setting.name).map(str::to_owned));
        assert!(has.as_ref() == given.get(setting.name) || is_named(setting.name), "{}", setting.name);
    }
    for setting in TOPIC.iter().filter(|one| of_topic.contains_key(one.name)) {
        assert_eq!(is_named(setting.name), setting.is_ignored(), "{}", setting.name);
    }
    assert_eq!(Plan::parse(Source::new("plan", plan.to_toml())).unwrap(), plan);
}
