//! transaction-spec: the transaction coordinator of KIP-98, KIP-360 and KIP-890.

use tribunal_contract::sorted::Change;
use tribunal_contract::{SharedMap, SortedMap, Span, Time};
use tribunal_coordinator::{At, TransactionCoordinator};
use tribunal_model::{Entity, Property};
use tribunal_protocol::{ErrorCode as E, RequestBody as R, ResponseBody, Str};
use tribunal_transactions::State::{CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit};
use tribunal_transactions::{Entry, Transaction};

use crate::exchange::Exchange;
use crate::open::Open;
use crate::{About, Finding, Tally, View};

/// From here on a producer gets a new id instead of the next epoch, which is not specified.
const EXHAUSTED: i16 = i16::MAX - 2;

/// The partitions of `__transaction_state` that a broker has served after its last step.
#[derive(Clone, Default)]
pub(crate) struct Transactions(SortedMap<At, Shard>);

#[derive(Clone, Default)]
struct Shard {
    /// A copy of the coordinator's map. The coordinator can only replace an entry that it shares with the copy, so comparing the
    /// entries that they do not share finds every change.
    states: SharedMap<Str, Transaction>,
    /// It has the keys of `states`.
    times: SortedMap<Str, Times>,
}

#[derive(Clone, Copy)]
struct Times {
    changed: Time,
    /// When the transaction that is open was first seen.
    opened: Time,
}

impl Shard {
    /// Checks each transactional id whose state in `now` is another, and takes those states over.
    fn follow(
        &mut self,
        view: &View<'_>,
        now: &SharedMap<Str, Transaction>,
        requests: Requests<'_>,
        tally: &mut Tally,
    ) {
        for Change { key: id, old, new } in now.changes_since(&self.states) {
            let entity = Entity::Transaction(id.clone());
            if let Some(old) = old {
                let finding = change(view, old, new, requests.about(&entity));
                tally.record(view, Property::TransactionSpec, || About::Entity(entity), finding);
            }
            let Some(new) = new else {
                self.times.remove(id);
                continue;
            };
            let is_same_transaction =
                old.is_some_and(|old| old.entry.state == Ongoing && old.entry.started_ms == new.entry.started_ms);
            let opened = if is_same_transaction { self.times[id].opened } else { view.at };
            self.times.insert(id.clone(), Times { changed: view.at, opened });
        }
        self.states.clone_from(now);
    }
}

/// The requests that a broker is serving, and those that it has answered in this step.
#[derive(Clone, Copy)]
struct Requests<'r> {
    open: &'r Open,
    done: &'r [Exchange],
}

impl<'r> Requests<'r> {
    fn about<'e>(self, entity: &'e Entity) -> impl Iterator<Item = &'e Exchange>
    where
        'r: 'e,
    {
        self.open.acting(entity, self.done).chain(self.open.dormant(entity))
    }
}

fn state<'a>(view: &View<'a>, id: &Str) -> Option<&'a Transaction> {
    view.broker.transaction_coordinator()?.state(view.log_of(&Entity::Transaction(id.clone())).partition)?.get(id)
}

/// The state of a transactional id, fact by fact.
pub(crate) fn in_words(entry: &tribunal_transactions::Entry) -> Vec<String> {
    let partitions = entry.partitions.iter().map(|(topic, partition)| format!("partition {topic}/{partition}"));
    let facts = [
        format!("state {}", entry.state.name()),
        format!("producer id {}", entry.producer_id),
        format!("epoch {}", entry.epoch),
    ];
    facts.into_iter().chain(partitions).collect()
}

/// A request to add partitions: its producer, whether it only verifies them, and the partitions.
type Addition = ((i64, i16), bool, Vec<(Str, i32)>);

fn addition(view: &View<'_>, request: &R) -> Option<Addition> {
    let (producer, verifies, topics) = match request {
        R::AddOffsetsToTxn(request) => {
            let count = Some(view.partitions("__consumer_offsets")).filter(|count| *count > 0);
            let log = count.map(|_| {
                (
                    Str::from_static("__consumer_offsets"),
                    view.log_of(&Entity::Group(request.group_id.clone())).partition,
                )
            });
            return Some(((request.producer_id, request.producer_epoch), false, Vec::from_iter(log)));
        }
        R::AddPartitionsToTxn(request) if let [one] = &request.transactions[..] => {
            ((one.producer_id, one.producer_epoch), one.verify_only, &one.topics)
        }
        R::AddPartitionsToTxn(request) => (
            (request.v3_and_below_producer_id, request.v3_and_below_producer_epoch),
            false,
            &request.v3_and_below_topics,
        ),
        _ => return None,
    };
    Some((
        producer,
        verifies,
        topics.iter().flat_map(|topic| topic.partitions.iter().map(|one| (topic.name.clone(), *one))).collect(),
    ))
}

pub(crate) fn predict(view: &View<'_>, exchange: &mut Exchange) {
    let Some(entity @ Entity::Transaction(id)) = exchange.entity.as_ref().filter(|entity| view.coordinates(entity))
    else {
        return;
    };
    exchange.predicted.log_end = view.led(view.log_of(entity)).map(|led| led.log.end_offset());
    let known = state(view, id);
    if exchange.is_exact && known.is_none_or(|known| known.entry.epoch < EXHAUSTED) {
        let result = outcome(view, exchange, known);
        (exchange.predicted.error, exchange.predicted.epoch) = (Some(result.err().unwrap_or(E::None)), result.ok());
    }
}

/// The producer's epoch after the request.
fn outcome(view: &View<'_>, exchange: &Exchange, known: Option<&Transaction>) -> Result<i16, E> {
    let unless = |holds: bool, error: E| if holds { Ok(()) } else { Err(error) };
    if let R::InitProducerId(request) = &exchange.request {
        unless((request.producer_id == -1) == (request.producer_epoch == -1), E::InvalidRequest)?;
        unless(
            (1..=view.broker.config().transactions.max_timeout_ms).contains(&request.transaction_timeout_ms),
            E::InvalidTransactionTimeout,
        )?;
        if known.is_none() {
            return Ok(0);
        }
    }
    let Transaction { entry, pending, .. } = known.ok_or(E::InvalidProducerIdMapping)?;
    let is_ending = matches!(entry.state, PrepareCommit | PrepareAbort);
    let idle = unless(pending.is_none() && !is_ending, E::ConcurrentTransactions);
    let owner = |producer: i64| unless(producer == entry.producer_id, E::InvalidProducerIdMapping);
    let current = |(producer, epoch): (i64, i16)| owner(producer).and(unless(epoch == entry.epoch, E::ProducerFenced));
    match &exchange.request {
        R::InitProducerId(request) => {
            idle.and(unless([-1, entry.producer_id].contains(&request.producer_id), E::ProducerFenced))?;
            unless(entry.state != Ongoing, E::ConcurrentTransactions)?;
            match [-1, entry.epoch].contains(&request.producer_epoch) {
                true => Ok(entry.epoch + 1),
                false => unless(request.producer_epoch == entry.last_epoch, E::ProducerFenced).map(|()| entry.epoch),
            }
        }
        R::EndTxn(request) => {
            let is_repeated = entry.state == if request.committed { CompleteCommit } else { CompleteAbort };
            if exchange.version < 5 {
                current((request.producer_id, request.producer_epoch)).and(idle)?;
                return unless(entry.state == Ongoing || is_repeated, E::InvalidTxnState).map(|()| entry.epoch);
            }
            idle.and(owner(request.producer_id))?;
            if matches!(entry.state, CompleteCommit | CompleteAbort) && request.producer_epoch == entry.epoch - 1 {
                return unless(is_repeated, E::InvalidTxnState).map(|()| entry.epoch);
            }
            current((request.producer_id, request.producer_epoch))?;
            unless(entry.state == Ongoing || !request.committed, E::InvalidTxnState).map(|()| entry.epoch + 1)
        }
        request => match addition(view, request).ok_or(E::InvalidRequest)? {
            (producer, true, partitions) => current(producer)
                .and(unless(!is_ending, E::ConcurrentTransactions))
                .and(unless(partitions.iter().all(|one| entry.partitions.contains(one)), E::TransactionAbortable)),
            (producer, false, _) => idle.and(current(producer)),
        }
        .map(|()| entry.epoch),
    }
}

/// A successful response tells the predicted epoch, and the state shows what was asked for.
fn check(view: &View<'_>, exchange: &Exchange, id: &Str, is_alone: bool) -> Finding {
    exchange.compare(&[]).and(exchange.is_durable(view))?;
    let (Some(E::None), Some(epoch), Some(Transaction { entry, .. })) =
        (exchange.error(), exchange.predicted.epoch, state(view, id).filter(|_| is_alone))
    else {
        return Ok(());
    };
    let is_done = match (&exchange.request, &exchange.response) {
        (R::InitProducerId(request), Some(ResponseBody::InitProducerId(response))) => {
            (response.producer_id, response.producer_epoch, request.transaction_timeout_ms, Empty)
                == (entry.producer_id, epoch, entry.timeout_ms, entry.state)
        }
        (R::EndTxn(request), Some(ResponseBody::EndTxn(response))) => {
            let states =
                if request.committed { [PrepareCommit, CompleteCommit] } else { [PrepareAbort, CompleteAbort] };
            states.contains(&entry.state)
                && (exchange.version < 5
                    || (response.producer_id, response.producer_epoch) == (entry.producer_id, epoch))
        }
        (request, _) => {
            entry.state == Ongoing
                && (exchange.is_disturbed
                    || addition(view, request)
                        .is_some_and(|(.., all)| all.iter().all(|one| entry.partitions.contains(one))))
        }
    };
    require!(
        is_done && entry.epoch == epoch,
        "accepts {}, which should lead to epoch {epoch}, but its response or state differs: it has {}",
        exchange.request.api_key().name(),
        in_words(entry).join(", ")
    );
    Ok(())
}

/// `asked` are the requests that may have caused the change.
fn change<'e>(
    view: &View<'_>,
    before: &Transaction,
    after: Option<&Transaction>,
    mut asked: impl Iterator<Item = &'e Exchange>,
) -> Finding {
    let (old, is_idle) = (&before.entry, |entry: &Entry| matches!(entry.state, Empty | CompleteCommit | CompleteAbort));
    let is_older = |since: i64, millis: i64| {
        let early_by = millis - (view.now_ms + view.skew.as_millis() as i64 + 1 - since);
        early_by <= 0 || view.excuses_age(Property::TransactionSpec, early_by)
    };
    let Some(Transaction { entry: new, pending, .. }) = after else {
        require!(
            old.epoch < 0
                || is_idle(old) && is_older(old.updated_ms, view.broker.config().transactions.id_expiration_ms),
            "forgets it in state {:?}, {} ms after its last change",
            old.state,
            view.now_ms - old.updated_ms
        );
        return Ok(());
    };
    require!(
        new.producer_id == old.producer_id && new.epoch >= old.epoch || old.epoch >= EXHAUSTED,
        "goes from producer {} in epoch {} to {} in {}",
        old.producer_id,
        old.epoch,
        new.producer_id,
        new.epoch
    );
    require!(!is_idle(new) || new.partitions.is_empty(), "keeps the partitions of a finished transaction");
    require!(
        !matches!(
            (old.state, new.state),
            (PrepareCommit, PrepareAbort | CompleteAbort) | (PrepareAbort, PrepareCommit | CompleteCommit)
        ) || asked.next().is_some(),
        "reverses its decision {:?}",
        old.state
    );
    require!(
        new.state == old.state
            || is_older(new.updated_ms, 0)
                && (new.state != Ongoing
                    || is_fresh([old, new].map(|one| (one.started_ms, one.updated_ms)))
                    || view
                        .excuses_age(Property::TransactionSpec, old.updated_ms.min(new.updated_ms) - new.started_ms)),
        "begins a transaction with the start time of an earlier one"
    );
    if old.state == Ongoing && !asked.any(|one| matches!(one.request, R::EndTxn(_) | R::InitProducerId(_))) {
        require!(
            is_idle(new)
                || (old.started_ms, old.timeout_ms) == (new.started_ms, new.timeout_ms)
                    && old.partitions.is_subset(&new.partitions),
            "changes the start or the timeout of an open transaction, or drops a partition"
        );
        if before.pending.is_none() && (new.state != Ongoing || pending.is_some_and(|next| next != Ongoing)) {
            require!(
                is_older(old.started_ms, old.timeout_ms.into()),
                "ends a transaction unasked after {} ms, with a timeout of {} ms",
                view.now_ms - old.started_ms,
                old.timeout_ms
            );
        }
    }
    Ok(())
}

impl Transactions {
    pub(crate) fn stepped(&mut self, view: &View<'_>, open: &Open, done: &[Exchange], tally: &mut Tally) {
        let Some(runtime) = view.broker.transaction_coordinator() else { return };
        let requests = Requests { open, done };
        if !self.is_current(runtime) {
            self.follow(view, runtime, requests, tally);
        }
        for exchange in done {
            let Some(entity @ Entity::Transaction(id)) = &exchange.entity else { continue };
            let coordinates_nothing = runtime.partitions().next().is_none();
            if coordinates_nothing {
                return;
            }
            // Only then is the transaction's state the result of this request.
            let is_only_request = requests.about(entity).count() == 1;
            let finding = check(view, exchange, id, is_only_request);
            tally.record(view, Property::TransactionSpec, || About::Entity(entity.clone()), finding);
        }
    }

    /// Whether the coordinator serves the same partitions as after the last step, and has touched none of their states.
    fn is_current(&self, runtime: &TransactionCoordinator) -> bool {
        let mut seen = self.0.iter();
        let are_same = runtime.states().all(|(at, all)| {
            seen.next().is_some_and(|(seen_at, shard)| *seen_at == at && shard.states.is_clone_of(all.by_id()))
        });
        are_same && seen.next().is_none()
    }

    /// Checks the changes in each partition that the coordinator serves, and forgets the other partitions.
    fn follow(&mut self, view: &View<'_>, runtime: &TransactionCoordinator, requests: Requests<'_>, tally: &mut Tally) {
        let mut served = 0;
        for (at, all) in runtime.states() {
            let shard = self.0.entry(at).or_default();
            if !shard.states.is_clone_of(all.by_id()) {
                shard.follow(view, all.by_id(), requests, tally);
            }
            served += 1;
        }
        if self.0.len() > served {
            self.0.retain(|seen, _| runtime.states().any(|(at, _)| at == *seen));
        }
    }

    /// Timeouts, retries and expiry happen.
    pub(crate) fn look(&self, view: &View<'_>, calm: Span, tally: &mut Tally) {
        let cfg = &view.broker.config().transactions;
        let partitions = view.broker.transaction_coordinator().into_iter().flat_map(|runtime| runtime.partitions());
        for (log, epoch, _) in partitions.filter(|(log, _, is_settled)| *is_settled && view.is_writable(*log)) {
            let Some(shard) = self.0.get(&At { partition: log.partition, epoch }) else { continue };
            for ((id, state), Times { changed, opened }) in shard.states.iter().zip(shard.times.values()) {
                let (retry, skew) = (cfg.abort_interval.as_millis() as i64, view.skew.as_millis() as i64);
                let is_overdue = |view: &View<'_>, calm| match state.entry.state {
                    _ if !state.unmarked.is_empty() => false,
                    _ if state.pending.is_some() => view.is_overdue(calm, *changed, retry),
                    Ongoing => {
                        view.is_overdue(calm, *opened, i64::from(state.entry.timeout_ms) + retry)
                            && view.is_overdue(calm, *changed, retry)
                    }
                    PrepareCommit | PrepareAbort => view.is_overdue(calm, *changed, retry),
                    _ => view.is_overdue(
                        calm,
                        *changed,
                        cfg.id_expiration_ms + cfg.expiration_interval.as_millis() as i64 + skew,
                    ),
                };
                if is_overdue(view, calm) && !view.excuses_delay(Property::TransactionSpec, calm, is_overdue) {
                    let text = format!(
                        "leaves it in state {:?} for {} ms, although its log can be written",
                        state.entry.state,
                        view.at.since(*changed).as_millis()
                    );
                    tally.record(
                        view,
                        Property::TransactionSpec,
                        || About::Entity(Entity::Transaction(id.clone())),
                        Err(text),
                    );
                }
            }
        }
    }
}

/// Whether a transaction has a start time of its own, given the times of start and last change before and after a step.
/// The step that commits the first addition may make a second one.
fn is_fresh([(old_start, old_change), (start, change)]: [(i64, i64); 2]) -> bool {
    start + 1 >= change || start >= old_change && start != old_start
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_transaction_starts_after_the_last_change_of_the_one_before() {
        assert_eq!([10, 19, 20, 30].map(|start| super::is_fresh([(10, 20), (start, 30)])), [false, false, true, true]);
        assert!(!super::is_fresh([(20, 20), (20, 30)]));
    }
}
