//! Where a container of Redpanda differs from one of Kafka: it creates topics in its own way, and has further ports.

use regex_lite::Regex;
use tribunal_core::CREATE_TOPIC_TIMEOUT;

use crate::container::{Container, texts};
use crate::http::{Connection, error};

/// The ports of the HTTP proxy and of the admin API.
pub(crate) const ABSENT_SERVICES: [u16; 2] = [8082, 9644];

/// Redpanda's default for how long a Metadata request waits for the topic that it creates, in milliseconds.
const REDPANDA_CREATE_TOPIC_TIMEOUT_MS: &str = "2000";

/// The broker settings, as `NAME=VALUE`, in which this container differs from Kafka's defaults.
pub(crate) fn broker_settings(container: &Container) -> Vec<String> {
    let configuration = configuration(container);
    let given = |name| value_in(&configuration, name);
    // Kafka has no such setting, so it keeps Redpanda's name and is always given.
    let create_topic_timeout = given(CREATE_TOPIC_TIMEOUT).unwrap_or(REDPANDA_CREATE_TOPIC_TIMEOUT_MS);
    let mut all = vec![format!("{CREATE_TOPIC_TIMEOUT}={create_topic_timeout}")];
    if let Some(partitions) = given("default_topic_partitions").filter(|count| *count != "1") {
        all.push(format!("num.partitions={partitions}"));
    }
    // The image runs in its mode for development, which creates topics.
    if given("auto_create_topics_enabled") == Some("false") {
        all.push("auto.create.topics.enable=false".to_owned());
    }
    all
}

/// The container's command, and then the files of settings that the client has put into it.
fn configuration(container: &Container) -> String {
    let mut parts = [texts(&container.config["Entrypoint"]), texts(&container.config["Cmd"])].concat();
    let copied = container.copied.borrow();
    let files = copied.iter().filter(|(path, _)| path.starts_with("/etc/redpanda"));
    parts.extend(files.map(|(_, bytes)| String::from_utf8_lossy(bytes).into_owned()));
    parts.join("\n")
}

/// Finds `--set redpanda.NAME=VALUE`, or the line `NAME: VALUE`.
fn value_in<'c>(configuration: &'c str, name: &str) -> Option<&'c str> {
    let setting = Regex::new(&format!(r"(?m)^[^#\n]*\b{name}(?:=|: *)(\w+)")).ok()?;
    Some(setting.captures(configuration)?.get(1)?.as_str())
}

/// Testcontainers for Go takes the admin API's status 404 as the sign that Redpanda is ready.
pub(crate) async fn deny_every_path(mut connection: Connection) -> Option<()> {
    loop {
        let request = connection.request().await?;
        connection.respond(&request, error(404, "Tribunal's stand-in has no admin API and no HTTP proxy")).await?;
    }
}
