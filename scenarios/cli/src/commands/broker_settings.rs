//! `--config` and `--config-file`. A file may hold secrets, so messages name its lines and never quote its values.

mod entries;
mod error;
mod machine;

use std::path::{Path, PathBuf};

use tribunal_clusters::processes::Brokers;
use tribunal_common::settings::NO_FLUSH_SCHEDULER;
use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_language::properties::{self, Property};
use tribunal_server::settings::{self, WrongSetting};

use self::error::flag_of;
use super::output::{note, one_line};
use super::security_args::SecurityArgs;
use super::serve_args::ServeArgs;

pub(super) use self::error::{Mistake, SettingsError};

const MAX_MIB: u64 = 1;
/// A file with more entries that are left out is not a broker's.
const MAX_LEFT_OUT: usize = 1_000;

/// The brokers that settings are meant for.
#[derive(Clone, Copy, Default)]
pub(super) struct Target {
    /// Whether they are Kafka's or an adapter's.
    is_foreign: bool,
    /// Whether other machines may reach them.
    is_remote: bool,
    /// See [`SecurityArgs::layers`].
    layers: [bool; 3],
}

impl Target {
    pub(super) fn new(brokers: Option<&Brokers>, security: &SecurityArgs, is_remote: bool) -> Target {
        Target { is_foreign: brokers.is_some_and(|brokers| !brokers.are_ours()), is_remote, layers: security.layers() }
    }
}

/// A checked `server.properties`. Of a repeated name the last entry counts.
#[derive(Default)]
struct ConfigFile {
    path: PathBuf,
    entries: SortedMap<String, Property>,
    target: Target,
}

/// The flags of `serve`, completed from its `--config-file`, and that file's other settings as `NAME=VALUE`.
pub(super) fn for_serve(args: &ServeArgs) -> Result<(ServeArgs, Vec<String>), SettingsError> {
    let target = Target::new(None, &args.security, args.allow_remote || args.peers.is_some());
    let (mut file, mut args) = (ConfigFile::read(args.config_file.as_deref(), target)?, args.clone());
    let listener = file.client_listener()?;
    if let Some(listen) = args.listen_flag {
        args.listen = listen;
    } else if args.node_id.is_none() {
        file.take_addresses(&listener, &mut args)?;
    }
    if args.scenario.is_none() && args.data.is_none() {
        args.data = file.take_folder();
    }
    if args.scenario.is_none() && args.brokers == 1 && args.racks.is_empty() {
        args.racks.extend(file.entries.remove("broker.rack").map(|rack| rack.value).filter(|rack| !rack.is_empty()));
    }
    let kept =
        file.finish(&args.settings, |name, value| flag_of(name).is_none() && !settings::may_be_secret(name, value));
    Ok((args, kept))
}

/// The settings of a file without those of its deployment: addresses, folders, security and plugins.
pub(super) fn portable(path: Option<&Path>, given: &[String], target: Target) -> Result<Vec<String>, SettingsError> {
    let file = ConfigFile::read(path, target)?;
    file.client_listener()?;
    Ok(file.finish(given, |name, value| target.passes(name, value)))
}

/// The settings that a hunt keeps in its scenarios: those of the file, then `given`, without secrets. They follow those
/// `of_serve`, which win over the file's.
pub(super) fn for_hunt(
    path: Option<&Path>,
    of_serve: &[String],
    given: &[String],
    target: Target,
) -> Result<Vec<String>, SettingsError> {
    let mut kept = portable(path, given, target)?;
    let name = |setting: &str| split(setting).map(|(name, _)| name.to_owned());
    kept.retain(|setting| of_serve.iter().all(|own| name(own) != name(setting)));
    for setting in given {
        match split(setting).filter(|(name, value)| settings::may_be_secret(name, value) && !target.passes(name, value))
        {
            Some((name, _)) if target.is_foreign => {
                note(format!("warning: {name} is left out: a hunt saves nothing that may be a secret"))
            }
            Some(_) => {}
            None => kept.push(setting.clone()),
        }
    }
    Ok(kept)
}

/// Checks a setting of brokers in child processes. A foreign broker decides by itself which names it has.
pub(super) fn check_for_child(setting: &str, target: Target) -> Result<(), SettingsError> {
    let (name, value) = split(setting).ok_or(SettingsError::NoValue)?;
    if flag_of(name).is_some() || ["metadata.log.dir", "controller.quorum.bootstrap.servers"].contains(&name) {
        return Err(SettingsError::SetByWorld { name: name.to_owned() });
    }
    if target.is_foreign {
        return Ok(());
    }
    match settings::check(name, value) {
        Ok(_) => Ok(()),
        Err(WrongSetting::Unknown(_)) => Err(SettingsError::OfFlag(Mistake::Unknown { name: name.to_owned() })),
        Err(WrongSetting::Value(permitted)) => {
            Err(SettingsError::OfFlag(Mistake::Value { name: name.to_owned(), permitted }))
        }
    }
}

/// Warns of replication factors that the cluster is too small for. Clients would only see timeouts.
pub(super) fn warn_of_replicas(settings: &[String], brokers: usize) {
    let last: SortedMap<_, _> = settings.iter().filter_map(|setting| split(setting)).collect();
    for name in ["default", "offsets.topic", "transaction.state.log"].map(|of| format!("{of}.replication.factor")) {
        if let Some(needed) =
            last.get(&*name).and_then(|value| value.parse::<usize>().ok()).filter(|needed| *needed > brokers)
        {
            note(format!("warning: {name} needs {needed} brokers, and the cluster has {brokers}; see --brokers"));
        }
    }
}

/// Warns of a `log.flush.interval.ms` that nothing checks. The run of a scenario has a note instead.
pub(super) fn warn_of_flush_interval(settings: &[String]) {
    let last: SortedMap<_, _> = settings.iter().filter_map(|setting| split(setting)).collect();
    let is_set = |name| last.get(name).is_some_and(|millis| millis.parse() != Ok(i64::MAX));
    if is_set("log.flush.interval.ms") && !is_set("log.flush.scheduler.interval.ms") {
        note(format!("warning: {NO_FLUSH_SCHEDULER}"));
    }
}

fn split(setting: &str) -> Option<(&str, &str)> {
    setting.split_once('=').map(|(name, value)| (name.trim(), value.trim()))
}

impl ConfigFile {
    /// Reads and checks the file of `--config-file`. Without a path it has no entries.
    fn read(path: Option<&Path>, target: Target) -> Result<ConfigFile, SettingsError> {
        let Some(path) = path else { return Ok(ConfigFile { target, ..ConfigFile::default() }) };
        let text = tribunal_text::read_at_most(path, MAX_MIB)
            .map_err(|error| SettingsError::Unreadable { path: path.to_owned(), error })?;
        let entries =
            properties::parse(&path.to_string_lossy(), &text).map_err(|error| SettingsError::Syntax(error.into()))?;
        let entries = entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect();
        let mut file = ConfigFile { path: path.to_owned(), entries, target };
        let left_out = file.examine_entries()?;
        file.check_is_of_broker()?;
        for (name, warning) in left_out {
            file.warn(&name, &warning);
            file.entries.remove(&name);
        }
        Ok(file)
    }

    /// Checks the entries in the order of their lines. Returns the name of each that is left out, with its warning.
    fn examine_entries(&self) -> Result<Vec<(String, String)>, SettingsError> {
        let mut in_order = Vec::from_iter(self.entries.values());
        in_order.stable_sort_by_key(|entry| entry.line);
        let mut left_out = Vec::new();
        for Property { name, value, .. } in in_order {
            let warning = self.target.examine(name, value).map_err(|mistake| self.mistake(name, mistake))?;
            left_out.extend(warning.map(|warning| (name.clone(), warning)));
            if left_out.len() > MAX_LEFT_OUT {
                return Err(self.mistake(name, Mistake::TooManyUnknown));
            }
        }
        Ok(left_out)
    }

    /// Refuses the file of a client, and that of a dedicated controller.
    fn check_is_of_broker(&self) -> Result<(), SettingsError> {
        if self.entries.contains_key("bootstrap.servers") && !self.entries.keys().any(|name| flag_of(name).is_some()) {
            return Err(self.mistake("bootstrap.servers", Mistake::ClientFile));
        }
        if self.value("process.roles") == "controller" {
            return Err(self.mistake("process.roles", Mistake::ControllerFile));
        }
        Ok(())
    }

    fn value(&self, name: &str) -> &str {
        self.entries.get(name).map_or("", |entry| &entry.value)
    }

    fn line_of(&self, name: &str) -> usize {
        self.entries.get(name).map_or(1, |entry| entry.line)
    }

    fn mistake(&self, name: &str, mistake: Mistake) -> SettingsError {
        SettingsError::AtLine { path: self.path.clone(), line: self.line_of(name), mistake }
    }

    fn warn(&self, name: &str, what: &str) {
        note(format!("warning: {}:{}: {what}", self.path.display(), self.line_of(name)));
    }

    /// Returns the file's settings that are kept. Prints one warning for all that has no effect, here or in `given`.
    fn finish(&self, given: &[String], is_kept: impl Fn(&str, &str) -> bool) -> Vec<String> {
        let (kept, dropped): (Vec<_>, Vec<_>) =
            self.entries.values().partition(|entry| is_kept(&entry.name, &entry.value));
        let given = given.iter().filter_map(|setting| Some(split(setting)?.0));
        let passed = kept.iter().map(|entry| entry.name.as_str()).chain(given);
        let ignored = passed.filter(|name| !self.target.is_foreign && settings::is_ignored(name));
        let shown = |name| match flag_of(name).and_then(|flag| flag.split(' ').next()) {
            Some(flag) => format!("{name} (see {flag})"),
            None => one_line(name),
        };
        let names: SortedSet<_> = ignored.chain(dropped.iter().map(|entry| entry.name.as_str())).map(shown).collect();
        if !names.is_empty() {
            note(format!("warning: these settings have no effect here: {}", Vec::from_iter(names).join(", ")));
        }
        kept.iter().map(|entry| format!("{}={}", entry.name, entry.value)).collect()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn kafka_gets_its_own_settings_and_none_of_the_deployment() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let own = ["log.flush.interval.messages=10000", "log.message.downconversion.enable=false", "num.io.threads=8"];
        let others = "metadata.log.dir=m\nsecurity.inter.broker.protocol=SSL\nmetric.reporters=a.B\nreplica.selector.class=a.B\n\
                      remote.log.storage.system.enable=true\nlog.shipper.password=1234\n";
        std::fs::write(&file, others.to_owned() + &own.join("\n")).unwrap();
        let kafka = super::Target { is_foreign: true, ..Default::default() };
        assert_eq!(super::portable(Some(file.path()), &[], kafka).unwrap(), own);
    }

    #[test]
    fn a_hunt_keeps_no_secrets_addresses_or_folders() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "num.partitions=3\nlog.roll.ms=5\nssl.key.password=s\nrsm.config.key=s\nlog.dirs=d\nlisteners=PLAINTEXT://:1";
        std::fs::write(&file, text).unwrap();
        let kept = super::for_hunt(
            Some(file.path()),
            &["log.roll.ms=6".into()],
            &["sasl.jaas.config=s".into(), "num.partitions=4".into()],
            Default::default(),
        );
        assert_eq!(kept.unwrap(), ["num.partitions=3", "num.partitions=4"]);
    }
}
