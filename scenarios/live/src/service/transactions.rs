//! Ends the transactions of dead processes, as their timeout would.

use std::time::Duration;

use tribunal_protocol::messages::InitProducerIdRequest;
use tribunal_server::faults::Logged;
use tribunal_server::{TransactionView, View};

use crate::serve::handle::{Handle, request};

/// A version of InitProducerId that names the epoch, so that it cannot fence a successor (KIP-360).
const VERSION: i16 = 4;

/// The open transactions that a broker coordinates.
pub(super) fn open(view: &View) -> impl Iterator<Item = &TransactionView> {
    view.transactions.iter().filter(|one| one.state == "Ongoing")
}

/// Aborts each open transaction whose producer has no connection left, and bumps its epoch.
pub(super) async fn abort_abandoned(cluster: &Handle) {
    let look = cluster.with(|context, _| {
        (context.cluster.views(Duration::from_secs(1)), context.cluster.brokers(), context.cluster.log())
    });
    let (views, brokers, log) = look.await;
    for view in views.await {
        let Some(&(_, coordinator, _)) = brokers.iter().find(|(id, ..)| *id == view.broker) else { continue };
        for transaction in open(&view) {
            let Some(timeout) = log.read(|requests| timeout_if_abandoned(requests, &transaction.id)) else { continue };
            let init = InitProducerIdRequest {
                transactional_id: Some(transaction.id.as_str().into()),
                transaction_timeout_ms: timeout,
                producer_id: transaction.producer.0,
                producer_epoch: transaction.producer.1,
                ..Default::default()
            };
            if request(coordinator, VERSION, init.into()).await.is_some() {
                cluster.say(format!("the open transaction of {} expires", transaction.id.escape_debug()));
            }
        }
    }
}

fn timeout_if_abandoned(requests: &[Logged], id: &str) -> Option<i32> {
    let mut own = requests.iter().filter(|request| request.groups.last().is_some_and(|last| last == id));
    let init = own.clone().rfind(|request| request.api == tribunal_protocol::ApiKey::InitProducerId)?;
    init.timeout_ms.filter(|_| own.all(|request| request.port.strong_count() == 0))
}
