//! What people use Kafka for: each use case is a scenario file, and an application of a few lines that survives its faults.
//!
//! Each application ends by comparing its result with one that is computed directly from the data, without a topic. A script in
//! SQL, which knows only the records of the topics, computes it a second time (`audit.rs`).

mod activity;
mod audit;
mod commit_log;
mod event_sourcing;
mod failed_messages;
mod join;
mod log_aggregation;
mod metrics;
mod patterns;
mod poison;
mod rebalances;
mod timetable;
mod word_count;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tribunal::testing::Trials;
use tribunal::testing::app::{Context, Error, ProducerRecord, Reader, Record, Span};

/// Counts the applications that have compared their results, so that a run in which none did is noticed.
#[derive(Clone, Default)]
struct Compared(Arc<AtomicU64>);

impl Compared {
    fn note(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Runs the trials, and requires that every run has compared its result.
    #[track_caller]
    fn in_all_runs_of(&self, trials: Trials) {
        let runs = trials.runs();
        trials.run();
        assert_eq!(self.0.load(Ordering::Relaxed), runs, "an application did not come to its end");
    }
}

/// The trials of a use case: the scenario file of that name, at its own seeds.
fn trials<T>(name: &str, main: impl Fn(Context) -> T + Send + Sync + 'static) -> Trials
where
    T: Future<Output = Result<(), Error>> + 'static,
{
    let path = format!("{}/tests/use_cases/{name}.toml", env!("CARGO_MANIFEST_DIR"));
    Trials::of_file(path).app(name, main)
}

/// Requires that the trials of an application with a mistake fail with these words.
#[track_caller]
fn assert_found(trials: Trials, words: &str) {
    let failed = trials.outcome().expect_err("the mistake is found");
    assert!(failed.message.contains(words), "{}", failed.message);
}

/// The key of a record as text.
fn key(record: &Record) -> String {
    String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned()
}

/// Every record that was acknowledged before this call, from the reader's position on. A new leader does not know at once how
/// far its log is committed, so the end of a partition is a record that this writes and then reads.
async fn read_all(ctx: &Context, reader: &Reader, partitions: &[(&str, i32)]) -> Result<Vec<Record>, Error> {
    let (producer, mark) = (ctx.producer(), format!("end {}", ctx.random()));
    for (topic, partition) in partitions {
        let end = ProducerRecord::new(*topic, mark.clone()).with_key(format!("end-{partition}"));
        producer.send(end.to_partition(*partition)).await?;
    }
    let (mut all, mut left) = (Vec::new(), partitions.len());
    while left > 0 {
        for record in reader.poll(Span::from_secs(1)).await? {
            match record.key.as_deref() {
                Some(key) if key.starts_with(b"end-") => left -= usize::from(record.text() == mark),
                _ => all.push(record),
            }
        }
    }
    Ok(all)
}

/// A number below `below`, which differs with `n` and is the same at each run.
fn lot(n: u64, below: u64) -> u64 {
    (n.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 33) % below
}
