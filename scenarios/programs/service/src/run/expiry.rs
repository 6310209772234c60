//! Ends the sessions and transactions of clients that are gone, as their timeouts would.

use std::time::{Duration, Instant};

use tribunal_contract::SortedSet;
use tribunal_hosts::clock;
use tribunal_protocol::ApiKey;
use tribunal_protocol::messages::InitProducerIdRequest;
use tribunal_server::faults::Logged;
use tribunal_server::{TransactionView, View};

use super::handle::Handle;
use super::request_events::expire_sessions;

/// A version of InitProducerId that names the epoch, so that it cannot fence a successor (KIP-360).
const VERSION: i16 = 4;
/// The time for which a group waits for a member without connections, which may be about to reconnect.
const RECONNECTS_WITHIN: Duration = Duration::from_secs(1);

/// Ends what a dead process has left behind.
pub(crate) async fn after_exit(cluster: &Handle) {
    expire_sessions(cluster, |request| !is_connected(request)).await;
    abort_abandoned(cluster).await;
}

/// Does that again if a rebalance or an OffsetFetch waits, because at the exit a coordinator may have been down, or a
/// connection not yet closed. Returns whether it did.
pub(crate) async fn repeat_if_waiting(cluster: &Handle, exited: Instant) -> bool {
    let look = cluster.with(move |context, _| {
        let requests = context.request_summary();
        requests.last_unstable > Some(exited) || requests.joins.iter().any(|join| join.at > exited && is_waiting(join))
    });
    let is_waiting = look.await;
    if is_waiting {
        expire_sessions(cluster, |request| request.at < exited && !is_connected(request)).await;
        abort_abandoned(cluster).await;
    }
    is_waiting
}

/// Removes the members that hold up a rebalance although their client has been closed in a running process. Kafka Streams
/// leaves one behind when it replaces a thread. `expired` are those of earlier calls.
pub(crate) async fn closed_clients(cluster: &Handle, expired: &mut SortedSet<String>) {
    let log = cluster.with(|context, _| {
        let apps = &context.scenario.live().apps;
        let expires = !apps.is_empty() && apps.iter().all(|app| app.expire_sessions);
        (expires && context.request_summary().joins.iter().any(is_waiting)).then(|| context.cluster.log())
    });
    let mut closed = log.await.map(|log| log.read(closed_members)).unwrap_or_default();
    closed.retain(|member| expired.insert(member.clone()));
    if !closed.is_empty() {
        cluster.say("the session of a closed client expires".to_owned());
        expire_sessions(cluster, |request| request.member.as_ref().is_some_and(|member| closed.contains(member))).await;
        abort_abandoned(cluster).await;
    }
}

fn is_waiting(join: &Logged) -> bool {
    join.api == ApiKey::JoinGroup
        && join.response.is_none()
        && is_connected(join)
        && clock::since(join.at) > RECONNECTS_WITHIN
}

fn closed_members(requests: &[Logged]) -> Vec<String> {
    let Some(join) = requests.iter().rfind(|one| is_waiting(one)) else { return Vec::new() };
    let connected = SortedSet::from_iter(requests.iter().filter(|one| is_connected(one)).map(|one| &one.client));
    let syncs = requests.iter().filter(|one| one.api == ApiKey::SyncGroup && one.groups == join.groups);
    syncs.filter(|one| !connected.contains(&one.client)).filter_map(|one| one.member.clone()).collect()
}

fn is_connected(request: &Logged) -> bool {
    request.port.strong_count() > 0
}

/// The open transactions that a broker coordinates.
pub(crate) fn open_transactions(view: &View) -> impl Iterator<Item = &TransactionView> {
    view.transactions.iter().filter(|one| one.state == "Ongoing")
}

/// Aborts each open transaction whose producer has no connection left, and bumps its epoch.
async fn abort_abandoned(cluster: &Handle) {
    let look = cluster.with(|context, _| {
        (context.cluster.views(Duration::from_secs(1)), context.cluster.brokers(), context.cluster.log())
    });
    let (views, brokers, log) = look.await;
    for view in views.await {
        let Some(&(_, coordinator, _)) = brokers.iter().find(|(id, ..)| *id == view.broker) else { continue };
        for transaction in open_transactions(&view) {
            let Some(timeout) = log.read(|requests| timeout_if_abandoned(requests, &transaction.id)) else { continue };
            let init = InitProducerIdRequest {
                transactional_id: Some(transaction.id.as_str().into()),
                transaction_timeout_ms: timeout,
                producer_id: transaction.producer.0,
                producer_epoch: transaction.producer.1,
                ..Default::default()
            };
            if cluster.request(coordinator, VERSION, init.into()).await.is_some() {
                cluster.say(format!("the open transaction of {} expires", transaction.id.escape_debug()));
            }
        }
    }
}

fn timeout_if_abandoned(requests: &[Logged], id: &str) -> Option<i32> {
    let mut own = requests.iter().filter(|request| request.groups.last().is_some_and(|last| last == id));
    let init = own.clone().rfind(|request| request.api == ApiKey::InitProducerId)?;
    init.timeout_ms.filter(|_| own.all(|request| !is_connected(request)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tribunal_protocol::messages::{JoinGroupRequest, SyncGroupRequest};

    use super::*;

    #[test]
    fn only_a_client_without_connections_expires() {
        let [first, second, other] = [1, 2, 3].map(Arc::new);
        let sync = SyncGroupRequest { group_id: "g".into(), member_id: "m".into(), ..Default::default() };
        let init = InitProducerIdRequest {
            transactional_id: Some("t".into()),
            transaction_timeout_ms: 9,
            ..Default::default()
        };
        let join = JoinGroupRequest { group_id: "g".into(), ..Default::default() };
        let mut log = [(&first, "old", sync.into()), (&second, "old", init.into()), (&other, "new", join.into())]
            .map(|(port, client, body)| Logged::of(port, client, &body, &|_| None));
        log[2].at -= 2 * RECONNECTS_WITHIN;
        drop(first);
        assert_eq!((closed_members(&log), timeout_if_abandoned(&log, "t")), (vec![], None));
        drop(second);
        assert_eq!((closed_members(&log), timeout_if_abandoned(&log, "t")), (vec!["m".to_owned()], Some(9)));
        assert!(closed_members(&log[..2]).is_empty(), "no rebalance waits for it");
    }
}
