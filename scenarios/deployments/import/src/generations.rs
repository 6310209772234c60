//! The choice between versions of a tool that read the same files differently.

use tribunal_contract::StableSort;
use tribunal_language::Aspect;
use tribunal_language::settings::Scope;

use crate::model::{Cluster, Racks, Role};
use crate::remarks::{counted, joined};
use crate::version::Version;

/// Versions of a tool that read files alike.
#[derive(Clone, Copy)]
pub(crate) struct Generation {
    pub(crate) name: &'static str,
    /// The version that stands for all of them.
    pub(crate) version: Version,
}

/// A tool whose rules have changed between versions.
pub(crate) struct Tool {
    pub(crate) name: &'static str,
    pub(crate) flag: &'static str,
    /// Where users find their version.
    pub(crate) hint: &'static str,
}

impl Tool {
    /// The error for its flag if no file is the tool's.
    pub(crate) fn unused(&self) -> String {
        format!("{}: none of the files is for {}; leave the flag out", self.flag, self.name)
    }

    /// Reads a cluster as each generation does, oldest first, and returns the newest that accepts the files. If their
    /// nodes differ, the cluster has a `question`.
    pub(crate) fn read(
        &self,
        path: &str,
        generations: &[Generation],
        read: impl Fn(Version) -> Result<Cluster, String>,
    ) -> Result<(Generation, Cluster), String> {
        let (mut readings, mut refusal) = (Vec::new(), String::new());
        for generation in generations {
            match read(generation.version) {
                Ok(cluster) => readings.push((*generation, cluster)),
                Err(why) => refusal = why,
            }
        }
        let (newest, mut cluster) = readings.pop().ok_or(refusal)?;
        let Tool { name, flag, hint } = self;
        if readings.iter().any(|(_, older)| layout(older) != layout(&cluster)) {
            let all = readings.iter().map(|(generation, older)| (generation, older)).chain([(&newest, &cluster)]);
            let all = Vec::from_iter(all.map(|(generation, one)| format!("{}: {}", generation.name, described(one))));
            cluster.question = Some(format!(
                "{path}: the cluster depends on the version of {name} ({}). Give it with {flag} VERSION; {hint}",
                all.join("; ")
            ));
            return Ok((newest, cluster));
        }
        let heading =
            format!("these settings follow the rules of {name} {}; if yours is older, give {flag}", newest.name);
        for (older, node) in readings.iter().flat_map(|(_, older)| older.nodes.iter().zip(&cluster.nodes)) {
            for (setting, entry) in older.settings.0.iter().chain(&node.settings.0) {
                let differs = older.settings.get(setting) != node.settings.get(setting);
                if differs && Scope::Broker.uses(setting, &entry.value) == Ok(true) {
                    cluster.remarks.list(&heading, setting);
                    cluster.remarks.assumed.insert(Aspect::Version);
                }
            }
        }
        Ok((newest, cluster))
    }
}

fn layout(cluster: &Cluster) -> (bool, Vec<(Role, u32, &Racks)>) {
    (cluster.has_zookeeper, cluster.nodes.iter().map(|node| (node.role, node.count, &node.racks)).collect())
}

fn described(cluster: &Cluster) -> String {
    let brokers = counted(cluster.count(&[Role::Broker, Role::Combined]), "broker");
    let mode = if cluster.has_zookeeper { "ZooKeeper" } else { "KRaft" };
    let mut racks = Vec::from_iter(cluster.nodes.iter().flat_map(|node| match &node.racks {
        Racks::None => Vec::new(),
        Racks::Named(names) => names.clone(),
        Racks::Zones => vec!["any zone".to_owned()],
    }));
    racks.stable_sort();
    racks.dedup();
    match racks.is_empty() {
        true => format!("{brokers} with {mode}"),
        false => format!("{brokers} with {mode} in {}", joined(racks, 6)),
    }
}
