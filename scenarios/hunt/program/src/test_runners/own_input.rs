//! Recognises the topic to which a test sends its own input. A send that is refused there says nothing about the application.

use std::path::{Path, PathBuf};

use tribunal_service::run::observed::Observed;

use super::pattern;

/// Calls of the common libraries, in source text and in class files.
const SENDS: &str = r"\.(produce|send|send_and_wait|sendBatch|Produce|ProduceSync|SendMessages?|WriteMessages)\(|ProducerRecord|KafkaTemplate|KafkaProducer";
const READS: &str = r"\.(consume|poll|subscribe|ConsumePartition|FetchMessage|PollFetches|ReadMessage)\(|Kafka(Consumer|Listener)|ConsumerRecord";
const STORES: &str = r"\.(commit|execute|executemany|CommitMessages|CommitRecords|Exec|ExecContext)\(";
const OF_TESTS: &str = r"(?i)(^|/)(test-classes/|(conftest|test_[^/]*|[^/]*[._-](test|spec))\.(py|go|[cm]?[jt]s)$|tests?/[^/]*\.(py|[cm]?[jt]s)$)";

/// The first topic that gets records, if the test's own code sends and the application reads it. `files` are those that the run has read.
pub(crate) fn own_input(run: &Observed, files: impl Iterator<Item = PathBuf>) -> Option<&String> {
    let first = run.requests.iter().find(|one| one.api == "Produce")?.topics.first()?;
    let read = run
        .requests
        .iter()
        .find(|one| one.api == "Fetch" && one.topics.contains(first) && !one.partitions.is_empty())?;
    let is_answered = run
        .requests
        .iter()
        .any(|one| one.api == "Produce" && one.at >= read.at + read.took && !one.topics.contains(first));
    let code = code_of_tests(files);
    let has_producer = pattern("(?i)producer|KafkaTemplate|kafka\\.Writer|kgo\\.").is_match(&code);
    (has_producer && pattern(SENDS).is_match(&code) && (is_answered || !is_reader(&code))).then_some(first)
}

/// Whether the tests read for themselves. A file may have the application too: then only the test functions send, and another
/// function reads and stores.
fn is_reader(code: &str) -> bool {
    let functions = pattern(r"(?m)^[ \t]*(async def|def|func) ");
    let (tests, others): (Vec<_>, Vec<_>) =
        functions.split(code).partition(|function| function.starts_with("test") || function.starts_with("Test"));
    let (sends, reads, stores) = (pattern(SENDS), pattern(READS), pattern(STORES));
    let has_application = others.iter().any(|function| reads.is_match(function) && stores.is_match(function))
        && tests.iter().any(|function| sends.is_match(function))
        && !others.iter().any(|function| sends.is_match(function));
    reads.is_match(code) && !has_application
}

fn code_of_tests(files: impl Iterator<Item = PathBuf>) -> String {
    let (folder, of_tests) = (std::env::current_dir().unwrap_or_default(), pattern(OF_TESTS));
    let own = files.map(source_of).filter(|file| {
        let path = file.strip_prefix(&folder).unwrap_or(file).to_string_lossy();
        !path.starts_with('/')
            && !path.contains("site-packages")
            && !path.contains("node_modules")
            && of_tests.is_match(&path)
    });
    own.filter_map(|file| std::fs::read(file).ok()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).collect()
}

/// Python reads only the compiled form of a file that has not changed.
fn source_of(file: PathBuf) -> PathBuf {
    let cache = file.parent().filter(|folder| folder.ends_with("__pycache__"));
    let module = file.file_name().and_then(|name| name.to_str()?.split('.').next());
    cache
        .and_then(Path::parent)
        .zip(module)
        .map_or(file.clone(), |(folder, module)| folder.join(module).with_extension("py"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_in_the_file_of_its_test_is_not_the_tests_reader() {
        let (sends, stores) = ("def test_a():\n p.produce('t')\n", "def work():\n c.poll(1)\n db.execute(x)\n");
        assert!(!is_reader(&format!("{stores}{sends}")));
        assert!(is_reader(&format!("def read():\n c.poll(1)\n{sends}")));
        assert!(is_reader(&format!("{stores}def publish():\n p.produce('t')\n{sends}")));
    }
}
