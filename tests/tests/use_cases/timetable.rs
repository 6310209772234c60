//! A polling service among other tasks of a timetable, which is stopped and started.

use std::cell::RefCell;

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, ProducerRecord, Span};
use tribunal_app_database::OpenDatabase;
use tribunal_outbox::{Outbox, Overlap, PollerConfig, Retries, Schedule, enqueue};
use tribunal_patterns::{BackOff, Bugs};
use tribunal_patterns_app::{Sender, StoreError, Timetable};

use super::Compared;

async fn office(ctx: Context, compared: Compared) -> Result<(), StoreError> {
    let (database, config, seconds) = (ctx.database("office.db").await?, ctx.producer_config(), Span::from_secs);
    let poller = PollerConfig {
        instance: "office".to_owned(),
        batch: 10,
        lease: config.delivery_timeout.times(2),
        delivery_timeout: config.delivery_timeout,
        retries: Retries { back_off: BackOff::NONE, stops_key: false },
        bugs: Bugs::NONE,
    };
    let sender = Sender::new(&ctx, &database, &ctx.producer_with(config), poller).await?;
    let (zero, begun) = (ctx.now(), RefCell::new(Vec::new()));
    let mut timetable = Timetable::new(&ctx);
    let sending = timetable.add(Schedule::FixedDelay(Span::from_millis(200)), Overlap::Skip, || sender.send_due());
    // A run takes longer than the period, so every other one is left out.
    let slow = timetable.add(Schedule::FixedRate(seconds(1)), Overlap::Skip, || async {
        begun.borrow_mut().push(ctx.now().since(zero).as_millis() / 1_000);
        ctx.sleep(Span::from_millis(1_500)).await;
        Ok(())
    });
    // The number of messages in the table, some time after one more was written.
    let pending = async || {
        database.call(|sql| enqueue(sql, &ProducerRecord::new("mails", ctx.random().to_string()), ctx.now())).await?;
        if let Some(error) = ctx.timeout(Span::from_millis(1_900), timetable.run()).await {
            return Err(error);
        }
        Ok(database.call(|sql| Outbox::of(sql).counts()).await?.pending)
    };
    assert_eq!(pending().await?, 1, "no task runs before its start");
    timetable.start(sending);
    assert_eq!(pending().await?, 0);
    timetable.stop(sending);
    assert_eq!(pending().await?, 1);
    timetable.start(sending);
    timetable.start(slow);
    assert!(ctx.timeout(Span::from_millis(4_500), timetable.run()).await.is_none());
    assert_eq!(*begun.borrow(), [5, 7, 9]);
    assert_eq!(database.call(|sql| Outbox::of(sql).counts()).await?.pending, 0);
    compared.note();
    Ok(())
}

#[test]
fn tasks_run_on_their_own_schedules_while_they_are_started() {
    let compared = Compared::default();
    let count = compared.clone();
    let scenario = "name = \"office\"\ncluster = { defaults = 'short', fault_atlas = true }\nseeds = \"0..2\"\nduration = \"12s\"\n[[topic]]\nname = \"mails\"\n";
    compared.in_all_runs_of(Trials::of_text(scenario).app("office", move |ctx| office(ctx, count.clone())));
}
