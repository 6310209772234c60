//! Stream processing: consume, transform, produce. Lines become words with their counts, in transactions with the offsets of
//! the lines, so that each line counts once although the application dies.

use std::collections::BTreeMap;

use tribunal::testing::app::{Context, Error, GroupConfig, Isolation, ProducerConfig, ProducerRecord, Span};

use super::audit::audit;
use super::{Compared, key, read_all, trials};

const LINES: [&str; 8] = [
    "the log is the table and the table is the log",
    "a reader of the log may stop and begin again",
    "what is written stays written until it is old",
    "a key has one place and one order",
    "the leader writes and the followers read",
    "who reads what the leader wrote is in sync",
    "a record that no one reads is still a record",
    "count the words and count them once",
];
/// How often the text is sent.
const TIMES: usize = 12;

async fn write(ctx: Context) -> Result<(), Error> {
    let producer = ctx.producer();
    for line in LINES.iter().cycle().take(LINES.len() * TIMES) {
        producer.send(ProducerRecord::new("lines", *line)).await?;
        ctx.sleep(Span::from_millis(20)).await;
    }
    Ok(())
}

/// Counts words until no line has come for a while.
async fn count(ctx: Context) -> Result<(), Error> {
    let config = ProducerConfig { transactional_id: Some("word-count".into()), ..ctx.producer_config() };
    let member = GroupConfig { instance: Some("counter-0".into()), ..ctx.group_config("word-count") };
    let (consumer, producer) = (ctx.consumer_with(member, &["lines"]), ctx.producer_with(config));
    producer.init_transactions().await?;
    loop {
        let lines = consumer.poll(Span::from_secs(10)).await?;
        if lines.is_empty() {
            return Ok(());
        }
        let mut words: BTreeMap<&str, u32> = BTreeMap::new();
        lines.iter().flat_map(|line| line.text().split(' ')).for_each(|word| *words.entry(word).or_default() += 1);
        producer.begin_transaction().await?;
        for (word, times) in words {
            producer.send(ProducerRecord::new("words", times.to_string()).with_key(word.to_owned())).await?;
        }
        producer.send_offsets(&consumer).await?;
        producer.commit_transaction().await?;
    }
}

async fn compare(ctx: &Context) -> Result<(), Error> {
    let mut config = ctx.reader_config();
    config.isolation = Isolation::ReadCommitted;
    let mut found: BTreeMap<String, usize> = BTreeMap::new();
    let partitions = [("words", 0), ("words", 1)];
    for record in read_all(ctx, &ctx.reader_with(config, &partitions), &partitions).await? {
        let word = key(&record);
        *found.entry(word).or_default() += record.text().parse::<usize>().expect("a number");
    }
    let mut expected: BTreeMap<String, usize> = BTreeMap::new();
    LINES
        .iter()
        .flat_map(|line| line.split(' '))
        .for_each(|word| *expected.entry(word.to_owned()).or_default() += TIMES);
    assert_eq!(found, expected);
    audit(ctx, &[("lines", 2), ("words", 2)], include_str!("word-count.sql")).await
}

#[test]
fn every_word_is_counted_once() {
    let compared = Compared::default();
    let noted = compared.clone();
    let trials = trials("word-count", write).app("counter", move |ctx| {
        let noted = noted.clone();
        async move {
            count(ctx.clone()).await?;
            compare(&ctx).await?;
            noted.note();
            Ok::<(), Error>(())
        }
    });
    compared.in_all_runs_of(trials.crash_app(Span::from_millis(1_200), Span::from_millis(300)));
}
