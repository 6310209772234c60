//! The waits of listeners and Rust applications for the ends of their transactions. Unlike workloads they do not report
//! their calls, so their requests show them.

use tribunal_contract::{NodeId, SortedSet};
use tribunal_model::{AppCall, AppEvent};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody};

#[derive(Default)]
pub(crate) struct CommitWaits {
    /// What the requests of the present step say that their sender waits in.
    sent: Option<(NodeId, Option<AppCall>)>,
    waiting: SortedSet<NodeId>,
}

impl CommitWaits {
    #[inline]
    pub(crate) fn request(&mut self, sender: NodeId, request: &RequestBody) {
        match request {
            RequestBody::EndTxn(end) if end.committed => self.sent = Some((sender, Some(AppCall::CommitTransaction))),
            // The producer has given up any commit.
            RequestBody::EndTxn(_) | RequestBody::InitProducerId(_) => self.sent = Some((sender, None)),
            _ => {}
        }
    }

    /// The event of a step of such an application. A retry continues the wait.
    pub(crate) fn after_step(&mut self, node: NodeId) -> Option<AppEvent> {
        let (_, call) = self.sent.take().filter(|(sender, _)| *sender == node)?;
        let is_change = if call.is_some() { self.waiting.insert(node) } else { self.waiting.remove(&node) };
        is_change.then_some(AppEvent::WaitsIn(call))
    }

    pub(crate) fn response(&mut self, node: NodeId, response: &ResponseBody) -> Option<AppEvent> {
        let ResponseBody::EndTxn(end) = response else { return None };
        (!ErrorCode::from_code(end.error_code).is_retriable() && self.waiting.remove(&node))
            .then_some(AppEvent::WaitsIn(None))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::messages::{EndTxnRequest, EndTxnResponse};

    use super::*;

    #[test]
    fn a_commit_waits_through_its_retries() {
        let (mut waits, node) = (CommitWaits::default(), NodeId(7));
        let events = [ErrorCode::NotCoordinator, ErrorCode::None].map(|error| {
            waits.request(node, &EndTxnRequest { committed: true, ..Default::default() }.into());
            [
                waits.after_step(node),
                waits.response(node, &EndTxnResponse { error_code: error.code(), ..Default::default() }.into()),
            ]
        });
        assert_eq!(
            events,
            [[Some(AppEvent::WaitsIn(Some(AppCall::CommitTransaction))), None], [None, Some(AppEvent::WaitsIn(None))]]
        );
    }
}
