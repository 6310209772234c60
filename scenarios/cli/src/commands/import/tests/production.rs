use tribunal_language::internal::{Commit, Workload};

use super::{import, refused, try_import};

fn resource(kind: &str, name: &str, cluster: &str, spec: &str) -> String {
    format!(
        "---\napiVersion: kafka.strimzi.io/v1\nkind: {kind}\nmetadata: {{name: {name}, labels: {{strimzi.io/cluster: {cluster}}}}}\nspec: {spec}\n"
    )
}

#[test]
fn strimzi_resources_join_their_cluster() {
    let shop = resource("Kafka", "shop", "shop", "{kafka: {rack: {topologyKey: z}, config: {min.insync.replicas: 2}}}");
    refused("k.yaml", &shop, "KafkaNodePool resources; add them");
    let more = [
        resource("KafkaNodePool", "data", "shop", "{replicas: 4, roles: [broker], storage: {type: ephemeral}}"),
        resource("KafkaNodePool", "quorum", "shop", "{replicas: 5, roles: [controller]}"),
        resource(
            "KafkaTopic",
            "t",
            "shop",
            "{topicName: Pay, partitions: 9, replicas: 3, config: {retention.ms: 6e+04}}",
        ),
        resource("KafkaTopic", "stray", "gone", "{}"),
        resource("Kafka", "logs", "logs", "{kafka: {replicas: 2}, zookeeper: {replicas: 3}}"),
    ];
    let chosen = |name| try_import(&[("more.yaml", &more.concat()), ("k.yaml", &shop)], &[], Some(name)).unwrap();
    let shop = chosen("shop");
    shop.shape(4, 5, "zone-1 zone-2 zone-3 zone-1").topics("Pay:9:3:2").writes("\"retention.ms\" = 60000");
    shop.says("5 dedicated").says("stray").says("ephemeral").says("three are assumed");
    chosen("logs").shape(2, 3, "").says("controllers: ZooKeeper");
}

#[test]
fn helm_values_follow_their_chart_version() {
    let new = "replicaCount: 9\nbroker: {replicaCount: 2}\nextraConfig: min.insync.replicas=2\n\
        provisioning: {enabled: true, replicationFactor: 2, topics: [{name: t, partitions: 5}]}";
    import(&[("v.yaml", new)]).shape(5, 3, "").topics("t:5:2:2").says("since version 24: replicaCount");
    import(&[("v.yaml", new), ("w.yaml", "controller: {controllerOnly: true}")]).shape(2, 3, "").says("3 dedicated");
    let misplaced = "kraft: {}\nenv: [{name: KAFKA_CFG_NUM_PARTITIONS, value: 9}]";
    import(&[("v.yaml", misplaced)]).topics("orders:3:3:1").says("no settings from there: env");
    let old = "kafka: {replicaCount: 4, numPartitions: 6, logRetentionBytes: _2048, zookeeper: {replicaCount: 5}}";
    import(&[("v.yaml", old)]).shape(4, 3, "").topics("orders:6:3:1").writes("bytes\" = 2048").says("ZooKeeper");
}

#[test]
fn msk_has_zones_and_its_own_defaults() {
    let nodes = r#""NumberOfBrokerNodes": 4, "BrokerNodeGroupInfo": {"ClientSubnets": ["s1", "s2"]}"#;
    for info in [nodes.to_owned(), format!("\"Provisioned\": {{{nodes}}}")] {
        let cluster = ("msk.txt", &*format!("{{\n\t\"ClusterInfo\": {{\"ClusterName\": \"m\", {info}}}\n}}"));
        assert!(import(&[cluster]).topics("orders:3:2:1").scenario.topics[0].unclean_election);
        let revision = ("r.json", r#"{"ServerProperties": "bWluLmluc3luYy5yZXBsaWNhcz0y"}"#);
        import(&[revision, cluster]).shape(4, 3, "zone-1 zone-2 zone-1 zone-2").topics("orders:3:2:2");
    }
}

#[test]
fn described_topics_and_settings_combine() {
    let topics = "Topic:__consumer_offsets PartitionCount:7 ReplicationFactor:3 Configs:min.insync.replicas=3\n\
        Topic: a\tPartitionCount: 2\tReplicationFactor: 3\tConfigs: segment.bytes=65536\n\
        \tTopic: a\tPartition: 0\tLeader: 4\tReplicas: 4,5,6\tIsr: 4,5,6\n";
    let configs = "Dynamic configs for topic a are:\n  cleanup.policy=delete,compact sensitive=false synonyms={X:cleanup.policy=delete}\n\
        All configs for broker 7 are:\n  min.insync.replicas=2 sensitive=false synonyms={}\n  log.retention.ms=null sensitive=false\n\
        Configs for topic 'b' are retention.ms=9000\n";
    let imported = import(&[("s.properties", "min.insync.replicas=1"), ("c", configs), ("t", topics)]);
    let scenario = &imported.shape(4, 3, "").topics("a:2:3:2 b:1:1:1").says("used: min.insync.replicas=2").scenario;
    assert_eq!((scenario.cluster.offsets_min_insync, scenario.cluster.offsets_partitions), (3, 7));
    assert_eq!((scenario.topics[0].segment_bytes, scenario.topics[0].cleanup.text()), (Some(65_536), "delete,compact"));
    assert_eq!(scenario.topics[1].retention_ms, Some(9_000));
}

#[test]
fn one_brokers_file_implies_the_other_nodes() {
    let file = |roles| {
        format!(
            "process.roles={roles}\ncontroller.quorum.voters=1@a,2@b,3@c,4@d,5@e\nbroker.rack=r\nmin.insync.replicas=2"
        )
    };
    import(&[("s.properties", &file("controller, broker"))]).shape(5, 5, "").says("broker.rack is left out");
    import(&[("s.properties", "node.id=1"), ("more.properties", "num.partitions=2")]).topics("orders:2:1:1");
    import(&[("s.properties", &file("broker"))]).shape(2, 5, "").says("5 dedicated").says("check `brokers`");
}

#[test]
fn client_settings_reach_the_workloads() {
    let imported = import(&[
        ("a.properties", "acks=1\nqueue.buffering.max.ms=40\ncompression.type=lz4"),
        ("b.properties", "group.id=billing\nsession.timeout.ms=12000"),
        ("c.properties", "bootstrap.servers=k\nrequest.timeout.ms=7000"),
    ]);
    imported.shape(3, 3, "").writes("\"acks\" = 1").writes("\"compression.type\" = \"lz4\"");
    let [Workload::Producer(producer), Workload::Group(group)] = &imported.scenario.workloads[..] else { panic!() };
    let times = [producer.linger, producer.request_timeout, group.session_timeout, group.request_timeout];
    assert_eq!(times.map(|time| time.as_millis()), [40, 7_000, 12_000, 7_000]);
    assert_eq!((group.group.as_str(), group.commit), ("billing", Commit::Auto));
}

#[test]
fn pasted_text_keeps_its_meaning() {
    let configs = "\x1b[1mDynamic configs for topic a are:\x1b[0m\r\n\u{a0}min.insync.replicas=2\r\nOthers:\r\nmin.insync.replicas=3";
    let imported = import(&[("c", configs), ("s.properties", "default.replication.factor=\"3\"")]);
    imported.topics("a:1:3:2").says("not read: c:3, c:4").says("quotes are removed");
}
