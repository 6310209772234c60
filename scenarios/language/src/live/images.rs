//! What stands for the image of a container.

use crate::live::Server;
use crate::syntax::keys::{Context, Keys, Visitor};
use crate::syntax::units::word_value;

/// Who answers a program that asks Docker for a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Containers {
    /// The engine of this computer, if it has one.
    Docker,
    /// The run, with its brokers and with installed servers.
    StandIn,
}

word_value! {
    Containers, "\"stand-in\" or \"docker\"", { "docker" => Containers::Docker, "stand-in" => Containers::StandIn };
}

impl Containers {
    /// Its name in a file and on the command line.
    pub fn name(self) -> &'static str {
        if self == Containers::Docker { "docker" } else { "stand-in" }
    }
}

/// A text that names no way to run containers.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("choose stand-in or docker")]
pub struct ContainersError;

impl std::str::FromStr for Containers {
    type Err = ContainersError;

    fn from_str(text: &str) -> Result<Containers, ContainersError> {
        [Containers::Docker, Containers::StandIn].into_iter().find(|one| one.name() == text).ok_or(ContainersError)
    }
}

/// Stands in a generated scenario for what only its user knows.
pub const FILL_IN: &str = "FILL-IN";

/// `[[image]]`
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    /// Its name, perhaps with a tag.
    pub name: String,
    /// The program that runs in its place.
    pub command: Option<Vec<String>>,
    /// Or a known image that it is like.
    pub like: Option<String>,
}

impl Keys for Image {
    fn keys<V: Visitor>(&mut self, v: &mut V) {
        v.required(
            "name",
            "The image, such as \"wiremock/wiremock\". Without a tag it means every tag.",
            &mut self.name,
        );
        v.key(
            "command",
            "The program that runs in its place. It gets the container's variables, and listens at its ports.",
            &mut self.command,
        );
        v.key("like", "Or a known image that it is like, such as \"postgres\".", &mut self.like);
    }
}

impl Image {
    /// Whether it is about the image with this name.
    pub fn is_for(&self, image: &str) -> bool {
        [image, ImageKind::without_tag(image)]
            .iter()
            .any(|name| format!("/{name}").ends_with(&format!("/{}", self.name)))
    }

    pub(crate) fn check(&self, cx: &mut Context, path: &str) {
        match (&self.command, &self.like) {
            (Some(words), None) if !words.is_empty() => {}
            (None, Some(like)) if ImageKind::of(like).is_some() => {}
            (None, Some(_)) => cx.error_at(
                &format!("{path}.like"),
                "this is no known image",
                "kafka, redpanda, zookeeper, schema-registry, postgres, mysql, mariadb or redis",
            ),
            _ => cx.error_at(
                &format!("{path}.name"),
                "an [[image]] needs either `command` or `like`",
                "say what stands for it",
            ),
        }
    }
}

/// The images that need no `[[image]]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each is the name of a product")]
pub enum ImageKind {
    Kafka,
    MariaDb,
    MySql,
    Postgres,
    Redis,
    Redpanda,
    Registry,
    ZooKeeper,
}

/// Each kind with the last parts of its images' names, its port, its server, and the lines of its log that clients wait for.
const KINDS: [(ImageKind, &str, u16, Option<Server>, &str); 8] = [
    (
        ImageKind::Kafka,
        "confluent-local cp-enterprise-kafka cp-kafka cp-server kafka kafka-native",
        9092,
        None,
        "Transitioning from RECOVERY to RUNNING\n[KafkaServer id=1] started (kafka.server.KafkaServer)\nKafka Server started\nKafka broker started",
    ),
    (
        ImageKind::MariaDb,
        "mariadb",
        3306,
        Some(Server::MariaDb),
        "mariadbd: ready for connections.\nport: 3306  mariadb.org binary distribution",
    ),
    (
        ImageKind::MySql,
        "mysql mysql-server",
        3306,
        Some(Server::MariaDb),
        "mysqld: ready for connections. port: 3306  MySQL Community Server",
    ),
    // The image starts its server twice, and clients count this line.
    (
        ImageKind::Postgres,
        "postgres postgresql",
        5432,
        Some(Server::Postgres),
        "LOG:  database system is ready to accept connections",
    ),
    (ImageKind::Redis, "redis valkey", 6379, Some(Server::Redis), "* Ready to accept connections tcp"),
    (ImageKind::Redpanda, "redpanda", 9092, None, "Started Kafka API server\nSuccessfully started Redpanda!"),
    (
        ImageKind::Registry,
        "cp-schema-registry schema-registry",
        8081,
        Some(Server::Registry),
        "Server started, listening for requests...",
    ),
    (ImageKind::ZooKeeper, "cp-zookeeper zookeeper", 2181, None, "binding to port 0.0.0.0/0.0.0.0:2181"),
];

impl ImageKind {
    /// The kind of an image, from whichever registry it is.
    pub fn of(image: &str) -> Option<ImageKind> {
        let name = ImageKind::without_tag(image).rsplit('/').next()?;
        KINDS.iter().find(|row| row.1.split(' ').any(|known| known == name)).map(|row| row.0)
    }

    /// The name of an image without its tag and its digest.
    pub fn without_tag(image: &str) -> &str {
        let name = image.split('@').next().unwrap_or(image);
        name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(name, _)| name)
    }

    /// The port at which its clients connect.
    pub fn port(self) -> u16 {
        KINDS[self as usize].2
    }

    /// The installed server that stands for it.
    pub fn server(self) -> Option<Server> {
        KINDS[self as usize].3
    }

    /// What its images log once they are ready.
    pub fn ready_lines(self) -> &'static str {
        KINDS[self as usize].4
    }
}
