//! Finds the assertion or exception in a program's output.

mod go_report;

use std::fs::File;
use std::io;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

use regex_lite::Regex;

/// The number of lines of an excerpt.
const LINES: usize = 12;
/// The characters that are kept of a line.
const WIDTH: usize = 400;
/// A line of a test's file, as the runners of Go, Python, the JVM and JavaScript name it.
const PLACE_IN_TEST: &str =
    r"(_test\.go|\btest_\w+\.py|_test\.py|(Tests?|IT)\.(java|kt)|[.-](test|spec)\.[cm]?[jt]sx?):\d+";
/// The bytes at the end of an output that are searched.
const SEARCHED: u64 = 4 << 20;

/// The last bytes of a file, without secrets, colours and other control characters.
pub fn end_of(path: &Path, length: u64) -> io::Result<String> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(length)))?;
    file.take(length).read_to_end(&mut bytes)?;
    Ok(plain(&String::from_utf8_lossy(&bytes)))
}

fn plain(output: &str) -> String {
    tribunal_reports::secrets::mask(&anstream::adapter::strip_str(output).to_string())
        .trim_end()
        .replace("\r\n", "\n")
        .replace('\r', "\n")
}

/// The lines of an output that tell why its program has failed.
pub fn excerpt_of_text(output: &str) -> String {
    excerpt(&plain(output))
}

/// The same for an output file.
pub fn excerpt_of(path: &Path) -> io::Result<String> {
    end_of(path, SEARCHED).map(|output| excerpt(&output))
}

/// The one line that tells most.
pub fn headline(output: &str) -> Option<&str> {
    let lines = Vec::from_iter(output.lines());
    // Rust prints the message below the place.
    let at = cause(&lines).map(|at| at + usize::from(lines[at].ends_with(':')));
    at.and_then(|at| lines.get(at)).or(lines.last()).map(|line| line.trim())
}

/// The same, unless no line is an error.
pub fn error_line(output: &str) -> Option<&str> {
    cause(&Vec::from_iter(output.lines())).and(headline(output))
}

/// The same for a service that has not failed itself. Its routine log explains no missing record.
pub fn complaints_of(path: &Path) -> io::Result<String> {
    let output = end_of(path, SEARCHED)?;
    let lines = output.lines().filter(|line| !line.contains("DEBUG") && !line.contains("INFO"));
    Ok(excerpt(&Vec::from_iter(lines).join("\n")))
}

fn excerpt(output: &str) -> String {
    let lines = Vec::from_iter(output.lines().filter(|line| !line.trim().is_empty()));
    let kept = go_failure(&lines).unwrap_or_else(|| around_cause(&lines));
    let shorten =
        |line: &str| line.char_indices().nth(WIDTH).map_or(line.to_owned(), |(at, _)| format!("{}…", &line[..at]));
    Vec::from_iter(kept.into_iter().map(shorten)).join("\n")
}

fn go_failure<'o>(lines: &[&'o str]) -> Option<Vec<&'o str>> {
    // A panic tells more than what the test has logged before it.
    let is_failed_test = lines[cause(lines)?].trim_start().starts_with("--- FAIL");
    if is_failed_test { go_report::failure(lines, LINES) } else { None }
}

fn around_cause<'o>(lines: &[&'o str]) -> Vec<&'o str> {
    let last = |count: usize| &lines[lines.len().saturating_sub(count)..];
    let Some(at) = cause(lines).filter(|_| lines.len() > LINES) else { return last(LINES).to_vec() };
    let rest = &lines[at.saturating_sub(3)..];
    if rest.len() <= LINES {
        return rest.to_vec();
    }
    // A long message or stack may stand between the cause and the line of the test.
    let place = Regex::new(PLACE_IN_TEST).expect("the pattern is valid");
    let of_test = (at..lines.len()).find(|line| place.is_match(lines[*line]));
    let first_left_out = lines.len() - rest.len() + LINES - 3;
    let beginning = match of_test.filter(|line| (first_left_out..lines.len() - 2).contains(line)) {
        Some(line) => [&rest[..LINES - 5], &["…", lines[line]]].concat(),
        None => rest[..LINES - 3].to_vec(),
    };
    // The exception may have been handled, and then the last lines have the reason.
    [&beginning[..], &["…"], last(2)].concat()
}

/// The first failed assertion, or else the last exception, or else the last logged error.
fn cause(lines: &[&str]) -> Option<usize> {
    let has = |line: &str, marks: &[&str]| marks.iter().any(|mark| line.contains(mark));
    let begins = |line: &str, marks: &[&str]| marks.iter().any(|mark| line.trim_start().starts_with(mark));
    let is_noise = |line: &str| {
        begins(line, &["at ", "raise ", "throw ", "except ", "> ", "name: '"])
            || has(line, &["DEBUG", "INFO", "WARN", "[Help 1]"])
    };
    let assertion = |line: &&str| {
        begins(line, &["E   ", "--- FAIL", "panic: ", "expect(received)"]) && !line.ends_with("%]")
            || !is_noise(line) && has(line, &["AssertionError", "AssertionFailedError", " panicked at "])
    };
    let exception = |line: &&str| {
        !is_noise(line)
            && (has(line, &["Error: ", "Exception: "]) || line.ends_with("Error") || line.ends_with("Exception"))
    };
    let error = |line: &&str| has(line, &["ERROR", "FATAL", "error: "]);
    // Jest words the message of any library in its own way, below the name of the test.
    let follows_test = |pair: &[&str]| begins(pair[0], &["● "]) && !pair[0].ends_with("● Console");
    // Go prints a panic below the name of the test.
    let is_panic = |at: &usize| lines.get(at + 1).is_some_and(|next| next.starts_with("panic: "));
    lines
        .iter()
        .position(assertion)
        .map(|at| at + usize::from(is_panic(&at)))
        .or_else(|| lines.windows(2).position(follows_test).map(|at| at + 1))
        .or_else(|| lines.iter().rposition(exception))
        .or_else(|| lines.iter().rposition(error))
}

/// The number of bytes that are kept of the end of an output.
pub(crate) const TAIL: u64 = 8 << 10;

/// The last lines of an output, to follow a message.
pub fn quoted(output: &str) -> String {
    output.lines().skip(output.lines().count().saturating_sub(20)).map(|line| format!("\n  | {line}")).collect()
}

/// The end of a file, without colours and other control characters.
pub fn tail(path: &Path) -> io::Result<String> {
    end_of(path, TAIL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_is_found_among_logs() {
        let noise = "WARN retrying after TimeoutException: slow\n\tat a.AssertionError.b(B.java:1)\n".repeat(300);
        for cause in [
            "E       assert 3 == 4",
            "org.opentest4j.AssertionFailedError: expected: <3> but was: <4>",
            "--- FAIL: TestOrders (0.10s)",
            "sqlite3.IntegrityError: UNIQUE constraint failed",
        ] {
            let quoted = excerpt(&format!("OSError: handled\n{noise}{cause}\n{noise}1 failed"));
            assert_eq!((headline(&quoted), quoted.lines().count()), (Some(cause), LINES));
            assert!(quoted.ends_with("1 failed"));
        }
        assert_eq!(headline("--- FAIL: TestA (0.00s)\npanic: no config\n\ngoroutine 7"), Some("panic: no config"));
        assert_eq!(
            headline("  ● Console\n log\n  ● orders › arrive\n  assert.equal(a, b)\nTime: 1 s"),
            Some("assert.equal(a, b)")
        );
        assert_eq!(headline(&excerpt(&format!("{noise}lost 3"))), Some("lost 3"));
    }

    #[test]
    fn a_failed_go_test_is_quoted_with_its_own_complaint() {
        let passed = "=== RUN   TestA\n    a_test.go:5: an expected error\n--- PASS: TestA (0.00s)\n";
        let complaint = "    shop_test.go:9: the topic has\n        two records";
        let clean_up = "    shop_test.go:4: stopping\n2027/01/09 stopping a server\n".repeat(20);
        let failed = "--- FAIL: TestB (0.10s)";
        let expected = format!("{failed}\n{complaint}\n    shop_test.go:4: stopping");
        assert_eq!(excerpt(&format!("{passed}=== RUN   TestB\n{complaint}\n{clean_up}{failed}\nFAIL")), expected);
        assert_eq!(excerpt(&format!("{failed}\n{complaint}\n{clean_up}FAIL")), expected);

        let of_library = String::from_iter((1..20).map(|line| format!("    docker.go:{line}: no error\n")));
        let quoted =
            excerpt(&format!("=== RUN   TestB/c\n{complaint}\n{of_library}{failed}\n    --- FAIL: TestB/c (0.10s)"));
        assert!(quoted.starts_with(&format!("    --- FAIL: TestB/c (0.10s)\n{complaint}")), "{quoted}");
        assert_eq!(quoted.lines().count(), LINES);
    }

    #[test]
    fn the_line_of_the_test_follows_a_long_message() {
        let long = "  more\n".repeat(30);
        for (cause, place) in [
            ("--- FAIL: TestA (0.00s)\npanic: no config", "\t/shop/shop_test.go:9 +0x1d"),
            ("E       assert 3 == 4", "tests/test_shop.py:9: AssertionError"),
            ("org.opentest4j.AssertionFailedError: expected: <3>", "\tat shop.OrdersTest.stores(OrdersTest.java:9)"),
            ("AssertionError [ERR_ASSERTION]: 3 == 4", "    at TestContext.<anonymous> (/shop/shop.test.js:9:3)"),
        ] {
            let quoted = excerpt(&format!("{long}{cause}\n{long}{place}\n{long}"));
            assert!(quoted.contains(cause) && quoted.contains(place) && quoted.lines().count() == LINES, "{quoted}");
        }
    }
}
