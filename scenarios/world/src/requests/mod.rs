//! The request faults of a run.
//!
//! [`Armed`] decides which requests they affect. `gate.rs` applies that to the kernel's messages, and the proxy of a real
//! cluster to its frames. `schedule.rs` says when a held request goes on.

use std::time::Duration;

use tribunal_contract::{NodeId, SortedMap, SortedSet, Span};
use tribunal_faults::{Effect, Names, Request, Rule, Session, Verdict, subjects};
use tribunal_language::{Api, RequestFault};
use tribunal_protocol::messages::{ConsumerGroupHeartbeatRequest, LeaveGroupRequest};
use tribunal_protocol::{ApiKey, RequestBody, Str};

/// The delay of `hold`. It outlasts every run.
pub(crate) const UNTIL_RELEASE: Duration = Duration::from_secs(10 * 365 * 24 * 3_600);

/// The rule of a fault. For an API that our broker lacks, only its count and its effect apply.
pub(crate) fn rule_of(request: &RequestFault) -> Rule {
    let RequestFault { api, topic, group, client_id, applied, .. } = request.clone();
    let time = |span: Span| Duration::from_nanos(span.as_nanos());
    let effect = match (request.error, request.throttle, request.delay.or(request.late)) {
        (Some(error), ..) => Effect::Error { error, applied },
        (_, Some(throttle), _) => Effect::Throttle(time(throttle)),
        (.., Some(delay)) => Effect::Delay(time(delay)),
        _ if request.hold == Some(true) => Effect::Delay(UNTIL_RELEASE),
        _ if request.event.is_some() => Effect::Delay(Duration::ZERO),
        _ => Effect::Close { applied },
    };
    Rule {
        api: api.ours().unwrap_or(ApiKey::ApiVersions),
        version: request.version.map(|version| version as i16),
        topic,
        partition: request.partition.map(|index| index as i32),
        group,
        client_id,
        nth: request.nth.into(),
        times: if request.times == 0 { u64::MAX } else { request.times.into() },
        effect,
        partial: request.partial == Some(true),
        percent: request.percent.map_or(100, u64::from),
    }
}

/// What waits for [`Armed::is_released`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Nothing.
    No,
    /// The request. It is lost if its sender disconnects meanwhile.
    Request,
    /// The response.
    Response,
    /// The request, whose sender is disconnected at once.
    Late,
}

/// What happens to an affected request.
#[derive(Debug)]
pub struct Hit {
    /// Its number in the run.
    pub ticket: u64,
    /// What waits.
    pub wait: Wait,
    /// What the broker and the sender get.
    pub verdict: Verdict,
}

#[derive(Debug)]
pub(crate) struct Fault {
    /// Its index in the plan.
    pub(crate) index: usize,
    pub(crate) rule: Rule,
    pub(crate) request: RequestFault,
    /// `None` for every client.
    pub(crate) senders: Option<Vec<NodeId>>,
    pub(crate) matched: u64,
}

impl Fault {
    /// What its delay holds back, if it has one.
    fn wait(&self) -> Wait {
        match self.request {
            _ if self.request.late.is_some() || self.request.hold == Some(true) => Wait::Late,
            RequestFault { event: None, applied: true, .. } => Wait::Response,
            _ => Wait::Request,
        }
    }
}

/// An affected request.
#[derive(Clone, Debug)]
pub(crate) struct Affected {
    pub(crate) fault: usize,
    pub(crate) api: Api,
    pub(crate) sender: NodeId,
    pub(crate) client_id: String,
    pub(crate) broker: NodeId,
}

/// The request faults whose triggers have fired.
#[derive(Debug, Default)]
pub struct Armed {
    pub(crate) faults: Vec<Fault>,
    /// The nodes of workloads and of users' programs.
    clients: SortedSet<NodeId>,
    names: Names,
    /// The coordinator and member id, by client id and group.
    pub(crate) members: SortedMap<(String, Str), (NodeId, Str)>,
    tickets: u64,
    /// The affected requests that the run has not seen yet.
    pub(crate) fresh: Vec<(u64, Affected)>,
    /// Those that wait, or whose throttle lasts.
    pub(crate) waiting: SortedMap<u64, Affected>,
    /// The faults that have affected a request.
    pub(crate) begun: SortedSet<usize>,
    /// The faults whose triggers have fired, in that order.
    pub(crate) triggered: Vec<usize>,
    discarded: SortedSet<u64>,
}

impl Armed {
    /// Sees a request, and returns what happens to it. `session` belongs to its connection.
    pub fn judge(
        &mut self,
        (sender, broker): (NodeId, NodeId),
        session: &mut Session,
        request: Request<'_>,
    ) -> Option<Hit> {
        if let Some(RequestBody::Fetch(fetch)) = request.body {
            session.note(fetch);
        }
        let in_full = request.body.and_then(|body| session.in_full(body));
        let request = Request { body: in_full.as_ref().or(request.body), ..request };
        if let Some(body) = request.body.filter(|_| self.clients.contains(&sender)) {
            let (topics, groups) = subjects(body, request.topic_name);
            self.names.note(request.client_id, &topics, &groups);
            if let Some((group, member)) = member_of(body) {
                self.members.insert((request.client_id.to_owned(), group.clone()), (broker, member.clone()));
            }
        }
        let affected = Affected { fault: 0, api: request.api.into(), sender, client_id: String::new(), broker };
        let index = self.next_affecting(&affected, |rule, names| rule.matches(request, names))?;
        let verdict = self.faults[index].rule.verdict(request, &self.names)?;
        Some(self.hit(index, Affected { client_id: request.client_id.to_owned(), ..affected }, verdict))
    }

    /// The same for an API that our broker lacks. The caller says which rules select the request, and gives errors itself.
    pub fn judge_other(
        &mut self,
        (sender, broker): (NodeId, NodeId),
        api: Api,
        client_id: &str,
        selects: impl Fn(&Rule) -> bool,
    ) -> Option<(Hit, Effect)> {
        let affected = Affected { fault: 0, api, sender, client_id: client_id.to_owned(), broker };
        let index = self.next_affecting(&affected, |rule, _| {
            rule.client_id.as_ref().is_none_or(|own| own == client_id) && selects(rule)
        })?;
        let effect = self.faults[index].rule.effect;
        let verdict =
            Verdict { delay: if let Effect::Delay(delay) = effect { Some(delay) } else { None }, ..Verdict::default() };
        Some((self.hit(index, affected, verdict), effect))
    }

    /// Counts a request for the faults that match it. Returns the place of the first that affects it.
    fn next_affecting(
        &mut self,
        Affected { api, sender, .. }: &Affected,
        matches: impl Fn(&Rule, &Names) -> bool,
    ) -> Option<usize> {
        self.faults.iter_mut().position(|fault| {
            let counts = fault.request.api == *api
                && fault.senders.as_ref().map_or(self.clients.contains(sender), |senders| senders.contains(sender))
                && matches(&fault.rule, &self.names);
            fault.matched += u64::from(counts);
            counts && fault.rule.affects_next(fault.matched - 1)
        })
    }

    fn hit(&mut self, place: usize, affected: Affected, verdict: Verdict) -> Hit {
        let fault = &self.faults[place];
        let wait = if verdict.delay.is_some() { fault.wait() } else { Wait::No };
        let waits = wait != Wait::No || matches!(fault.rule.effect, Effect::Throttle(_));
        Hit { ticket: self.affect(Affected { fault: fault.index, ..affected }, waits), wait, verdict }
    }

    fn affect(&mut self, affected: Affected, waits: bool) -> u64 {
        self.tickets += 1;
        self.waiting.extend(waits.then(|| (self.tickets, affected.clone())));
        self.fresh.push((self.tickets, affected));
        self.tickets
    }

    /// The armed faults, for brokers that apply them without a proxy: the index in the plan, the rule, what a delay holds back,
    /// and whether an `event` ends the delay.
    pub fn rules(&self) -> impl Iterator<Item = (usize, &Rule, Wait, bool)> {
        self.faults.iter().map(|fault| (fault.index, &fault.rule, fault.wait(), fault.request.event.is_some()))
    }

    /// Notes that such brokers have applied a fault, which so many requests have matched. Returns the request's ticket.
    pub fn applied(&mut self, index: usize, matched: u64, (sender, broker): (NodeId, NodeId)) -> Option<u64> {
        let fault = self.faults.iter_mut().find(|fault| fault.index == index)?;
        fault.matched = matched;
        let (api, waits) = (fault.request.api, matches!(fault.rule.effect, Effect::Delay(_)));
        Some(self.affect(Affected { fault: index, api, sender, client_id: String::new(), broker }, waits))
    }

    /// Ends the wait of a request. Unless it `is_delivered`, its connection is closed instead.
    pub fn release(&mut self, ticket: u64, is_delivered: bool) {
        self.waiting.remove(&ticket);
        self.discarded.extend((!is_delivered).then_some(ticket));
    }

    /// Whether a released request must not reach its broker.
    pub fn is_discarded(&self, ticket: u64) -> bool {
        self.discarded.contains(&ticket)
    }

    /// Ends a fault, and lets its requests go on.
    pub(crate) fn disarm(&mut self, index: usize) {
        self.faults.retain(|fault| fault.index != index);
        self.waiting.retain(|_, held| held.fault != index);
    }

    /// The faults that may affect another request, or hold one back.
    pub(crate) fn active(&self) -> impl Iterator<Item = usize> {
        let unspent = self.faults.iter().filter(|fault| fault.rule.affected(fault.matched) < fault.rule.times);
        unspent.map(|fault| fault.index).chain(self.waiting.values().map(|held| held.fault))
    }

    /// Whether an affected request, or its response, may go on.
    pub fn is_released(&self, ticket: u64) -> bool {
        !self.waiting.contains_key(&ticket)
    }

    /// Whether the plan's fault with this index has affected a request.
    pub fn has_begun(&self, fault: usize) -> bool {
        self.begun.contains(&fault)
    }

    pub(crate) fn add_clients(&mut self, clients: impl IntoIterator<Item = NodeId>) {
        self.clients.extend(clients);
    }

    pub(crate) fn has_fresh(&self) -> bool {
        !self.fresh.is_empty()
    }
}

fn member_of(body: &RequestBody) -> Option<(&Str, &Str)> {
    match body {
        RequestBody::ConsumerGroupHeartbeat(request) => Some((&request.group_id, &request.member_id)),
        RequestBody::Heartbeat(request) => Some((&request.group_id, &request.member_id)),
        RequestBody::OffsetCommit(request) => Some((&request.group_id, &request.member_id)),
        RequestBody::SyncGroup(request) => Some((&request.group_id, &request.member_id)),
        RequestBody::TxnOffsetCommit(request) => Some((&request.group_id, &request.member_id)),
        _ => None,
    }
}

/// The time in which a request takes effect.
pub const TAKES_EFFECT: Span = Span::from_millis(150);

/// The requests that remove a member, with their versions. Only that of the group's protocol takes effect.
pub fn leave_requests(group_id: Str, member_id: Str) -> [(i16, RequestBody); 2] {
    let classic = LeaveGroupRequest { group_id: group_id.clone(), member_id: member_id.clone(), ..Default::default() };
    let consumer = ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: -1, ..Default::default() };
    [(2, classic.into()), (1, consumer.into())]
}
