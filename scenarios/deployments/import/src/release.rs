//! Finds the release of Kafka that a cluster runs, and says how it differs from the simulated one.

use tribunal_contract::SortedSet;
use tribunal_language::{Release, ReleaseChange};

use crate::images::Image;
use crate::model::{Cluster, Deployment, Node};
use crate::remarks::Remarks;
use crate::version::Version;

pub(crate) const SIMULATED: Version = Version::of(Release::DEFAULT.major, Release::DEFAULT.minor);

/// The release that an image's tag names. Other projects, such as Debezium, tag their images with their own versions.
pub(crate) fn of_image(reference: &str) -> Option<Version> {
    let (name, tag) = reference.split('@').next()?.rsplit_once(':')?;
    if let Some((_, release)) = tag.split_once("-kafka-") {
        return Version::parse(release);
    }
    match Image::of(reference) {
        Image::Apache | Image::Bitnami => Version::parse(tag),
        Image::Confluent | Image::ConfluentLocal => of_confluent(Version::parse(tag)?),
        // Scala's version comes first: 2.13-2.8.1.
        Image::EditsSample if name.contains("wurstmeister") => {
            Version::parse(tag.split_once('-').filter(|(_, rest)| rest.contains('.')).map_or(tag, |(_, rest)| rest))
        }
        _ => None,
    }
}

fn of_confluent(platform: Version) -> Option<Version> {
    let (major, first_minor) = match platform.major {
        3 => (0, if platform.is_at_least(3, 3) { 11 } else { 10 }),
        4 => (1, 0),
        5 => (2, 0),
        6 => (2, 6),
        later => (later.checked_sub(4)?, 0),
    };
    let minor = if major == 0 { Some(first_minor) } else { platform.minor.map(|own| own.saturating_add(first_minor)) };
    Some(Version { major, minor, patch: None })
}

/// Returns the oldest release that the files imply.
pub(crate) fn remark(cluster: &Cluster, deployment: &mut Deployment) -> Option<Version> {
    let nodes = || cluster.nodes.iter().chain(&deployment.single_nodes);
    let mut releases = SortedSet::from_iter(nodes().filter_map(|node| node.release));
    if releases.is_empty() {
        let of_protocol = |node: &Node| Version::parse(node.settings.get("inter.broker.protocol.version")?);
        releases.extend(nodes().filter_map(of_protocol));
    }
    for release in releases.iter().copied().filter(|release| Version { patch: None, ..*release } != SIMULATED) {
        let mut sentence = format!(
            "the files imply Kafka {release}, but apart from eligible leader replicas and transactions, Tribunal's brokers \
             have the behaviour and defaults of {SIMULATED}"
        );
        sentence.extend(
            Release::world(&release.to_string()).map(|world| format!(". To run on that release, add --world {world}")),
        );
        deployment.remarks.say(sentence);
    }
    releases.first().copied()
}

/// Whether a release that has eligible leader replicas by default runs without them, since its metadata version is older.
pub(crate) fn lacks_eligible_leaders(cluster: &Cluster, release: Option<Version>, remarks: &mut Remarks) -> bool {
    let stated = cluster.nodes.iter().filter_map(|node| node.metadata_version).min();
    let older = stated.filter(|stated| {
        !stated.has(ReleaseChange::EligibleLeaders) && release.unwrap_or(SIMULATED).has(ReleaseChange::EligibleLeaders)
    });
    let said = |older: &Version| {
        remarks.say(format!("the metadata version is {older}, so eligible leader replicas are off (KIP-966)"))
    };
    older.inspect(said).is_some()
}

/// Says how to drill on a release, unless the drill has run on it.
pub fn drill_advice(release: &str, used_world: &str) -> String {
    let version = Version::parse(release);
    let how = match Release::world(release) {
        Some(world) if world == used_world => return format!("your cluster runs Kafka {release}, as this drill did"),
        Some(world) => format!("to drill on that release, add --world {world}"),
        None if version.is_some_and(|version| !version.has(ReleaseChange::Kraft)) => {
            "to drill on the oldest release without ZooKeeper, add --world kafka:3.3.2".to_owned()
        }
        None => "to drill on its exact release, add --world kafka:VERSION".to_owned(),
    };
    format!("your cluster runs Kafka {release}; {how} --deterministic")
}
