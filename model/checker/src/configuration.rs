//! A configuration file of either kind, and its variants.

use toml::{Table, Value};
use tribunal_common::Bug;

use crate::config::file::Source;
use crate::config::{ConfigError, Machines};
use crate::{CheckConfig, brokers};

/// The machines of a configuration, with everything else that its file says.
#[derive(Clone, Debug)]
pub enum Subject {
    /// Whole brokers.
    Brokers(brokers::Config),
    /// Parts of brokers.
    Parts(CheckConfig),
}

/// A configuration with the text of its file.
#[derive(Clone, Debug)]
pub struct Configuration {
    subject: Subject,
    text: String,
    /// The keys in which a variant differs from its file, as TOML.
    changes: Vec<String>,
}

impl Configuration {
    /// The file name and the text of every built-in configuration.
    pub fn shipped_files() -> impl Iterator<Item = (&'static str, &'static str)> {
        brokers::SHIPPED.iter().chain(crate::SHIPPED).copied()
    }

    /// The built-in configurations. A test makes sure that all can be read. If a step of their `start` is impossible, the
    /// broker is wrong and not the file, so the search reports it.
    pub fn shipped() -> impl Iterator<Item = Configuration> {
        let parts = crate::SHIPPED.iter().filter_map(|&(name, text)| {
            let (config, _) = CheckConfig::read(Source { name, text }).ok()?;
            Some(Configuration { subject: Subject::Parts(config), text: text.to_owned(), changes: Vec::new() })
        });
        // Whole brokers reach more code, so they are first.
        brokers::SHIPPED.iter().filter_map(|(name, text)| Configuration::parse(name, text).ok()).chain(parts)
    }

    /// Parses a configuration. `name` is the file name.
    pub fn parse(name: &str, text: &str) -> Result<Configuration, ConfigError> {
        let (root, _) = toml::de::DeTable::parse_recoverable(text);
        let machines = root.get_ref().get("machines");
        let subject = match machines.and_then(|machines| machines.get_ref().as_str()) {
            Some("brokers") => Subject::Brokers(brokers::Config::parse(name, text)?),
            _ => Subject::Parts(CheckConfig::parse(name, text).map_err(|mut wrong| {
                let is_of_machines = machines.is_some_and(|machines| machines.span() == wrong.range);
                wrong.known.extend(is_of_machines.then(|| "brokers".to_owned()));
                wrong
            })?),
        };
        Ok(Configuration { subject, text: text.to_owned(), changes: Vec::new() })
    }

    /// Plants these bugs in every machine, in addition to those that it has.
    #[must_use]
    pub fn with_bugs(mut self, bugs: &[Bug]) -> Configuration {
        self.subject = match self.subject {
            Subject::Brokers(mut config) => {
                config.planted.extend(bugs);
                Subject::Brokers(config)
            }
            Subject::Parts(config) => Subject::Parts(config.with_bugs(bugs)),
        };
        self
    }

    /// Its machines.
    pub fn subject(&self) -> &Subject {
        &self.subject
    }

    /// The text of its file. That of a variant has the changed keys.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The keys of `[cluster]` in which a variant differs from its file, as TOML.
    pub fn changes(&self) -> &[String] {
        &self.changes
    }

    /// The file name without its extension.
    pub fn name(&self) -> &str {
        self.either(|config| &config.name, |config| &config.name)
    }

    /// The comment at the top of its file.
    pub fn promise(&self) -> &str {
        self.either(|config| &config.promise, |config| &config.promise)
    }

    /// Whether it runs only with `--nightly`.
    pub fn is_nightly(&self) -> bool {
        self.either(|config| config.nightly, |config| config.nightly)
    }

    /// The number of generated states after which a search gives up.
    pub fn limit(&self) -> u64 {
        self.either(|config| config.limit, |config| config.limit)
    }

    /// The number of distinct states that its file gives.
    pub fn states(&self) -> Option<u64> {
        self.either(|config| config.states, |config| config.states)
    }

    /// The planted bugs.
    pub fn bugs(&self) -> &[Bug] {
        self.either(|config| &config.planted, |config| &config.bugs)
    }

    /// `min.insync.replicas` of its topic.
    pub fn min_insync(&self) -> i32 {
        self.either(|config| config.cluster.min_insync(), CheckConfig::min_insync)
    }

    fn either<'s, T>(&'s self, brokers: fn(&'s brokers::Config) -> T, parts: fn(&'s CheckConfig) -> T) -> T {
        match &self.subject {
            Subject::Brokers(config) => brokers(config),
            Subject::Parts(config) => parts(config),
        }
    }

    /// The same configuration in the other modes of the broker. Voters have no modes. A variant in which a step of `start` is
    /// impossible is left out.
    pub fn variants(&self) -> Vec<Configuration> {
        let variants = match &self.subject {
            Subject::Brokers(config) => config.cluster.variants(config.uses()),
            Subject::Parts(config) if config.machines == Machines::Quorum => Vec::new(),
            Subject::Parts(config) => config.cluster.variants(config.uses()),
        };
        variants.into_iter().filter_map(|changes| self.with(changes)).collect()
    }

    fn with(&self, changes: Vec<(&str, Value)>) -> Option<Configuration> {
        let mut file: Table = self.text.parse().ok()?;
        // They are what the file's own modes reach.
        file.get_mut("expect")?.as_table_mut()?.retain(|key, _| !["sometimes", "states"].contains(&key));
        let cluster = file.entry("cluster").or_insert(Table::new().into()).as_table_mut()?;
        cluster.extend(changes.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
        let comment = String::from_iter(self.promise().lines().map(|line| format!("# {line}\n")));
        let variant = Configuration::parse(&format!("{}.toml", self.name()), &format!("{comment}{file}")).ok()?;
        let changes = changes.iter().map(|(key, value)| format!("{key} = {value}")).collect();
        Some(Configuration { changes, ..variant.with_bugs(self.bugs()) })
    }
}
