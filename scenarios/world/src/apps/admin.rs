//! Creates the topics before a workload begins, then sends elections, reassignments and other admin requests, one at a
//! time. A topic that is recreated is deleted, created, and looked up until it has another id.

mod altered;
mod configs;
mod creation;
mod placement;

use std::collections::{BTreeMap, VecDeque};

use tribunal_common::{DynFx, Obs, lanes, timers};
use tribunal_contract::{ConnId, Disk, Effects, Event, Lane, Machine, NodeId, Span, Time, TimerId};
use tribunal_protocol::messages::UnregisterBrokerRequest;
use tribunal_protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use tribunal_protocol::messages::create_partitions_request::{CreatePartitionsRequest, CreatePartitionsTopic};
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use tribunal_protocol::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use tribunal_protocol::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use tribunal_protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use tribunal_protocol::messages::metadata_response::MetadataResponse;
use tribunal_protocol::{ErrorCode, Message, RequestBody, ResponseBody, Str, Uuid};

use self::altered::Altered;
pub use self::configs::Resource;
pub(crate) use self::placement::Placement;

/// The newest API versions, which the admin speaks.
const ALTER_CONFIGS_VERSION: i16 = 1;
const CREATE_PARTITIONS_VERSION: i16 = 3;
const CREATE_TOPICS_VERSION: i16 = 7;
const DELETE_RECORDS_VERSION: i16 = 2;
const DELETE_TOPICS_VERSION: i16 = 6;
const ELECT_LEADERS_VERSION: i16 = 2;
const REASSIGNMENTS_VERSION: i16 = 1;
const UNREGISTER_VERSION: i16 = 0;
const METADATA_VERSION: i16 = 12;

const LANE: Lane = lanes::CLIENT;
/// Fires when the next request may be sent.
const TICK: TimerId = TimerId { class: timers::WORKLOAD, index: 0 };
const PERIOD: Span = Span::from_millis(50);
/// A command is given up after this many brokers in turn have said that they do not lead its partition.
const PATIENCE: u32 = 40;
/// After more ticks than this, a broker may have forwarded a request twice.
const PROMPT: u32 = 4;
/// DeleteRecords waits for two fetches of each follower. Its answer must come before the admin turns to another broker.
const DELETION_TIMEOUT_MS: i32 = 1_500;

/// The settings of the admin.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AdminAppConfig {
    /// The bootstrap brokers.
    pub brokers: Vec<NodeId>,
    /// The topics to create.
    pub topics: Vec<CreatableTopic>,
}

/// Commands of the runner.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum AdminInput {
    /// Adds partitions to a topic (KIP-195).
    AddPartitions {
        /// Topic.
        topic: Str,
        /// The number of partitions that it is to have.
        count: i32,
    },
    /// Sets or removes settings for an operation on the cluster (KIP-339).
    AlterSettings {
        /// Whose settings they are.
        resource: Resource,
        /// Names and values. `None` removes a value.
        values: Vec<(Str, Option<Str>)>,
    },
    /// Alters the settings of a topic (KIP-339).
    AlterTopic {
        /// Topic.
        topic: Str,
        /// Names and values of the settings.
        configs: Vec<(Str, Str)>,
    },
    /// Deletes records (KIP-107).
    DeleteRecords {
        /// Topic.
        topic: Str,
        /// Partition.
        partition: i32,
        /// The first offset that stays; -1 means the high watermark.
        before: i64,
    },
    /// Starts an election (KIP-460).
    Elect {
        /// Topic.
        topic: Str,
        /// Partition.
        partition: i32,
        /// Whether the election is unclean: any live replica may win.
        unclean: bool,
    },
    /// Reassigns the replicas of a partition (KIP-455).
    Reassign {
        /// Topic.
        topic: Str,
        /// Partition.
        partition: i32,
        /// The new replicas, preferred leader first; none cancels the reassignment under way.
        replicas: Option<Vec<i32>>,
    },
    /// Deletes a topic and makes it again, with the settings that it was created with.
    Recreate {
        /// Topic.
        topic: Str,
    },
    /// Unregisters a broker.
    Unregister {
        /// Broker id.
        broker: i32,
    },
}

impl AdminInput {
    fn request(self) -> (i16, RequestBody) {
        match self {
            AdminInput::AddPartitions { topic, count } => {
                let topics = vec![CreatePartitionsTopic { name: topic, count, assignments: None }];
                let request = CreatePartitionsRequest { topics, timeout_ms: 10_000, validate_only: false };
                (CREATE_PARTITIONS_VERSION, request.into())
            }
            AdminInput::AlterSettings { resource, values } => resource.request(values),
            AdminInput::AlterTopic { topic, configs } => {
                Resource::Topic(topic).request(configs.into_iter().map(|(name, value)| (name, Some(value))))
            }
            AdminInput::DeleteRecords { topic, partition, before } => {
                let partitions = vec![DeleteRecordsPartition { partition_index: partition, offset: before }];
                let topics = vec![DeleteRecordsTopic { name: topic, partitions }];
                (DELETE_RECORDS_VERSION, DeleteRecordsRequest { topics, timeout_ms: DELETION_TIMEOUT_MS }.into())
            }
            AdminInput::Elect { topic, partition, unclean } => {
                let request = ElectLeadersRequest {
                    election_type: i8::from(unclean),
                    topic_partitions: Some(vec![TopicPartitions { topic, partitions: vec![partition] }]),
                    timeout_ms: 10_000,
                };
                (ELECT_LEADERS_VERSION, request.into())
            }
            AdminInput::Reassign { topic, partition, replicas } => {
                let partitions = vec![ReassignablePartition { partition_index: partition, replicas }];
                let request = AlterPartitionReassignmentsRequest {
                    timeout_ms: 10_000,
                    allow_replication_factor_change: true,
                    topics: vec![ReassignableTopic { name: topic, partitions }],
                };
                (REASSIGNMENTS_VERSION, request.into())
            }
            AdminInput::Recreate { topic } => {
                let topics = vec![DeleteTopicState { name: Some(topic), ..Default::default() }];
                (DELETE_TOPICS_VERSION, DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() }.into())
            }
            AdminInput::Unregister { broker } => {
                (UNREGISTER_VERSION, UnregisterBrokerRequest { broker_id: broker }.into())
            }
        }
    }
}

/// The number of partitions of a topic. A topic with an explicit assignment gives no number.
fn partitions_of(topic: &CreatableTopic) -> usize {
    match topic.assignments.len() {
        0 => topic.num_partitions as usize,
        said => said,
    }
}

fn ask_about(topics: impl IntoIterator<Item = Str>) -> MetadataRequest {
    let topics = topics.into_iter().map(|name| MetadataRequestTopic { name: Some(name), ..Default::default() });
    MetadataRequest { topics: Some(topics.collect()), allow_auto_topic_creation: false, ..Default::default() }
}

/// Whether the response says that the broker does not lead the partition, or that nobody does.
fn is_of_no_leader(body: &ResponseBody) -> bool {
    let elsewhere = [ErrorCode::NotLeaderOrFollower, ErrorCode::UnknownTopicOrPartition].map(ErrorCode::code);
    match body {
        ResponseBody::DeleteRecords(response) => {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|partition| partition.error_code).any(|code| elsewhere.contains(&code))
        }
        _ => false,
    }
}

/// Whether the response says only that there is no controller at the moment, or too few brokers for new partitions.
fn is_refused(body: &ResponseBody) -> bool {
    let code = ErrorCode::NotController.code();
    match body {
        ResponseBody::AlterPartitionReassignments(response) => response.error_code == code,
        ResponseBody::CreatePartitions(response) => {
            let later = [code, ErrorCode::InvalidReplicationFactor.code()];
            response.results.iter().any(|one| later.contains(&one.error_code))
        }
        ResponseBody::CreateTopics(response) => response.topics.iter().any(|one| one.error_code == code),
        ResponseBody::DeleteTopics(response) => response.responses.iter().any(|one| one.error_code == code),
        ResponseBody::ElectLeaders(response) => response.error_code == code,
        ResponseBody::IncrementalAlterConfigs(response) => response.responses.iter().any(|one| one.error_code == code),
        ResponseBody::UnregisterBroker(response) => response.error_code == code,
        _ => false,
    }
}

/// Creates topics, then waits until all replicas of each partition are in sync.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AdminApp {
    config: AdminAppConfig,
    /// The index of the broker that it is talking to.
    turn: usize,
    conn: Option<ConnId>,
    awaiting: bool,
    ticks: u32,
    /// The requests that create the topics, as far as they are not performed yet.
    creating: VecDeque<(i16, RequestBody)>,
    placement: Placement,
    ready: bool,
    ids: BTreeMap<Str, Uuid>,
    /// The names of topics that others have taken the place of.
    former: BTreeMap<Uuid, Str>,
    /// The commands of the runner, in their order.
    commands: VecDeque<(i16, RequestBody)>,
    /// The number of brokers in turn that said that they do not lead the partition of the current command.
    misdirected: u32,
    altered: Altered,
    /// The commands that brokers have refused, each with its first error.
    pub(crate) refused: Vec<(tribunal_protocol::ApiKey, ErrorCode)>,
    /// A sentence for each refused change of brokers or clients.
    pub(crate) refused_changes: Vec<String>,
    /// The broker that it has turned to for a command, until a response comes.
    sought: Option<NodeId>,
}

impl AdminApp {
    /// A new application, not yet started.
    pub fn new(config: AdminAppConfig) -> AdminApp {
        AdminApp {
            creating: creation::requests(&config.topics),
            config,
            turn: 0,
            conn: None,
            awaiting: false,
            ticks: 0,
            placement: Placement::default(),
            ready: false,
            ids: BTreeMap::new(),
            former: BTreeMap::new(),
            commands: VecDeque::new(),
            misdirected: 0,
            altered: Altered::default(),
            refused: Vec::new(),
            refused_changes: Vec::new(),
            sought: None,
        }
    }

    /// An admin whose topics exist already, with these ids.
    pub(crate) fn after_creation(config: AdminAppConfig, ids: BTreeMap<Str, Uuid>) -> AdminApp {
        AdminApp { creating: VecDeque::new(), ready: true, ids, ..AdminApp::new(config) }
    }

    /// The same admin, which also creates the placement's internal topics and completes its lists.
    pub(crate) fn placing(mut self, placement: Placement) -> AdminApp {
        if !placement.is_empty() {
            self.creating.extend(
                (!placement.internal.is_empty()).then(|| creation::requests(&placement.internal)).into_iter().flatten(),
            );
            self.creating.extend(placement.uneven.keys().flat_map(|topic| placement.reassignments(topic)));
            self.ready = false;
        }
        AdminApp { placement, ..self }
    }

    /// Whether every topic exists, and every partition has a leader and all replicas in sync.
    pub fn is_ready(&self) -> bool {
        self.ready
    }

    /// Topic ids by name; empty until the admin is ready.
    pub(crate) fn topic_ids(&self) -> &BTreeMap<Str, Uuid> {
        &self.ids
    }

    /// The names, by topic id, of topics that were deleted and created again with another id.
    pub(crate) fn former_topics(&self) -> &BTreeMap<Uuid, Str> {
        &self.former
    }

    /// Whether partitions are still to be created: those that a topic gets, or those of a topic that is recreated.
    pub(crate) fn creates_partitions(&self) -> bool {
        use RequestBody::{CreatePartitions, CreateTopics, DeleteTopics, Metadata};
        let mut requests = self.commands.iter();
        requests.any(|(_, body)| matches!(body, CreatePartitions(_) | CreateTopics(_) | DeleteTopics(_) | Metadata(_)))
    }

    /// Whether a request to unregister `broker` is under way or queued. The admin repeats it until it has an answer, so
    /// the controller may have performed it already.
    pub fn unregisters(&self, broker: i32) -> bool {
        self.commands.contains(&AdminInput::Unregister { broker }.request())
    }

    /// Whether a request to reassign this partition to these replicas (none: to cancel) is under way or queued.
    pub fn reassigns(&self, topic: &Str, partition: i32, replicas: Option<&[i32]>) -> bool {
        let replicas = replicas.map(<[i32]>::to_vec);
        self.commands.contains(&AdminInput::Reassign { topic: topic.clone(), partition, replicas }.request())
    }

    /// The last value of each altered setting, by topic and name. `None` while commands wait, or if an answer was missing or late.
    pub fn altered(&self) -> Option<&BTreeMap<(Str, Str), Str>> {
        self.altered.certain().filter(|_| self.commands.is_empty())
    }

    /// Notes that the request in flight may take effect at any time.
    fn doubt(&mut self) {
        self.commands
            .front()
            .filter(|_| self.awaiting)
            .into_iter()
            .for_each(|(_, asked)| self.altered.unanswered(asked));
    }

    /// The bootstrap brokers.
    pub fn brokers(&self) -> &[NodeId] {
        &self.config.brokers
    }

    fn broker(&self) -> NodeId {
        self.config.brokers[self.turn % self.config.brokers.len()]
    }

    fn next_request(&mut self) -> Option<(i16, RequestBody)> {
        if let Some(request) = self.creating.front() {
            return Some(request.clone());
        }
        if !self.ready {
            let request =
                ask_about(self.config.topics.iter().chain(&self.placement.internal).map(|topic| topic.name.clone()));
            return Some((METADATA_VERSION, request.into()));
        }
        // By id, because a request that was given up may still arrive and would delete the new topic of that name.
        if let Some((_, RequestBody::DeleteTopics(request))) = self.commands.front_mut() {
            for topic in &mut request.topics {
                if let Some(id) = topic.name.as_ref().and_then(|name| self.ids.get(name)) {
                    (topic.name, topic.topic_id) = (None, *id);
                }
            }
        }
        self.commands.front().cloned()
    }

    fn ask(&mut self, fx: &mut DynFx<'_>) {
        let Some(conn) = self.conn else { return };
        if !self.awaiting
            && self.other_recipient().is_none()
            && let Some((version, body)) = self.next_request()
        {
            self.awaiting = true;
            self.ticks = 0;
            fx.send(conn, Message::Request { version, body });
        }
    }

    fn answered(&mut self, body: ResponseBody) {
        self.sought = None;
        self.commands.front().into_iter().for_each(|(_, asked)| self.altered.answered(asked, &body));
        match body {
            body if !self.creating.is_empty() => {
                self.creating.pop_front_if(|_| creation::is_done(&body));
            }
            ResponseBody::Metadata(response) if !self.ready => self.described(&response),
            // The request is repeated at the next tick.
            body if is_refused(&body) => {}
            // The next tick asks another broker. Other commands do not wait for this partition's leader.
            body if is_of_no_leader(&body) && self.misdirected < PATIENCE => {
                self.misdirected += 1;
                self.commands.rotate_left(1);
            }
            body => {
                self.misdirected = 0;
                let Some((_, asked)) = self.commands.pop_front() else { return };
                let mut first = None;
                body.for_each_error(&mut |code| first = first.or(Some(ErrorCode::from_code(code))));
                // The steps of recreating a topic are repeated until they succeed.
                let is_step = matches!(
                    asked,
                    RequestBody::CreateTopics(_) | RequestBody::DeleteTopics(_) | RequestBody::Metadata(_)
                );
                let error = first.filter(|error| !is_step && *error != ErrorCode::ElectionNotNeeded);
                self.refused.extend(error.map(|error| (asked.api_key(), error)));
                self.refused_changes.extend(configs::refusal(&asked, &body));
                self.go_on_recreating(&asked, &body);
            }
        }
    }

    /// Queues the next request for a topic that is recreated, before all others. A request may have been performed
    /// although its answer was lost, so only the topic's id shows whether the topic is a new one.
    fn go_on_recreating(&mut self, asked: &RequestBody, answer: &ResponseBody) {
        let (name, found) = match (asked, answer) {
            (RequestBody::DeleteTopics(request), _) => {
                let is_deleted = |id: &Uuid| request.topics.iter().any(|topic| topic.topic_id == *id);
                (self.ids.iter().find(|(_, id)| is_deleted(id)).map(|(name, _)| name.clone()), None)
            }
            (RequestBody::CreateTopics(request), _) => {
                let name = request.topics[0].name.clone();
                return self.commands.push_front((METADATA_VERSION, ask_about([name]).into()));
            }
            (RequestBody::Metadata(_), ResponseBody::Metadata(response)) => {
                let topic = response.topics.first();
                let found = topic.filter(|topic| topic.error_code == 0).map(|topic| topic.topic_id);
                (topic.and_then(|topic| topic.name.clone()), found)
            }
            _ => return,
        };
        let Some(name) = name else { return };
        // A broker that lags may still name the topic before the last one.
        if let Some(id) = found.filter(|id| self.ids.get(&name) != Some(id) && !self.former.contains_key(id)) {
            if let Some(former) = self.ids.insert(name.clone(), id) {
                self.altered.recreated(&name);
                self.commands.extend(self.placement.reassignments(&name));
                self.former.insert(former, name);
            }
            return;
        }
        let topics: Vec<_> = self.config.topics.iter().filter(|topic| topic.name == name).cloned().collect();
        creation::requests(&topics).into_iter().rev().for_each(|request| self.commands.push_front(request));
    }

    fn described(&mut self, response: &MetadataResponse) {
        let all = || self.config.topics.iter().chain(&self.placement.internal);
        self.ready = response.topics.len() == all().count()
            && response.topics.iter().all(|topic| {
                let wanted = all().find(|wanted| Some(&wanted.name) == topic.name.as_ref());
                let Some(wanted) = wanted.filter(|_| topic.error_code == 0) else { return false };
                partitions_of(wanted) == topic.partitions.len()
                    && topic.partitions.iter().all(|one| {
                        let replicas = one.replica_nodes.len();
                        one.leader_id >= 0
                            && one.isr_nodes.len() == replicas
                            && self.placement.is_complete(&wanted.name, one.partition_index, replicas)
                    })
            });
        if self.ready {
            let named = response.topics.iter().filter_map(|topic| Some((topic.name.clone()?, topic.topic_id)));
            self.ids.extend(named.filter(|(name, _)| self.placement.internal.iter().all(|own| own.name != *name)));
        }
    }

    /// Switches to the next broker.
    fn turn_on(&mut self, fx: &mut DynFx<'_>) {
        self.doubt();
        if let Some(conn) = self.conn.take() {
            fx.close(conn);
        }
        self.awaiting = false;
        self.ticks = 0;
        self.turn += 1;
        fx.connect(self.broker(), LANE);
    }
}

impl Machine for AdminApp {
    type Msg = Message;
    type Input = AdminInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        _: Time,
        event: Event<Message, AdminInput>,
        _: &mut D,
        fx: &mut F,
    ) {
        let fx = &mut fx.erased();
        match event {
            Event::Start => {
                fx.connect(self.broker(), LANE);
                fx.set_timer(TICK, PERIOD, PERIOD);
            }
            Event::Timer(TICK) => {
                if self.next_request().is_none() {
                    return;
                }
                fx.set_timer(TICK, PERIOD, PERIOD);
                self.ticks += 1;
                if self.ticks > PROMPT {
                    self.doubt();
                }
                if self.ticks > PATIENCE || (self.misdirected > 0 && !self.awaiting) {
                    self.turn_on(fx);
                } else if let Some(node) = self.other_recipient().filter(|_| self.conn.is_some()) {
                    self.turn_to(node, fx);
                } else {
                    self.ask(fx);
                }
            }
            Event::Up { conn, inbound: false, .. } => {
                self.conn = Some(conn);
                self.ask(fx);
            }
            Event::Refused { .. } => {
                self.turn += 1;
                self.ticks = 0;
                fx.connect(self.broker(), LANE);
            }
            Event::Down { conn, .. } if self.conn == Some(conn) => {
                self.conn = None;
                self.turn_on(fx);
            }
            Event::Msg { conn, msg: Message::Response { body, .. }, .. } if self.conn == Some(conn) => {
                self.awaiting = false;
                self.answered(body);
            }
            Event::Input(command) => {
                // A setting may return to an earlier value while the request for that one still waits.
                let may_repeat = matches!(command, AdminInput::AlterSettings { .. });
                let request = command.request();
                if may_repeat || !self.commands.contains(&request) {
                    self.commands.push_back(request);
                }
                self.ask(fx);
                fx.set_timer(TICK, PERIOD, PERIOD);
            }
            _ => {}
        }
    }
}
