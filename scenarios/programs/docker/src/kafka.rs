//! The containers of Kafka. One cluster of them at a time is the run's brokers, which get faults. Each other one is a process.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_contract::NodeId;
use tribunal_hosts::{BrokerAccess, Programs, command};
use tribunal_language::ImageKind;

use crate::admin::{Admin, bootstrap};
use crate::container::{Backing, Container, State};
use crate::engine::Engine;
use crate::error::{ContainerError, KafkaError, PortError, ProcessError};
use crate::kafka_settings::{
    broker_settings, cluster_of, is_redpanda, lacking_settings_or_restart, listeners, named_settings, node_id, node_ids,
};
use crate::{kafka_tools, redpanda};

/// Whether a container's start script calls one of Kafka's tools. `rpk redpanda` is no such call, because it starts the broker.
fn calls_tool(script: &str, tool: &str) -> bool {
    let calls_plain_name = script.contains(&format!("{tool} ")) && !script.contains("rpk redpanda");
    calls_plain_name || script.contains(&format!("{tool}.sh"))
}

/// The place of a container among the `size` brokers of its cluster, of which `members` have started. It is the place of the
/// container's node id, or else the first free one.
fn free_place(container: &Container, members: &[Backing], size: usize) -> usize {
    let of_node_id = node_ids(container, size).iter().position(|id| Some(*id) == node_id(container));
    let is_taken = |place: usize| members.iter().any(|member| matches!(member, Backing::Own(_, own) if *own == place));
    of_node_id.into_iter().chain(0..size).find(|place| !is_taken(*place)).unwrap_or_default()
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

    /// Lets the container's ports lead to the broker at this port of `localhost`, except for those of Redpanda's HTTP services.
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

    /// Refuses a Kafka container that needs what our brokers lack, and notes what else it asks for and does not get.
    fn check_kafka(&self, container: &Container) -> Result<(), KafkaError> {
        self.check_authorizer(container)?;
        self.check_listeners(container)?;
        let image = container.image();
        let [_, unused] = broker_settings(container);
        if !unused.is_empty() {
            self.note(format!("these settings of {image} have no effect on Tribunal's brokers: {}", unused.join(", ")));
        }
        let script = self.script_of(container).0;
        if let Some(tool) = kafka_tools::TOOLS.iter().find(|tool| calls_tool(&script, tool)) {
            self.note(format!("the command of {image} starts its broker, and its call of {tool} is not run; run that with exec, or in another container"));
        }
        Ok(())
    }

    /// Our brokers have no ACLs. So a container may have an authorizer only if that would let some client do everything.
    fn check_authorizer(&self, container: &Container) -> Result<(), KafkaError> {
        let settings = named_settings(container);
        let has = |name: &str, part: &str| settings.get(name).is_some_and(|value| value.to_uppercase().contains(part));
        if !has("authorizer.class.name", ".") {
            return Ok(());
        }
        if !has("allow.everyone.if.no.acl.found", "TRUE") && !has("super.users", "USER:") {
            return Err(KafkaError::Authorizer);
        }
        self.note(format!("the authorizer of {} is not set up: every client may do everything", container.image()));
        Ok(())
    }

    /// The stand-in sets up neither TLS nor SASL. So it refuses a container whose clients could use only a listener with those.
    fn check_listeners(&self, container: &Container) -> Result<(), KafkaError> {
        let settings = named_settings(container);
        let (secured, plain): (Vec<_>, Vec<_>) =
            listeners(&settings).into_iter().partition(|(_, is_secured, _)| *is_secured);
        if secured.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(secured.iter().map(|(name, ..)| *name)).join(", ");
        let is_published = |(.., port): &(&str, bool, u16)| container.wanted_ports().contains_key(port);
        let publishes_only_secured = secured.iter().any(is_published) && !plain.iter().any(is_published);
        if plain.is_empty() || publishes_only_secured {
            return Err(KafkaError::SecuredListeners(names));
        }
        let image = container.image();
        self.note(format!(
            "the listener {names} of {image} has no TLS or SASL: all its ports lead to one plain listener"
        ));
        Ok(())
    }

    /// Decides what stands for a Kafka container. It gets the same kind of broker as the earlier members of its cluster, and shares
    /// the first one's if there are too few.
    fn choose_backing(&self, container: &Container) -> Result<Backing, PortError> {
        if named_settings(container).get("process.roles").is_some_and(|roles| roles == "controller") {
            return Ok(Backing::Shared(self.free_port()?));
        }
        let members = self.brokers_of_same_cluster(container);
        let brokers_of_run = bootstrap(&self.environment).len();
        let note_sharing =
            |advice: &str| self.note(format!("several containers of one Kafka cluster share a broker; {advice}"));
        Ok(match members.first() {
            Some(Backing::Run(_)) if members.len() < brokers_of_run => Backing::Run(members.len() as u32 + 1),
            Some(Backing::Run(first)) => {
                note_sharing(&format!("give --brokers {}", members.len() + 1));
                Backing::Run(*first)
            }
            Some(Backing::Own(ports, _)) if members.len() < ports.len() => {
                Backing::Own(ports.clone(), free_place(container, &members, ports.len()))
            }
            Some(Backing::Own(ports, _)) => {
                note_sharing("give --brokers with their number");
                Backing::Shared(ports[0])
            }
            Some(Backing::Shared(_)) | None => self.choose_first_backing(container)?,
        })
    }

    /// What stands for the existing containers of this container's cluster, without those that share another's broker.
    fn brokers_of_same_cluster(&self, container: &Container) -> Vec<Backing> {
        let Some((cluster, _)) = cluster_of(container) else { return Vec::new() };
        let containers = self.containers.borrow();
        let existing = containers.iter().filter(|other| !other.is_removed.get());
        let members = existing.filter(|other| cluster_of(other).is_some_and(|(own, _)| own == cluster));
        let backings = members.filter_map(|member| member.backing.borrow().clone());
        backings.filter(|backing| !matches!(backing, Backing::Shared(_))).collect()
    }

    /// Decides what stands for the first container of a cluster: the run's brokers if they are free, fit and are needed, and else
    /// a process of its own, with a port for each later member.
    fn choose_first_backing(&self, container: &Container) -> Result<Backing, PortError> {
        let of_run = bootstrap(&self.environment);
        let size = cluster_of(container).map_or(1, |(_, size)| size);
        let has_same_settings =
            self.brokers.settings.borrow().as_ref().is_none_or(|first| *first == broker_settings(container)[0]);
        let fixed_port = container.wanted_ports().into_values().flatten().next();
        let wants_port_of_run = of_run.iter().any(|broker| Some(broker.port()) == fixed_port);
        let needs_run = !self.brokers.are_plain.get() || wants_port_of_run;
        if self.are_brokers_of_run_free() && has_same_settings && needs_run && size <= of_run.len() {
            return Ok(Backing::Run(1));
        }
        let ports = (0..size).map(|_| self.free_port()).collect::<Result<_, _>>()?;
        Ok(Backing::Own(ports, free_place(container, &[], size)))
    }

    /// Whether the run's brokers stand for no existing container.
    fn are_brokers_of_run_free(&self) -> bool {
        let uses_run =
            |one: &Rc<Container>| !one.is_removed.get() && matches!(*one.backing.borrow(), Some(Backing::Run(_)));
        !self.containers.borrow().iter().any(uses_run)
    }

    /// Starts or prepares the broker that stands for a Kafka or Redpanda container, and leads the container's ports there. Returns
    /// a description of that broker, for a note.
    pub(crate) async fn start_kafka(&self, container: &Container, is_first: bool) -> Result<String, ContainerError> {
        self.check_kafka(container)?;
        let chosen_earlier = container.backing.borrow().clone();
        let backing = chosen_earlier.map_or_else(|| self.choose_backing(container), Ok)?;
        let were_brokers_free = self.are_brokers_of_run_free();
        container.backing.replace(Some(backing.clone()));
        let has_registry = is_redpanda(container) && container.wanted_ports().contains_key(&ImageKind::Registry.port());

        match &backing {
            Backing::Run(broker) => self.adopt_broker_of_run(container, *broker, were_brokers_free).await?,
            Backing::Own(ports, place) => self.start_broker(container, ports, *place, has_registry).await?,
            Backing::Shared(_) => {}
        }
        // A broker of its own has the registry in its process.
        if has_registry && !matches!(backing, Backing::Own(..)) {
            self.start_server(container, ImageKind::Registry, is_first).await?;
        }
        match &backing {
            Backing::Run(broker) => self.lead_to_run(container, *broker)?,
            Backing::Own(ports, place) => self.lead_to_broker(container, ports[*place])?,
            Backing::Shared(port) => self.lead_to_broker(container, *port)?,
        }
        self.print_echoes_of_script(container);
        Ok(self.describe_backing(&backing, has_registry))
    }

    /// Lets one of the run's brokers stand for a container. With `is_new_cluster` the brokers get the container's settings, and lose
    /// what earlier clients have left.
    async fn adopt_broker_of_run(
        &self,
        container: &Container,
        broker: u32,
        is_new_cluster: bool,
    ) -> Result<(), KafkaError> {
        if let Some(id) = node_id(container)
            && id != broker
        {
            self.note(format!("the container with node id {id} is the run's broker {broker}: the ids of brokers that get faults count from 1"));
        }
        if !is_new_cluster {
            return self.follow_kafka_containers().await;
        }
        self.apply_settings(container).await?;
        self.follow_kafka_containers().await?;
        Ok(self.admin().empty(&self.brokers.own_topics).await?)
    }

    /// Logs what the container's start script would print with `echo '…'`. Testcontainers for Node.js waits for such a line.
    fn print_echoes_of_script(&self, container: &Container) {
        let script = self.script_of(container).0;
        for (line, _) in script.split("echo '").skip(1).filter_map(|rest| rest.split_once('\'')) {
            container.print(line);
        }
    }

    /// Completes the note "the image is replaced by".
    fn describe_backing(&self, backing: &Backing, has_registry: bool) -> String {
        let brokers = match backing {
            Backing::Run(_) => "the run's brokers, with their own listeners and internal topics",
            Backing::Own(..) if self.run.is_some() => {
                "a broker of its own, which gets no faults: the run's brokers stand for one cluster at a time, with the first one's settings and size"
            }
            Backing::Own(..) => "a broker of its own",
            Backing::Shared(_) => "nothing of its own, because each of Tribunal's brokers is a controller too",
        };
        if !has_registry {
            return brokers.to_owned();
        }
        format!(
            "{brokers}, and Tribunal's schema registry, without Redpanda's admin API and HTTP proxy. Of its settings, only those for creating topics count"
        )
    }

    /// Starts `tribunal serve` as the broker at `place` among those with these `ports`, and waits until it listens.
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

    /// Compares a container's broker settings with those of the run. A simulated run begins again with those of its first container.
    /// Any other difference becomes a note.
    async fn apply_settings(&self, container: &Container) -> Result<(), KafkaError> {
        let [own, _] = broker_settings(container);
        let is_first = self.brokers.settings.replace(Some(own.clone())).is_none();
        let Some(lacking) = lacking_settings_or_restart(self.run.as_deref(), own, is_first).await else {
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

    /// Sets what the program meets at one broker, or with `None` at all. A simulated network does that for all brokers, and
    /// otherwise a fault of the run does.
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
