//! Recognises a failure that is only in a suite's set-up.

use super::pattern;

/// The runner's line about a failed set-up, unless it also reports a failure of anything else.
pub(crate) fn failed_set_up(output: &str) -> Option<String> {
    /// For pytest, Maven, Node, Mocha and Vitest: a failure in a fixture or a hook before the tests, and any other failure.
    /// Jest and Go report such a failure as that of the test.
    const REPORTS: [(&str, &str); 5] = [
        (r"ERROR at setup of \S+", r"(?m)^FAILED |= FAILURES =|ERROR at teardown|^=* ?\d+ failed"),
        (
            r"\[ERROR\] (?:\w+\.)*[A-Z]\w* +(?:-- )?Time elapsed",
            r"\[ERROR\] (?:\S+\.)?[a-z][^.\s]*(?:\(.*\)\S*)? +(?:-- )?Time elapsed|Tests run: (?:[2-9]|\d\d+),",
        ),
        (r"failed running before(?:Each)? hook", r"failureType: 'test(?:Code|Timeout)Failure'|failed running after"),
        (r#""before (?:all|each)" hook"#, r#""after (?:all|each)" hook|(?m)^ *(?:[2-9]|\d\d+) failing"#),
        // A failed `afterAll` is also a failed suite, whose tests have passed.
        (r"Failed Suites \d+", r"Failed Tests|Unhandled Error|(?m)^ *Tests .*\d (?:failed|passed)"),
    ];
    let output = &*pattern(r"\x1b\[[\d;]*m").replace_all(output, "");
    let of_runner =
        |(set_up, other): &(&str, &str)| pattern(set_up).find(output).filter(|_| !pattern(other).is_match(output));
    REPORTS.iter().find_map(of_runner).map(|line| line.as_str().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_up_is_excused_only_if_nothing_else_has_failed() {
        for (set_up, other) in [
            ("___ ERROR at setup of test_a ___", "FAILED t.py::test_b"),
            ("___ ERROR at setup of test_a ___", "___ ERROR at teardown of test_b ___"),
            (
                "[ERROR] shop.OrdersTest -- Time elapsed: 1 s <<< ERROR!",
                "[ERROR] shop.OrdersTest.stores -- Time elapsed: 1 s <<< FAILURE!",
            ),
            ("[ERROR] shop.OrdersTest -- Time elapsed: 1 s <<< ERROR!", "[ERROR] Tests run: 2, Failures: 0, Errors: 1"),
            ("  1) \"before all\" hook for \"works\"\n  1 failing", "  2 failing"),
            ("Failed Suites 1\n      Tests  1 skipped (1)", "      Tests  1 passed (1)"),
            ("error: 'failed running before hook'", "failureType: 'testCodeFailure'"),
        ] {
            assert!(failed_set_up(set_up).is_some(), "{set_up}");
            assert_eq!([failed_set_up(other), failed_set_up(&format!("{set_up}\n{other}"))], [None, None], "{other}");
        }
    }
}
