//! The scenario of a compose project's own programs, with their servers and the names by which they reach the brokers.

use std::path::Path;

use toml_edit::{Array, Key, Value};
use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::{FILL_IN, ImageKind, Server};

use crate::model::Cluster;
use crate::remarks::{Remarks, joined, printable};
use crate::service::{Condition, Mount, Service};

const INIT_SCRIPTS: &str = "/docker-entrypoint-initdb.d";

#[derive(Default)]
pub(crate) struct Services {
    pub(crate) all: SortedMap<String, Service>,
    /// Those that are neither Kafka nor one of its tools, and that start without `--profile`.
    pub(crate) own: SortedSet<String>,
    /// Dashboards and tools for monitoring, which are not among those.
    pub(crate) monitoring: SortedSet<String>,
}

pub(crate) fn server_of(service: &Service) -> Option<Server> {
    // Migrations and backups use the image of their server for its client.
    let starts_server = |word: &String| {
        word.starts_with('-') || ["mariadbd", "mysqld", "postgres", "-server"].iter().any(|end| word.ends_with(end))
    };
    ImageKind::of(&service.image)?.server().filter(|_| service.words.concat().first().is_none_or(starts_server))
}

impl Services {
    /// The tables that follow those of the cluster. `None` if the project has only Kafka.
    pub(crate) fn tables(&self, cluster: &Cluster, remarks: &mut Remarks) -> Option<String> {
        self.own.iter().find(|name| server_of(&self.all[*name]) != Some(Server::Registry))?;
        let mut text = format!("\n[serve]\nbroker_names = {}\n", self.broker_names(cluster));
        let mut waiting = Vec::from_iter(&self.own);
        while !waiting.is_empty() {
            let can_start = |name: &&String| self.all[*name].depends_on.keys().all(|other| !waiting.contains(&other));
            let name = waiting.remove(waiting.iter().position(can_start).unwrap_or(0));
            text += &self.app(name, &waiting, remarks);
        }
        self.monitoring
            .iter()
            .for_each(|name| remarks.list("no apps, because they are dashboards or monitoring", name));
        let is_left_out = |name: &&String| {
            !self.own.contains(*name)
                && !self.monitoring.contains(*name)
                && cluster.nodes.iter().all(|node| node.name != **name)
        };
        self.all
            .keys()
            .filter(is_left_out)
            .for_each(|name| remarks.list("no apps, because they belong to Kafka or need a profile", name));
        Some(text)
    }

    pub(crate) fn broker_names(&self, cluster: &Cluster) -> Array {
        let brokers = cluster.nodes.iter().filter(|node| node.is_broker());
        let addresses = brokers.filter_map(|node| {
            let service = self.all.get(&node.name)?;
            let listeners = ["advertised.listeners", "listeners"]
                .iter()
                .filter_map(|name| node.settings.get(name))
                .flat_map(|all| all.split(','));
            let parts = |listener: &str| {
                let (host, port) = listener
                    .split_once("://")
                    .filter(|(name, _)| !name.contains("CONTROLLER"))?
                    .1
                    .trim()
                    .rsplit_once(':')?;
                Some((host.replace("127.0.0.1", "localhost"), port.parse::<u16>().ok()?))
            };
            let mut listeners = Vec::from_iter(listeners.filter_map(parts));
            listeners.extend(listeners.is_empty().then(|| (String::new(), 9092)));
            let is_name =
                |host: &&String| host.starts_with(char::is_alphabetic) && host.chars().all(crate::model::is_plain);
            let all = listeners.iter().flat_map(|(host, port)| {
                service
                    .aliases
                    .iter()
                    .chain([&node.name, host])
                    .filter(is_name)
                    .map(move |host| format!("{host}:{port}"))
            });
            SortedSet::from_iter(all).into_iter().reduce(|all, one| format!("{all},{one}"))
        });
        addresses.collect()
    }

    /// `later` are the apps that follow it in the file.
    fn app(&self, name: &str, later: &[&String], remarks: &mut Remarks) -> String {
        let service = &self.all[name];
        let mut text = format!("\n[[app]]\nname = {}\n", Value::from(name));
        let mut variables = service.variables();
        match server_of(service) {
            Some(Server::Registry) => return text + "server = \"registry\"\n",
            Some(server) => text += &server_keys(name, service, server, false, remarks),
            None => text += &self.program_keys(name, later, remarks),
        }
        for alias in service.aliases.iter().filter(|alias| *alias != name) {
            remarks.list("other host names, which the apps must replace", format!("{alias} by {name}"));
        }
        service
            .missing
            .iter()
            .for_each(|path| remarks.list("add the variables of these missing files", path.display().to_string()));
        for (variable, _) in
            variables.extract_if(.., |variable, _| crate::input::is_in("HOME JAVA_HOME PATH PGDATA", variable))
        {
            remarks.list("left out, because they name folders of an image", format!("{variable} of {name}"));
        }
        text.extend((!variables.is_empty()).then_some("[app.env]\n"));
        for (variable, value) in variables {
            let is_open = value.contains("${") || value.strip_prefix('$') == Some(&variable);
            if is_open {
                remarks
                    .list("fill in the variables that Compose takes from your shell", format!("{variable} of {name}"));
            }
            text += &format!(
                "{} = {}\n",
                Key::new(variable),
                Value::from(if is_open { format!("{FILL_IN}: {value}") } else { value })
            );
        }
        text
    }

    fn program_keys(&self, name: &str, later: &[&String], remarks: &mut Remarks) -> String {
        let (service, words) = (&self.all[name], self.all[name].words.concat());
        let origin = service.build.as_ref().map_or(format!("the image {}", service.image), |(context, _)| {
            format!("the image built from {}", context.display())
        });
        let mut text =
            format!("# It runs on this computer, in the working folder, in place of {}.\n", printable(&origin));
        // Only the Dockerfile tells whether the image has an entry point before these words.
        let is_complete = words.first().is_some_and(|first| !first.starts_with('-'));
        let words = words.iter().map(|word| on_this_computer(service, word));
        text += &format!(
            "command = {}\n",
            Array::from_iter((!is_complete).then(|| FILL_IN.to_owned()).into_iter().chain(words))
        );
        remarks.list(
            if is_complete {
                "check that these apps' commands work on this computer"
            } else {
                "fill in the command of"
            },
            name,
        );
        text.extend(
            service
                .replicas
                .iter()
                .filter_map(|count| Some(format!("instances = {}\n", count.trim().parse::<u32>().ok()?))),
        );
        text.extend(
            (!service.health_check.is_empty())
                .then(|| format!("ready = {}\n", Array::from_iter(&service.health_check))),
        );
        let mut awaited = Array::new();
        for (other, condition) in service
            .depends_on
            .iter()
            .filter(|(other, _)| self.own.contains(*other) && server_of(&self.all[*other]).is_none())
        {
            match (condition, self.all[other].health_check.is_empty()) {
                (Condition::Started, _) => {}
                (Condition::Completed, true) | (Condition::Healthy, false)
                    if other != name && !later.contains(&other) =>
                {
                    awaited.push(other)
                }
                _ => {
                    remarks.list("add `starts_after` and `ready` for these conditions", format!("{name} after {other}"))
                }
            }
        }
        text.extend((!awaited.is_empty()).then(|| format!("starts_after = {awaited}\n")));
        text
    }
}

/// The file on this computer, if a word of a command names one that is mounted or built into the image.
pub(crate) fn on_this_computer(service: &Service, word: &str) -> String {
    let mounted = service.mounts.iter().rev().filter_map(|(target, mount)| match mount {
        Mount::Path(source) => Some(source.join(Path::new(word).strip_prefix(target).unwrap_or(Path::new(word)))),
        _ => None,
    });
    let built = service.build.iter().map(|(context, _)| context.join(word));
    let found =
        mounted.chain(built).map(|path| std::path::PathBuf::from_iter(path.components())).find(|path| path.is_file());
    found.map_or(word.to_owned(), |path| path.display().to_string())
}

/// `keeps_password` is for a scenario that the user does not get as a file.
pub(crate) fn server_keys(
    name: &str,
    service: &Service,
    server: Server,
    keeps_password: bool,
    remarks: &mut Remarks,
) -> String {
    let kind = match server {
        Server::MariaDb => "mariadb",
        Server::Postgres => "postgres",
        _ => "redis",
    };
    let mut text = format!("server = \"{kind}\"\nimage = {}\n", Value::from(&service.image));
    let (words, mut config, mut unread) = (service.words.concat(), Array::new(), Vec::new());
    let mut words =
        words.iter().skip(usize::from(words.first().is_some_and(|first| !first.starts_with('-')))).peekable();
    while let Some(word) = words.next() {
        let value = Vec::from_iter(std::iter::from_fn(|| words.next_if(|next| !next.starts_with('-')).cloned()));
        // MariaDB lacks some of MySQL's options, and then only warns.
        let prefix = if ImageKind::of(&service.image) == Some(ImageKind::MySql) { "loose-" } else { "" };
        match word.strip_prefix("--") {
            Some("requirepass") if !keeps_password => unread.push(word),
            Some(setting) if setting.contains('=') => config.push(format!("{prefix}{setting}")),
            Some(setting) => config.push(format!(
                "{prefix}{setting}={}",
                if value.is_empty() { "ON".to_owned() } else { value.join(" ") }
            )),
            None if word == "-c" => config.extend(value),
            None => unread.push(word),
        }
    }
    if !unread.is_empty() {
        remarks.list("arguments of servers that are left out", format!("{} of {name}", joined(unread, 5)));
    }
    let mut scripts = SortedMap::new();
    for (target, mount) in &service.mounts {
        match (mount, target.strip_prefix(INIT_SCRIPTS).map(|name| name.trim_start_matches('/'))) {
            (Mount::Path(folder), Some("")) if let Ok(entries) = folder.read_dir() => {
                scripts.extend(entries.flatten().map(|entry| (entry.file_name(), entry.path())))
            }
            (Mount::Path(file), Some(name)) if file.is_file() => _ = scripts.insert(name.into(), file.clone()),
            (Mount::Volume | Mount::Memory, None) => {}
            _ => remarks.list("mounts of servers that are left out", format!("{target} of {name}")),
        }
    }
    scripts.retain(|name, _| [".sh", ".sql", ".sql.gz"].iter().any(|end| name.to_string_lossy().ends_with(end)));
    for (key, list) in
        [("config", config), ("init_scripts", scripts.values().map(|path| path.display().to_string()).collect())]
    {
        text.extend((!list.is_empty()).then(|| format!("{key} = {list}\n")));
    }
    text
}

/// The tables that say what goes into the service and what must come out. No compose file tells that.
pub(crate) fn checks(topic: &str) -> String {
    format!(
        "\n# The input is an example. `file` gives it your own records.\n[[workload]]\nkind = \"producer\"\ntopic = \"{topic}\"\nrate = \"10/s\"\nfor = \"3s\"\n\n\
         # Give a command that prints each result, such as a query, or name the output topic with `to`.\n\
         [[delivery]]\nfrom = \"{topic}\"\nto_command = [\"{FILL_IN}\"]\n"
    )
}
