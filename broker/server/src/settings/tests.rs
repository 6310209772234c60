use tribunal_common::settings::Kind;

use super::*;

fn set(settings: &[String]) -> Result<ClusterConfig, WrongSetting> {
    let mut config = ClusterConfig::new(Vec::new(), BTreeMap::new());
    // This setting is checked against others. A small value keeps it out of their way.
    config.settings.replica_fetch_wait = Span::from_millis(1);
    config.settings.replica_lag = Span(u64::MAX);
    set_all(&mut config, settings).map(|()| config)
}

#[test]
fn numbers_have_exactly_their_bounds() {
    for setting in settings::BROKER.iter().filter(|setting| !matches!(setting.support, Support::Flag(..))) {
        let (Kind::Short(min, max) | Kind::Int(min, max) | Kind::Long(min, max)) = setting.kind else { continue };
        let with = |value: &str| set(&[format!("{}={value}", setting.name)]).map(|config| config.settings);
        with(&min.to_string()).unwrap();
        let cfg = with(&max.to_string()).unwrap();
        assert_eq!(setting.get(&cfg).as_deref().or(cfg.given(setting.name)), Some(&*max.to_string()));
        for value in [&(i128::from(min) - 1).to_string(), &(i128::from(max) + 1).to_string(), "", "1.5", "0x10"] {
            assert!(matches!(with(value), Err(WrongSetting::Value(why)) if why.contains(setting.name)), "{value}");
        }
    }
}

#[test]
fn kafkas_defaults_are_accepted_and_change_nothing() {
    let mut kafka = BrokerConfig::new(1, vec![1, 2, 3]);
    kafka.transactions.version = 2;
    for setting in settings::BROKER.iter().filter(|setting| !matches!(setting.support, Support::Flag(..))) {
        let (Some(default), mut cfg) = (setting.default, kafka.clone()) else { continue };
        assert_eq!(apply(&mut cfg, setting.name, default), Ok(()), "{}", setting.name);
        assert_eq!(BrokerConfig { given: Vec::new(), ..cfg }, kafka, "{}", setting.name);
    }
    assert!([settings::BROKER, settings::TOPIC].iter().all(|table| table.is_sorted_by(|a, b| a.name < b.name)));
}

#[test]
fn wrong_and_misleading_values_are_refused() {
    let all = "auto.create.topics.enable=yes log.cleanup.policy=keep log.cleaner.min.cleanable.ratio=NaN \
        compression.type=none group.consumer.assignors= group.coordinator.rebalance.protocols=consumer \
        group.consumer.migration.policy=up log.cleaner.enable=false authorizer.class.name=a.B compression.gzip.level=0";
    for setting in all.split(' ') {
        assert!(matches!(set(&[setting.into()]), Err(WrongSetting::Value(_))), "{setting}");
    }
}

/// A list of the settings by what these brokers do with them.
fn listing(table: &[settings::Setting]) -> String {
    let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for setting in table {
        let mut prefixes = setting.name.split_inclusive('.').scan(0, |end, part| {
            *end += part.len();
            Some(&setting.name[..*end])
        });
        let family = prefixes.find(|prefix| {
            let members: Vec<_> = table.iter().filter(|other| other.name.starts_with(prefix)).collect();
            members.len() > 3 && members.iter().all(|other| other.is_ignored())
        });
        let name = family.map_or(format!("`{}`", setting.name), |prefix| format!("`{prefix}*`"));
        let (group, text) = match setting.support {
            Support::Ignored => ((4, "No effect"), name),
            Support::DefaultOnly(feature) => ((3, "Refused unless at the default"), format!("{name} ({feature})")),
            Support::Flag(flag, _) => ((2, "Given by a flag"), format!("{name} (`{flag}`)")),
            _ if setting.is_alterable() => ((1, "Implemented, and can change while brokers run"), name),
            _ => ((0, "Implemented"), name),
        };
        groups.entry(group).or_default().push(text);
    }
    let lists = groups.into_iter().map(|((_, title), mut names)| {
        names.dedup();
        let lines: Vec<_> = names.chunks(3).map(|names| names.join(", ")).collect();
        format!("- **{title}:** {}.\n", lines.join(",\n  "))
    });
    lists.collect()
}

#[test]
fn the_compatibility_page_is_current() {
    const START: &str = "<!-- Generated from broker/common/src/settings/table.rs -->";
    const END: &str = "<!-- End of generated text -->";
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/kafka-compatibility.md");
    let page = std::fs::read_to_string(path).unwrap();
    let (before, after) = (page.split_once(START).unwrap().0, page.split_once(END).unwrap().1);
    let (topic, broker) = (listing(settings::TOPIC), listing(settings::BROKER));
    let fresh =
        format!("{before}{START}\n\n### Topic settings\n\n{topic}\n### Broker settings\n\n{broker}\n{END}{after}");
    if std::env::var_os("TRIBUNAL_WRITE_DOCS").is_some() {
        return std::fs::write(path, fresh).unwrap();
    }
    assert!(page == fresh, "the page is out of date: run this test with TRIBUNAL_WRITE_DOCS=1");
}

#[test]
fn the_finest_unit_of_a_family_takes_precedence() {
    let given = ["log.retention.ms=5", "log.retention.hours=1", "log.retention.minutes=2", "log.roll.ms=7"];
    let mut given = given.map(str::to_owned).to_vec();
    given.push("log.roll.hours=1".to_owned());
    let config = set(&given).unwrap();
    assert_eq!((config.settings.log.retention_ms, config.settings.log.segment_ms), (Some(5), 7));
    let config = set(&["log.retention.minutes=2".into(), "log.retention.hours=1".into()]).unwrap();
    assert_eq!(config.settings.log.retention_ms, Some(120_000));
    let config = set(&["log.retention.hours=-1".into()]).unwrap();
    assert_eq!(config.settings.log.retention_ms, None);
}

#[test]
fn negative_limits_mean_no_limit() {
    let config = set(&["log.retention.ms=-2".into(), "connections.max.idle.ms=-1".into()]).unwrap();
    assert_eq!((config.settings.log.retention_ms, config.max_idle), (None, Duration::MAX));
}

#[test]
fn the_fetch_wait_must_not_exceed_the_replica_lag() {
    let given = ["replica.fetch.wait.max.ms=501".to_owned(), "replica.lag.time.max.ms=500".to_owned()];
    assert!(matches!(set(&given), Err(WrongSetting::Value(why)) if why.contains("replica.lag.time.max.ms")));
}

#[test]
fn unknown_names_and_wrong_values_are_different_errors() {
    assert_eq!(set(&["no.such=1".into()]).map(drop), Err(WrongSetting::Unknown("no.such".to_owned())));
}
