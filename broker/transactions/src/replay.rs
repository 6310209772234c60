//! Replay of the records that earlier coordinators wrote.

use tribunal_contract::Span;
use tribunal_protocol::{Str, TransactionRecord};

use crate::entry::Entry;
use crate::out::{Alarm, Out};
use crate::state::State;
use crate::transactions::{Context, Transaction, Transactions};

impl Transactions {
    /// Applies a record of the log. Records must come in the order of their offsets. Returns whether the record was
    /// valid.
    pub fn replay(&mut self, record: TransactionRecord) -> bool {
        let Some(value) = record.value else {
            self.by_id.remove(&record.id);
            return true;
        };
        let Some(entry) = Entry::from_record(value) else { return false };
        let transaction = Transaction { entry, pending: None, unmarked: Default::default() };
        self.by_id.insert(record.id.clone(), transaction);
        true
    }

    /// Ends the replay. The markers of decisions are sent again, even to partitions that have them already. Open
    /// transactions get the rest of their time.
    pub fn loaded(&mut self, cx: Context<'_>, out: &mut Out) {
        let ids: Vec<Str> = self.by_id.keys().cloned().collect();
        for id in ids {
            let entry = &self.by_id[&id].entry;
            match entry.state {
                State::Ongoing => {
                    let timeout_ms = i64::from(entry.timeout_ms.max(0));
                    let left_ms = entry.started_ms.saturating_add(timeout_ms).saturating_sub(cx.now_ms);
                    let left = Span::from_millis(left_ms.clamp(0, timeout_ms) as u64);
                    if !tribunal_common::planted!(cx.bugs, LostTimeout) {
                        out.alarms.push((Alarm::Timeout(id), Some(left)));
                    }
                }
                State::PrepareCommit | State::PrepareAbort => self.send_markers(&id, cx, out),
                _ => {}
            }
        }
    }
}
