//! The listeners and folders of a `server.properties`. They describe another machine, and are used as far as they fit this one.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use tribunal_common::settings::items;
use tribunal_contract::{SortedMap, SortedSet};

use super::ConfigFile;
use super::error::{Mistake, SettingsError};
use crate::commands::serve_args::{ServeArgs, advertised_address, listen_address};

const ADVERTISED: &str = "advertised.listeners";
const LAYERS: [&str; 3] = ["TLS (--tls)", "client certificates (--tls-client-auth)", "SASL (--sasl-users FILE)"];

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

impl ConfigFile {
    /// The names and addresses in a list of listeners, without the controller's.
    fn listeners(&self, setting: &str) -> Result<Vec<(&str, &str)>, SettingsError> {
        let all: Option<Vec<_>> = items(self.value(setting)).map(|listener| listener.split_once("://")).collect();
        let mut all = all.ok_or_else(|| self.mistake(setting, Mistake::ListenerForm))?;
        let controllers: SortedSet<_> = items(self.value("controller.listener.names")).map(str::to_uppercase).collect();
        all.retain(|(name, _)| !controllers.contains(&name.to_uppercase()));
        Ok(all)
    }

    /// The name of the first client listener whose security is nearest to that of the flags. It must not ask for more.
    pub(super) fn client_listener(&self) -> Result<String, SettingsError> {
        let map = self.value("listener.security.protocol.map").to_uppercase().replace(' ', "");
        let protocols: SortedMap<_, _> = items(&map).filter_map(|pair| pair.split_once(':')).collect();
        let setting = if self.value("listeners").is_empty() { ADVERTISED } else { "listeners" };
        let mut names = Vec::from_iter(self.listeners(setting)?.iter().map(|(name, _)| name.to_uppercase()));
        let is_for_clients = |name: &String| !name.eq_ignore_ascii_case(self.value("inter.broker.listener.name"));
        if names.iter().any(is_for_clients) {
            names.retain(is_for_clients);
        }
        let compared = names.into_iter().map(|name| {
            let own = format!("listener.name.{}.ssl.client.auth", name.to_lowercase());
            let protocol = protocols.get(name.as_str()).copied().unwrap_or(&name);
            // A SASL_SSL listener asks for certificates only by a setting of its own (KIP-684).
            let inherits = protocol == "SSL" && !self.entries.contains_key(&own);
            let is_mutual = self.value(if inherits { "ssl.client.auth" } else { &own }) == "required";
            let asked =
                [protocol.ends_with("SSL"), protocol.ends_with("SSL") && is_mutual, protocol.starts_with("SASL_")];
            let differing = (0..LAYERS.len()).filter(|&at| asked[at] != self.target.layers[at]);
            (name, Vec::from_iter(differing.clone().filter(|&at| asked[at]).map(|at| LAYERS[at])), differing.count())
        });
        match compared.min_by_key(|(_, missing, differences)| (missing.len(), *differences)) {
            None => Ok("PLAINTEXT".to_owned()),
            Some((name, missing, _)) if missing.is_empty() => Ok(name),
            Some((_, missing, _)) => Err(self.mistake(setting, Mistake::ListenerSecurity { missing })),
        }
    }

    /// Moves the addresses of the listener `name` from the file into the arguments.
    pub(super) fn take_addresses(&mut self, name: &str, args: &mut ServeArgs) -> Result<(), SettingsError> {
        self.read_listen_address(name, args)?;
        self.take_advertised_address(name, args)?;
        self.entries.remove("listeners");
        Ok(())
    }

    /// Sets `args.listen` to the address of the listener `name`. Without `--allow-remote` its host is loopback.
    fn read_listen_address(&self, name: &str, args: &mut ServeArgs) -> Result<(), SettingsError> {
        let wrong_address = || self.mistake("listeners", Mistake::ListenerAddress);
        let listeners = self.listeners("listeners")?;
        if let Some((_, address)) = listeners.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)) {
            let (host, port) = address.rsplit_once(':').ok_or_else(wrong_address)?;
            let host = match host {
                "" if args.allow_remote => "0.0.0.0",
                "" => "127.0.0.1",
                _ if args.allow_remote || is_loopback(host) => host,
                _ => {
                    self.warn("listeners", "127.0.0.1 replaces the listener's host, which needs --allow-remote");
                    "127.0.0.1"
                }
            };
            args.listen = listen_address(&format!("{host}:{port}")).map_err(|_| wrong_address())?;
        }
        if listeners.len() > 1 {
            self.warn("listeners", "only the first listener for clients that fits the security flags is opened");
        }
        Ok(())
    }

    /// Takes the advertised address of the listener `name`, unless a flag gives one. Without `--allow-remote` a host other than
    /// loopback is left out: it would send clients to the cluster that the file was written for.
    fn take_advertised_address(&mut self, name: &str, args: &mut ServeArgs) -> Result<(), SettingsError> {
        let listener = self.listeners(ADVERTISED)?.into_iter().find(|(other, _)| other.eq_ignore_ascii_case(name));
        let Some((_, text)) = listener else { return Ok(()) };
        // It lacks a host or a port, or has a variable.
        let is_incomplete = text.starts_with(':') || text.ends_with(":0") || text.contains("${");
        if args.advertised.is_some() || is_incomplete {
            return Ok(());
        }
        let address = advertised_address(text).map_err(|_| self.mistake(ADVERTISED, Mistake::ListenerAddress))?;
        if args.allow_remote || is_loopback(&address.host) {
            args.advertised = Some(address);
            self.entries.remove(ADVERTISED);
        }
        Ok(())
    }

    /// Takes the log directory, if there is one that these brokers can use.
    pub(super) fn take_folder(&mut self) -> Option<PathBuf> {
        let name = if self.entries.contains_key("log.dirs") { "log.dirs" } else { "log.dir" };
        let mut folders: Vec<_> = items(self.value(name)).map(PathBuf::from).collect();
        let folder = folders.pop()?;
        let existing = folder.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
        let obstacles = [
            (!folders.is_empty(), "a broker has one log directory here"),
            (self.value(name).contains("${"), "variables are not resolved"),
            // Kafka does not start with foreign folders in its log directory.
            (folder.join("meta.properties").exists(), "it is already formatted, perhaps by Kafka"),
            (access(existing, Access::WRITE_OK).is_err(), "it cannot be written"),
        ];
        let obstacle = obstacles.iter().find(|(applies, _)| *applies);
        obstacle.inspect(|(_, why)| {
            self.warn(name, &format!("{name} is left out: {why}; choose a folder with --data DIR"))
        });
        self.entries.remove(name);
        obstacle.is_none().then_some(folder)
    }
}
