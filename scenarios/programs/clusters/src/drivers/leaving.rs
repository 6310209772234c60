//! The check that a member leaves its group when it closes. Otherwise the next rebalance waits for the end of its session.

use std::time::{Duration, Instant};

use tribunal_model::libraries::Incident;
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody};

use super::Driver;
use super::errors::WireError;
use super::incidents::{before, since};

/// The response to a heartbeat may follow an error that made the client forget its coordinator, if both were in flight.
const IN_FLIGHT: Duration = Duration::from_secs(1);

/// Whether a member has to tell its coordinator when it closes.
#[derive(Debug, Default)]
pub(super) struct Leaving {
    /// Whether it has joined without a `group.instance.id`, and has not left since. A static member keeps its place (KIP-345).
    is_owed: bool,
    /// When its session was last renewed before `close`. `None` unless it had a place in its group at that call.
    session_renewed_at: Option<Instant>,
    /// Whether its last client has been reported for closing without leaving.
    is_reported: bool,
}

/// Whether an error can make a member doubt its coordinator or its place in the group.
fn unsettles_member(error: &WireError) -> bool {
    is_of_coordinator(error.api) && error.code != ErrorCode::RebalanceInProgress
}

fn is_of_coordinator(api: ApiKey) -> bool {
    use ApiKey::{ConsumerGroupHeartbeat, FindCoordinator, Heartbeat, JoinGroup, OffsetCommit, OffsetFetch, SyncGroup};
    matches!(
        api,
        ConsumerGroupHeartbeat | FindCoordinator | Heartbeat | JoinGroup | OffsetCommit | OffsetFetch | SyncGroup
    )
}

impl Driver {
    pub(super) fn see_joining_or_leaving(&self, request: &RequestBody) {
        let is_owed = match request {
            RequestBody::ConsumerGroupHeartbeat(own) if own.member_epoch == 0 => own.instance_id.is_none(),
            RequestBody::ConsumerGroupHeartbeat(own) if own.member_epoch < 0 => false,
            RequestBody::JoinGroup(own) => own.group_instance_id.is_none(),
            RequestBody::LeaveGroup(_) => false,
            _ => return,
        };
        let wire = &mut *self.wire.borrow_mut();
        wire.leaving.is_owed = is_owed;
        // A library need not wait for the response, so its request may arrive after `close` has returned.
        if !is_owed && std::mem::take(&mut wire.leaving.is_reported) {
            self.withdraw_report();
        }
    }

    /// The application calls `close`.
    pub(super) fn begin_close(&self) {
        let wire = &mut *self.wire.borrow_mut();
        wire.leaving.session_renewed_at = wire.membership.renewed_session();
        wire.membership.close();
    }

    /// Reports a member whose `close` has returned, and that has not left its group.
    pub(super) fn check_leaving(&self) {
        let wire = &mut *self.wire.borrow_mut();
        let Some(session_renewed_at) = wire.leaving.session_renewed_at.take() else { return };
        let is_unseen = wire.cannot_read(|api| is_of_coordinator(api) || api == ApiKey::LeaveGroup);
        // A broker serves a connection's requests in turn, so a LeaveGroup may be waiting behind a JoinGroup.
        if !wire.leaving.is_owed || is_unseen || wire.membership.is_joining() {
            return;
        }
        let last_sure_of_place = before(session_renewed_at, IN_FLIGHT);
        let got_error = wire.errors.since(last_sure_of_place).any(|error| unsettles_member(&error));
        wire.leaving.is_reported = true;
        self.suffered(Incident::Stayed { since_renewed: since(last_sure_of_place), got_error });
    }

    fn withdraw_report(&self) {
        let cluster = self.cluster();
        let incidents = &mut cluster.facts().borrow_mut().incidents;
        let last = incidents
            .iter()
            .rposition(|one| one.node == self.driven.node && matches!(one.what, Incident::Stayed { .. }));
        if let Some(index) = last {
            incidents.remove(index);
        }
    }
}
