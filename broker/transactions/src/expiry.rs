//! The expiry of transactional ids that are no longer used.

use crate::out::{Out, Then, Write};
use crate::state::State;
use crate::transactions::{Context, Transaction, Transactions};
use tribunal_protocol::{Str, TransactionRecord};

/// The maximum size of the ids that one batch removes, in bytes, unless a single one is larger: a batch that the log
/// refuses would keep its ids for ever.
const BATCH_BYTES: usize = 8 << 10;

impl Transactions {
    /// Removes ids whose state has not changed for `transactional.id.expiration.ms`, unless a transaction is open.
    pub fn expire(&mut self, cx: Context<'_>, out: &mut Out) {
        let limit_ms = cx.now_ms.saturating_sub(cx.cfg.id_expiration_ms);
        let has_expired = |Transaction { entry, pending, .. }: &Transaction| {
            pending.is_none() && entry.state.is_idle() && entry.updated_ms <= limit_ms
        };
        let ids: Vec<Str> = self.by_id.iter().filter(|(_, one)| has_expired(one)).map(|(id, _)| id.clone()).collect();
        for id in &ids {
            if let Some(transaction) = self.by_id.get_mut(id) {
                transaction.pending = Some(State::Dead);
            }
        }
        let mut rest = &ids[..];
        while !rest.is_empty() {
            let mut bytes = 0;
            let fits = |id: &&Str| {
                bytes += id.len();
                bytes <= BATCH_BYTES
            };
            let (ids, later) = rest.split_at(rest.iter().take_while(fits).count().max(1));
            let tombstones = ids.iter().map(|id| (TransactionRecord { id: id.clone(), value: None }, 0));
            out.writes.push(Write { records: tombstones.collect(), then: Then::Forget { ids: ids.to_vec() } });
            rest = later;
        }
    }
}
