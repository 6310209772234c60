//! `--config` and `--config-file`. A file may hold secrets, so messages name its lines and never quote its values.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use tribunal_common::settings::{Support, broker, items};
use tribunal_language::nearest::nearest;
use tribunal_server::settings::properties::{self, Property};
use tribunal_server::settings::{self, WrongSetting};

use super::serve_args::{ServeArgs, advertised_address, listen_address};

const MAX_BYTES: u64 = 1 << 20;

/// A checked `server.properties`. Of a repeated name the last entry counts.
#[derive(Default)]
struct ConfigFile {
    path: PathBuf,
    entries: BTreeMap<String, Property>,
}

/// The flags of `serve`, completed from its `--config-file`, and that file's other settings as `NAME=VALUE`.
pub(super) fn for_serve(args: &ServeArgs) -> Result<(ServeArgs, Vec<String>), String> {
    let (mut file, mut args) = (ConfigFile::read(args.config_file.as_deref())?, args.clone());
    file.check_security(&[])?;
    if let Some(listen) = args.listen_flag {
        args.listen = listen;
    } else if args.node_id.is_none() {
        file.take_addresses(&mut args)?;
    }
    if args.scenario.is_none() && args.data.is_none() {
        args.data = file.take_folder()?;
    }
    if args.scenario.is_none() && args.brokers == 1 && args.racks.is_empty() {
        args.racks.extend(file.entries.remove("broker.rack").map(|rack| rack.value).filter(|rack| !rack.is_empty()));
    }
    Ok((args.clone(), file.finish(&args.settings)))
}

/// The settings that a hunt keeps in its scenarios: those of the file, then `given`, without secrets.
pub(super) fn for_hunt(
    path: Option<&Path>,
    given: &[String],
    security_flags: &[String],
) -> Result<Vec<String>, String> {
    let file = ConfigFile::read(path)?;
    let is_secret = |setting: &str| {
        setting.split_once('=').is_some_and(|(name, value)| settings::may_be_secret(name.trim(), value))
    };
    file.check_security(security_flags)?;
    Ok(file.finish(given).into_iter().chain(given.iter().filter(|setting| !is_secret(setting)).cloned()).collect())
}

/// Checks a setting of brokers in child processes. Their release decides which names it has.
pub(super) fn check_for_child(setting: &str) -> Result<(), String> {
    let (name, _) = setting.split_once('=').ok_or("--config: write NAME=VALUE")?;
    let (name, reserved) = (name.trim(), ["metadata.log.dir", "controller.quorum.bootstrap.servers"]);
    match flag_of(name).is_some() || reserved.contains(&name) {
        true => Err(format!("`{name}`: with --world, Tribunal sets the brokers' addresses and folders; leave it out")),
        false => Ok(()),
    }
}

/// The error for a name that `--config` does not accept.
pub(super) fn unknown(name: &str) -> String {
    match (flag_of(name), nearest(name, settings::names())) {
        (Some(flag), _) => format!("`{name}` is given by {flag}"),
        (None, Some(near)) => format!("`{name}` is no setting of these brokers; did you mean {near}?"),
        (None, None) => {
            format!("`{name}` is no setting of these brokers; they have Kafka 4.1's, such as message.max.bytes")
        }
    }
}

fn flag_of(name: &str) -> Option<&'static str> {
    match broker(name)?.support {
        Support::Flag(flag, _) => Some(flag),
        _ => None,
    }
}

/// Whether an unknown name can be shown. Other text may be a piece of a secret whose line lacks a backslash.
fn looks_like_a_name(text: &str) -> bool {
    let starts_like_one = |dot| settings::names().any(|known| known.starts_with(&text[..=dot]));
    text.len() < 100
        && text.chars().all(|c| c.is_ascii_alphabetic() || "._-".contains(c))
        && (text.find('.').is_some_and(starts_like_one) || nearest(text, settings::names()).is_some())
}

impl ConfigFile {
    fn read(path: Option<&Path>) -> Result<ConfigFile, String> {
        let Some(path) = path else { return Ok(ConfigFile::default()) };
        let (mut bytes, shown) = (Vec::new(), path.display());
        let read = std::fs::File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes));
        if read.map_err(|error| format!("--config-file {shown}: {error}"))? as u64 > MAX_BYTES {
            return Err(format!("--config-file {shown}: a properties file may have at most 1 MiB"));
        }
        let entries = properties::parse(&bytes)
            .map_err(|line| format!("{shown}:{line}: \\u needs four hexadecimal digits; write a backslash as \\\\"))?;
        let entries = entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect();
        let file = ConfigFile { path: path.to_owned(), entries };
        let mut in_order: Vec<_> = file.entries.values().filter(|entry| flag_of(&entry.name).is_none()).collect();
        in_order.sort_by_key(|entry| entry.line);
        for Property { name, value, .. } in in_order {
            let why = match settings::check(name, value) {
                Ok(()) => continue,
                Err(WrongSetting::Value(why)) => format!("{name}: {why}"),
                Err(WrongSetting::Unknown(_)) if looks_like_a_name(name) => unknown(name),
                Err(WrongSetting::Unknown(_)) => {
                    "this is no setting of Kafka 4.1; remove it, or end the line above with \\ if it continues a value"
                        .to_owned()
                }
            };
            return Err(file.mistake(name, &why));
        }
        if file.value("process.roles") == "controller" {
            return Err(file.mistake("process.roles", "this is a dedicated controller's file; give a broker's"));
        }
        Ok(file)
    }

    fn value(&self, name: &str) -> &str {
        self.entries.get(name).map_or("", |entry| &entry.value)
    }

    fn mistake(&self, name: &str, why: &str) -> String {
        format!("{}:{}: {why}", self.path.display(), self.entries.get(name).map_or(1, |entry| entry.line))
    }

    /// The names and addresses in a list of listeners, without the controller's. The one between brokers comes last.
    fn listeners(&self, setting: &str) -> Result<Vec<(&str, &str)>, String> {
        let all: Option<Vec<_>> = items(self.value(setting)).map(|listener| listener.split_once("://")).collect();
        let mut all = all.ok_or_else(|| self.mistake(setting, "a listener is NAME://HOST:PORT"))?;
        let controllers: BTreeSet<_> = items(self.value("controller.listener.names")).map(str::to_uppercase).collect();
        all.retain(|(name, _)| !controllers.contains(&name.to_uppercase()));
        all.sort_by_key(|(name, _)| name.eq_ignore_ascii_case(self.value("inter.broker.listener.name")));
        Ok(all)
    }

    /// Refuses listeners that ask for more security than the flags give.
    fn check_security(&self, flags: &[String]) -> Result<(), String> {
        let [tls, mutual, sasl] = ["--tls", "--tls-client-auth", "--sasl-users"]
            .map(|start| flags.iter().any(|flag| flag.starts_with(start)));
        let map = self.value("listener.security.protocol.map").to_uppercase().replace(' ', "");
        let protocols: BTreeMap<_, _> = items(&map).filter_map(|pair| pair.split_once(':')).collect();
        for setting in ["listeners", "advertised.listeners"] {
            for (name, _) in self.listeners(setting)? {
                let (name, own) =
                    (name.to_uppercase(), format!("listener.name.{}.ssl.client.auth", name.to_lowercase()));
                let protocol = protocols.get(name.as_str()).copied().unwrap_or(&name);
                // A SASL_SSL listener asks for certificates only by a setting of its own (KIP-684).
                let inherits = protocol == "SSL" && !self.entries.contains_key(&own);
                let asks_mutual = self.value(if inherits { "ssl.client.auth" } else { &own }) == "required";
                let missing = [
                    (protocol.ends_with("SSL") && !tls, "TLS (--tls)"),
                    (asks_mutual && !mutual, "client certificates (--tls-client-auth)"),
                    (protocol.starts_with("SASL_") && !sasl, "SASL (--sasl-users FILE)"),
                ];
                let missing: Vec<_> =
                    missing.iter().filter(|(is_missing, _)| *is_missing).map(|(_, what)| *what).collect();
                if !missing.is_empty() {
                    let why = format!(
                        "a listener asks for {}, which only these flags set up; give them, or remove the listener",
                        missing.join(" and ")
                    );
                    return Err(self.mistake(setting, &why));
                }
            }
        }
        Ok(())
    }

    /// Takes the addresses of the first client listener. Without `--allow-remote`, an empty host means loopback, and another
    /// advertised host is left out: it would send clients to the cluster that the file was written for.
    fn take_addresses(&mut self, args: &mut ServeArgs) -> Result<(), String> {
        const ADVERTISED: &str = "advertised.listeners";
        let wrong =
            |setting| self.mistake(setting, "the listener has no usable HOST:PORT; correct it, or give --listen");
        let listeners = self.listeners("listeners")?;
        if let Some((_, address)) = listeners.first() {
            let any = if args.allow_remote { "0.0.0.0" } else { "127.0.0.1" };
            let host = if address.starts_with(':') { any } else { "" };
            args.listen = listen_address(&format!("{host}{address}")).map_err(|_| wrong("listeners"))?;
        }
        if listeners.len() > 1 {
            eprintln!("warning: {}", self.mistake("listeners", "only the first listener for clients is opened"));
        }
        let name = listeners.first().map_or("PLAINTEXT", |(name, _)| name);
        let same = self.listeners(ADVERTISED)?.into_iter().find(|(other, _)| other.eq_ignore_ascii_case(name));
        let is_whole = |address: &str| !address.starts_with(':') && !address.ends_with(":0");
        if let Some((_, address)) = same.filter(|(_, address)| args.advertised.is_none() && is_whole(address)) {
            let address = advertised_address(address).map_err(|_| wrong(ADVERTISED))?;
            if args.allow_remote
                || address.host == "localhost"
                || address.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
            {
                args.advertised = Some(address);
                self.entries.remove(ADVERTISED);
            }
        }
        self.entries.remove("listeners");
        Ok(())
    }

    fn take_folder(&mut self) -> Result<Option<PathBuf>, String> {
        let name = if self.entries.contains_key("log.dirs") { "log.dirs" } else { "log.dir" };
        let mut folders: Vec<_> = items(self.value(name)).map(PathBuf::from).collect();
        if folders.len() > 1 {
            return Err(self.mistake(name, "a broker has one log directory here; name one, or give --data DIR"));
        }
        // Kafka does not start with foreign folders in its log directory.
        if folders.iter().any(|folder| folder.join("meta.properties").exists()) {
            return Err(self.mistake(
                name,
                "this log directory is already formatted, perhaps by Kafka; choose one with --data DIR",
            ));
        }
        self.entries.remove(name);
        Ok(folders.pop())
    }

    /// Prints one warning for all that has no effect, here or in `given`. Returns the file's settings without secrets.
    fn finish(self, given: &[String]) -> Vec<String> {
        let given = given.iter().filter_map(|setting| Some(setting.split_once('=')?.0.trim()));
        let unused =
            self.entries.keys().filter_map(|name| Some(format!("{name} (see {})", flag_of(name)?.split(' ').next()?)));
        let ignored = self.entries.keys().map(String::as_str).chain(given).filter(|name| settings::is_ignored(name));
        let names: BTreeSet<_> = ignored.map(|name| name.escape_debug().to_string()).chain(unused).collect();
        if !names.is_empty() {
            eprintln!("warning: these settings have no effect here: {}", Vec::from_iter(names).join(", "));
        }
        let is_kept =
            |entry: &Property| flag_of(&entry.name).is_none() && !settings::may_be_secret(&entry.name, &entry.value);
        self.entries.into_values().filter(is_kept).map(|entry| format!("{}={}", entry.name, entry.value)).collect()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_hunt_keeps_no_secrets_addresses_or_folders() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "num.partitions=3\nssl.key.password=s\nrsm.config.key=s\nlog.dirs=d\nlisteners=PLAINTEXT://:1";
        std::fs::write(&file, text).unwrap();
        let kept = super::for_hunt(Some(file.path()), &["sasl.jaas.config=s".into(), "num.partitions=4".into()], &[]);
        assert_eq!(kept.unwrap(), ["num.partitions=3", "num.partitions=4"]);
    }
}
