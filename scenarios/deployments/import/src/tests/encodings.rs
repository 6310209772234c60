//! Files that are not UTF-8. None may be left out in silence, because the cluster would then differ from the user's.

use crate::Versions;

const COMPOSE: &[u8] = b"services: {k: {image: apache/kafka, env_file: k.env, environment: [KAFKA_NUM_PARTITIONS=$N]}}";
const LATIN_1: &[u8] = b"# Z\xfcrich\nN=4\n";

/// The scenario and the remarks for the file or folder `given` in a tree of files.
fn import(given: &str, tree: &[(&str, &[u8])]) -> Result<(String, String), String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in tree {
        std::fs::write(folder.path().join(name), bytes).unwrap();
    }
    crate::scenario("s", &[folder.path().join(given)], None, Versions::default()).map_err(|error| error.to_string())
}

fn utf_16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn utf_16_is_read_with_a_byte_order_mark() {
    let (text, _) = import("c.yml", &[("c.yml", COMPOSE), (".env", &utf_16("\u{feff}N=7"))]).unwrap();
    assert!(text.contains("partitions = 7"), "{text}");
}

#[test]
fn a_file_of_the_cluster_stops_the_import() {
    let unmarked = utf_16("min.insync.replicas=2\n");
    let chart = ("values.yaml", &b"kafka: {controller: {replicaCount: 3}}"[..]);
    for (given, sound, name, bytes) in [
        ("s.properties", ("c.yml", COMPOSE), "s.properties", LATIN_1),
        ("", ("c.yml", COMPOSE), "s.properties", &unmarked),
        ("", ("c.yml", COMPOSE), "c.override.yml", b"# Kafka in Z\xfcrich"),
        ("", ("c.yml", COMPOSE), "producer.properties", b"# Gr\xf6\xdfe\nacks=1\n"),
        ("", ("c.yml", COMPOSE), "consumer.conf", b"# Gr\xf6\xdfe\ngroup.id=billing\nenable.auto.commit=true\n"),
        ("", ("c.yml", COMPOSE), ".env", LATIN_1),
        ("c.yml", ("c.yml", COMPOSE), ".env", LATIN_1),
        ("c.yml", ("c.yml", COMPOSE), "k.env", LATIN_1),
        ("values.yaml", chart, "Chart.yaml", LATIN_1),
    ] {
        let why = import(given, &[sound, (name, bytes)]).unwrap_err();
        assert!(why.contains(&format!("{name}: not UTF-8 text in line 1; save the file as UTF-8")), "{why}");
    }
}

#[test]
fn another_file_of_the_folder_is_named() {
    let (_, said) = import("", &[("c.yml", COMPOSE), ("messages.properties", LATIN_1)]).unwrap();
    assert!(said.contains("not taken from the folder: messages.properties"), "{said}");
}
