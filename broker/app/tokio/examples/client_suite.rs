//! Tests our clients against any cluster that allows topics with one replica: `client_suite HOST:PORT`.

use tribunal_app::*;

const PATIENCE: Span = Span::from_secs(60);
const CODECS: [Compression; 5] =
    [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];

#[cfg(not(test))]
fn main() {
    suite(&std::env::args().nth(1).expect("usage: client_suite HOST:PORT"));
}

/// Runs each case as a program of its own, whose runtime ends with it.
pub fn suite(bootstrap: &str) {
    run(bootstrap, create_topics);
    run(bootstrap, every_codec_is_written_and_read);
    run(bootstrap, a_group_resumes_after_its_commit);
    run(bootstrap, a_failed_partition_fails_the_poll_until_a_seek);
    run(bootstrap, only_committed_transactions_are_read);
    for (topic, acks) in [("acks-0", Acks::None), ("acks-all", Acks::All)] {
        run(bootstrap, move |ctx| send_and_return(ctx, topic, acks));
        run(bootstrap, async move |ctx| {
            let numbers: Vec<String> = (0..400).map(|n| n.to_string()).collect();
            assert_eq!(read(&ctx, topic, 400).await, numbers);
        });
    }
}

fn run<F: Future<Output = ()> + 'static>(bootstrap: &str, case: impl FnOnce(Context) -> F + 'static) {
    let (name, folder) = (std::any::type_name::<F>(), tempfile::tempdir().unwrap());
    let case = async |ctx: Context| ctx.timeout(PATIENCE, case(ctx.clone())).await;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let ended = runtime.block_on(tribunal_app_tokio::run([bootstrap], folder.path(), case));
    assert!(matches!(ended, Ok(Some(()))), "{name}: {ended:?}");
}

async fn read(ctx: &Context, topic: &str, count: usize) -> Vec<Bytes> {
    let config = ConsumerConfig { isolation: Isolation::ReadCommitted, ..ctx.reader_config() };
    let (reader, mut values) = (ctx.reader_with(config, &[(topic, 0)]), Vec::new());
    while values.len() < count {
        values.extend(reader.poll(PATIENCE).await.unwrap().into_iter().filter_map(|record| record.value));
    }
    values
}

async fn create_topics(ctx: Context) {
    for topic in ["acks-0", "acks-all", "codecs", "other", "transactions"] {
        let configs = vec![("max.message.bytes".into(), "50000".into())];
        ctx.admin().create_topic(NewTopic { configs, ..NewTopic::new(topic) }).await.unwrap();
    }
}

async fn every_codec_is_written_and_read(ctx: Context) {
    let value = "x".repeat(100_000);
    for codec in CODECS {
        let producer = ctx.producer();
        producer.set_compression(codec);
        // The topic takes this record only if it is compressed.
        let sent = producer.send(ProducerRecord::new("codecs", value.clone())).await;
        assert_eq!(sent.is_ok(), codec != Compression::None, "{codec:?}: {sent:?}");
    }
    assert!(read(&ctx, "codecs", 4).await == vec![value; 4]);
}

async fn a_group_resumes_after_its_commit(ctx: Context) {
    for offset in 0..2 {
        let consumer = ctx.consumer("resumes", &["codecs"]);
        consumer.set_max_poll_records(1);
        assert_eq!(consumer.poll(PATIENCE).await.unwrap()[0].offset, offset);
        consumer.commit().await.unwrap();
    }
}

async fn a_failed_partition_fails_the_poll_until_a_seek(ctx: Context) {
    let mut config = ctx.group_config("no-reset");
    config.consumer.offset_reset = OffsetReset::None;
    let consumer = ctx.consumer_with(config, &["codecs"]);
    assert_eq!(consumer.poll(PATIENCE).await.err(), Some(ErrorCode::OffsetOutOfRange));
    let (partition, _) = consumer.failure().unwrap();
    consumer.seek(&partition, SeekTo::Offset(3)).await;
    assert_eq!(consumer.poll(PATIENCE).await.unwrap()[0].offset, 3);
}

async fn only_committed_transactions_are_read(ctx: Context) {
    let producer =
        ctx.producer_with(ProducerConfig { transactional_id: Some("suite".into()), ..ctx.producer_config() });
    producer.set_compression(Compression::Lz4);
    let consumer = ctx.consumer("transactional", &["codecs"]);
    consumer.poll(PATIENCE).await.unwrap();
    producer.init_transactions().await.unwrap();
    producer.begin_transaction().await.unwrap();
    producer.send(ProducerRecord::new("transactions", "aborted")).await.unwrap();
    producer.abort_transaction().await.unwrap();
    producer.begin_transaction().await.unwrap();
    producer.send(ProducerRecord::new("transactions", "committed")).await.unwrap();
    producer.send_offsets(&consumer).await.unwrap();
    producer.commit_transaction().await.unwrap();
    assert_eq!(read(&ctx, "transactions", 1).await, ["committed"]);
}

/// Asks for metadata between its sends, and returns while half of its records are queued.
async fn send_and_return(ctx: Context, topic: &str, acks: Acks) {
    let producer = ctx.producer_with(ProducerConfig { acks, ..ctx.producer_config() });
    for n in 0..400 {
        let delivery = producer.send(ProducerRecord::new(topic, n.to_string()));
        if n == 200 {
            delivery.await.unwrap();
            producer.send(ProducerRecord::new("other", "x")).await.unwrap();
        }
    }
}
