//! Dead letters go back to the topics that they came from.

use tribunal_app::{Context, Error, GroupConfig, Producer, Rebalance};
use tribunal_contract::{SortedSet, Span};
use tribunal_patterns::replay;

use crate::listen::received;

/// The longest wait for records before the ends of the partitions are looked at again.
const LOOK: Span = Span::from_millis(100);

/// What a replay has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// The number of records that their topics have acknowledged.
    pub sent: u64,
    /// The partitions and offsets of dead letters that name no origin, or had no room for their value. They were passed over.
    pub left_out: Vec<(i32, i64)>,
}

/// Sends the dead letters of a topic back to the topics and partitions that they came from, without the headers that their
/// failures have added. It reads as a member of the group `member`, and commits what is acknowledged: the next replay goes on
/// from there, and after a crash a letter may be sent twice.
///
/// A partition is done once it was read to its end. So the replay ends although its records fail again and come back.
///
/// # Errors
/// If a record cannot be sent, or the member cannot read or commit. Nothing is lost; call it again.
pub async fn replay_dead_letters(
    ctx: &Context,
    member: GroupConfig,
    producer: &Producer,
    topic: &str,
) -> Result<Replayed, Error> {
    let consumer = ctx.consumer_with(member, &[topic]);
    let (mut replayed, mut done, mut has_joined) = (Replayed::default(), SortedSet::new(), false);
    loop {
        let letters = consumer.poll(LOOK).await?;
        // The ends are those of this poll. What comes back of its records is behind them.
        let owned = consumer.assignment();
        done.extend(owned.iter().filter(|partition| consumer.is_at_end(partition)).cloned());
        done.iter().for_each(|partition| consumer.pause(partition));
        if !letters.is_empty() {
            let mut deliveries = Vec::new();
            for letter in letters.into_iter().map(received) {
                match replay(&letter) {
                    Some(record) => deliveries.push(producer.send(record)),
                    None => replayed.left_out.push((letter.partition, letter.offset)),
                }
            }
            for delivery in deliveries {
                delivery.await?;
                replayed.sent += 1;
            }
            consumer.commit().await?;
        }
        if let Some(change) = consumer.take_rebalances().pop() {
            has_joined = matches!(change, Rebalance::Assigned(_));
        }
        if has_joined && consumer.assignment().iter().all(|partition| done.contains(partition)) {
            return Ok(replayed);
        }
    }
}
