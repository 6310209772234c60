//! transaction-times-out: a coordinator that can write ends a transaction soon after `transaction.timeout.ms` (KIP-98).
//! Until then the transaction holds back every reader of committed records.

use tribunal_common::TransactionState;
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Span, Time};
use tribunal_protocol::Str;

use super::{Limits, Look, Scene, ending, rounded, violation};
use crate::{Property, Violation};

#[derive(Clone, Debug, Default)]
pub(super) struct Timeouts {
    /// The timeout that the producer of each transactional id asks for.
    pub(super) asked: IndexedMap<Str, Span>,
    /// The transactions that are open at a coordinator, each with the time since which the coordinator could end it.
    open: SortedMap<(Str, NodeId), Time>,
}

impl Timeouts {
    pub(super) fn moved(&mut self, at: Time, node: NodeId, id: &Str, state: TransactionState) {
        if state == TransactionState::Open {
            self.open.entry((id.clone(), node)).or_insert(at);
        } else {
            self.open.remove(&(id.clone(), node));
        }
    }

    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, limits: &Limits, found: &mut Vec<Violation>) {
        self.open.retain(|(id, node), since| {
            let Some(&timeout) = self.asked.get(id) else { return false };
            let log = look.scene.transaction_log(*node, id).and_then(|log| look.truth.partition(log));
            // A broker that becomes the coordinator again reports what is still open.
            let Some(log) = log.filter(|log| log.leads(*node).is_some()) else { return false };
            let can_write_since = || {
                let (_, state) = log.state.as_ref().filter(|(_, state)| state.leader == node.0 as i32)?;
                let least = (look.scene.min_insync(*node, log.id)? as usize).min(state.replicas.len());
                let members = || state.isr.iter().map(|&id| NodeId(id as u32));
                // A follower that restarts stays in the ISR, and fetches once the session of its former incarnation has ended.
                if members().any(|member| log.replica(member).is_none_or(|replica| replica.settling)) {
                    return None;
                }
                let calm = look.calm_with_controller(members())?;
                (state.isr.len() >= least).then_some(calm.max(log.leaderships.last()?.at))
            };
            *since = can_write_since().map_or(look.now, |able| able.max(*since));
            let lasts = look.now.since(*since);
            if lasts > timeout + limits.high_watermark {
                let lasts = rounded(lasts);
                let who = look.truth.names.of_node(*node);
                let detail = format!(
                    "{who} has left the transaction of {id} open for {lasts:?} while no fault has affected it, and the \
                     timeout is {timeout:?}"
                );
                let late = violation(Property::TransactionTimesOut, None, look.now, *node, detail);
                found.push(ending(
                    late,
                    *since + timeout,
                    format!("does not abort the transaction of {id}, whose timeout has passed"),
                ));
            }
            true
        });
    }
}
