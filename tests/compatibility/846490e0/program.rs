//! A user's tests, written for release 846490e0. Do not adapt them to a changed API.

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, ProducerRecord, Span};

/// Sends a payment every 50 ms. A restart goes on where the last process stopped.
async fn payments(ctx: Context) -> Result<(), Error> {
    let (disk, producer) = (ctx.disk(), ctx.producer());
    let sent = disk.read("sent").await?.and_then(|sent| String::from_utf8(sent.to_vec()).ok()?.parse().ok());
    for payment in sent.unwrap_or(0u64).. {
        producer.send(ProducerRecord::new("payments", format!("payment {payment}"))).await?;
        disk.write("sent", (payment + 1).to_string()).await?;
        ctx.sleep(Span::from_millis(50)).await;
    }
    Ok(())
}

const SCENARIO: &str = r#"
    name = "payments-survive-crashes"
    duration = "6s"

    [[topic]]
    name = "payments"
    replication = 3
    min_insync = 2

    [[fault]]
    at = "2s"
    crash = { broker = "leader:payments/0", power = "lost" }

    [[fault]]
    at = "4s"
    crash = { broker = "app:payments" }
"#;

#[test]
fn an_async_function_survives_crashes() {
    Trials::of_text(SCENARIO).seeds(0..1).app("payments", payments).run();
}

#[test]
fn a_closure_needs_no_annotation_and_its_panic_fails_the_run() {
    let trials = Trials::of_text(SCENARIO).seeds(0..1).app("payments", |ctx| async move {
        let producer = ctx.producer();
        let sent = producer.send(ProducerRecord::new("payments", "payment")).await;
        assert!(sent.is_err(), "the payment went through");
    });
    let failed = trials.outcome().unwrap_err();
    assert_eq!(failed.seed, Some(0));
    assert!(failed.violation.unwrap().detail.contains("the payment went through"));
}

#[test]
fn the_type_of_the_future_can_be_named() {
    type Boxed = std::pin::Pin<Box<dyn Future<Output = Result<(), Error>>>>;
    let trials = Trials::of_text(SCENARIO).seeds(0..1).app::<Boxed>("payments", |ctx| Box::pin(payments(ctx)));
    trials.app::<_>("idle", async |ctx| ctx.sleep(Span::from_millis(1)).await).run();
}
