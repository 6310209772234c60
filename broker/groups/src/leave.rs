//! LeaveGroup.

use tribunal_common::Ticket;
use tribunal_protocol::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity};
use tribunal_protocol::messages::leave_group_response::{LeaveGroupResponse, MemberResponse};
use tribunal_protocol::{ErrorCode, Str};

use crate::groups::{Context, Groups};
use crate::out::{Alarm, Out, Reply};

/// The first version that names several members (KIP-345).
const BATCH_SINCE: i16 = 3;

impl Groups {
    /// Serves LeaveGroup.
    pub fn leave(&mut self, ticket: Ticket, version: i16, request: LeaveGroupRequest, cx: Context<'_>, out: &mut Out) {
        let id = request.group_id.clone();
        if id.is_empty() {
            let error_code = ErrorCode::InvalidGroupId.code();
            return out.reply(ticket, Reply::Leave(LeaveGroupResponse { error_code, ..Default::default() }));
        }
        let mut any = false;
        let response = left(version, request, |member| {
            let taken = self.take_out(&id, member, out);
            any |= taken.is_ok();
            taken
        });
        out.reply(ticket, Reply::Leave(response));
        if any {
            self.after_removal(&id, cx, out);
            self.drop_if_idle(&id);
        }
    }

    fn take_out(&mut self, id: &Str, leaving: &MemberIdentity, out: &mut Out) -> Result<(), ErrorCode> {
        let group = self.groups.get_mut(id).ok_or(ErrorCode::UnknownMemberId)?;
        let instance = leaving.group_instance_id.as_ref();
        let member = if leaving.member_id.is_empty() {
            // An admin client removes a static member by its instance id alone.
            let known = instance.and_then(|instance| group.instances.get(instance));
            known.cloned().ok_or(ErrorCode::UnknownMemberId)?
        } else {
            leaving.member_id.clone()
        };
        if group.pending.remove(&member).is_some() {
            out.cancel(Alarm::Session { group: id.clone(), member });
            return Ok(());
        }
        group.check_member(&member, instance)?;
        self.remove_member(id, &member, out);
        Ok(())
    }
}

/// The answer to LeaveGroup. `take_out` removes a member.
pub(crate) fn left(
    version: i16,
    request: LeaveGroupRequest,
    mut take_out: impl FnMut(&MemberIdentity) -> Result<(), ErrorCode>,
) -> LeaveGroupResponse {
    let leaving = match version {
        BATCH_SINCE.. => request.members,
        _ => vec![MemberIdentity { member_id: request.member_id, ..MemberIdentity::default() }],
    };
    let members: Vec<MemberResponse> = leaving
        .into_iter()
        .map(|member| MemberResponse {
            error_code: take_out(&member).err().unwrap_or(ErrorCode::None).code(),
            member_id: member.member_id,
            group_instance_id: member.group_instance_id,
        })
        .collect();
    match version {
        BATCH_SINCE.. => LeaveGroupResponse { members, ..LeaveGroupResponse::default() },
        _ => LeaveGroupResponse {
            error_code: members.first().map_or(0, |member| member.error_code),
            ..LeaveGroupResponse::default()
        },
    }
}
