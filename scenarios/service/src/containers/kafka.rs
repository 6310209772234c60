//! The containers that become the run's brokers.

use std::cell::{Cell, RefCell};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tribunal_common::settings;
use tribunal_contract::NodeId;
use tribunal_hosts::{BrokerAccess, Programs, caller, clock, local_address_of};
use tribunal_language::internal::ImageKind;
use tribunal_language::settings::Scope;
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use tribunal_protocol::messages::{
    CreateTopicsRequest, DeleteGroupsRequest, DeleteTopicsRequest, ListGroupsRequest, MetadataRequest,
};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};

use super::Engine;
use super::container::{Container, Kind, State, texts, variables};
use super::exec::Ran;

const POLL: Duration = Duration::from_millis(100);
const WITHIN: Duration = Duration::from_secs(50);
/// The beginnings of the settings with which every Testcontainers module makes a single broker work.
const OF_ONE_BROKER: [&str; 6] = [
    "controller.",
    "group.initial.rebalance.delay.ms",
    "log.flush.interval.messages",
    "offsets.topic.",
    "share.coordinator.state.",
    "transaction.state.log.",
];

#[derive(Default)]
pub(super) struct Brokers {
    /// Whether the first container has settings that the brokers can get only at their start.
    pub(super) need_new_start: Cell<bool>,
    /// The topics that the run had before its first container.
    own_topics: RefCell<Option<Vec<Str>>>,
    access: Cell<BrokerAccess>,
    /// The fault that stops or pauses them in real time.
    fault: Cell<Option<usize>>,
}

/// The broker settings in a container's variables, as `NAME=VALUE`.
fn broker_settings(container: &Container) -> Vec<String> {
    let named = variables(&container.config).into_iter().filter_map(|(name, value)| {
        let name = name.strip_prefix("KAFKA_")?.trim_start_matches("CFG_").to_lowercase().replace('_', ".");
        let is_own = !settings::is_of_deployment(&name) && !OF_ONE_BROKER.iter().any(|start| name.starts_with(start));
        let differs = settings::broker(&name)?.default != Some(&value) || name.ends_with("replication.factor");
        (is_own && differs && Scope::Broker.uses(&name, &value) == Ok(true)).then(|| format!("{name}={value}"))
    });
    named.collect()
}

impl Engine {
    fn bootstrap(&self) -> impl Iterator<Item = SocketAddr> {
        let given = self.environment.iter().find(|(name, _)| *name == "KAFKA_BOOTSTRAP_SERVERS");
        (1..).zip(given.into_iter().flat_map(|(_, all)| all.split(','))).filter_map(|(id, address)| {
            match clock::is_simulated() {
                true => Some(local_address_of(NodeId(id)).into()),
                false => Some((Ipv4Addr::LOCALHOST, address.rsplit(':').next()?.parse().ok()?).into()),
            }
        })
    }

    /// Lets each of the container's ports lead to the first broker.
    pub(super) fn lead_to_brokers(&self, container: &Container) -> Result<(), String> {
        let first = self.bootstrap().next().ok_or("the run has no broker")?.port();
        for (own, fixed) in container.wanted_ports() {
            let is_registry = container.kind == Kind::Known(ImageKind::Redpanda) && own == ImageKind::Registry.port();
            match (fixed.filter(|port| *port != first), Programs::current()) {
                _ if is_registry => continue,
                (Some(port), Some(programs)) => {
                    programs.change(|all| programs.hosts.borrow_mut().name_broker(NodeId(1), ("localhost", port), all))
                }
                (Some(port), None) => self.note(format!(
                    "no broker listens at the container's fixed port {port}; give --listen 127.0.0.1:{port}"
                )),
                (None, _) => {}
            }
            container.ports.borrow_mut().insert(own, fixed.filter(|_| clock::is_simulated()).unwrap_or(first));
        }
        Ok(())
    }

    pub(super) async fn start_kafka(&self, container: &Container, is_first: bool) -> Result<String, String> {
        let protocols = container
            .variable(&["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP"])
            .unwrap_or_default();
        if protocols.contains("SASL") || protocols.contains("SSL") {
            self.note(format!(
                "the TLS and SASL listeners of {} are not set up: all its ports lead to the run's own listener",
                container.image()
            ));
        }
        if let Some(id) =
            container.variable(&["KAFKA_NODE_ID", "KAFKA_BROKER_ID", "KAFKA_CFG_NODE_ID"]).filter(|id| id != "1")
        {
            self.note(format!("the container's node id {id} is not used: the ids of the run's brokers count from 1"));
        }
        self.set_access(BrokerAccess::Open).await?;
        if is_first {
            self.apply_settings(container).await?;
            self.lead_to_brokers(container)?;
            self.empty_brokers().await?;
        }
        // Node's module waits for a line that its own start script prints.
        let script = texts(&container.config["Cmd"]).join(" ");
        script
            .split("echo '")
            .skip(1)
            .filter_map(|rest| rest.split_once('\''))
            .for_each(|(line, _)| container.print(line));
        if container.kind == Kind::Known(ImageKind::Redpanda)
            && container.wanted_ports().contains_key(&ImageKind::Registry.port())
        {
            self.start_server(container, ImageKind::Registry, is_first).await?;
            return Ok("the run's brokers and Tribunal's schema registry, without Redpanda's settings, admin API and HTTP proxy".to_owned());
        }
        Ok("the run's brokers, with their own listeners and internal topics".to_owned())
    }

    async fn apply_settings(&self, container: &Container) -> Result<(), String> {
        let given = match &self.run {
            Some(run) => run.with(|context, _| context.scenario.live().serve.config.clone().unwrap_or_default()).await,
            None => Vec::new(),
        };
        let mut lacking = broker_settings(container);
        lacking.retain(|setting| !given.contains(setting));
        let is_open = |setting: &&String| given.iter().all(|own| own.split('=').next() != setting.split('=').next());
        let new = Vec::from_iter(lacking.iter().filter(is_open).cloned());
        if let Some(programs) =
            Programs::current().filter(|_| !new.is_empty() && self.brokers.own_topics.borrow().is_none())
        {
            programs.wanted_settings.replace(new);
            self.brokers.need_new_start.set(true);
            return Err("the run begins again with its settings".to_owned());
        }
        for setting in lacking {
            self.note(format!(
                "a container of {} has {setting}, which the brokers have only if the run gets --config {setting}",
                container.image()
            ));
        }
        Ok(())
    }

    /// The responses of all brokers that give one.
    async fn ask_all(&self, version: i16, body: impl Into<RequestBody>) -> Vec<ResponseBody> {
        let (body, mut responses) = (body.into(), Vec::new());
        let addresses = match &self.run {
            Some(run) => {
                run.with(|context, _| context.cluster.brokers().into_iter().map(|(_, address, _)| address).collect())
                    .await
            }
            None => Vec::from_iter(self.bootstrap()),
        };
        for broker in addresses {
            responses.extend(match &self.run {
                Some(run) => run.request(broker, version, body.clone()).await,
                None => caller::request(broker, version, body.clone()).await,
            });
        }
        responses
    }

    /// The topics that each broker knows.
    async fn topics(&self) -> Vec<Vec<Str>> {
        let responses = self.ask_all(9, MetadataRequest { topics: None, ..Default::default() }).await;
        let known = responses
            .into_iter()
            .filter_map(|one| if let ResponseBody::Metadata(all) = one { Some(all.topics) } else { None });
        known
            .map(|all| all.into_iter().filter(|topic| !topic.is_internal).filter_map(|topic| topic.name).collect())
            .collect()
    }

    /// Removes what earlier containers have left.
    async fn empty_brokers(&self) -> Result<(), String> {
        if self.containers.borrow().iter().any(|other| other.has_brokers() && other.is_running()) {
            self.note("Kafka containers that run at the same time share the brokers and their topics".to_owned());
            return Ok(());
        }
        let began = clock::now();
        while clock::since(began) < WITHIN {
            let known = self.topics().await;
            let own = self.brokers.own_topics.borrow_mut().get_or_insert_with(|| known.concat()).clone();
            let left = tribunal_contract::SortedSet::from_iter(
                known.concat().into_iter().filter(|topic| !own.contains(topic)),
            );
            if left.is_empty() && !known.is_empty() {
                let lists = self.ask_all(3, ListGroupsRequest::default()).await;
                let groups = lists
                    .into_iter()
                    .filter_map(|one| if let ResponseBody::ListGroups(all) = one { Some(all.groups) } else { None });
                let groups_names = Vec::from_iter(groups.flatten().map(|group| group.group_id));
                if !groups_names.is_empty() {
                    self.ask_all(2, DeleteGroupsRequest { groups_names }).await;
                }
                return Ok(());
            }
            self.ask_all(
                5,
                DeleteTopicsRequest {
                    topic_names: left.into_iter().collect(),
                    timeout_ms: 5_000,
                    ..Default::default()
                },
            )
            .await;
            clock::sleep(POLL).await;
        }
        Err(format!(
            "the topics of the container before it are not gone after {WITHIN:?}; close that container's clients"
        ))
    }

    /// The brokers serve the program while one of their containers runs.
    pub(super) async fn follow_kafka_containers(&self) -> Result<(), String> {
        let states =
            Vec::from_iter(self.containers.borrow().iter().filter(|one| one.has_brokers()).map(|one| one.state()));
        let access = match () {
            () if states.contains(&State::Paused) => BrokerAccess::Held,
            () if !states.is_empty() && states.iter().all(|state| matches!(state, State::Exited(_))) => {
                BrokerAccess::Refused
            }
            () => BrokerAccess::Open,
        };
        self.set_access(access).await
    }

    async fn set_access(&self, access: BrokerAccess) -> Result<(), String> {
        match (Programs::current(), &self.run) {
            _ if self.brokers.access.replace(access) == access => {}
            // A fault of the plan would happen twice in a replay, in which the suite asks for it again.
            (Some(programs), _) => programs.change(|all| programs.hosts.borrow_mut().set_broker_access(access, all)),
            (None, Some(run)) => {
                let (last, keys) = (
                    self.brokers.fault.take(),
                    match access {
                        BrokerAccess::Held => Some("pause = { broker = \"all\" }\nfor = \"1h\""),
                        BrokerAccess::Open => None,
                        BrokerAccess::Refused => Some("crash = { broker = \"all\" }\nfor = \"1h\""),
                    },
                );
                let changed = run.with(move |context, run| {
                    last.into_iter().for_each(|fault| _ = run.heal(Some(fault)));
                    keys.map(|keys| context.inject(run, keys, "by the suite").map(|_| run.plan().faults.len() - 1))
                        .transpose()
                });
                self.brokers.fault.set(changed.await?);
            }
            (None, None) if access == BrokerAccess::Held => {
                return Err("these brokers cannot pause: add --deterministic, or give --scenario".to_owned());
            }
            (None, None) => self.note(
                "the brokers run on when their container stops, unless the run has --deterministic or --scenario"
                    .to_owned(),
            ),
        }
        Ok(())
    }

    /// `kafka-topics` with `--list` or `--create`.
    pub(super) async fn run_kafka_tool(&self, words: &[String]) -> Result<Ran, String> {
        let tool = words.first().and_then(|path| path.rsplit('/').next()).unwrap_or_default().trim_end_matches(".sh");
        let unknown = || {
            format!("the stand-in for Docker has only kafka-topics with --create or --list, and no such use of {tool}")
        };
        let mut topic = CreatableTopic { num_partitions: -1, replication_factor: -1, ..Default::default() };
        let mut rest =
            words.iter().skip(1).flat_map(|word| word.splitn(if word.starts_with("--") { 2 } else { 1 }, '='));
        while let Some(flag) = rest.next().filter(|_| tool == "kafka-topics") {
            let value = if ["--create", "--if-not-exists", "--list"].contains(&flag) {
                continue;
            } else {
                rest.next().ok_or_else(unknown)?
            };
            match (flag, value.split_once('=')) {
                ("--bootstrap-server" | "--zookeeper", _) => {}
                ("--config", Some((name, value))) => {
                    topic.configs.push(CreatableTopicConfig { name: name.into(), value: Some(value.into()) })
                }
                ("--partitions", _) => topic.num_partitions = value.parse().map_err(|_| unknown())?,
                ("--replication-factor", _) => topic.replication_factor = value.parse().map_err(|_| unknown())?,
                ("--topic", _) => topic.name = value.into(),
                _ => return Err(unknown()),
            }
        }
        let has = |flag: &str| tool == "kafka-topics" && words.iter().any(|word| word == flag);
        Ok(match self.topics().await.pop() {
            _ if !has("--create") && !has("--list") => return Err(unknown()),
            None => Ran::with(1, "no broker responds".to_owned()),
            Some(all) if has("--list") => Ran {
                output: all.iter().flat_map(|name| format!("{name}\n").into_bytes()).collect(),
                ..Ran::with(0, String::new())
            },
            Some(all) if all.contains(&topic.name) => {
                Ran::with(i32::from(!has("--if-not-exists")), format!("Topic '{}' already exists.", topic.name))
            }
            Some(_) => self.create_topic(topic).await,
        })
    }

    async fn create_topic(&self, topic: CreatableTopic) -> Ran {
        let (began, name, mut error) = (clock::now(), topic.name.clone(), ErrorCode::RequestTimedOut);
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 5_000, ..Default::default() };
        while clock::since(began) < WITHIN
            && (error.is_retriable() || matches!(error, ErrorCode::None | ErrorCode::TopicAlreadyExists))
        {
            self.ask_all(7, request.clone())
                .await
                .iter()
                .for_each(|response| response.for_each_error(&mut |code| error = ErrorCode::from_code(code)));
            clock::sleep(POLL).await;
            if let known @ [_, ..] = &self.topics().await[..]
                && known.iter().all(|all| all.contains(&name))
            {
                return Ran { output: format!("Created topic {name}.\n").into_bytes(), ..Ran::with(0, String::new()) };
            }
        }
        Ran::with(1, error.sentence().to_string())
    }
}
