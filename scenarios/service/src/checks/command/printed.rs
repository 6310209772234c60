//! Finds the errors that a command has printed, and has not printed without faults.

use regex_lite::Regex;
use tribunal_contract::SortedSet;
use tribunal_process::{Act, Activity, FileCall};
use tribunal_sim::stable_hash;

/// What a Kafka library logs by itself. The program has not noticed such an error.
const OF_LIBRARY: &str = r#"^%\d\||\[(Producer|Consumer|AdminClient) clientId=|LoggingProducerListener|"logger":"kafkajs"|\[[sS]arama\]|(^|[\s\[])(o(rg)?\.a(pache)?\.(k(afka)?\.(c(lients|ontroller|oordinator)?|raft|server|storage)|z(ookeeper)?)|aiokafka|k(afka)?\.(client|cluster|conn|consumer|controller|coordinator|log|network|producer|raft|server|zk))(\.[\w.$]+)?[\s:\]]"#;
/// Words of a line that reports something that went wrong.
const TROUBLE: &str = r"(?i)err(or|\b)|exception|fail|fatal|severe|panic|refus|reject|time(d )?out|could ?n.t|can.?t |cannot|unable|drop|lost|discard|g[ai]v(e|ing) up|not (sent|delivered|stored|saved)|undeliver";
/// A warning counts only if it speaks of a send or a write. Others, such as one about a slow test, say nothing about a record.
const WARNING: &str = r"(?i)warn.*(sen[dt]|produc|publish|deliver|stor|sav|writ|insert|commit|skip|ignor|retr|record|message|event|topic|kafka|broker)";
/// The errors of Kafka libraries, and a program's own words for a failed send.
const OF_KAFKA: &str = r"Kafka\w*(Error|Exception)|kafka\.(common\.)?errors|KafkaJS[A-Z]|kafka( server)?: |(Broker|Local): |\[\d+\] [A-Z]|(?i:not.?enough.?(in-sync.?)?replicas|not.?(the.)?leader|not.?coordinator|coordinator.?(not.?available|load)|invalid.?record|validat\w+ (record|on broker)|too.?large|unknown.?topic|request.?timed.?out)|([Ff]ailed to|[Uu]nable to|[Cc]ould not) (deliver|produce|publish|send)|[Ee]rror (producing|publishing|sending)|\b(?i:delivery|produc(e|ing)|publish(ing)?|send(ing)?)( \w+)? failed";
/// The errors of database drivers, and those of a connection to any server.
const OF_CONNECTION: &str = r"(?i:connection (reset|refused|is closed|closed|was|lost)|closed the connection|lost connection|broken pipe|unexpected EOF)|ECONN|EPIPE|: EOF|(Operational|Connection|Interface)Error|SQL\w*Exception|(DataAccess|Transaction|JDBC)\w*Exception";
/// A test's own comparison has failed.
const ASSERTION: &str = r"(?i)assertion|conditiontimeout|wanted but not|\bexpected\b|^E +assert|\bwant\b";

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Printed {
    /// Those of all lines that look like errors.
    pub(super) hashes: SortedSet<String>,
    pub(super) has_new_error: bool,
    /// Whether a new line has the error of a Kafka client, or tells of a failed send.
    pub(super) names_error_of_kafka: bool,
    /// Whether it names the error of a client, and no comparison has failed that does not name one.
    pub(super) fails_with_error: bool,
}

/// Words with digits are times and ids, which differ from run to run.
pub(super) fn hash(line: &str) -> String {
    let words = line.split(|letter: char| !letter.is_alphanumeric());
    let letters = String::from_iter(words.filter(|word| word.chars().all(char::is_alphabetic)));
    format!("{:08x}", stable_hash(&letters) as u32)
}

/// What was written to files that are named like logs. Build tools write their reports of passed tests as XML, which is left out.
pub(super) fn in_log_files(activities: &[Activity]) -> String {
    let written = activities.iter().filter_map(|one| match &one.what {
        Act::File(path, FileCall::Written { bytes, .. })
            if [".log", ".out", ".txt"].iter().any(|end| path.ends_with(end)) =>
        {
            str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'))
        }
        _ => None,
    });
    written.collect()
}

impl Printed {
    pub(super) fn of(output: &str, usual: &SortedSet<String>) -> Printed {
        let [of_library, trouble, of_kafka, of_connection, assertion, head_of_trace, colours] = [
            OF_LIBRARY,
            &format!("{TROUBLE}|{WARNING}"),
            OF_KAFKA,
            OF_CONNECTION,
            ASSERTION,
            r"^(Caused by: )?[\w.$]+(Exception|Error)\b",
            r"\x1b\[[\d;]*m",
        ]
        .map(|text| Regex::new(text).expect("the pattern is valid"));
        let (mut printed, mut seen) = (Printed::default(), SortedSet::new());
        // Whether the lines of a stack trace belong to the last line of a library, and whether its first is still to come.
        let (mut is_in_trace, mut awaits_trace) = (false, false);
        let (mut names_error, mut assertions) = (false, Vec::new());
        for line in output.lines().filter(|line| !line.trim().is_empty() && !line.trim_start().starts_with("at ")) {
            let line = &if line.contains('\x1b') { colours.replace_all(line, "") } else { line.into() };
            let line = &line[..line.floor_char_boundary(600)];
            let is_head = (awaits_trace || is_in_trace) && head_of_trace.is_match(line);
            is_in_trace =
                is_head && (awaits_trace || line.starts_with("Caused by")) || is_in_trace && line.starts_with('\t');
            awaits_trace = false;
            if is_in_trace || line.contains("DEBUG") || line.contains("TRACE") || !may_be_error(line) {
                continue;
            } else if of_library.find(line).is_some_and(|name| !name.as_str().contains("Exception")) {
                awaits_trace = line.contains("ERROR") || line.trim_end().ends_with(':');
                continue;
            }
            let hash = hash(line);
            if !seen.insert(hash.clone()) {
                continue;
            }
            let (is_of_kafka, is_assertion) = (of_kafka.is_match(line), assertion.is_match(line));
            let is_of_client = is_of_kafka || of_connection.is_match(line);
            if !is_of_client && !is_assertion && !trouble.is_match(line) {
                continue;
            }
            if !usual.contains(&hash) {
                printed.has_new_error = true;
                names_error |= is_of_client;
                printed.names_error_of_kafka |= is_of_kafka;
                assertions.extend(is_assertion.then_some(is_of_client));
            }
            printed.hashes.insert(hash);
        }
        printed.fails_with_error = names_error && (assertions.is_empty() || assertions.contains(&true));
        printed
    }
}

/// A quick test that spares most lines of a long log the patterns.
fn may_be_error(line: &str) -> bool {
    !line.contains(" INFO ") || ["rror", "xception", "ail", "rop", "ost", "ot "].iter().any(|part| line.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(output: &str) -> (bool, bool) {
        let healthy = Printed::of("10:00:01 WARN cache 17 is cold\n--- PASS: TestFailover (0.1s)", &SortedSet::new());
        let printed = Printed::of(output, &healthy.hashes);
        (printed.has_new_error, printed.fails_with_error)
    }

    #[test]
    fn the_log_of_a_library_is_no_report_of_the_program() {
        for silent in [
            "10:07:44 WARN cache 3 is cold\n--- PASS: TestFailover (9.1s)",
            "WARN the pool is nearly full\n===== 1 passed, 1 warning in 361.02s =====",
            "%3|17.1|FAIL|rdkafka#producer-1| Disconnected",
            "WARN o.a.k.c.p.i.Sender : [Producer clientId=p-1] Got error produce response, retrying. Error: NOT_ENOUGH_REPLICAS",
            "ERROR o.s.k.support.LoggingProducerListener : Exception thrown when sending\n\norg.apache.kafka.common.InvalidRecordException: x\n\tat a.B\nCaused by: a.BException",
            "WARNING  kafka.producer.sender:sender.py:12 Got error produce response",
            "WARNING  aiokafka.producer.sender:sender.py:12 Got error produce response",
        ] {
            assert_eq!(of(silent), (false, false), "{silent}");
        }
        for told in [
            "WARN shop.Orders : not sent: org.apache.kafka.common.errors.TimeoutException: Expiring 1 record",
            "WARN [Producer clientId=p-1] retrying\norg.apache.kafka.common.errors.TimeoutException: Expiring 1 record",
            "Error: Failed to publish message: Producing messages failed.",
            "kafka.go:105: [19] Not Enough Replicas",
            "ERROR shop.kafka.producer: KafkaError{code=INVALID_RECORD}",
        ] {
            assert_eq!(of(told), (true, true), "{told}");
        }
    }

    #[test]
    fn a_warning_about_a_record_is_a_report() {
        assert_eq!(of("WARNING:shop:skipping order 7"), (true, false));
    }

    #[test]
    fn a_logged_error_is_not_passed_on_if_a_comparison_fails() {
        assert_eq!(of("WARN send: KafkaError{code=X}\nE   assert 2 == 3"), (true, false));
        assert_eq!(of("E   assert [KafkaError{code=X}] == [None]\nFAILED t.py - AssertionError"), (true, true));
    }
}
