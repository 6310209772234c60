//! The containers of Kafka. One cluster of them at a time is the run's brokers, which get faults. Each other one is a process.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_common::settings;
use tribunal_contract::{NodeId, Span};
use tribunal_hosts::{BrokerAccess, Programs, command};
use tribunal_language::ImageKind;
use tribunal_language::settings::Scope;

use crate::admin::{Admin, bootstrap};
use crate::container::{Backing, Container, Kind, State, variables};
use crate::engine::Engine;
use crate::error::{ContainerError, KafkaError, PortError, ProcessError};
use crate::run::Run;
use crate::{kafka_tools, redpanda};

/// The beginnings of the settings with which every Testcontainers module makes a single broker work.
const OF_ONE_BROKER: [&str; 5] = [
    "controller.",
    "log.flush.interval.messages",
    "offsets.topic.",
    "share.coordinator.state.",
    "transaction.state.log.",
];

fn is_redpanda(container: &Container) -> bool {
    container.kind() == Kind::Known(ImageKind::Redpanda)
}

/// The container's variables that name a setting of Kafka, by that name.
fn named_settings(container: &Container) -> BTreeMap<String, String> {
    let name = |variable: &str| {
        Some(variable.strip_prefix("KAFKA_")?.trim_start_matches("CFG_").to_lowercase().replace('_', "."))
    };
    variables(&container.config).into_iter().filter_map(|(variable, value)| Some((name(&variable)?, value))).collect()
}

/// The listeners other than the controller's, each with whether it has TLS or SASL, and its port.
fn listeners(settings: &BTreeMap<String, String>) -> Vec<(&str, bool, u16)> {
    let list = |name: &str| settings.get(name).into_iter().flat_map(|all| all.split(',')).map(str::trim);
    let given = if settings.contains_key("listeners") { list("listeners") } else { list("advertised.listeners") };
    let all = given.filter_map(|listener| {
        let (name, address) = listener.split_once("://")?;
        let mapped = list("listener.security.protocol.map").find_map(|pair| pair.strip_prefix(name)?.strip_prefix(':'));
        let is_secured = ["SASL", "SSL"].iter().any(|start| mapped.unwrap_or(name).to_uppercase().starts_with(start));
        Some((name, is_secured, address.rsplit(':').next()?.parse().ok()?))
    });
    all.filter(|(name, ..)| list("controller.listener.names").all(|other| other != *name)).collect()
}

/// Whether our brokers use a setting. `None` if it is unknown, or has Kafka's default.
pub(crate) fn takes_effect(name: &str, value: &str) -> Option<bool> {
    let is_set = settings::broker(name)?.default != Some(value) || name.ends_with("replication.factor");
    is_set.then(|| Scope::Broker.uses(name, value) == Ok(true))
}

/// Those of the settings that the run's brokers do not have. `None` if the run must end, to begin again with them.
pub(crate) async fn lacking_settings(
    run: Option<&dyn Run>,
    mut lacking: Vec<String>,
    is_first: bool,
) -> Option<Vec<String>> {
    let given = match run {
        Some(run) => run.given_settings().await,
        None => Vec::new(),
    };
    lacking.retain(|setting| !given.contains(setting));
    // The delay is short by default, and a new start would gain nothing.
    let delay = match run {
        Some(run) => run.rebalance_delay().await,
        None => Span::ZERO,
    };
    lacking.retain(|setting| setting != "group.initial.rebalance.delay.ms=0" || delay >= Span::from_millis(1_000));
    let is_open = |setting: &&String| given.iter().all(|own| own.split('=').next() != setting.split('=').next());
    let new = Vec::from_iter(lacking.iter().filter(is_open).cloned());
    let Some(programs) = Programs::current().filter(|_| !new.is_empty() && is_first) else { return Some(lacking) };
    // The next start goes on from here, and so does not build the program again.
    programs.processes.borrow_mut().save_start();
    programs.wanted_settings.replace(new);
    None
}

/// The broker settings that differ from Kafka's defaults, as `NAME=VALUE`: those that the brokers have, and the others.
fn broker_settings(container: &Container) -> [Vec<String>; 2] {
    if is_redpanda(container) {
        return [redpanda::broker_settings(container), Vec::new()];
    }
    let mut all = [Vec::new(), Vec::new()];
    for (name, value) in named_settings(container) {
        let is_own = !settings::is_of_deployment(&name) && !OF_ONE_BROKER.iter().any(|start| name.starts_with(start));
        if let Some(is_used) = takes_effect(&name, &value).filter(|_| is_own) {
            all[usize::from(!is_used)].push(if is_used { format!("{name}={value}") } else { name });
        }
    }
    all
}

/// What the containers of one cluster have in common, and the number of its brokers if that tells it.
fn cluster_of(container: &Container) -> Option<(String, usize)> {
    let own = named_settings(container);
    let shared = ["controller.quorum.voters", "controller.quorum.bootstrap.servers", "zookeeper.connect"]
        .iter()
        .find_map(|name| own.get(*name))?;
    let is_voter = own.get("process.roles").is_some_and(|roles| roles.contains("controller"));
    let size = if is_voter { shared.split(',').count() } else { 1 };
    let is_local = ["127.0.0.1", "localhost"].iter().any(|name| shared.contains(name));
    (size > 1 || !is_local && !is_voter).then(|| (shared.clone(), size))
}

fn node_id(container: &Container) -> Option<u32> {
    let own = named_settings(container);
    own.get("node.id").or(own.get("broker.id"))?.parse().ok()
}

/// The ids of the brokers of a container's cluster, which has so many.
fn node_ids(container: &Container, brokers: usize) -> Vec<u32> {
    let voters = cluster_of(container).unwrap_or_default().0;
    let given = match brokers {
        1 => Vec::from_iter(node_id(container)),
        _ => voters.split(',').filter_map(|voter| voter.trim().split_once('@')?.0.parse().ok()).collect(),
    };
    if given.len() == brokers { given } else { (1..).take(brokers).collect() }
}

impl Engine {
    fn admin(&self) -> Admin<'_> {
        Admin::OfRun(self.run.as_deref(), &self.environment)
    }

    /// The brokers that a container means by an address: those at that port or name, its own, or those that have started last.
    pub(crate) fn brokers_named(&self, container: &Container, address: &str) -> Admin<'_> {
        let all = Vec::from_iter(
            self.containers.borrow().iter().filter(|one| one.has_brokers() && one.is_running()).cloned(),
        );
        let has_port =
            |one: &&Rc<Container>| one.ports.borrow().values().any(|port| address.ends_with(&format!(":{port}")));
        let named = self.named_in(address).or_else(|| all.iter().rfind(has_port).cloned());
        let meant =
            named.as_deref().or(container.has_brokers().then_some(container)).or(all.last().map(|last| &**last));
        match meant.and_then(|one| one.backing.borrow().clone()) {
            Some(Backing::Own(ports, place)) => Admin::Own(ports[place]),
            Some(Backing::Shared(port)) => Admin::Own(port),
            _ => self.admin(),
        }
    }

    /// Lets each of the container's ports lead to one of the run's brokers.
    pub(crate) fn lead_to_run(&self, container: &Container, broker: u32) -> Result<(), ContainerError> {
        let port = bootstrap(&self.environment).get(broker as usize - 1).ok_or(KafkaError::NoBroker)?.port();
        if let Some(programs) = Programs::current() {
            for fixed in container
                .wanted_ports()
                .into_values()
                .flatten()
                .filter(|fixed| *fixed != port && container.has_brokers())
            {
                programs
                    .change(|all| programs.hosts.borrow_mut().name_broker(NodeId(broker), ("localhost", fixed), all));
            }
        }
        Ok(self.lead_to_broker(container, port)?)
    }

    fn lead_to_broker(&self, container: &Container, port: u16) -> Result<(), PortError> {
        if !is_redpanda(container) {
            return self.connect(container, |_| port, None);
        }
        let registry = container.ports.borrow().get(&ImageKind::Registry.port()).copied();
        let server_of = |own| match registry {
            Some(registry) if own == ImageKind::Registry.port() => registry,
            _ if redpanda::ABSENT_SERVICES.contains(&own) => self.port_of_absent_services,
            _ => port,
        };
        self.connect(container, server_of, None)
    }

    /// Refuses or names what the container asks for and does not get.
    fn check_kafka(&self, container: &Container) -> Result<(), KafkaError> {
        let (own, image) = (named_settings(container), container.image());
        let has = |name: &str, part: &str| own.get(name).is_some_and(|value| value.to_uppercase().contains(part));
        if has("authorizer.class.name", ".") {
            if !has("allow.everyone.if.no.acl.found", "TRUE") && !has("super.users", "USER:") {
                return Err(KafkaError::Authorizer);
            }
            self.note(format!("the authorizer of {image} is not set up: every client may do everything"));
        }
        let (secured, plain): (Vec<_>, Vec<_>) =
            listeners(&own).into_iter().partition(|(_, is_secured, _)| *is_secured);
        let names = Vec::from_iter(secured.iter().map(|(name, ..)| *name)).join(", ");
        let is_published = |(.., port): &(&str, bool, u16)| container.wanted_ports().contains_key(port);
        if !secured.is_empty()
            && !plain.iter().any(is_published)
            && (plain.is_empty() || secured.iter().any(is_published))
        {
            return Err(KafkaError::SecuredListeners(names));
        } else if !secured.is_empty() {
            self.note(format!(
                "the listener {names} of {image} has no TLS or SASL: all its ports lead to one plain listener"
            ));
        }
        if let [_, unused] = broker_settings(container)
            && !unused.is_empty()
        {
            self.note(format!("these settings of {image} have no effect on Tribunal's brokers: {}", unused.join(", ")));
        }
        let script = self.script_of(container).0;
        if let Some(tool) = kafka_tools::TOOLS.iter().find(|tool| {
            script.contains(&format!("{tool} ")) && !script.contains("rpk redpanda")
                || script.contains(&format!("{tool}.sh"))
        }) {
            self.note(format!("the command of {image} starts its broker, and its call of {tool} is not run; run that with exec, or in another container"));
        }
        Ok(())
    }

    fn choose_backing(&self, container: &Container) -> Result<Backing, PortError> {
        let (cluster, brokers) = (cluster_of(container), bootstrap(&self.environment));
        if named_settings(container).get("process.roles").is_some_and(|roles| roles == "controller") {
            return Ok(Backing::Shared(self.free_port()?));
        }
        let others = Vec::from_iter(self.containers.borrow().iter().filter(|one| !one.is_removed.get()).cloned());
        let backings = |is_meant: &dyn Fn(&Container) -> bool| {
            Vec::from_iter(others.iter().filter(|one| is_meant(one)).filter_map(|one| one.backing.borrow().clone()))
        };
        let mut members =
            backings(&|one| cluster.is_some() && cluster_of(one).map(|own| own.0) == cluster.clone().map(|own| own.0));
        members.retain(|one| !matches!(one, Backing::Shared(_)));
        let shares =
            |advice: &str| self.note(format!("several containers of one Kafka cluster share a broker; {advice}"));
        let is_free = !backings(&|_| true).iter().any(|one| matches!(one, Backing::Run(_)));
        let is_alike =
            self.brokers.settings.borrow().as_ref().is_none_or(|first| *first == broker_settings(container)[0]);
        let fixed = container.wanted_ports().into_values().flatten().next();
        let needs_run = !self.brokers.are_plain.get() || brokers.iter().any(|broker| Some(broker.port()) == fixed);
        let size = cluster.as_ref().map_or(1, |own| own.1);
        let place = |brokers| node_ids(container, brokers).iter().position(|id| Some(*id) == node_id(container));
        let free_place = |brokers| {
            let is_free =
                |place: &usize| !members.iter().any(|one| matches!(one, Backing::Own(_, own) if own == place));
            place(brokers).into_iter().chain(0..brokers).find(is_free).unwrap_or_default()
        };
        Ok(match members.first() {
            Some(Backing::Run(_)) if members.len() < brokers.len() => Backing::Run(members.len() as u32 + 1),
            Some(Backing::Run(first)) => {
                shares(&format!("give --brokers {}", members.len() + 1));
                Backing::Run(*first)
            }
            Some(Backing::Own(ports, _)) if members.len() < ports.len() => {
                Backing::Own(ports.clone(), free_place(ports.len()))
            }
            Some(Backing::Own(ports, _)) => {
                shares("give --brokers with their number");
                Backing::Shared(ports[0])
            }
            _ if is_free && is_alike && needs_run && size <= brokers.len() => Backing::Run(1),
            _ => Backing::Own((0..size).map(|_| self.free_port()).collect::<Result<_, _>>()?, free_place(size)),
        })
    }

    pub(crate) async fn start_kafka(&self, container: &Container, is_first: bool) -> Result<String, ContainerError> {
        self.check_kafka(container)?;
        let chosen = container.backing.borrow().clone();
        let backing = chosen.map_or_else(|| self.choose_backing(container), Ok)?;
        let is_alone = !self
            .containers
            .borrow()
            .iter()
            .any(|one| !one.is_removed.get() && matches!(*one.backing.borrow(), Some(Backing::Run(_))));
        container.backing.replace(Some(backing.clone()));
        if let (Backing::Run(broker), Some(id)) = (&backing, node_id(container))
            && id != *broker
        {
            self.note(format!("the container with node id {id} is the run's broker {broker}: the ids of brokers that get faults count from 1"));
        }
        let has_registry = is_redpanda(container) && container.wanted_ports().contains_key(&ImageKind::Registry.port());
        let mut what = "the run's brokers, with their own listeners and internal topics".to_owned();
        match &backing {
            Backing::Run(_) if is_alone => {
                self.apply_settings(container).await?;
                self.follow_kafka_containers().await?;
                self.admin().empty(&self.brokers.own_topics).await.map_err(KafkaError::Admin)?;
            }
            Backing::Run(_) => self.follow_kafka_containers().await?,
            Backing::Own(ports, place) => {
                self.start_broker(container, ports, *place, has_registry).await?;
                what = match self.run {
                    Some(_) => "a broker of its own, which gets no faults: the run's brokers stand for one cluster at a time, with the first one's settings and size",
                    None => "a broker of its own",
                }
                .to_owned();
            }
            Backing::Shared(_) => {
                what = "nothing of its own, because each of Tribunal's brokers is a controller too".to_owned()
            }
        }
        if has_registry && !matches!(backing, Backing::Own(..)) {
            self.start_server(container, ImageKind::Registry, is_first).await?;
        }
        match backing {
            Backing::Run(broker) => self.lead_to_run(container, broker)?,
            Backing::Own(ports, place) => self.lead_to_broker(container, ports[place])?,
            Backing::Shared(port) => self.lead_to_broker(container, port)?,
        }
        // Node's module waits for a line that its own start script prints.
        let script = self.script_of(container).0;
        script
            .split("echo '")
            .skip(1)
            .filter_map(|rest| rest.split_once('\''))
            .for_each(|(line, _)| container.print(line));
        Ok(if has_registry {
            what + ", and Tribunal's schema registry, without Redpanda's admin API and HTTP proxy. Of its settings, only those for creating topics count"
        } else {
            what
        })
    }

    async fn start_broker(
        &self,
        container: &Container,
        ports: &[u16],
        place: usize,
        has_registry: bool,
    ) -> Result<(), ContainerError> {
        let program = std::env::current_exe().map_err(ProcessError::OwnPathUnknown)?.display().to_string();
        let (port, data) = (ports[place], format!("{}/{}", self.folder.1, container.folder));
        let mut words =
            vec![program, "serve".to_owned(), format!("--listen=127.0.0.1:{port}"), format!("--data={data}")];
        words.extend(broker_settings(container)[0].iter().map(|setting| format!("--config={setting}")));
        let mut awaited = port;
        if has_registry {
            let known = container.ports.borrow().get(&ImageKind::Registry.port()).copied();
            awaited = known.map_or_else(|| self.free_port(), Ok)?;
            container.ports.borrow_mut().insert(ImageKind::Registry.port(), awaited);
            words.push(format!("--registry=127.0.0.1:{awaited}"));
        }
        let ids = node_ids(container, ports.len());
        if ids != [1] {
            let peers = Vec::from_iter(ids.iter().zip(ports).map(|(id, port)| format!("{id}@127.0.0.1:{port}")));
            words.extend([format!("--node-id={}", ids[place]), format!("--peers={}", peers.join(","))]);
        }
        container
            .started
            .replace(Some(Engine::run(Engine::launch(container, command(&words, &BTreeMap::new(), &Vec::new())))?));
        self.await_ready(container, &format!(": </dev/tcp/127.0.0.1/{awaited}")).await
    }

    async fn apply_settings(&self, container: &Container) -> Result<(), KafkaError> {
        let [own, _] = broker_settings(container);
        let is_first = self.brokers.settings.replace(Some(own.clone())).is_none();
        let Some(lacking) = lacking_settings(self.run.as_deref(), own, is_first).await else {
            self.brokers.need_new_start.set(true);
            return Err(KafkaError::NeedsNewStart);
        };
        for setting in lacking {
            self.note(format!(
                "a container of {} has {setting}, which the brokers have only if the run gets --config {setting}",
                container.image()
            ));
        }
        Ok(())
    }

    /// A broker serves the program while its container runs. A single container stands for all brokers.
    pub(crate) async fn follow_kafka_containers(&self) -> Result<(), KafkaError> {
        let own = |one: &Rc<Container>| {
            if let Some(Backing::Run(broker)) = *one.backing.borrow() { Some((broker, one.state())) } else { None }
        };
        let mut members = Vec::from_iter(self.containers.borrow().iter().filter_map(own));
        // Those of an earlier cluster no longer count.
        members.drain(..members.iter().rposition(|(broker, ..)| *broker == 1).unwrap_or(0));
        let access = |state: &State| match state {
            State::Created | State::Running => BrokerAccess::Open,
            State::Exited(_) => BrokerAccess::Refused,
            State::Paused => BrokerAccess::Held,
        };
        let Some(first) = members.first().map(|(_, state)| access(state)) else { return Ok(()) };
        let are_alike = members.iter().all(|(_, state)| access(state) == first);
        self.set_access(None, if are_alike { first } else { BrokerAccess::Open }).await?;
        for (broker, state) in &members {
            self.set_access(Some(*broker), if are_alike { BrokerAccess::Open } else { access(state) }).await?;
        }
        Ok(())
    }

    async fn set_access(&self, broker: Option<u32>, access: BrokerAccess) -> Result<(), KafkaError> {
        let (before, last) = self.brokers.access.borrow().get(&broker).copied().unwrap_or_default();
        let mut fault = None;
        match (Programs::current().filter(|_| broker.is_none()), &self.run) {
            _ if before == access => return Ok(()),
            // The brokers themselves go on, so that the run can empty and check them.
            (Some(programs), _) => programs.change(|all| programs.hosts.borrow_mut().set_broker_access(access, all)),
            (None, Some(run)) => {
                fault = run.set_access(broker, access, last).await.map_err(KafkaError::FaultRefused)?
            }
            (None, None) if access == BrokerAccess::Held => {
                return Err(KafkaError::CannotPause);
            }
            (None, None) => self.note(
                "the brokers run on when their container stops, unless the run has --deterministic or --scenario"
                    .to_owned(),
            ),
        }
        self.brokers.access.borrow_mut().insert(broker, (access, fault));
        Ok(())
    }
}
