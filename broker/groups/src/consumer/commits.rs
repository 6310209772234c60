//! Checks whether a member may commit or fetch the offsets of a group of the consumer protocol.

use tribunal_common::planted;
use tribunal_protocol::{ErrorCode, Str};

use crate::consumer::group::ConsumerGroup;
use crate::consumer::member::ConsumerMember;
use crate::groups::Context;

impl ConsumerGroup {
    /// Checks the member and its epoch. `is_old` says that the request has a version that knows no member epochs.
    pub(crate) fn may_commit(&self, member: &Str, epoch: i32, is_old: bool, cx: Context<'_>) -> Result<(), ErrorCode> {
        // A client that is no member may commit while there are none.
        if epoch < 0 && self.members.is_empty() || planted!(cx.bugs, Kip447) {
            return Ok(());
        }
        let member = self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?;
        if is_old && member.classic.is_none() {
            return Err(ErrorCode::UnsupportedVersion);
        }
        check_epoch(member, epoch)
    }

    /// Checks the member and its epoch, if the request names one.
    pub(crate) fn may_fetch(&self, member: Option<&Str>, epoch: i32) -> Result<(), ErrorCode> {
        match member {
            None if epoch < 0 => Ok(()),
            None => Err(ErrorCode::UnknownMemberId),
            Some(member) => check_epoch(self.members.get(member).ok_or(ErrorCode::UnknownMemberId)?, epoch),
        }
    }

    /// Whether this is a member, and its epoch.
    pub(crate) fn is_current(&self, member: &Str, epoch: i32) -> bool {
        self.members.get(member).is_some_and(|member| member.epoch == epoch)
    }
}

fn check_epoch(member: &ConsumerMember, epoch: i32) -> Result<(), ErrorCode> {
    match (member.epoch == epoch, &member.classic) {
        (true, _) => Ok(()),
        (false, Some(_)) => Err(ErrorCode::IllegalGeneration),
        (false, None) => Err(ErrorCode::StaleMemberEpoch),
    }
}
