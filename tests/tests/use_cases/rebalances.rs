//! A listener that is an async function, while other members come to its group.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, ProducerRecord, Span};
use tribunal_patterns::{BackOff, Bugs, Classifier, DeadLetters, ListenerConfig, Received, Recovery};
use tribunal_patterns_app::listen;

use super::Compared;

const RECORDS: usize = 400;

const SCENARIO: &str = r#"
name = "rebalances"
cluster = { defaults = "short", fault_atlas = true }
seeds = "0..3"
duration = "30s"

[[topic]]
name = "numbers"
partitions = 3

[[topic]]
name = "numbers-dlt"
partitions = 3
"#;

/// The partitions and offsets of the records that were handled.
type Handled = Rc<RefCell<BTreeSet<(i32, i64)>>>;

async fn count(ctx: Context, after: Span, handled: Handled) -> Result<(), Error> {
    ctx.sleep(after).await;
    let config = ListenerConfig {
        group: "counts".into(),
        back_off: BackOff::NONE,
        classifier: Classifier::default(),
        recovery: Recovery::DeadLetter(DeadLetters::new(3)),
        bugs: Bugs::NONE,
    };
    let handler = async |record: &Received, _| {
        handled.borrow_mut().insert((record.partition, record.offset));
        Ok(())
    };
    Ok(listen(&ctx, ctx.group_config("counts"), config, &["numbers"], handler).await?)
}

async fn send_while_members_join(ctx: Context, compared: Compared) -> Result<(), Error> {
    let handled = Handled::default();
    for seconds in [0, 6, 12] {
        ctx.spawn(count(ctx.clone(), Span::from_secs(seconds), handled.clone()));
    }
    let producer = ctx.producer();
    for number in 0..RECORDS {
        producer.send(ProducerRecord::new("numbers", number.to_string()).to_partition(number as i32 % 3)).await?;
        ctx.sleep(Span::from_millis(40)).await;
    }
    ctx.sleep(Span::from_secs(5)).await;
    assert_eq!(handled.borrow().len(), RECORDS);
    compared.note();
    Ok(())
}

/// With the range assignor a member gives up its partitions and gets some of them back. One poll may span both, and return records.
#[test]
fn records_of_the_poll_in_which_partitions_come_back_are_handled() {
    let compared = Compared::default();
    let noted = compared.clone();
    let trials = Trials::of_text(SCENARIO).app("counts", move |ctx| send_while_members_join(ctx, noted.clone()));
    compared.in_all_runs_of(trials);
}
