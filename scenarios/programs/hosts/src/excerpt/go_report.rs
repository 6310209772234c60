//! Finds a failed test's own messages in the output of `go test`. With `-v` they stand far above the line that says FAIL.

use std::cmp::Reverse;

use regex_lite::Regex;

/// What one call of `t.Log`, `t.Error` or `t.Fatal` has printed. Go prints all three alike.
struct Message<'o> {
    test: &'o str,
    /// `FILE:LINE`.
    place: &'o str,
    lines: Vec<&'o str>,
}

/// The line that says FAIL and the messages of that test, in at most `most` lines. `None` if no failed test has a message.
pub(super) fn failure<'o>(lines: &[&'o str], most: usize) -> Option<Vec<&'o str>> {
    let failure_of = |test: &str| lines.iter().copied().find(|line| failed_test(line) == Some(test));
    let failed = Vec::from_iter(lines.iter().filter_map(|line| failed_test(line)));
    let mut messages = messages(lines);
    messages.retain(|message| failed.contains(&message.test));

    let complaint = Regex::new(r"(?i)error|expect|fail|\b(got|want)\b").expect("the pattern is valid");
    let rank = |message: &Message<'_>| {
        let is_in_test_file = message.place.contains("_test.go");
        (is_in_test_file, message.lines.iter().any(|line| complaint.is_match(line)))
    };
    let test = messages.iter().min_by_key(|message| Reverse(rank(message)))?.test;
    messages.retain(|message| message.test == test);

    // Among equals the later message is likelier to be the complaint, because `t.Fatal` ends the test.
    let mut by_rank = Vec::from_iter(0..messages.len());
    by_rank.sort_by_cached_key(|at| Reverse((rank(&messages[*at]), *at)));
    let (mut room, mut places) = (most - 1, Vec::new());
    for at in by_rank {
        let message = &mut messages[at];
        // A loop must not crowd out the other messages.
        let is_repeated = places.contains(&message.place);
        places.push(message.place);
        message.lines.truncate(if is_repeated { 0 } else { room });
        room -= message.lines.len();
    }
    Some(std::iter::once(failure_of(test)?).chain(messages.into_iter().flat_map(|message| message.lines)).collect())
}

fn failed_test(line: &str) -> Option<&str> {
    line.trim_start().strip_prefix("--- FAIL: ")?.split(' ').next()
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn messages<'o>(lines: &[&'o str]) -> Vec<Message<'o>> {
    let heading = Regex::new(r"^(?:=== (?:RUN|CONT|NAME) +| *--- \w+: )(\S+)").expect("the pattern is valid");
    let beginning = Regex::new(r"^ {4,}(\S+\.go:\d+):").expect("the pattern is valid");
    let group = |pattern: &Regex, line: &'o str| Some(pattern.captures(line)?.get(1)?.as_str());
    let (mut all, mut test) = (Vec::new(), "");
    let mut rest = lines;
    while let Some(&line) = rest.split_off_first() {
        if let Some(name) = group(&heading, line) {
            test = name;
        } else if let Some(place) = group(&beginning, line) {
            let further = rest.iter().take_while(|next| indentation(next) > indentation(line)).count();
            all.push(Message { test, place, lines: [&[line], &rest[..further]].concat() });
            rest = &rest[further..];
        }
    }
    all
}
