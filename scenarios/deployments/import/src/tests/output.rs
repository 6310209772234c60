use super::{import, refused};

#[test]
fn other_files_are_refused_as_what_they_are() {
    for (name, text, what) in [
        ("a.yaml", "apiVersion: apps/v1\nkind: StatefulSet", "Kubernetes manifest with StatefulSet"),
        ("a.yaml", "apiVersion: platform.confluent.io/v1\nkind: Kafka", "Kafka (platform.confluent.io/v1)"),
        ("a.yaml", "{{- if .Values.on }}\nkind: Kafka", "template"),
        ("a.yaml", "controller: {replicaCount: 2, ingressClass: nginx}", "Helm values"),
        ("a.yaml", "services: {r: {image: redpandadata/redpanda}}", "Redpanda"),
        ("a.json", r#"{"ClusterInfo": {"ClusterName": "a", "Serverless": {}}}"#, "Serverless"),
        ("a.properties", "clusters=a,b\noffset.storage.replication.factor=1", "MirrorMaker"),
        ("values.yaml", "kafkaServer: [k]", "Helm values"),
        ("a.tf", "num.partitions = 3", "Terraform"),
        ("a.properties", "group.id=a\nkey.converter=b", "Kafka Connect"),
        ("a.properties", "listeners=http://:1\nkafkastore.topic=a", "schema registry"),
        ("a.properties", "clientPort=2181", "ZooKeeper"),
        ("a.properties", "", "without settings"),
    ] {
        refused(name, text, what);
    }
}

#[test]
fn an_unusable_value_costs_only_itself() {
    let server = "num.partitions=many\nbroker.heartbeat.interval.ms=20000\nbroker.session.timeout.ms=30000\nmessage.max.bytes=10";
    let imported = import(&[("s.properties", server), ("p.properties", "batch.size=9000000\nlinger.ms=9")]);
    imported
        .says("num.partitions (s.properties:1)")
        .says("message.max.bytes (s.properties:4)")
        .says("batch.size (p.properties:1)");
    assert_eq!(imported.writes("\"linger.ms\" = 9").scenario.cluster.heartbeat_interval.as_millis(), 20_000);
}

#[test]
fn written_faults_are_unprotected() {
    assert_eq!(import(&[("s.properties", "node.id=1")]).scenario.cluster.fault_atlas, None);
}

#[test]
fn no_secret_or_control_character_is_copied() {
    let compose = r#"services: {"k\e[2J\n::error": {image: apache/kafka, environment: ["KAFKA_X: hunter2", KAFKA_SSL_KEY_PASSWORD=a$hunter2]}}"#;
    let client = "acks=hunter2\nretries=hunter2\nisolation.level=Hunter2_x\nsasl.jaas.config=x\n password=hunter2\nhunter2\nbootstrap.servers=hunter2:1";
    let imported = import(&[("c.yml", compose), ("p.properties", client)]);
    let all = imported.said + &imported.text;
    assert!(!all.contains("unter2") && !all.contains('\x1b') && !all.contains("\n::"), "{all}");
}

#[test]
fn a_cluster_beyond_the_limits_is_cut_with_a_remark() {
    let topic =
        |number| format!("Topic: t{number:04} PartitionCount: 100 ReplicationFactor: 3 Configs: retention.ms=1000\n");
    let text = (0..2_000).map(topic).collect::<String>() + "Topic: a PartitionCount: 20000 ReplicationFactor: 2";
    let imported = import(&[("t", &text)]);
    assert_eq!(imported.says("a (from 20000)").says("4 MiB: t1600, t1601").scenario.topics.len(), 1_601);
}
