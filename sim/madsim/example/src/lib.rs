//! A shop that confirms an order once Kafka has it. With `acks=1` a failover loses a confirmed order; `acks=all` is the fix.
#![cfg(test)]

use std::error::Error;
use std::time::Duration;

use madsim::{net::NetSim, runtime::Handle};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tribunal_madsim::{Acks, Builder, Checked, Client, Cluster, Failure, ProducerConfig, ProducerRecord};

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

/// The leader is cut off from its followers, takes one more order, and is killed.
async fn failover(name: &str, acks: Acks) -> Result<Checked, Failure> {
    let (handle, net) = (Handle::current(), NetSim::current());
    let kafka = Cluster::start(Builder::new(name).topic("orders", 1, 3)).await?;
    let own = kafka.clone();
    let start = move || {
        let kafka = own.clone();
        async move { shop(kafka.client("shop"), acks).await.expect("the shop runs") }
    };
    handle.create_node().name("shop").ip([10, 0, 0, 1].into()).init(start).build();
    net.add_dns_record("shop", [10, 0, 0, 1].into());
    let customer = handle.create_node().ip([10, 0, 0, 2].into()).build();
    madsim::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(customer.spawn(order(1)).await.unwrap().unwrap(), 1);

    let leader = kafka.leader("orders", 0).expect("the cluster is healthy");
    for follower in kafka.brokers().iter().filter(|broker| **broker != leader) {
        net.clog_link(kafka.node(&leader), kafka.node(follower));
    }
    let second = customer.spawn(order(2));
    madsim::time::sleep(Duration::from_millis(500)).await;
    handle.kill(&*leader);
    assert_eq!(second.await.unwrap().unwrap(), 2);
    assert_eq!(customer.spawn(order(3)).await.unwrap().unwrap(), 3);
    kafka.check().await
}

#[madsim::test]
async fn acks_1_loses_a_confirmed_order() {
    let failure = failover("shop-acks-1", Acks::Leader).await.expect_err("the second order is lost");
    println!("{failure}");
    assert!(failure.violations.iter().any(|found| found.property.name() == "lost-write"), "{failure}");
    assert!(failure.report.is_some_and(|report| report.is_file()));
}

#[madsim::test]
async fn acks_all_keeps_it() {
    failover("shop-acks-all", Acks::All).await.unwrap();
}
