//! Judges a command by its records, beside those of a run without faults. A test that swallows an error passes all the same.
//!
//! | for | open |
//! |---|---|
//! | the records that Kafka has stored, and the sends that were given up | `sends.rs` |
//! | the same for other servers | `../../path/writes.rs` |
//! | the errors that the command has printed | `printed.rs` |

mod printed;
mod sends;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_hosts::{Programs, clock};
use tribunal_language::{Action, PlaceEvent, ServiceAction};
use tribunal_model::{ProgramCheck, Property};
use tribunal_process::TEMPORARY;
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_reports::words::count;
use tribunal_server::faults::Logged;
use tribunal_world::external::Control;
use tribunal_world::remedy::Remedy;

use self::printed::Printed;
use self::sends::Sends;
use super::QUIET_UNSURE;
use super::reader::Reader;
use crate::diagnosis::CommandRecords;
use crate::ending::Ending;
use crate::path::writes::{self, Writes};
use crate::run::context::Context;
use crate::run::handle::Handle;
use crate::transcript::attempts::RecordLog;
use crate::waiting::POLL;

/// The time in which leaders must serve the written topics, in real and in simulated time. After it, acknowledgements count.
const READS_WITHIN: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(30));
/// A command that ends so soon after a failed request has ended because of it, or before its client could retry.
const AT_ONCE: Duration = Duration::from_secs(1);
/// With their defaults, clients wait less than this between two attempts.
const LONGEST_BACKOFF: Duration = Duration::from_secs(10);
/// A command that passes so long after its first failed request has waited for the send, and has then gone on without it.
const LONG_WAIT: Duration = Duration::from_secs(25);

/// Pytest hides what a passing test has printed, unless it is asked for that.
pub(crate) fn pytest_options() -> (&'static str, String) {
    let own = std::env::var("PYTEST_ADDOPTS").unwrap_or_default();
    // This value replaces that of the simulation, which keeps the cache out of the working folder that all trials share.
    let cache = if clock::is_simulated() { format!(" -o cache_dir={TEMPORARY}/pytest-cache") } else { String::new() };
    ("PYTEST_ADDOPTS", format!("-rfEP {own}{cache}"))
}

/// Adds the check `silent-loss` to the verdict. `allows_reported_loss` may turn the ending into a success.
pub(crate) async fn judge(cluster: &Handle, ending: &mut Ending) {
    let ended = clock::now();
    let (output, followed) = match Programs::current() {
        Some(programs) => (programs.output_of_command(), Some(programs.direct().take_followed())),
        None => (tribunal_hosts::kept_output(), None),
    };
    let look = cluster.with(|context, run| {
        context.history.iter().for_each(|history| history.borrow_mut().read(run, &*context.cluster));
        let may_be_applied = run.plan().faults.iter().any(
            |fault| matches!(&fault.action, Action::Service { what: ServiceAction::Place(at), .. } if at.applied || at.event != PlaceEvent::Reset),
        );
        let late = run.plan().request_faults().filter_map(|(_, fault)| fault.late).max();
        (context.take_records(), context.cluster.log().read(<[_]>::to_vec), may_be_applied, late)
    });
    let (log, requests, may_be_applied, late) = look.await;
    // A request that a fault holds back still arrives.
    clock::sleep(late.map_or(Duration::ZERO, |late| clock::duration(late) + POLL)).await;
    let log = match log {
        Ok(log) => log,
        Err(why) => {
            let warning = format!("only the command's exit code is judged, and not its records, because {why}");
            return cluster.with(|context, run| context.warn(run, [warning])).await;
        }
    };
    let (reader, read) = read(cluster, &log).await;
    let sends = Sends::of(&log, |topic| read.contains(topic).then(|| reader.undecoded(topic)));
    let followed = followed.filter(|all| !all.is_cut).map(|all| all.activities);
    let output = output + &followed.as_deref().map(printed::in_log_files).unwrap_or_default();
    let evidence = Evidence {
        writes: followed.map(|all| writes::of(all, may_be_applied)),
        records: CommandRecords {
            fetched: log.fetched(),
            counted_in: clock::since(ended).as_secs_f64(),
            ..CommandRecords::default()
        },
        since_failure: SinceFailure::of(&requests, ended),
        sends,
        output,
        has_passed: *ending == Ending::Passed,
    };
    if cluster.with(move |context, run| evidence.conclude(context, run)).await {
        *ending = Ending::Passed;
    }
}

/// Returns the topics that were read to their ends too.
async fn read(cluster: &Handle, log: &RecordLog) -> (Reader, SortedSet<String>) {
    let topics = SortedSet::from_iter(log.written_topics());
    let limit = clock::now() + if clock::is_simulated() { READS_WITHIN.1 } else { READS_WITHIN.0 };
    let mut reader = Reader::new(None);
    while !topics.is_empty() {
        let look = cluster.with(|context, run| {
            let brokers =
                SortedMap::from_iter(context.cluster.brokers().into_iter().map(|(id, address, _)| (id, address)));
            (context.cluster.views(QUIET_UNSURE), brokers, run.is_healed(), context.running().is_empty())
        });
        let (views, brokers, is_healed, is_stopped) = look.await;
        let views = views.await;
        let is_read = reader.read(cluster, &topics, &views, &brokers).await;
        // A broker that is down shows no replica, and retention or the test may have removed records.
        let is_whole = |topic: &&str| {
            let own = views.iter().flat_map(|view| &view.replicas).filter(|one| one.topic == *topic && one.leads);
            let whole = SortedSet::from_iter(own.filter(|one| one.start == 0).map(|one| one.partition));
            is_read && log.written_partitions(topic).is_subset(&whole)
        };
        let whole = SortedSet::from_iter(topics.iter().copied().filter(is_whole).map(String::from));
        if whole.len() == topics.len() || is_healed && is_read || is_stopped || clock::now() >= limit {
            return (reader, whole);
        }
        clock::sleep(POLL).await;
    }
    (reader, SortedSet::new())
}

/// The times from the first and the last failed request to the command's end.
struct SinceFailure {
    first: Duration,
    last: Duration,
    /// Whether the command has read from Kafka after the last.
    has_read: bool,
}

impl SinceFailure {
    fn of(requests: &[Logged], ended: Instant) -> SinceFailure {
        let has_failed = |one: &Logged| one.injected && one.response.is_none_or(|(_, error)| error != ErrorCode::None);
        let since = |place: usize| ended.saturating_duration_since(requests[place].at);
        let last = requests.iter().rposition(has_failed);
        SinceFailure {
            first: requests.iter().position(has_failed).map_or(Duration::MAX, since),
            last: last.map_or(Duration::MAX, since),
            has_read: last.is_some_and(|last| {
                requests[last + 1..].iter().any(|one| matches!(one.api, ApiKey::Fetch | ApiKey::ListOffsets))
            }),
        }
    }
}

struct Evidence {
    records: CommandRecords,
    sends: Sends,
    /// `None` in real time, where calls to other servers are not seen.
    writes: Option<Writes>,
    output: String,
    since_failure: SinceFailure,
    has_passed: bool,
}

impl Evidence {
    /// Returns whether `allows_reported_loss` allows a failure.
    fn conclude(self, context: &Context, run: &mut Control<'_, '_>) -> bool {
        let Evidence { mut records, sends, writes, output, since_failure, has_passed } = self;
        let serve = &context.scenario.live().serve;
        let usual = SortedSet::from_iter(serve.healthy_errors.iter().flatten().cloned());
        let printed = Printed::of(&output, &usual);
        let has_writes = writes.is_some();
        let Writes { counts, mut failures } = writes.unwrap_or_default();
        records.errors =
            printed.hashes.iter().cloned().chain(failures.iter().map(|one| printed::hash(&one.error))).collect();
        failures.retain(|one| !usual.contains(&printed::hash(&one.error)));
        (records.topics, records.writes) = (stable_names(&sends.counts), stable_names(&counts));
        (records.repeated, records.overtaken) = (sends.repeated, sends.overtaken);
        let of_topics = Shortfall::of(&records.topics, serve.healthy_records.as_ref());
        let of_writes = Shortfall::of(&records.writes, serve.healthy_writes.as_ref().filter(|_| has_writes));
        // A dead-letter topic or a table of failures may have got what is missing.
        let surplus = of_topics.surplus + of_writes.surplus;
        let has_long_fault = serve.allows_reported_loss == Some(true);
        let of_send = sends.given_up.iter().find_map(|send| {
            let (_, stored, healthy) =
                of_topics.at(&send.topic).filter(|(_, stored, healthy)| stored + surplus < *healthy)?;
            // A client may still be retrying at the end of a run with a long fault, but not after a short one.
            let is_final = send.is_final
                || since_failure.last >= LONGEST_BACKOFF
                || has_passed && since_failure.first >= LONG_WAIT
                || !has_long_fault && (!send.is_idempotent || since_failure.first >= AT_ONCE);
            let why = format!(
                "{}; {} has {} and without faults {healthy}",
                send.what,
                send.topic,
                count((*stored).into(), "record")
            );
            Some((format!("Produce {}", stable_name(&send.topic)), why, is_final.then_some(send.remedy)))
        });
        let of_write = failures.iter().find_map(|call| {
            let ((topic, offset), (name, stored, healthy)) = (call.passed_by.as_ref()?, of_writes.lacking.first()?);
            let why = format!(
                "{} has failed ({}), and offset {offset} of {topic} was committed all the same; `{name}` has changed {} and without faults {healthy}",
                call.name, call.error, count((*stored).into(), "row"),
            );
            (stored + surplus < *healthy).then(|| (stable_name(&call.name), why, Some(Remedy::RetryBeforeCommit)))
        });
        let lacking = of_topics.lacking.iter().chain(&of_writes.lacking);
        records.missing = lacking
            .map(|(name, stored, healthy)| format!("{name} has {stored} of {healthy}"))
            .reduce(|all, one| format!("{all}, {one}"));
        let ends_at_error = since_failure.last < AT_ONCE && !since_failure.has_read;
        // A broker has answered such a send, so an error of a connection is about something else.
        let is_own_error = printed.names_error_of_kafka || !has_long_fault;
        records.passes_error_on = !has_passed && (printed.fails_with_error && is_own_error || ends_at_error);
        let (given_up, mut violation) = (of_send.or(of_write), None);
        // The runner's report of a failed test looks like an error too, and says nothing about a record.
        let is_told = if has_passed { printed.has_new_error } else { printed.names_error_of_kafka || ends_at_error };
        let allows_failure =
            has_long_fault && !has_passed && (is_told || given_up.as_ref().is_none_or(|(.., remedy)| remedy.is_none()));
        match &given_up {
            _ if allows_failure => {
                records.excuse = Some("the command fails, and loses no record in silence".to_owned())
            }
            Some(_) if has_passed && is_told => {
                records.excuse = Some("the command has given up a record, and has printed an error".to_owned());
            }
            Some((_, why, None)) if has_passed => {
                records.excuse =
                    Some(format!("the command has ended before its client could send a record again: {why}"));
            }
            Some((_, why, Some(remedy))) if has_passed => {
                violation = Some(format!("the command succeeds and prints no error, but {why}"));
                context.diagnosis.borrow_mut().remedies = vec![remedy.to_string()];
                run.results().explanation = vec![format!("remedy: {remedy}")];
            }
            _ => {}
        }
        records.given_up_at = given_up.map(|(call, ..)| call);
        let cases = records.topics.values().chain(records.writes.values()).sum::<u32>().max(1);
        run.results().checks.push(ProgramCheck::new(Property::SilentLoss, cases as usize, violation));
        context.warn(run, records.excuse.clone());
        context.diagnosis.borrow_mut().records = Some(records);
        allows_failure
    }
}

/// A name without the parts that differ from run to run, such as numbers and UUIDs.
fn stable_name(name: &str) -> String {
    let varying =
        regex_lite::Regex::new(r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|[0-9a-fA-F]{8,}|\d{4,}|/\d+\b");
    let keeps_word = |found: &regex_lite::Captures<'_>| match &found[0] {
        word if word.bytes().all(|byte| byte.is_ascii_alphabetic()) => word.to_owned(),
        word if word.starts_with('/') => "/*".to_owned(),
        _ => "*".to_owned(),
    };
    varying.expect("the pattern is valid").replace_all(name, keeps_word).into_owned()
}

fn stable_names(counts: &BTreeMap<String, u32>) -> BTreeMap<String, u32> {
    let mut all = BTreeMap::new();
    counts.iter().for_each(|(name, count)| *all.entry(stable_name(name)).or_default() += count);
    all
}

/// How counts differ from those without faults.
#[derive(Debug, Default, PartialEq, Eq)]
struct Shortfall {
    /// Each name with its count, and its higher one without faults.
    lacking: Vec<(String, u32, u32)>,
    surplus: u32,
}

impl Shortfall {
    fn of(counts: &BTreeMap<String, u32>, healthy: Option<&BTreeMap<String, u32>>) -> Shortfall {
        let (Some(healthy), mut result) = (healthy, Shortfall::default()) else { return Shortfall::default() };
        // A test may draw its names at random. A new name then stands for one that has not come.
        let mut absent = healthy.iter().filter(|(name, _)| !counts.contains_key(*name));
        let mut note = |name: &String, count: u32, expected: u32| {
            result.lacking.extend((count < expected).then(|| (name.clone(), count, expected)));
            result.surplus += count.saturating_sub(expected);
        };
        for (name, count) in counts {
            note(name, *count, healthy.get(name).or_else(|| Some(absent.next()?.1)).map_or(0, |count| *count));
        }
        absent.for_each(|(name, expected)| note(name, 0, *expected));
        result
    }

    fn at(&self, name: &str) -> Option<&(String, u32, u32)> {
        self.lacking.iter().find(|(own, ..)| *own == stable_name(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_compared_in_spite_of_random_names() {
        let of = |pairs: &[(&str, u32)]| {
            stable_names(&pairs.iter().map(|(name, count)| (name.to_string(), *count)).collect())
        };
        let healthy = of(&[("orders-1700000001", 2), ("xkqzw", 3), ("feedface.v2", 1)]);
        let same = of(&[("orders-1700000777", 2), ("pmmvb", 3), ("feedface.v2", 1)]);
        assert_eq!(Shortfall::of(&same, Some(&healthy)), Shortfall::default());
        let moved = of(&[("orders-1700000777", 1), ("xkqzw", 3), ("feedface.v2", 1), ("orders.dlt", 1)]);
        let expected = Shortfall { lacking: vec![("orders-*".to_owned(), 1, 2)], surplus: 1 };
        assert_eq!(Shortfall::of(&moved, Some(&healthy)), expected);
    }
}
