//! Workloads for the tests of both `sim/turmoil` and `sim/madsim`. The including test names its simulator's types.

use std::io;
use std::time::Duration;

use barnabas_client::Transport;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{Client, Isolation, NewTopic, ProducerConfig, ProducerRecord, TcpStream};

const SECOND: Duration = Duration::from_secs(1);

/// Copies ten records in transactions, aborts the first copy, and reads each exactly once.
pub async fn pipeline(client: Client) {
    client.admin().create_topic(NewTopic::new("copies")).await.unwrap();
    let (producer, consumer) = (client.producer(), client.consumer("copiers", &["orders"]));
    for n in 0..10_u8 {
        producer.send(ProducerRecord::new("orders", vec![n])).await.unwrap();
    }
    let config = ProducerConfig { transactional_id: Some("copier".into()), ..client.producer_config() };
    let copier = client.producer_with(config);
    copier.init_transactions().await.unwrap();
    let mut records = Vec::new();
    while records.len() < 10 {
        records.extend(consumer.poll(SECOND).await.unwrap());
    }
    copier.begin_transaction().await.unwrap();
    copier.send(ProducerRecord::new("copies", "aborted")).await.unwrap();
    copier.abort_transaction().await.unwrap();
    copier.begin_transaction().await.unwrap();
    for record in records {
        copier.send(ProducerRecord::new("copies", record.value.unwrap())).await.unwrap();
    }
    copier.send_offsets(&consumer).await.unwrap();
    copier.commit_transaction().await.unwrap();
    let mut config = client.reader_config();
    config.isolation = Isolation::ReadCommitted;
    let (reader, mut copies) = (client.reader_with(config, &[("copies", 0)]), Vec::new());
    while copies.len() < 10 {
        copies.extend(reader.poll(SECOND).await.unwrap().into_iter().map(|record| record.value.unwrap()[0]));
    }
    assert_eq!(copies, Vec::from_iter(0..10));
}

/// Writes a record every 100 ms, for ever.
pub async fn writer(client: Client) {
    let producer = client.producer();
    loop {
        producer.send(ProducerRecord::new("orders", client.random().to_string())).await.unwrap();
        tokio::time::sleep(SECOND / 10).await;
    }
}

struct Tcp;

impl Transport for Tcp {
    type Stream = TcpStream;

    async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        TcpStream::connect(address).await
    }

    async fn read(stream: &mut TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
        stream.read(buffer).await
    }

    async fn write_all(stream: &mut TcpStream, bytes: &[u8]) -> io::Result<()> {
        stream.write_all(bytes).await?;
        stream.flush().await
    }

    async fn sleep(duration: Duration) {
        tokio::time::sleep(duration).await;
    }
}

/// An unmodified foreign client writes in a transaction, and reads as a member of a group.
pub async fn barnabas(brokers: Vec<String>) {
    use barnabas_client::{Consumer, EARLIEST, Producer, ProducerRecord};
    use barnabas_core::{IsolationLevel, RangeAssignor};

    let mut producer = Producer::transactional(Tcp, &brokers, "barnabas", "writer").await.unwrap();
    producer.begin_transaction().unwrap();
    producer.send("orders", 0, &[ProducerRecord::new(None, Some("foreign".into()))]).await.unwrap();
    producer.commit_transaction().await.unwrap();
    let mut consumer = Consumer::new(Tcp, &brokers, "barnabas", IsolationLevel::ReadCommitted).await.unwrap();
    consumer.subscribe("readers", vec!["orders".into()], Box::new(RangeAssignor), EARLIEST).await.unwrap();
    let mut values = Vec::new();
    while values.is_empty() {
        values.extend(consumer.poll().await.unwrap().iter().flat_map(|polled| polled.iter().filter_map(|r| r.value())));
        Tcp::sleep(SECOND / 10).await;
    }
    assert_eq!(values, ["foreign"]);
    consumer.commit().await.unwrap();
}
