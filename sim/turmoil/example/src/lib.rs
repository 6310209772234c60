//! A shop that confirms an order once Kafka has it. With `acks=1` a failover loses a confirmed order; `acks=all` is the fix.
#![cfg(test)]

use std::error::Error;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tribunal_turmoil::{
    Acks, Builder, Checked, Client, Cluster, Failure, ProducerConfig, ProducerRecord, seeds, simulation,
};
use turmoil::net::{TcpListener, TcpStream};

/// The service: an order is one byte, and so is its confirmation.
async fn shop(kafka: Client, acks: Acks) -> Result<(), Box<dyn Error>> {
    let producer = kafka.producer_with(ProducerConfig { acks, ..kafka.producer_config() });
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut customer, _) = listener.accept().await?;
        let producer = producer.clone();
        tokio::spawn(async move {
            let order = customer.read_u8().await?;
            if producer.send(ProducerRecord::new("orders", format!("order {order}"))).await.is_ok() {
                customer.write_u8(order).await?;
            }
            customer.flush().await
        });
    }
}

/// Places an order, and waits for its confirmation.
async fn order(number: u8) -> std::io::Result<u8> {
    let mut shop = TcpStream::connect("shop:80").await?;
    shop.write_u8(number).await?;
    shop.flush().await?;
    shop.read_u8().await
}

/// The leader is cut off from its followers, takes one more order, and crashes.
fn failover(name: &str, seed: u64, acks: Acks) -> Result<Checked, Failure> {
    let mut sim = simulation(seed).build();
    let kafka = Cluster::start(&mut sim, seed, Builder::new(name).topic("orders", 1, 3))?;
    sim.host("shop", {
        let kafka = kafka.clone();
        move || {
            let kafka = kafka.clone();
            async move { shop(kafka.client("shop"), acks).await }
        }
    });
    sim.client("first", async { Ok(order(1).await.map(drop)?) });
    sim.run().map_err(Failure::new)?;

    let leader = kafka.leader("orders", 0).expect("the cluster is healthy");
    for follower in kafka.brokers().into_iter().filter(|broker| *broker != leader) {
        sim.partition(&*leader, follower);
    }
    sim.client("second", async { Ok(order(2).await.map(drop)?) });
    kafka.run_for(&mut sim, Duration::from_millis(500))?;
    sim.crash(leader);
    sim.client("third", async { Ok(order(3).await.map(drop)?) });
    sim.run().map_err(Failure::new)?;
    kafka.check(&mut sim)
}

#[test]
fn acks_1_loses_a_confirmed_order() {
    let failure = failover("shop-acks-1", 0, Acks::Leader).expect_err("the second order is lost");
    println!("{failure}");
    assert!(failure.violations.iter().any(|found| found.property.name() == "lost-write"), "{failure}");
    assert!(failure.report.is_some_and(|report| report.is_file()));
}

#[test]
fn acks_all_keeps_it() -> Result<(), Failure> {
    for seed in seeds(0..2) {
        failover("shop-acks-all", seed, Acks::All)?;
    }
    Ok(())
}
