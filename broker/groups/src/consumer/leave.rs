//! Members that leave a group, or are put out of it.

use std::sync::Arc;

use tribunal_common::Ticket;
use tribunal_protocol::Str;
use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use tribunal_protocol::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;

use crate::consumer::draft::Draft;
use crate::consumer::heartbeat::{AWAY, Refusal};
use crate::consumer::member::{ConsumerMember, Partitions, Progress};
use crate::consumer::records;
use crate::consumer::topics::Topics;
use crate::groups::{Context, Groups};
use crate::out::{Alarm, Out, Reply};

impl Groups {
    /// Serves the heartbeat of a member that leaves.
    pub(crate) fn leave_consumer_group(
        &mut self,
        ticket: Ticket,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &dyn Topics,
        cx: Context<'_>,
        out: &mut Out,
    ) -> Result<(), Refusal> {
        let mut draft = self.draft(&request.group_id, false, topics, cx)?;
        let id = request.member_id.clone();
        let member = match &request.instance_id {
            None => draft.dynamic_member(&id, false)?,
            Some(instance) => draft.static_member(&id, instance, false, false, out)?,
        };
        if request.member_epoch == AWAY {
            // Its partitions wait for it until its session ends.
            let away = ConsumerMember { epoch: AWAY, revoking: Partitions::new(), ..ConsumerMember::clone(&member) };
            draft.write(away.place(&draft.id, &id));
            out.cancel(Alarm::Rebalance { group: draft.id.clone(), member: id.clone() });
        } else {
            draft.remove(std::slice::from_ref(&id), out);
        }
        let response = ConsumerGroupHeartbeatResponse {
            member_id: Some(id),
            member_epoch: request.member_epoch,
            ..ConsumerGroupHeartbeatResponse::default()
        };
        self.finish(draft, Some((ticket, Reply::ConsumerHeartbeat(response))), out);
        Ok(())
    }

    /// Handles a time limit of a member of the consumer protocol's groups.
    pub(crate) fn consumer_time_over(&mut self, alarm: &Alarm, topics: &dyn Topics, cx: Context<'_>, out: &mut Out) {
        let (Alarm::Session { group, member } | Alarm::Rebalance { group, member }) = alarm else { return };
        let Ok(mut draft) = self.draft(group, false, topics, cx) else { return };
        let Some(known) = draft.next.members.get(member) else { return };
        let is_late = match alarm {
            Alarm::Rebalance { .. } => known.classic.is_some() || known.progress == Progress::Revoking,
            _ => true,
        };
        if is_late {
            draft.remove(std::slice::from_ref(member), out);
            self.finish(draft, None, out);
        }
    }
}

impl Draft<'_> {
    /// Removes members, and begins a new epoch for the others. If only members of the classic protocol stay, the group
    /// becomes one of the classic protocol.
    pub(crate) fn remove(&mut self, members: &[Str], out: &mut Out) {
        for member in members {
            out.cancel(Alarm::Session { group: self.id.clone(), member: member.clone() });
            out.cancel(Alarm::Rebalance { group: self.id.clone(), member: member.clone() });
        }
        if members.is_empty() || self.downgrade(members, out) {
            return;
        }
        for member in members {
            let pattern = self.next.members.get(member).and_then(|member| member.pattern().cloned());
            records::without_member(&self.id, member).into_iter().for_each(|record| self.write(record));
            if let Some(pattern) = pattern {
                self.forget_pattern(&pattern);
            }
            if self.next.memory.called.contains(member) {
                Arc::make_mut(&mut self.next).memory.called.remove(member);
            }
        }
        let (epoch, hash) = (self.next.epoch + 1, self.next.hash_topics(self.topics));
        self.write(records::epoch(&self.id, epoch, hash));
    }
}
