//! Finds Kafka's tools and their flags in a container's command. Nothing is run.

use tribunal_contract::{SortedMap, SortedSet};

use crate::input::is_in;
use crate::model::{Entries, Topic};
use crate::variables::{self, Variables};
use crate::version::Version;

/// The words of each simple command. Quotes are dropped, so that the commands inside `sh -c '…'` count too.
#[derive(Default)]
pub(crate) struct Script(Vec<Vec<String>>);

/// A program's name without its folder and `.sh`.
fn program(word: &str) -> &str {
    word.rsplit(['/', '(']).next().unwrap_or(word).trim_end_matches(')').trim_end_matches(".sh")
}

/// The values of `--flag VALUE` and `--flag=VALUE`. Kafka's tools take one dash too.
fn values<'w>(words: &'w [String], flag: &'w str) -> impl Iterator<Item = &'w str> {
    words.iter().enumerate().filter_map(move |(at, word)| {
        match word.strip_prefix('-')?.trim_start_matches('-').strip_prefix(flag)? {
            "" => Some(words.get(at + 1).map_or("", |value| value.trim_end_matches(')'))),
            rest => rest.strip_prefix('='),
        }
    })
}

fn settings(words: &[String], flag: &str, service: &str) -> Entries {
    let pairs = Vec::from_iter(values(words, flag).filter_map(|pair| pair.split_once('=')));
    Entries::of(&pairs, &format!("--{flag} of {service}"))
}

/// The value of `--replica-assignment`, which may have spaces around its commas and colons.
fn replica_assignment(words: &[String]) -> String {
    let Some(at) = words.iter().rposition(|word| word.contains("-replica-assignment")) else { return String::new() };
    let mut list = values(&words[at..], "replica-assignment").next().unwrap_or_default().to_owned();
    for word in words.iter().skip(at + if words[at].contains('=') { 1 } else { 2 }) {
        if !list.ends_with([',', ':']) && !word.starts_with([',', ':']) {
            break;
        }
        list += word.trim_end_matches(')');
    }
    list
}

/// The commands of each function of a script.
type Functions<'t> = SortedMap<&'t str, Vec<&'t str>>;

/// The name of the function that a command begins to define, and what follows that name.
fn definition(command: &str) -> Option<(&str, &str)> {
    let (before, rest) = command.split_once("()").or_else(|| {
        let at = command.find("function ")? + "function ".len();
        Some(command.split_at(command[at..].find(' ').map_or(command.len(), |length| at + length)))
    })?;
    let name = before.split_whitespace().next_back()?;
    let is_name = name.chars().all(|letter| variables::is_in_name(letter) || letter == '-');
    let has_body = rest.trim().is_empty() || rest.trim_start().starts_with('{');
    (is_name && has_body && !before.trim_start().starts_with("echo")).then_some((name, rest))
}

impl Script {
    /// Appends commands, with the body of a function in place of each call. Their plain assignments change `variables`.
    pub(crate) fn add(&mut self, text: &str, variables: &mut Variables) {
        let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        let lines = Vec::from_iter(lines.map(|line| line.split(" # ").next().unwrap_or(line)));
        let text = lines.join("\n").replace("\\\n", " ").replace("\n--", " --").replace(['"', '\'', '\\'], "");
        let (mut commands, mut room) = (text.split(['\n', ';', '&', '|']), text.len() * 16 + (1 << 20));
        let mut functions = Functions::new();
        while let Some(command) = commands.next() {
            let Some((name, first)) = definition(command) else {
                self.add_command(command, (&functions, 0), variables, &mut room);
                continue;
            };
            let mut open = 0;
            let body = [first].into_iter().chain(commands.by_ref()).map_while(|command| {
                let words = command.split_whitespace();
                open += words.map(|word| i32::from(word == "{") - i32::from(word == "}")).sum::<i32>();
                (open > 0 || !command.contains('}')).then(|| command.trim_start().trim_start_matches('{'))
            });
            functions.insert(name, body.collect());
        }
    }

    /// `depth` is the number of calls of functions around it. `room` is the number of bytes that expansions may still add.
    fn add_command(
        &mut self,
        command: &str,
        (functions, depth): (&Functions<'_>, u32),
        variables: &mut Variables,
        room: &mut usize,
    ) {
        let command =
            if *room > 0 { variables::expand(command, variables, &mut SortedSet::new()) } else { command.to_owned() };
        *room = room.saturating_sub(command.len() + 1);
        let is_prefix =
            |word: &&str| word.starts_with('-') || is_in("bash sh exec export env local then do", program(word));
        let words = Vec::from_iter(command.split_whitespace().skip_while(is_prefix).map(str::to_owned));
        for (name, value) in words.iter().map_while(|word| word.split_once('=')) {
            if name.chars().all(variables::is_in_name) {
                variables.insert(name.to_owned(), value.replace('`', "$"));
            }
        }
        match words.first().map(String::as_str) {
            Some("echo") if !command.contains('>') => {}
            Some(name) if let Some(body) = functions.get(name).filter(|_| depth < 8 && *room > 0) => {
                let mut arguments = &words[1..];
                for command in body {
                    if let Some(number) = command.trim().strip_prefix("shift") {
                        arguments = &arguments[number.trim().parse().unwrap_or(1).min(arguments.len())..];
                    }
                    for place in 0..9 {
                        let value = arguments.get(place).cloned().unwrap_or_default();
                        variables.insert((place + 1).to_string(), value);
                    }
                    let command = command.replace("$@", &arguments.join(" ")).replace("$*", &arguments.join(" "));
                    self.add_command(&command, (functions, depth + 1), variables, room);
                }
                (1..=9).for_each(|place: u32| _ = variables.remove(&place.to_string()));
            }
            Some(_) => self.0.push(words),
            None => {}
        }
    }

    pub(crate) fn words(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flatten().map(String::as_str)
    }

    /// Whether it names one of these programs, which are separated by spaces.
    pub(crate) fn runs(&self, programs: &str) -> bool {
        self.words().any(|word| is_in(programs, program(word)))
    }

    /// Whether it starts a broker without an image's start script.
    pub(crate) fn starts_directly(&self) -> bool {
        self.runs("kafka-server-start kafka.Kafka")
    }

    /// Whether it runs the start script of a known image.
    pub(crate) fn starts_image(&self) -> bool {
        let is_start =
            |word: &str| ["docker/run", "docker/launch", "kafka/run.sh"].iter().any(|end| word.contains(end));
        self.runs("start-kafka") || self.words().any(|word| is_start(word) || word == "/run.sh")
    }

    /// The scripts that it names, other than Kafka's tools.
    pub(crate) fn scripts(&self) -> SortedSet<String> {
        let is_script = |word: &&str| word.ends_with(".sh") && !is_in(TOOLS, program(word));
        self.words().filter(is_script).map(str::to_owned).collect()
    }

    /// Whether it runs clients or other servers, or only keeps its container alive.
    pub(crate) fn is_of_helper(&self) -> bool {
        self.runs(TOOLS) || self.0.last().is_none_or(|last| is_in("cat exit sleep tail true", program(&last[0])))
    }

    /// The properties file that the broker starts with.
    pub(crate) fn config_file(&self) -> Option<&str> {
        let mut after = self.words().skip_while(|word| !is_in("kafka-server-start kafka.Kafka", program(word))).skip(1);
        after.find(|word| !word.starts_with('-')).or(self.words().next().filter(|word| word.ends_with(".properties")))
    }

    pub(crate) fn overrides(&self, service: &str) -> Entries {
        settings(&self.0.concat(), "override", service)
    }

    /// The metadata version with which it formats a node's storage.
    pub(crate) fn metadata_version(&self) -> Option<Version> {
        let formats = self.0.iter().filter(|words| words.iter().any(|word| program(word) == "kafka-storage"));
        formats.flat_map(|words| values(words, "release-version")).find_map(Version::parse)
    }

    /// The topics that it creates, each with the address that it sends the request to.
    pub(crate) fn topics(&self, service: &str) -> Vec<(Topic, String)> {
        let (mut topics, mut looped) = (Vec::new(), None);
        for words in &self.0 {
            match &words[..] {
                [first, variable, _, names @ ..] if first == "for" => looped = Some((variable, names)),
                [first, ..] if first == "done" => looped = None,
                _ => {}
            }
            let value = |flag| values(words, flag).last();
            let (Some(_), Some(name)) = (value("create"), value("topic")) else { continue };
            let number = |flag| value(flag).and_then(|number| number.parse().ok());
            let topic = Topic {
                name: name.to_owned(),
                partitions: number("partitions"),
                replication: number("replication-factor"),
                settings: settings(words, "config", service),
                ..Topic::default()
            };
            let topic = topic.assigned(&replica_assignment(words));
            let address = value("bootstrap-server").or(value("zookeeper")).unwrap_or_default();
            let is_plain =
                |names: &[String]| topics.len() < 10_000 && names.iter().all(|name| !name.contains(['$', '`', '{']));
            let Some((variable, names)) = looped.filter(|(_, names)| is_plain(names)) else {
                topics.push((topic, address.to_owned()));
                continue;
            };
            for each in names {
                let name = variables::expand(name, &[(variable.clone(), each.clone())].into(), &mut SortedSet::new());
                topics.push((Topic { name, ..topic.clone() }, address.to_owned()));
            }
        }
        topics
    }
}

const TOOLS: &str = "connect-distributed connect-mirror-maker connect-standalone kafka-acls kafka-broker-api-versions \
    kafka-configs kafka-console-consumer kafka-console-producer kafka-consumer-groups kafka-consumer-perf-test \
    kafka-metadata-quorum kafka-mirror-maker kafka-producer-perf-test kafka-ready kafka-reassign-partitions \
    kafka-storage kafka-topics kafka-verifiable-consumer kafka-verifiable-producer kafkacat kcat zookeeper-server-start \
    zookeeper-shell";
