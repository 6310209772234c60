//! A generated deployment gives the same scenario as one file, and split, reordered or patched.

use rand::{Rng, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::{Value, json};

use super::import_from;

/// `IMPORT_SEEDS=FIRST..END` tries other deployments.
fn seeds() -> std::ops::Range<u64> {
    let Ok(range) = std::env::var("IMPORT_SEEDS") else { return 0..25 };
    let (first, end) = range.split_once("..").expect("IMPORT_SEEDS is FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

struct Draw(Xoshiro256PlusPlus);

impl Draw {
    fn below(&mut self, end: usize) -> usize {
        self.0.next_u32() as usize % end
    }

    fn shuffled<T>(&mut self, mut items: Vec<T>) -> Vec<T> {
        (1..items.len()).for_each(|at| items.swap(at, self.below(at + 1)));
        items
    }

    fn settings(&mut self, brokers: usize) -> Vec<(&'static str, usize)> {
        let names =
            ["default.replication.factor", "min.insync.replicas", "num.partitions", "offsets.topic.replication.factor"];
        names.into_iter().map(|name| (name, self.below(brokers + 1))).filter(|(_, value)| *value > 0).collect()
    }
}

type Files = Vec<(String, String)>;

#[track_caller]
fn require_same(seed: u64, whole: &str, files: &Files, ways: &[Vec<&str>]) {
    let expected = import_from(&["one.yml"], &[("one.yml", whole)]).unwrap().bare();
    let tree = Vec::from_iter(files.iter().map(|(name, text)| (name.as_str(), text.as_str())));
    for given in ways {
        let found = import_from(given, &tree).map(|imported| imported.bare());
        assert!(found.as_ref() == Ok(&expected), "seed {seed}, {given:?} of {files:#?}:\n{found:?}\n{expected:?}");
    }
}

#[test]
fn a_split_compose_project_gives_the_same_scenario() {
    for seed in seeds() {
        let mut draw = Draw(Xoshiro256PlusPlus::seed_from_u64(seed));
        let (brokers, first) = (1 + draw.below(5), [0, 1, 101][draw.below(3)]);
        let (mut whole, mut parts) = (json!({}), [(); 5].map(|()| json!({})));
        for id in first..first + brokers {
            let roles = if id == first + brokers / 2 { "broker,controller" } else { "broker" };
            let voters = format!("{0}@k{0}:9093", first + brokers / 2);
            let environment =
                json!({"KAFKA_NODE_ID": id, "KAFKA_PROCESS_ROLES": roles, "KAFKA_CONTROLLER_QUORUM_VOTERS": voters});
            let (name, home) = (format!("k{id}"), draw.below(3));
            whole[&name] = json!({"image": "apache/kafka:4.1.1", "environment": environment});
            parts[home][&name] = whole[&name].clone();
            for (setting, value) in [draw.settings(brokers), vec![("broker.rack", draw.below(3))]].concat() {
                let variable = format!("KAFKA_{}", setting.to_uppercase().replace('.', "_"));
                whole[&name]["environment"][&variable] = json!(value);
                if draw.below(2) == 0 {
                    // A value that the file with the right one overrides.
                    parts[home][&name]["environment"][&variable] = json!(value + 1);
                }
                parts[[home, 3, 4][draw.below(3)]][&name]["environment"][&variable] = json!(value);
            }
        }
        for topic in 0..draw.below(4) {
            let ids = draw.shuffled(Vec::from_iter((first..first + brokers).map(|id| id.to_string())));
            let size = match draw.below(2) {
                0 => format!("--replica-assignment {}", ids[..=draw.below(brokers)].join(":")),
                _ => format!("--partitions {} --replication-factor {}", 1 + draw.below(6), 1 + draw.below(brokers)),
            };
            let name = format!("setup{topic}");
            whole[&name] = json!({"image": "apache/kafka:4.1.1", "command": format!("kafka-topics.sh --create --topic t{topic} {size}")});
            parts[draw.below(5)][&name] = whole[&name].clone();
        }
        let names =
            [["compose.yml", "main.yml"][draw.below(2)], "b.yml", "more/c.yml", "compose.override.yml", "a-part.yml"];
        let mut files = Files::from_iter(
            names
                .iter()
                .zip(&parts)
                .map(|(name, services)| (format!("p/{name}"), json!({"services": services}).to_string())),
        );
        files.push(("p/networks.yml".to_owned(), "networks: {a: {}}".to_owned()));
        let mut order = || draw.shuffled(files.iter().map(|(name, _)| name.as_str()).collect());
        require_same(seed, &json!({"services": whole}).to_string(), &files, &[vec!["p"], order(), order()]);
    }
}

/// The value at a path of keys.
fn at<'v>(value: &'v mut Value, keys: &[&str]) -> &'v mut Value {
    keys.iter().fold(value, |value, key| &mut value[key])
}

#[test]
fn patched_strimzi_resources_give_the_same_scenario() {
    for seed in seeds() {
        let mut draw = Draw(Xoshiro256PlusPlus::seed_from_u64(seed));
        let brokers = 1 + draw.below(6);
        let head = |kind: &str, name: &str| json!({"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": {"name": name}});
        let mut wanted = vec![
            (
                head("Kafka", "c"),
                json!({"kafka": {"version": "4.1.1", "listeners": [{"port": 1}], "config": {"num.partitions": 1}}}),
            ),
            (head("KafkaNodePool", "data"), json!({"replicas": brokers, "roles": ["broker"]})),
            (head("KafkaNodePool", "quorum"), json!({"replicas": 1 + 2 * draw.below(3), "roles": ["controller"]})),
        ];
        draw.settings(brokers)
            .into_iter()
            .for_each(|(name, value)| wanted[0].1["kafka"]["config"][name] = json!(value));
        for topic in 0..draw.below(4) {
            let spec = json!({"partitions": 1 + draw.below(9), "replicas": 1 + draw.below(brokers)});
            wanted.push((head("KafkaTopic", &format!("t{topic}")), spec));
        }
        let (mut whole, mut bases, mut plain) = (String::new(), Vec::new(), Files::new());
        let mut layers = [
            json!({"resources": ["../base"]}),
            json!({"kind": "Component"}),
            json!({"resources": ["../middle"], "components": ["../part"], "namespace": "live"}),
        ];
        for (head, spec) in wanted {
            let mut base = head.clone();
            base["metadata"]["labels"] = json!({"strimzi.io/cluster": "c"});
            base["spec"] = spec;
            whole += &format!("---\n{base}\n");
            let config = Vec::from_iter(
                base["spec"]["kafka"]["config"].as_object().into_iter().flatten().map(|(name, _)| name.clone()),
            );
            let mut paths = Vec::from_iter(config.iter().map(|name| vec!["spec", "kafka", "config", name]));
            paths.extend(config.is_empty().then(|| vec!["spec", "replicas"]));
            for path in paths {
                let (value, mut patch) =
                    (std::mem::replace(at(&mut base, &path), json!(1 + draw.below(7))), head.clone());
                *at(&mut patch, &path) = value.clone();
                plain.push((format!("plain/{}.yaml", plain.len()), patch.to_string()));
                let target = json!({"kind": head["kind"], "name": head["metadata"]["name"]});
                let operations =
                    json!([{"op": "replace", "path": format!("/{}", path.join("/")), "value": value}]).to_string();
                let (key, entry) = match draw.below(4) {
                    0 => ("patches", json!({"patch": patch.to_string()})),
                    1 => ("patches", json!({"patch": operations, "target": target})),
                    2 => ("patchesJson6902", json!({"patch": operations, "target": target})),
                    _ => ("patchesStrategicMerge", json!(patch.to_string())),
                };
                let list = &mut layers[draw.below(3)][key];
                *list = list.as_array().into_iter().flatten().cloned().chain([entry]).collect();
            }
            bases.push(format!("---\n{base}\n"));
        }
        let bases = draw.shuffled(bases).concat();
        plain.push(("plain/base.yaml".to_owned(), bases.clone()));
        let mut files = Files::from_iter(
            ["middle", "part", "live"]
                .iter()
                .zip(&layers)
                .map(|(name, own)| (format!("k/{name}/kustomization.yaml"), own.to_string())),
        );
        files.extend(
            [("k/base/kustomization.yaml", "resources: [all.yaml]"), ("k/base/all.yaml", &bases)]
                .map(|(name, text)| (name.to_owned(), text.to_owned())),
        );
        files.extend(plain.clone());
        let order = draw.shuffled(plain.iter().map(|(name, _)| name.as_str()).collect());
        require_same(seed, &whole, &files, &[vec!["k"], vec!["k/live"], vec!["plain"], order]);
    }
}
