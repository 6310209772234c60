//! Releases of Apache Kafka: their download, their storage format and their command.

use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::path::{Path, PathBuf};
use std::process::Command;

use tribunal_contract::{NodeId, SortedSet};
use tribunal_hosts::cache::{self, CacheError, Maven, ToolError, publish};
use tribunal_hosts::files::copy_tree;
use tribunal_hosts::{FileError, Launch, Role, at};
use tribunal_language::{Features, ReleaseChange};
use tribunal_process::Processes;
use tribunal_sim::stable_hash;

use super::cluster::Cluster;
use super::error::KafkaError;
use super::jvm::Jvm;
use super::node::{LOG_CONFIG, Listener, Node};
use super::settings;
use super::warm_jvm::{JavaToolError, WARM_UP, run_tool, save_warm_jvm};

/// Every cluster has this id, so that one formatted folder serves them all.
pub(super) const CLUSTER_ID: &str = "dHJpYnVuYWwtY2x1c3Rlcg";

/// The classes that a broker has loaded, in its folder.
const CLASS_LIST: &str = "classes.txt";

/// The archive of those classes, in its entry of the cache.
const ARCHIVE: &str = "classes.jsa";

/// The only file in the entry of a snapshot that cannot be made. It says why.
const NO_SNAPSHOT: &str = "failure.txt";

/// Where a simulated process finds Java.
const JAVA_HOME: &str = "/tribunal-java";

/// For installations of Kafka 3, which log nothing without it.
const LOG4J: &str = "log4j.rootLogger=INFO,out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n\
                     log4j.appender.out.layout=org.apache.log4j.TTCCLayout\n";

#[derive(Clone, Debug)]
pub(super) struct Release {
    pub(super) version: String,
    pub(super) number: (u32, u32),
    cache: PathBuf,
    libs: PathBuf,
    jvm: Jvm,
    /// Whether it runs as a simulated process.
    is_simulated: bool,
}

impl Release {
    pub(super) fn of(version: &str) -> Result<Release, KafkaError> {
        let numbers: Result<Vec<u32>, _> =
            version.split('-').next().unwrap_or_default().split('.').map(str::parse).collect();
        let is_plain = version.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
        let (Ok(&[major, minor, _]), true) = (numbers.as_deref(), is_plain) else {
            return Err(KafkaError::InvalidVersion(version.to_owned()));
        };
        if (major, minor) < (3, 3) {
            return Err(KafkaError::NeedsZooKeeper { version: version.to_owned() });
        }
        let cache = cache::folder()?.join(format!("kafka-{version}"));
        let jvm = Jvm::from_environment()?;
        Ok(Release {
            version: version.to_owned(),
            number: (major, minor),
            libs: cache.join("libs"),
            cache,
            jvm,
            is_simulated: false,
        })
    }

    /// The release of an installation.
    pub(super) fn at(home: &Path) -> Result<Release, KafkaError> {
        let libs = std::path::absolute(home).map_err(at(home))?.join("libs");
        let jars =
            fs::read_dir(&libs).into_iter().flatten().flatten().flat_map(|entry| entry.file_name().into_string());
        let version = jars
            .filter_map(|jar| Some(jar.strip_prefix("kafka_2.")?.strip_suffix(".jar")?.split_once('-')?.1.to_owned()))
            .min();
        let missing = || KafkaError::NoJars { path: home.to_owned() };
        Ok(Release { libs, ..Release::of(&version.ok_or_else(missing)?)? })
    }

    pub(super) fn simulated(self) -> Result<Release, KafkaError> {
        Ok(Release { jvm: self.jvm.with_real_home()?, is_simulated: true, ..self })
    }

    /// The folders that a simulated process needs, each after a path that is the same on every computer.
    pub(super) fn mounts(&self) -> Vec<(String, PathBuf)> {
        let mut all = vec![(format!("/tribunal-kafka-{}", self.version), self.libs.clone())];
        all.extend(self.jvm.home.clone().map(|home| (JAVA_HOME.to_owned(), home)));
        all
    }

    pub(super) fn install(&self) -> Result<(), KafkaError> {
        self.jvm.check()?;
        if !self.has_jars() {
            self.download()?;
        }
        if self.is_simulated {
            return self.save_jvm();
        }
        // A JVM may crash on a damaged archive. The next run makes another.
        if !cache::is_intact(&self.archive()) {
            let _ = fs::remove_dir_all(self.archive());
        }
        Ok(())
    }

    /// `None` for a download.
    pub(super) fn home(&self) -> Option<&Path> {
        self.libs.parent().filter(|home| *home != self.cache)
    }

    pub(super) fn java_version(&self) -> Option<String> {
        let text = fs::read_to_string(self.jvm.home.as_ref()?.join("release")).ok()?;
        Some(text.lines().find_map(|line| line.strip_prefix("JAVA_VERSION="))?.replace('"', ""))
    }

    fn has_jars(&self) -> bool {
        match cache::has_manifest(&self.libs) {
            _ if self.home().is_some() => true,
            true => cache::is_intact(&self.libs),
            false => self.libs.join(format!("kafka_2.13-{}.jar", self.version)).exists(),
        }
    }

    fn download(&self) -> Result<(), KafkaError> {
        let Release { version, libs, .. } = self;
        let again = if libs.exists() { " again, because its files have changed," } else { "" };
        let place = tribunal_language::text::one_line(libs.display());
        eprintln!("downloading Kafka {version}{again} with Maven into {place}");
        publish(libs, |scratch, part| {
            let maven = Maven::new(&[["org.apache.kafka", "kafka_2.13", version]], scratch)?;
            cache::run(maven.command(part), scratch).map_err(|error| match error {
                ToolError::NotStarted(error) => KafkaError::MavenNotRun { version: version.clone(), error },
                ToolError::Failed { quote } => KafkaError::NotDownloaded { version: version.clone(), quote },
            })?;
            Ok(maven.verify()?)
        })
    }

    /// The path of a cached product of these jars and of `inputs`.
    fn cached(&self, name: &str, inputs: impl Hash) -> PathBuf {
        let key = BuildHasherDefault::<DefaultHasher>::new().hash_one((&self.libs, inputs));
        self.cache.join(format!("{name}-{key:016x}"))
    }

    /// The same for a large product, which replaces that of the user's last build.
    fn of_build(&self, name: &str, inputs: impl Hash) -> PathBuf {
        match self.home() {
            Some(_) => cache::version_of(&self.cached(name, &self.jvm.home), stable_hash(&inputs)),
            None => self.cached(name, inputs),
        }
    }

    /// A JVM ignores an archive if the jars have been written since it was made.
    fn archive(&self) -> PathBuf {
        let written = self.libs.metadata().and_then(|libs| libs.modified()).ok();
        self.of_build("archive", (&self.jvm.home, written))
    }

    fn snapshot(&self) -> PathBuf {
        // A simulated JVM sees no file times, so it would not notice a rebuilt jar.
        let files = super::logs::entries(&self.libs)
            .into_iter()
            .chain(self.jvm.home.iter().map(|home| home.join("lib/modules")));
        let times = Vec::from_iter(files.map(|file| file.metadata().and_then(|file| file.modified()).ok()));
        self.of_build("snapshot", (&self.jvm.home, times, env!("CARGO_PKG_VERSION"), WARM_UP))
    }

    /// Adds the snapshot of a warmed-up JVM to the cache, unless that has a usable one.
    fn save_jvm(&self) -> Result<(), KafkaError> {
        let Some(home) = self.jvm.home.as_ref().filter(|_| !self.jvm.has_options()) else { return Ok(()) };
        let entry = self.snapshot();
        if !entry.join(NO_SNAPSHOT).exists() && !Processes::can_restore(&entry) {
            let _ = fs::remove_dir_all(&entry);
        }
        if !cache::is_intact(&entry) {
            eprintln!("warming up a JVM for Kafka {}, so that later runs start faster", self.version);
            publish(&entry, |scratch, part| -> Result<(), KafkaError> {
                let node = Node::simulated(NodeId(1), scratch, self.mounts(), (false, false))?;
                let saved = save_warm_jvm(self.java(&node, Vec::new())?, (home, &self.libs), &node, part);
                match saved {
                    // Brokers also start without a snapshot. The entry keeps the reason, so that later runs do not try again.
                    Err(error) if error.is_of_tool() => {
                        fs::write(part.join(NO_SNAPSHOT), error.to_string()).map_err(at(part))?
                    }
                    saved => saved?,
                }
                Ok(())
            })?;
        }
        if entry.join(NO_SNAPSHOT).exists() {
            let reason = tribunal_language::text::one_line(entry.join(NO_SNAPSHOT).display());
            eprintln!(
                "note: brokers start slowly, because no JVM could be warmed up; see {reason}, and delete it to try again"
            );
        }
        Ok(())
    }

    fn has_archive(&self) -> bool {
        self.archive().exists()
    }

    /// The command up to its class.
    fn main(&self, node: &Node, options: Vec<String>) -> Result<Launch, FileError> {
        // A saved JVM has the options with which it started.
        let suits = self.is_simulated && options.is_empty() && !self.jvm.has_options();
        let snapshot = suits.then(|| self.snapshot()).filter(|entry| !entry.join(NO_SNAPSHOT).exists());
        let mut command = self.java(node, options)?;
        command.arg("-cp").arg(node.visible(&self.libs.join("*")));
        let mut launch = Launch::new(Role::Check(Role::KAFKA_TOOL.to_owned()), command);
        launch.snapshot = snapshot;
        Ok(launch)
    }

    fn java(&self, node: &Node, mut options: Vec<String>) -> Result<Command, FileError> {
        let visible = node.visible(&node.folder);
        let folder = visible.display();
        // A killed JVM leaves its unpacked native libraries behind.
        options.extend([format!("-Djava.io.tmpdir={folder}"), format!("-XX:ErrorFile={folder}/crash.log")]);
        if self.number.0 < 4 {
            fs::write(node.folder.join(LOG_CONFIG), LOG4J.replace("INFO", self.jvm.log_level().unwrap_or("INFO")))
                .map_err(at(&node.folder))?;
            options.push(format!("-Dlog4j.configuration=file:{folder}/{LOG_CONFIG}"));
        }
        // Otherwise the JVM asks for the free memory after each method that it compiles.
        options.extend(self.is_simulated.then(|| "-XX:-UseDynamicNumberOfCompilerThreads".to_owned()));
        let jvm = if self.is_simulated { &self.jvm.isolated(JAVA_HOME.as_ref()) } else { &self.jvm };
        let mut command = jvm.command(&options);
        if self.is_simulated {
            command.current_dir(visible).env("TZ", "UTC");
        }
        Ok(command)
    }

    /// Runs one of Kafka's tools to its end, simulated if the brokers are.
    fn run_tool(&self, tool: Launch, node: &Node) -> Result<(), JavaToolError> {
        if self.is_simulated {
            return run_tool(tool, node, None);
        }
        cache::run(tool.command, &node.folder).map_err(|error| match error {
            ToolError::NotStarted(error) => JavaToolError::JavaNotRun(error),
            ToolError::Failed { quote } => JavaToolError::Failed { quote },
        })
    }

    pub(super) fn command(&self, cluster: &Cluster, node: &Node) -> Result<Launch, KafkaError> {
        let votes = cluster.plan.cluster.voter_number(node.id.0).is_some();
        let (roles, first) = match votes {
            _ if cluster.is_dedicated(node.id) => ("controller", 2),
            true => ("broker,controller", 0),
            false => ("broker", 0),
        };
        let names = [("CLIENT", Listener::Client), ("PEER", Listener::Peer), ("CONTROLLER", Listener::Controller)];
        let own = names.map(|(name, listener)| format!("{name}://{}", node.own(listener)));
        let advertised = names.map(|(name, listener)| format!("{name}://{}", node.advertised(listener)));
        let bootstrap = cluster
            .plan
            .cluster
            .controller_ids()
            .take(cluster.plan.cluster.bootstrap_controllers.unwrap_or(u32::MAX) as usize);
        let mut settings = vec![
            ("node.id", node.id.0.to_string()),
            ("process.roles", roles.into()),
            ("listeners", own[first..2 + usize::from(votes)].join(",")),
            // From 3.9 on, followers call the quorum's leader at its advertised address.
            ("advertised.listeners", advertised[first..2 + usize::from(votes && self.number >= (3, 9))].join(",")),
            ("listener.security.protocol.map", names.map(|(name, _)| format!("{name}:PLAINTEXT")).join(",")),
            ("inter.broker.listener.name", "PEER".into()),
            ("controller.listener.names", "CONTROLLER".into()),
            match cluster.plan.cluster.has_dynamic_quorum() {
                true => ("controller.quorum.bootstrap.servers", controllers(cluster, bootstrap, |_, address| address)),
                false => ("controller.quorum.voters", cluster.voters()),
            },
            ("log.dirs", node.visible(&node.data_path()).display().to_string()),
        ];
        settings.retain(|(_, value)| !value.is_empty());
        let number = |name| settings::written(cluster, name)?.parse::<u64>().ok();
        let cleaner_bytes = number("log.cleaner.threads").unwrap_or(1).clamp(1, 64) << 22;
        let mut tuning =
            vec![("log.cleaner.dedupe.buffer.size", cleaner_bytes.to_string()), ("num.network.threads", "1".into())];
        if !settings::has_kafkas_defaults(cluster) {
            tuning.extend([
                ("initial.broker.registration.timeout.ms", "3600000".into()),
                ("log.initial.task.delay.ms", "1000".into()),
            ]);
        }
        settings.extend(tuning.into_iter().filter(|(own, _)| settings::written(cluster, own).is_none()));
        let config = node.write_config(&settings::properties(cluster, node, settings))?;
        if !node.data_path().exists() {
            self.format(cluster, node, &config)?;
            cluster.changed_disk(node, Ok(()))?;
        }
        let classes = match self.archive().join(ARCHIVE) {
            _ if self.is_simulated => None,
            archive if archive.exists() => Some(format!("-XX:SharedArchiveFile={}", node.visible(&archive).display())),
            // An archive depends on the options of the JVM that makes it, and other runs share it.
            _ if self.jvm.has_options() || self.has_archive() => None,
            _ => Some(format!("-XX:DumpLoadedClassList={}", node.visible(&node.folder.join(CLASS_LIST)).display())),
        };
        // The cleaner allocates its buffer at the start, in the old generation, which is two thirds of the heap.
        let heap =
            number("log.cleaner.dedupe.buffer.size").map(|bytes| format!("-Xmx{}m", 384 + (bytes >> 20) * 3 / 2));
        let mut launch = self.main(node, classes.into_iter().chain(heap).collect())?;
        launch.role = Role::Broker(node.id);
        launch.command.arg("kafka.Kafka").arg(config);
        let dirs = cluster.plan.cluster.log_dirs.filter(|_| !cluster.is_dedicated(node.id));
        if dirs.is_some() {
            let settings = cluster.changed_disk(node, super::log_dirs::prepare(&node.data(), dirs))?;
            let [real, visible] = [node.data(), node.visible(&node.data())].map(|path| path.display().to_string());
            launch.command.args(settings.iter().map(|setting| setting.replace(&real, &visible)));
        }
        Ok(launch)
    }

    /// Caches the classes that a broker has loaded, which shortens later starts. A JVM that cannot make or use them does without.
    pub(super) fn archive_classes(&self, node: &Node) {
        let (list, made) = (node.folder.join(CLASS_LIST), node.folder.join(ARCHIVE));
        let Some(classes) = fs::read_to_string(&list).ok().filter(|_| !self.has_archive()) else { return };
        drop(publish(&self.archive(), |_, part| -> Result<(), KafkaError> {
            fs::write(&list, sorted(&classes)).map_err(at(&list))?;
            let mut dump = self.main(node, Vec::new())?;
            dump.command.arg("-Xshare:dump").arg(format!("-XX:SharedClassListFile={}", node.visible(&list).display()));
            dump.command.arg(format!("-XX:SharedArchiveFile={}", node.visible(&made).display()));
            self.run_tool(dump, node)?;
            copy_tree(&made, &part.join(ARCHIVE)).map_err(at(part))?;
            Ok(())
        }));
    }

    /// The feature levels and the first voters, for `kafka-storage.sh format`.
    fn format_options(&self, cluster: &Cluster, node: &Node) -> Vec<String> {
        let (plan, Features(mut levels)) = (&cluster.plan, cluster.plan.cluster.features.clone().unwrap_or_default());
        levels.extend(
            (self.number.0 >= 4)
                .then(|| ("transaction.version".to_owned(), Some(plan.cluster.transaction_version as i16))),
        );
        if !plan.cluster.release().has(ReleaseChange::EligibleLeaders) {
            levels.entry(Features::ELIGIBLE_LEADERS.to_owned()).or_insert(Some(0));
        }
        if self.number.0 < 4 && !plan.cluster.has_eligible_leaders() {
            // These releases do not know the feature's name, and behave as at its level 0.
            levels.remove(Features::ELIGIBLE_LEADERS);
        }
        if plan.workloads.iter().any(|workload| workload.share_group().is_some()) {
            levels.entry(Features::SHARE.to_owned()).or_insert(Some(1));
        }
        let mut options = Vec::from_iter(levels.into_iter().filter_map(|(name, level)| {
            Some(
                Features::name_of(&name, level?)
                    .map_or(format!("--feature={name}={}", level?), |release| format!("--release-version={release}")),
            )
        }));
        let is_first = plan.cluster.first_voters().any(|id| id == node.id.0)
            && !cluster.changes.borrow().disks.contains_key(&node.id);
        let voter = |id: NodeId, address| format!("{}@{address}:{}", id.0, cluster.directory_id(id));
        options.extend(plan.cluster.has_dynamic_quorum().then(|| match is_first {
            true => format!("--initial-controllers={}", controllers(cluster, plan.cluster.first_voters(), voter)),
            false => "--no-initial-controllers".to_owned(),
        }));
        options
    }

    /// Formats a broker's folder. Kafka's tool takes seconds, so its result is cached and given the broker's identity.
    /// Settings decide the feature levels in it, so only runs with the same ones share it.
    fn format(&self, cluster: &Cluster, node: &Node, config: &Path) -> Result<(), KafkaError> {
        let options = self.format_options(cluster, node);
        let settings = (Vec::from_iter(settings::given(cluster)), cluster.plan.cluster.broker_settings().0);
        let (formatted, data) = (
            self.cached("formatted", (&options, settings, &self.jvm, self.is_simulated.then(|| self.snapshot()))),
            node.data(),
        );
        if !cache::is_intact(&formatted) {
            let mut tool = self.main(node, Vec::new())?;
            tool.command
                .args(["kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID, "--config"])
                .arg(config);
            tool.command.args(&options);
            self.run_tool(tool, node).map_err(|error| match error {
                JavaToolError::Failed { quote } => KafkaError::NotFormatted { version: self.version.clone(), quote },
                other => KafkaError::Tool(other),
            })?;
            // In real time, the voters have other ports in each run.
            if self.is_simulated || !cluster.plan.cluster.has_dynamic_quorum() {
                publish(&formatted, |_, part| copy_tree(&data, part).map_err(at(part)).map_err(CacheError::File))?;
            }
        }
        if formatted.exists() {
            cache::copy(&formatted, &data)?;
        }
        let directory = cluster.directory_id(node.id);
        let identity = format!("version=1\ncluster.id={CLUSTER_ID}\nnode.id={}\ndirectory.id={directory}\n", node.id.0);
        fs::write(data.join("meta.properties"), identity).map_err(at(&data))?;
        Ok(())
    }
}

/// A list of controllers, each written from its id and its address at the proxy.
pub(super) fn controllers(
    cluster: &Cluster,
    ids: impl Iterator<Item = u32>,
    text: impl Fn(NodeId, String) -> String,
) -> String {
    let nodes = ids.filter_map(|id| cluster.node(NodeId(id)));
    Vec::from_iter(nodes.map(|node| text(node.id, node.advertised(Listener::Controller)))).join(",")
}

/// A list of classes in an order that does not depend on when each was loaded. Lambdas must follow their classes.
fn sorted(list: &str) -> String {
    // The last line of a killed JVM may be incomplete.
    let whole = list.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
    let usable = whole.filter(|line| !line.starts_with('#') && !line.contains(" source: "));
    let lines =
        SortedSet::from_iter(usable.filter_map(|line| Some((line.starts_with('@'), line.split(" id: ").next()?))));
    lines.into_iter().flat_map(|(_, line)| [line, "\n"]).collect()
}
