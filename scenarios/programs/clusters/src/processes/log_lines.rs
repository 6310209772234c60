//! What Kafka's log lines show: the statements that a run has reached, and the exceptions that nothing has handled.

use std::fs::File;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, SortedSet};
use tribunal_hosts::{parts_of_log_line, statement_of_log_line as statement};
use tribunal_model::Property;
use tribunal_sim::stable_hash;
use tribunal_world::run::{Mark, MarkClass, Trial};

use super::cluster::Cluster;
use super::node::Node;

/// What the JVM, Kafka's threads and its scheduler print for an exception that ends a thread or a task.
const UNCAUGHT: [&str; 3] = ["Exception in thread ", "Uncaught exception in ", "]: Error due to"];
/// The end of a log in which an election is looked for.
const RECENT_BYTES: usize = 256 << 10;
/// The exceptions with which a fault of the disk reaches a thread.
const OF_DISKS: [&str; 3] = ["IOException", "KafkaStorageException", "CorruptRecordException"];

#[derive(Debug, PartialEq)]
struct Exception<'t> {
    /// The class and the message of its innermost cause.
    exception: &'t str,
    /// Kafka's innermost method on that cause's stack, with its file and line.
    place: &'t str,
    is_of_disk: bool,
    is_uncaught: bool,
}

impl Exception<'_> {
    /// The exception that the first line of this text announces, if it does.
    fn at(text: &str) -> Option<Exception<'_>> {
        let (first, rest) = text.split_once('\n')?;
        let is_uncaught = UNCAUGHT.iter().any(|start| first.contains(start));
        let mut lines = rest.lines();
        let mut exception = match parts_of_log_line(first) {
            Some(("ERROR", ..)) => lines.next().filter(|next| is_uncaught || !next.starts_with(char::is_numeric))?,
            _ => first.strip_prefix(UNCAUGHT[0])?.split_once("\" ")?.1,
        };
        let names_disk = |line: &str| OF_DISKS.iter().any(|name| line.contains(name)) || line.contains(".nio.file.");
        let (mut place, mut is_of_disk) = (None, names_disk(exception));
        for line in lines.take_while(|line| !line.starts_with(|first: char| first.is_ascii_digit())) {
            if let Some(cause) = line.strip_prefix("Caused by: ") {
                (exception, place, is_of_disk) = (cause, None, is_of_disk || names_disk(cause));
            }
            place = place.or(line.strip_prefix("\tat ").filter(|method| method.contains("kafka.")));
        }
        // Most errors are logged without a stack trace.
        let place = place.or(is_uncaught.then_some("an unknown method"))?;
        Some(Exception { exception, place, is_of_disk, is_uncaught })
    }

    /// Such as `NullPointerException` and `Partition.makeLeader`.
    fn signature(&self) -> Vec<String> {
        let last_names = |text: &str, count: usize| {
            let names = Vec::from_iter(text.split([':', '(']).next().unwrap_or_default().split('.'));
            names[names.len().saturating_sub(count)..].join(".")
        };
        vec![last_names(self.exception, 1), last_names(self.place, 2)]
    }
}

/// What the brokers' logs have shown so far.
#[derive(Default)]
pub(super) struct LogLines {
    /// For each broker, the bytes that are read, and the length of its log at the last look.
    read: SortedMap<NodeId, (u64, u64)>,
    statements: SortedSet<u64>,
    /// The description of each uncaught exception, by its signature and by whether a fault of the disk explains it.
    uncaught: SortedMap<(Vec<String>, bool), String>,
    /// The signature and the description of the last exception that each running broker has logged as an error.
    last: SortedMap<NodeId, (Vec<String>, String)>,
    /// Those after which a broker has ended by itself.
    fatal: Vec<(Vec<String>, String)>,
}

/// The leader epochs that began with an unclean election, by the log of a controller. `name` is such as `orders-0 with topic ID …`.
fn unclean_epochs(log: &str, name: &str) -> Vec<i32> {
    let epoch = |rest: &str| rest.lines().next()?.split_once("leaderEpoch: ")?.1.split([' ', ',']).nth(2)?.parse().ok();
    log.split(&format!("UNCLEAN partition change for {name}: ")).skip(1).filter_map(epoch).collect()
}

impl Cluster {
    /// Whether a controller has begun one of these epochs with an unclean election. Metadata does not say so, and polls can miss an ISR.
    pub(super) fn has_logged_unclean_election(&self, id: TopicIdPartition, epochs: RangeInclusive<i32>) -> bool {
        let topic =
            self.facts.borrow().topic_name(id.topic).filter(|name| !epochs.is_empty() && !name.starts_with("__"));
        let Some(name) = topic.map(|topic| format!("{topic}-{} with topic ID {}", id.partition, id.topic)) else {
            return false;
        };
        self.nodes.iter().any(|node| {
            let (start, mut bytes) = (node.log_length().saturating_sub(RECENT_BYTES as u64), vec![0; RECENT_BYTES]);
            let length = File::open(node.log()).and_then(|log| log.read_at(&mut bytes, start)).unwrap_or(0);
            unclean_epochs(&String::from_utf8_lossy(&bytes[..length]), &name).iter().any(|epoch| epochs.contains(epoch))
        })
    }

    /// Reads the lines that a broker had logged at the last look. By now their stack traces are complete.
    pub(super) fn read_log_lines(&self, node: &Node) -> Option<()> {
        let (seen, length) = (&mut self.view.borrow_mut().log_lines, self.release().map(|_| node.log_length())?);
        let (read, until) = seen.read.entry(node.id).or_default();
        let until = Some(std::mem::replace(until, length)).filter(|until| *read < *until)?;
        let mut bytes = vec![0; length.checked_sub(*read)? as usize];
        File::open(node.log()).ok()?.read_exact_at(&mut bytes, *read).ok()?;
        // Positions in the text must be those in the file.
        bytes.iter_mut().filter(|byte| !byte.is_ascii()).for_each(|byte| *byte = b'?');
        let mut text = str::from_utf8(&bytes).ok()?;
        while let Some((line, rest)) = text.split_once('\n').filter(|_| *read < until) {
            seen.statements.extend(statement(line));
            if let Some(one) = Exception::at(text) {
                seen.last.insert(
                    node.id,
                    (one.signature(), format!("; its last exception is in {}: {:.300}", one.place, one.exception)),
                );
                if one.is_uncaught {
                    let has_cause = one.is_of_disk && node.has_faulty_disk();
                    seen.uncaught
                        .entry((one.signature(), has_cause))
                        .or_insert_with(|| self.report(node, &one, has_cause));
                }
            }
            (text, *read) = (rest, *read + line.len() as u64 + 1);
        }
        Some(())
    }

    /// Reads the rest of the log of a process that is about to be forgotten. Returns its last exception.
    pub(super) fn read_last_log_lines(&self, node: &Node) -> Option<(Vec<String>, String)> {
        self.read_log_lines(node);
        self.read_log_lines(node);
        self.view.borrow_mut().log_lines.last.remove(&node.id)
    }

    /// The end of a sentence about a broker that has ended by itself, if it has logged an exception.
    pub(super) fn cause_of_exit(&self, node: &Node) -> Option<String> {
        let last = self.read_last_log_lines(node)?;
        self.view.borrow_mut().log_lines.fatal.push(last.clone());
        Some(last.1)
    }

    /// In real time it is only a note, because the run could not be repeated to find its cause.
    fn report(&self, node: &Node, uncaught: &Exception<'_>, has_cause: bool) -> String {
        let (Exception { exception, place, .. }, facts) = (uncaught, &mut *self.facts.borrow_mut());
        let detail = format!("b{} has an uncaught exception in {place}: {exception:.300}", node.id.0);
        match node.is_simulated() {
            _ if has_cause => facts.notes.push(format!("after a fault of its disk, {detail}")),
            true => facts.findings.push((Property::NoNeedlessStop, None, detail.clone())),
            false => facts.notes.push(detail.clone()),
        }
        detail
    }

    /// Adds the log statements and the error codes that the run has reached to its coverage.
    pub(super) fn add_marks(&self, trial: &mut Trial) {
        let view = self.view.borrow();
        let hashes = view.log_lines.statements.iter().copied().chain(view.errors.iter().map(stable_hash));
        trial.marks.extend(hashes.map(|hash| Mark { class: MarkClass::Observation, hash }));
    }

    /// Lets a hunt tell exceptions apart by their class and place, whichever faults have led to them.
    pub(crate) fn name_exceptions(&self, trial: &mut Trial) {
        let LogLines { uncaught, fatal, .. } = &self.view.borrow().log_lines;
        for violation in trial.violations.iter_mut().filter(|one| one.property == Property::NoNeedlessStop) {
            let mut all = uncaught
                .iter()
                .map(|((signature, _), text)| (signature, text))
                .chain(fatal.iter().map(|one| (&one.0, &one.1)));
            let own = all.find(|(_, text)| violation.detail.contains(*text));
            violation.signature.tuple = own.map_or(Vec::new(), |(signature, _)| signature.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unclean_election_counts_only_for_its_partition_and_its_new_epoch() {
        let line = |kind, name| {
            format!(
                "{kind} partition change for {name} with topic ID x: leader: 1 -> 3, leaderEpoch: 7 -> 8, partitionEpoch: 2 -> 3\n"
            )
        };
        assert_eq!(unclean_epochs(&line("UNCLEAN", "orders-1"), "orders-1 with topic ID x"), [8]);
        assert!(
            unclean_epochs(&(line("UNCLEAN", "orders-10") + &line("Replayed", "orders-1")), "orders-1 with topic ID x")
                .is_empty()
        );
    }

    #[test]
    fn lines_of_one_statement_count_once() {
        let of = |message: &str| statement(&format!("7 [main] INFO kafka.cluster.Partition - {message}")).unwrap();
        let shrinks = of("[Partition orders-0 broker=1] Shrinking ISR from 1,2 to 1");
        assert_eq!(shrinks, of("[Partition payments-2 broker=3] Shrinking ISR from 3,1,2 to 3,2"));
        assert_ne!(shrinks, of("[Partition orders-0 broker=1] ISR updated to 1"));
    }

    #[test]
    fn an_uncaught_exception_is_named_after_its_innermost_cause() {
        let stack = "java.lang.RuntimeException: wrapped\n\tat kafka.Outer.run(Outer.scala:1)\nCaused by: java.io.IOException: full\n\
                     \tat java.base/sun.nio.Files.write(Native Method)\n\tat kafka.log.Log.roll(Log.scala:7)\n\
                     9 [main] INFO kafka.Other - next\nCaused by: another\n";
        for head in ["8 [cleaner] ERROR kafka.log.LogCleaner - [cleaner]: Error due to\n", "Exception in thread \"a\" "]
        {
            let text = format!("{head}{stack}");
            let found = Exception::at(&text).unwrap();
            assert!(found.is_uncaught);
            assert_eq!((found.signature().join(" "), found.is_of_disk), ("IOException Log.roll".to_owned(), true));
        }
        let handled = "8 [handler] ERROR kafka.Replicas - Error processing append\n";
        assert!(!Exception::at(&format!("{handled}{stack}")).unwrap().is_uncaught);
        assert_eq!(Exception::at(&format!("{handled}{handled}{stack}")), None);
    }
}
