//! A listener whose handler is an async function.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use tribunal_app::{Consumer, Context, GroupConfig, Rebalance, Record};
use tribunal_contract::Span;
use tribunal_patterns::{Action, Failure, Hold, Listener, ListenerConfig, PublishError, Received};
use tribunal_protocol::{ErrorCode, Str};

/// The longest wait for records while something else is expected: an acknowledgement, or the next attempt at a record.
const SHORT: Span = Span::from_millis(20);
/// The longest wait for records otherwise.
const LONG: Span = Span::from_secs(1);

/// What a listener has waited for.
enum Done {
    Published(Hold, Result<i64, PublishError>),
    Woke(Hold),
}

/// Calls `handler` for each record of these topics, one after the other, as a member of the group with these settings: see
/// `Context::group_config`. What happens to a record at which the handler fails is up to `config`, whose group is the
/// member's. An offset is committed only once its record is processed or in another topic, so a record may be processed again
/// after a crash, and none is left out.
///
/// # Errors
/// If the member cannot continue: its settings are refused, or another member has its instance id. It does not return
/// otherwise.
pub async fn listen(
    ctx: &Context,
    member: GroupConfig,
    config: ListenerConfig,
    topics: &[&str],
    mut handler: impl AsyncFnMut(&Received, u32) -> Result<(), Failure>,
) -> Result<(), ErrorCode> {
    let mut listener = Listener::new(ListenerConfig { group: member.group.clone(), ..config });
    let names: Vec<Str> = topics.iter().map(|topic| Str::from(*topic)).collect();
    let letters = listener.topics_of_letters(&names);
    let all: Vec<&str> = names.iter().chain(&letters).map(Str::as_str).collect();
    let (consumer, producer) = (ctx.consumer_with(member, &all), ctx.producer());
    let done: Rc<RefCell<VecDeque<Done>>> = Rc::default();
    let mut expected = 0u32;
    loop {
        rebalance(&mut listener, &consumer);
        while let Some(next) = take(&done) {
            expected -= 1;
            match next {
                Done::Published(hold, outcome) => listener.published(hold, outcome),
                Done::Woke(hold) => listener.woke(hold),
            }
        }
        while let Some(action) = listener.next(ctx.now()) {
            match action {
                // Without its partition, the member has nothing to commit: the next owner processes the records again.
                Action::Commit(partition, offset, _) => drop(consumer.commit_offsets(&[(partition, offset)]).await),
                Action::Handle => {
                    let Some((record, attempt)) = listener.current() else { continue };
                    let outcome = handler(record, attempt).await;
                    listener.handled(outcome, ctx.now());
                }
                Action::Pause(partition) => consumer.pause(&partition),
                Action::Publish(hold, partition, record) => {
                    consumer.pause(&partition);
                    let (delivery, done) = (producer.send(*record), done.clone());
                    ctx.spawn(async move {
                        let outcome =
                            delivery.await.map(|written| written.offset).map_err(|error| match error.code() {
                                ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => PublishError::TooLarge,
                                _ => PublishError::Later,
                            });
                        done.borrow_mut().push_back(Done::Published(hold, outcome));
                    });
                    expected += 1;
                }
                Action::Resume(partition) => consumer.resume(&partition).await,
                Action::Skip { .. } => {}
                Action::Wait(hold, partition, delay) => {
                    consumer.pause(&partition);
                    let (sleep, done) = (ctx.sleep(delay), done.clone());
                    ctx.spawn(async move {
                        sleep.await;
                        done.borrow_mut().push_back(Done::Woke(hold));
                    });
                    expected += 1;
                }
            }
        }
        let unread = listener.unread();
        for letters in &unread {
            if consumer.is_at_end(letters) {
                listener.reached_end(letters);
            }
        }
        if listener.is_idle() {
            let within = if expected > 0 || !unread.is_empty() { SHORT } else { LONG };
            let records = consumer.poll(within).await?;
            // The records are of the assignment after the poll. A revocation that was taken in later would drop them.
            rebalance(&mut listener, &consumer);
            for record in records {
                listener.receive(received(record));
            }
        }
    }
}

fn take(done: &RefCell<VecDeque<Done>>) -> Option<Done> {
    done.borrow_mut().pop_front()
}

/// Partitions are given up while the listener polls, when it has committed what it could.
fn rebalance(listener: &mut Listener, consumer: &Consumer) {
    for change in consumer.take_rebalances() {
        match change {
            Rebalance::Assigned(partitions) => listener.assigned(&partitions),
            Rebalance::Revoked(partitions) | Rebalance::Lost(partitions) => drop(listener.revoked(&partitions)),
        }
    }
}

pub(crate) fn received(record: Record) -> Received {
    Received {
        topic: record.topic,
        partition: record.partition,
        offset: record.offset,
        leader_epoch: record.leader_epoch,
        timestamp: record.timestamp,
        timestamp_type: record.timestamp_type,
        key: record.key,
        value: record.value,
        headers: record.headers,
    }
}
