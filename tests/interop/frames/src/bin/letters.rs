//! Our listeners in the cases of `clients/spring/Letters.java`, and a reader of the dead letters that Spring writes.
//!
//! It prints a JSON object for each attempt of its handlers and for each of Spring's dead letters, until it is ended. The brokers are
//! those of KAFKA_BOOTSTRAP_SERVERS.

use std::error::Error;

use serde_json::json;
use tribunal_app::{Bytes, Context, NewTopic, Span};
use tribunal_common::Bugs;
use tribunal_patterns::{
    BackOff, Classifier, DeadLetters, Failure, ListenerConfig, Origin, Received, Recovery, RetryTopics, replay,
};
use tribunal_patterns_app::listen;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let (brokers, folder) = (std::env::var("KAFKA_BOOTSTRAP_SERVERS")?, tempfile::tempdir()?);
    tribunal_app_tokio::run(brokers.split(','), folder.path(), run).await?
}

async fn run(ctx: Context) -> Result<(), Box<dyn Error>> {
    let chain = RetryTopics::new(BackOff::exponential(Span::from_millis(300), 200, Span::from_secs(30), 2));
    let mut topics = chain.topics("ours-retried");
    // The judge has made the topic of dead letters, which Spring reads.
    topics.pop();
    for topic in &topics {
        ctx.admin().create_topic(NewTopic { partitions: Some(1), ..NewTopic::new(topic.clone()) }).await?;
    }
    let topics: Vec<&str> = ["ours-retried"].into_iter().chain(topics.iter().map(|topic| topic.as_str())).collect();
    let config = |back_off, recovery| ListenerConfig {
        group: "".into(),
        back_off,
        classifier: Classifier::default(),
        recovery,
        bugs: Bugs::NONE,
    };
    let take = async |record: &Received, _| {
        let value = text(&record.value);
        println!(
            "{}",
            json!({ "event": "attempt", "topic": &*record.topic, "value": value, "at": ctx.now().as_millis() })
        );
        match &*value {
            "bad" => Err(Failure::new("java.lang.IllegalStateException", "it fails")),
            "fatal" => Err(Failure::new("java.lang.ClassCastException", "it fails")),
            _ => Ok(()),
        }
    };
    let read = async |letter: &Received, _| {
        let (origin, back) =
            Origin::of(&letter.headers).zip(replay(letter)).expect("the letter says where it came from");
        let headers: Vec<_> = back.headers.iter().map(|header| (header.key_str(), text(&header.value))).collect();
        let (key, value, Origin { topic, partition, offset, timestamp }) = (text(&back.key), text(&back.value), origin);
        let origin = json!([&*topic, partition, offset, timestamp]);
        println!("{}", json!({ "event": "letter", "origin": origin, "key": key, "value": value, "headers": headers }));
        Ok(())
    };
    let letters = || Recovery::DeadLetter(DeadLetters::new(2));
    let (retried, handled) = (
        config(BackOff::NONE, Recovery::RetryTopics(chain)),
        config(BackOff::fixed(Span::from_millis(300), 2), letters()),
    );
    let springs = ["spring-retried-dlt", "spring-handled-dlt"];
    let ended = tokio::select! {
        ended = listen(&ctx, ctx.group_config("ours-retried"), retried, &topics, take) => ended,
        ended = listen(&ctx, ctx.group_config("ours-handled"), handled, &["ours-handled"], take) => ended,
        ended = listen(&ctx, ctx.group_config("ours-reader"), config(BackOff::NONE, letters()), &springs, read) => ended,
    };
    Ok(ended.map_err(tribunal_app::Error::from)?)
}

fn text(bytes: &Option<Bytes>) -> String {
    String::from_utf8_lossy(bytes.as_deref().unwrap_or_default()).into_owned()
}
