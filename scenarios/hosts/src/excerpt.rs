//! Finds the assertion or exception in a program's output.

use std::fs::File;
use std::io;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

/// The number of lines of an excerpt.
const LINES: usize = 12;
/// The characters that are kept of a line.
const WIDTH: usize = 400;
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
    let kept = match cause(&lines).map(|at| at.saturating_sub(3)) {
        // The exception may have been handled, and then the last lines have the reason.
        Some(from) if from + LINES < lines.len() => {
            [&lines[from..from + LINES - 3], &["…"], &lines[lines.len() - 2..]].concat()
        }
        Some(from) if lines.len() > LINES => lines[from..].to_vec(),
        _ => lines[lines.len().saturating_sub(LINES)..].to_vec(),
    };
    let shorten =
        |line: &str| line.char_indices().nth(WIDTH).map_or(line.to_owned(), |(at, _)| format!("{}…", &line[..at]));
    Vec::from_iter(kept.into_iter().map(shorten)).join("\n")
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
}
