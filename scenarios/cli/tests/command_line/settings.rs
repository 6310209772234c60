//! Kafka's settings under `serve`: from a file, at run time, and as described.

mod every_setting;
mod predictions;

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use tribunal_protocol::messages::describe_configs_request::DescribeConfigsResource;
use tribunal_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tribunal_protocol::messages::{
    AlterReplicaLogDirsRequest, DeleteTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
};

use crate::serve::{at_last, produce, serve, try_call};
use crate::support::{err, scratch, tribunal};

/// Each setting's value and source, as `VALUE/SOURCE`.
fn described(broker: SocketAddr, resource_type: i8, name: &str) -> BTreeMap<String, String> {
    let resources =
        vec![DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys: None }];
    let Some(ResponseBody::DescribeConfigs(response)) =
        try_call(broker, 4, DescribeConfigsRequest { resources, ..Default::default() })
    else {
        panic!()
    };
    let configs = response.results[0].configs.iter();
    configs
        .map(|one| (one.name.to_string(), format!("{}/{}", one.value.as_deref().unwrap_or("null"), one.config_source)))
        .collect()
}

#[test]
fn settings_take_effect_in_kafkas_order() {
    let folder = scratch("settings-order");
    let file = folder.join("server.properties");
    let text = "message.max.bytes=9\nnum.io.threads=4\nssl.key.password=s\ndelete.topic.enable=false\ncompression.type=uncompressed";
    fs::write(&file, text).unwrap();
    let served = serve(
        &folder,
        &["--config", "message.max.bytes=5000", "--config-file", file.to_str().unwrap(), "--create", "t"],
    );
    let broker = served.bootstrap[0];
    assert_eq!(described(broker, 4, "1")["num.io.threads"], "4/4");
    assert_eq!(described(broker, 4, "1")["ssl.key.password"], "null/5");
    assert_eq!(described(broker, 2, "t")["compression.type"], "uncompressed/4");
    at_last(&[broker], |broker| produce(broker, "a"));

    let alter = |name: &str, key: &str, value: Option<&str>| {
        let configs = vec![AlterableConfig {
            name: key.into(),
            config_operation: value.is_none().into(),
            value: value.map(Into::into),
        }];
        let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: name.into(), configs }];
        let Some(ResponseBody::IncrementalAlterConfigs(response)) =
            try_call(broker, 1, IncrementalAlterConfigsRequest { resources, validate_only: false })
        else {
            panic!()
        };
        response.responses[0].error_code
    };
    for (name, value, expected, fits) in [
        ("", Some("500"), "500/3", false),
        ("1", Some("2000"), "2000/2", true),
        ("1", None, "500/3", false),
        ("", None, "5000/4", true),
    ] {
        assert_eq!(alter(name, "message.max.bytes", value), 0);
        at_last(&[broker], |broker| (described(broker, 2, "t")["max.message.bytes"] == expected).then_some(()));
        assert_eq!(produce(broker, &"x".repeat(1_000)).is_some(), fits, "{expected}");
    }
    for key in ["num.partitions", "ssl.key.password", "message.max.byte", "compression.type"] {
        assert_eq!(alter("1", key, Some("2")), 42, "{key}");
    }

    let request = DeleteTopicsRequest { topic_names: vec!["t".into()], timeout_ms: 5_000, ..Default::default() };
    let Some(ResponseBody::DeleteTopics(response)) = try_call(broker, 4, request) else { panic!() };
    assert_eq!(response.responses[0].error_code, 73);
    for (path, partition, error) in [("broker-1", 0, 0), ("broker-1", 7, 9), ("other", 0, 57)] {
        let topics = vec![AlterReplicaLogDirTopic { name: "t".into(), partitions: vec![partition] }];
        let dirs = vec![AlterReplicaLogDir { path: folder.join(path).display().to_string().into(), topics }];
        // The header has API 34, version 1, correlation id 7 and an empty client id.
        let mut frame = tribunal_protocol::BytesMut::from(&[0, 34, 0, 1, 0, 0, 0, 7, 0, 0][..]);
        AlterReplicaLogDirsRequest { dirs }.encode(1, &mut frame).unwrap();
        let (mut stream, mut response) = (TcpStream::connect(broker).unwrap(), [0; 29]);
        stream.write_all(&[&(frame.len() as u32).to_be_bytes(), &frame[..]].concat()).unwrap();
        stream.read_exact(&mut response).unwrap();
        assert_eq!((response[3], response[7], response[28]), (25, 7, error));
    }
}

#[test]
fn a_file_is_used_or_refused_without_showing_secrets() {
    let folder = scratch("settings-file");
    let command = "serve --config-file f --cluster-id TestClusterOfOurOwn00k --record recording -- true";
    for (line, code, said) in [
        ("num.partition=1", 2, "f:4: `num.partition` is no setting of these brokers; did you mean num.partitions?"),
        ("hunter2==", 2, "f:4: this is no setting"),
        ("num.partitions=1\\\nssl.key.password=hunter2", 2, "f:4: num.partitions: Not a number"),
        ("log.cleanup.policy=never", 2, "f:4: log.cleanup.policy: it is a list"),
        ("listeners=A://:0\nlistener.security.protocol.map=A:SASL_SSL", 2, "f:4: a listener asks for TLS"),
        ("rsm.config.key=hunter2", 0, "no effect here: rsm.config.key, ssl.keystore.password\n"),
    ] {
        let start = "listeners=PLAINTEXT://:0\nlog.dirs=data\nssl.keystore.password=hunter2";
        fs::write(folder.join("f"), format!("{start}\n{line}")).unwrap();
        let output = tribunal(&folder, &Vec::from_iter(command.split(' ')));
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(err(&output).contains(said) && !format!("{output:?}").contains("hunter2"), "{output:?}");
    }
    assert!(fs::read_to_string(folder.join("data/broker-1/meta.properties")).unwrap().contains("OurOwn00k"));
    let recorded = fs::read(folder.join("recording/broker-1-0001.events")).unwrap();
    assert!(!String::from_utf8_lossy(&recorded).contains("hunter2"));
}

#[test]
fn a_production_file_works_in_every_command() {
    let folder = scratch("settings-production");
    fs::write(folder.join("f"), include_str!("production.properties")).unwrap();
    fs::write(folder.join("users"), "app=pw").unwrap();
    let warnings = [
        "every client may do everything",
        "num.partitions is left out",
        "metadata.log.dir",
        "offsets.topic.replication.factor needs 3 brokers",
    ];
    for (command, code, said) in [
        ("serve", 0, "bootstrap.servers=127.0.0.1:"),
        ("serve --world=processes --listen=127.0.0.1:0 --create=t", 0, "security.protocol=SASL_SSL"),
        ("hunt --brokers=1", 4, "KAFKA_BOOTSTRAP_SERVERS"),
        ("hunt --brokers=1 --world=processes", 4, "KAFKA_BOOTSTRAP_SERVERS"),
        ("serve --allow-remote --listen=127.0.0.1:0", 2, "does not support ACLs"),
    ] {
        let line = format!("{command} --config-file=f --tls --sasl-users=users -- true");
        let output = tribunal(&folder, &Vec::from_iter(line.split(' ')));
        let log = err(&output);
        assert!(output.status.code() == Some(code) && log.contains(said) && !log.contains("hunter2"), "{line}: {log}");
        assert!(code == 2 || warnings.iter().all(|warning| log.contains(warning)), "{line}: {log}");
    }
}
