//! ConsumerGroupHeartbeat.

use std::sync::Arc;

use tribunal_common::{SaferPath, SaferPaths, ServerAssignor, Ticket};
use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use tribunal_protocol::messages::consumer_group_heartbeat_response::{
    ConsumerGroupHeartbeatResponse, ConsumerGroupHeartbeatResponseAssignment,
    ConsumerGroupHeartbeatResponseTopicPartitions,
};
use tribunal_protocol::{ErrorCode, Str};

use crate::consumer::draft::{Classic, Draft};
use crate::consumer::member::{ConsumerMember, Partitions, Progress};
use crate::consumer::records;
use crate::consumer::topics::{Topics, compile};
use crate::groups::{Context, Groups};
use crate::out::{Alarm, Out, Reply};

/// The first version whose clients choose their member ids (KIP-1082).
const OWN_MEMBER_ID_SINCE: i16 = 1;
/// The member epoch of a member that joins.
const JOINS: i32 = 0;
/// The member epoch of a member that leaves.
pub(crate) const LEAVES: i32 = -1;
/// The member epoch of a static member that leaves for a while.
pub(crate) const AWAY: i32 = -2;

/// An error with a sentence for the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) error: ErrorCode,
    pub(crate) message: Str,
}

impl Refusal {
    pub(crate) fn new(error: ErrorCode, message: &str) -> Refusal {
        Refusal { error, message: Str::from(message) }
    }
}

impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Refusal {
        Refusal::new(error, error.sentence())
    }
}

impl Groups {
    /// Serves ConsumerGroupHeartbeat.
    pub fn consumer_heartbeat(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &dyn Topics,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let done = validate(request, version, cx).and_then(|()| match request.member_epoch {
            LEAVES | AWAY => self.leave_consumer_group(ticket, request, topics, cx, out),
            _ => self.beat(ticket, request, topics, cx, out),
        });
        if let Err(Refusal { error, message }) = done {
            out.reply(ticket, Reply::ConsumerHeartbeat(refused(error, Some(message))));
        }
    }

    fn beat(
        &mut self,
        ticket: Ticket,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &dyn Topics,
        cx: Context<'_>,
        out: &mut Out,
    ) -> Result<(), Refusal> {
        let joins = request.member_epoch == JOINS;
        let mut draft = self.draft(&request.group_id, joins, topics, cx)?;
        let has_room = usize::try_from(cx.cfg.consumer.max_size).is_ok_and(|max| draft.next.members.len() < max);
        if !has_room && !draft.next.members.contains_key(&request.member_id) {
            return Err(Refusal::new(
                ErrorCode::GroupMaxSizeReached,
                "The consumer group has reached its maximum size",
            ));
        }
        let id = match request.member_id.is_empty() {
            true => self.next_member_id(None, cx.caller),
            false => request.member_id.clone(),
        };
        let owned = request
            .topic_partitions
            .as_ref()
            .map(|topics| records::partitions(topics.iter().map(|topic| (topic.topic_id, &topic.partitions))));
        let before = match &request.instance_id {
            None => draft.dynamic_member(&id, joins)?,
            Some(instance) => draft.static_member(&id, instance, joins, false, out)?,
        };
        check_epoch(&before, request.member_epoch, owned.as_ref())?;
        let bump = draft.describe(&id, &before, updated(&before, request, cx))?;
        draft.settle(bump);
        // A join of a member that is there may be a late copy of the one that it gave up. Its empty list of partitions would
        // count as a revocation. So it gets the same answer, and the next heartbeat takes the next step.
        // Only that list ends an unknown state.
        let may_be_late = joins && before.epoch > JOINS && before.progress != Progress::Unknown;
        if may_be_late && cx.bugs.takes(SaferPath::LateJoin) {
            draft.note_repeated_join(&id, &before);
        } else {
            draft.reconcile(&id, owned.as_ref(), out)?;
        }
        let timing = cx.timing(&draft.id);
        out.set(Alarm::Session { group: draft.id.clone(), member: id.clone() }, timing.session_timeout_ms);
        let member = draft.next.members.get(&id).cloned().unwrap_or_default();
        // A member that joins goes on to ask for its offsets. An answer waits only for what was written, so a coordinator
        // that was deposed and does not know it could take the member in and give it old offsets. Kafka writes nothing.
        if joins && draft.records.is_empty() && cx.bugs.takes(SaferPath::JoinAtDeposed) {
            self.safer_if_deposed.add_if(SaferPath::JoinAtDeposed, self.uncommitted == 0);
            draft.write(member.place(&draft.id, &id));
        }
        let is_full = request.rebalance_timeout_ms != -1
            && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
            && owned.is_some();
        let assignment = (joins || is_full || member.assigned != before.assigned).then(|| assignment(&member.assigned));
        let response = ConsumerGroupHeartbeatResponse {
            member_id: Some(id),
            member_epoch: member.epoch,
            heartbeat_interval_ms: timing.heartbeat_interval_ms,
            assignment,
            ..ConsumerGroupHeartbeatResponse::default()
        };
        self.finish(draft, Some((ticket, Reply::ConsumerHeartbeat(response))), out);
        Ok(())
    }

    /// A draft of a group. If a member joins, a group that does not exist is created, and one of the classic protocol is
    /// converted.
    pub(crate) fn draft<'a>(
        &self,
        id: &Str,
        joins: bool,
        topics: &'a dyn Topics,
        cx: Context<'a>,
    ) -> Result<Draft<'a>, Refusal> {
        let next = self.consumers.get(id).cloned();
        let is_new = next.is_none();
        let draft = |next| Draft {
            id: id.clone(),
            next,
            records: Vec::new(),
            classic: Classic::Stays,
            joins,
            safer: SaferPaths::default(),
            topics,
            cx,
        };
        match self.groups.get(id).filter(|_| is_new) {
            _ if is_new && !joins => Err(Refusal::new(ErrorCode::GroupIdNotFound, "There is no such consumer group")),
            Some(group) if group.exists() => {
                let mut draft = draft(Arc::default());
                draft.upgrade(group)?;
                Ok(draft)
            }
            _ => Ok(draft(next.unwrap_or_default())),
        }
    }
}

impl Draft<'_> {
    /// A member without an instance id. One that joins need not exist.
    pub(crate) fn dynamic_member(&self, id: &Str, creates: bool) -> Result<Arc<ConsumerMember>, Refusal> {
        match self.next.members.get(id) {
            Some(member) => Ok(Arc::clone(member)),
            None if creates => Ok(Arc::default()),
            None => Err(Refusal::new(ErrorCode::UnknownMemberId, "The member is not in the group")),
        }
    }

    /// A static member. One that joins takes the place of the member that had its instance id, if that one is away or
    /// uses the classic protocol.
    pub(crate) fn static_member(
        &mut self,
        id: &Str,
        instance: &Str,
        creates: bool,
        is_classic: bool,
        out: &mut Out,
    ) -> Result<Arc<ConsumerMember>, Refusal> {
        let known = self.next.by_instance(instance).cloned();
        let known = known.and_then(|known| Some((Arc::clone(self.next.members.get(&known)?), known)));
        let accepts_repeats = is_classic || self.cx.bugs.takes(SaferPath::RepeatedStaticJoin);
        match known {
            None if creates => self.dynamic_member(id, true),
            None => Err(Refusal::new(ErrorCode::UnknownMemberId, "The instance id is unknown")),
            // It repeats its request, because it has missed the answer. Kafka refuses that.
            Some((member, old)) if creates && accepts_repeats && old == *id && member.epoch != AWAY => {
                self.safer.add_if(SaferPath::RepeatedStaticJoin, !is_classic);
                Ok(member)
            }
            Some((member, _)) if creates && !is_classic && member.classic.is_none() && member.epoch != AWAY => {
                Err(Refusal::new(ErrorCode::UnreleasedInstanceId, "Another member has the instance id"))
            }
            Some((member, old)) if creates => {
                out.cancel(Alarm::Session { group: self.id.clone(), member: old.clone() });
                out.cancel(Alarm::Rebalance { group: self.id.clone(), member: old.clone() });
                Ok(self.replace(&member, &old, id))
            }
            Some((_, old)) if old != *id => {
                Err(Refusal::new(ErrorCode::FencedInstanceId, "Another member has taken the instance id"))
            }
            Some((member, _)) => Ok(member),
        }
    }

    /// Gives the place of a static member, with its partitions, to the same instance under another member id.
    fn replace(&mut self, member: &ConsumerMember, old: &Str, new: &Str) -> Arc<ConsumerMember> {
        let member = ConsumerMember { epoch: 0, previous_epoch: 0, ..member.clone() };
        let target = self.next.target.get(old).cloned().unwrap_or_default();
        records::without_member(&self.id, old).into_iter().for_each(|record| self.write(record));
        self.write(member.description(&self.id, new));
        self.write(records::target(&self.id, new, &target));
        self.write(member.place(&self.id, new));
        Arc::new(member)
    }

    /// Takes over what a member says about itself. Returns whether the group has to begin a new epoch for it.
    pub(crate) fn describe(
        &mut self,
        id: &Str,
        before: &ConsumerMember,
        member: ConsumerMember,
    ) -> Result<bool, Refusal> {
        let mut bump = member.topics != before.topics;
        let (old, new) = (before.pattern().cloned(), member.pattern().cloned());
        if old != new {
            if let Some(new) = &new
                && compile(new).is_none()
            {
                let message = format!("SubscribedTopicRegex {new} is not a valid regular expression");
                return Err(Refusal::new(ErrorCode::InvalidRegularExpression, &message));
            }
            bump = true;
        }
        if member != *before || !self.next.members.contains_key(id) {
            self.write(member.description(&self.id, id));
        }
        if let Some(old) = old.filter(|old| Some(old) != new.as_ref()) {
            self.forget_pattern(&old);
        }
        Ok(bump)
    }

    /// Forgets the topics of a regular expression that no member uses any more.
    pub(crate) fn forget_pattern(&mut self, pattern: &Str) {
        let is_used = self.next.index.patterns.count(pattern) > 0;
        if !is_used && self.next.patterns.contains_key(pattern) {
            self.write(records::pattern(&self.id, pattern, None));
        }
    }

    /// Brings the group's epoch and its target assignment up to date.
    pub(crate) fn settle(&mut self, bump: bool) {
        let changed = self.match_topics();
        self.refresh(bump || changed || self.next.epoch == 0);
        self.assign();
    }
}

fn validate(request: &ConsumerGroupHeartbeatRequest, version: i16, cx: Context<'_>) -> Result<(), Refusal> {
    let invalid = |message| Err(Refusal::new(ErrorCode::InvalidRequest, message));
    let epoch = request.member_epoch;
    let is_blank = |text: &Option<Str>| text.as_ref().is_some_and(|text| text.trim().is_empty());
    let names_itself = version >= OWN_MEMBER_ID_SINCE || epoch > 0 || epoch == LEAVES;
    match () {
        () if !cx.cfg.consumer.enabled => Err(ErrorCode::UnsupportedVersion.into()),
        () if names_itself && request.member_id.trim().is_empty() => invalid("MemberId can't be empty."),
        () if request.group_id.trim().is_empty() => invalid("GroupId can't be empty."),
        () if is_blank(&request.instance_id) => invalid("InstanceId can't be empty."),
        () if is_blank(&request.rack_id) => invalid("RackId can't be empty."),
        () if epoch == JOINS && request.rebalance_timeout_ms == -1 => {
            invalid("RebalanceTimeoutMs must be provided in first request.")
        }
        () if epoch == JOINS && request.topic_partitions.as_ref().is_none_or(|topics| !topics.is_empty()) => {
            invalid("TopicPartitions must be empty when (re-)joining.")
        }
        () if epoch == JOINS
            && request.subscribed_topic_names.is_none()
            && request.subscribed_topic_regex.is_none() =>
        {
            invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
        }
        () if epoch == AWAY && request.instance_id.is_none() => invalid("InstanceId can't be null."),
        () if epoch < AWAY => invalid("MemberEpoch is invalid."),
        () => match &request.server_assignor {
            Some(name)
                if !ServerAssignor::from_name(name).is_some_and(|it| cx.cfg.consumer.assignors.contains(&it)) =>
            {
                let known: Vec<&str> = cx.cfg.consumer.assignors.iter().map(|assignor| assignor.name()).collect();
                let known = known.join(", ");
                let message = format!("ServerAssignor {name} is not supported. Supported assignors: {known}.");
                Err(Refusal::new(ErrorCode::UnsupportedAssignor, &message))
            }
            _ => Ok(()),
        },
    }
}

/// Checks the epoch of a member's request. The one before the present epoch is right if the member may have missed the
/// last answer.
fn check_epoch(member: &ConsumerMember, received: i32, owned: Option<&Partitions>) -> Result<(), Refusal> {
    let is_subset = |owned: &Partitions| {
        owned.iter().all(|(topic, of)| member.assigned.get(topic).is_some_and(|assigned| of.is_subset(assigned)))
    };
    let missed = received == member.previous_epoch && owned.is_some_and(is_subset);
    if received == member.epoch || received < member.epoch && missed {
        return Ok(());
    }
    let message = format!("The member epoch is {} and not {received}. The member must join again", member.epoch);
    Err(Refusal::new(ErrorCode::FencedMemberEpoch, &message))
}

/// The member after its request. What the request leaves out stays.
fn updated(before: &ConsumerMember, request: &ConsumerGroupHeartbeatRequest, cx: Context<'_>) -> ConsumerMember {
    let text = |new: &Option<Str>, old: &Option<Str>| new.clone().or_else(|| old.clone());
    let names = request.subscribed_topic_names.as_ref();
    ConsumerMember {
        instance: text(&request.instance_id, &before.instance),
        rack: text(&request.rack_id, &before.rack),
        client_id: Str::from(cx.caller.name),
        client_host: Str::from(cx.caller.host),
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            -1 => before.rebalance_timeout_ms,
            given => given,
        },
        assignor: text(&request.server_assignor, &before.assignor),
        topics: names.map_or_else(|| before.topics.clone(), |names| names.iter().cloned().collect()),
        pattern: text(&request.subscribed_topic_regex, &before.pattern),
        classic: None,
        ..before.clone()
    }
}

fn assignment(assigned: &Partitions) -> ConsumerGroupHeartbeatResponseAssignment {
    let topics = assigned.iter().map(|(&topic_id, partitions)| ConsumerGroupHeartbeatResponseTopicPartitions {
        topic_id,
        partitions: partitions.iter().copied().collect(),
    });
    ConsumerGroupHeartbeatResponseAssignment { topic_partitions: topics.collect() }
}

/// The answer of a coordinator that refuses the heartbeat.
pub fn refused(error: ErrorCode, message: Option<Str>) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse { error_code: error.code(), error_message: message, ..Default::default() }
}
