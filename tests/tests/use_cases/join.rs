//! Stream processing: a join of orders and payments. Two topics have no order between them, so each side waits for the other.

use std::collections::BTreeMap;

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, ProducerRecord, Span};

use super::audit::audit;
use super::{Compared, assert_found, key, lot, trials};

/// The records of the shop with their topics. A payment is sent once its order is acknowledged, and some orders get none.
fn sales() -> impl Iterator<Item = (&'static str, String, String)> {
    (0..100).flat_map(|number| {
        let article = ["green tea", "teapot", "strainer"][lot(number, 3) as usize];
        let order = ("orders", format!("order-{number}"), format!("{} x {article}", 1 + lot(number + 5, 4)));
        let payment = ("payments", order.1.clone(), format!("{} cents", 450 + lot(number, 9_000)));
        [order].into_iter().chain((number % 8 != 3).then_some(payment))
    })
}

async fn shop(ctx: Context) -> Result<(), Error> {
    let producer = ctx.producer();
    for (topic, order, value) in sales() {
        producer.send(ProducerRecord::new(topic, value).with_key(order)).await?;
    }
    Ok(())
}

/// Joins from the beginning of both topics. After a crash it writes the same results again.
async fn join(ctx: Context, keeps_payments: bool, compared: Compared) -> Result<(), Error> {
    let reader = ctx.reader(&[("orders", 0), ("orders", 1), ("payments", 0), ("payments", 1)]);
    let (producer, mut waiting, mut left) = (ctx.producer(), BTreeMap::new(), sales().count());
    while left > 0 {
        for record in reader.poll(Span::from_millis(500)).await? {
            left -= 1;
            let (is_order, text) = (&*record.topic == "orders", record.text().to_owned());
            if let Some(other) = waiting.remove(&key(&record)) {
                let paid = if is_order { format!("{text}: {other}") } else { format!("{other}: {text}") };
                producer.send(ProducerRecord::new("paid", paid).with_key(key(&record))).await?;
            } else if is_order || keeps_payments {
                waiting.insert(key(&record), text);
            }
        }
    }
    audit(&ctx, &[("orders", 2), ("payments", 2), ("paid", 1)], include_str!("join.sql")).await?;
    assert_eq!(waiting.len(), 13, "only the unpaid orders wait");
    compared.note();
    Ok(())
}

fn joined(keeps_payments: bool, compared: Compared) -> Trials {
    let trials = trials("join", shop).app("joiner", move |ctx| join(ctx, keeps_payments, compared.clone()));
    trials.crash_app(Span::from_millis(400), Span::from_millis(300))
}

#[test]
fn every_payment_meets_its_order() {
    let compared = Compared::default();
    compared.in_all_runs_of(joined(true, compared.clone()));
}

#[test]
fn a_join_that_expects_orders_first_is_found() {
    assert_found(joined(false, Compared::default()), "the script expects");
}
