//! Services whose results commands check: `setup`, `to_command`, `filter`, `verify` and `teardown`.

use std::fs;
use std::process::Command;

use crate::support::{TRIBUNAL, err, own_broker, scratch};

/// The app leaves the rows of `$ROWS` in the folder that `setup` has made. The filter passes `b` and `c`.
const SCENARIO: &str = r#"
name = "rows"
cluster = { brokers = 1 }
topic = [{ name = "in" }]
workload = [{ kind = "producer", topic = "in", file = "in.csv" }]
[serve]
setup = ["sh", "-c", "mkdir ${TMPDIR}/db && $SETUP"]
teardown = ["sh", "-c", "echo $TMPDIR > torn-down"]
bootstrap_env = ["BROKERS"]
[[app]]
name = "rows"
command = ["sh", "-c", "test $BROKERS = $TRIBUNAL_BOOTSTRAP && printf '%s\\n' ${secret:ROWS} > $TMPDIR/db/rows"]
verify = ["sh", "-c", "grep -c '\"key\":\"[abc]\"' $TRIBUNAL_INPUT; exit $VERIFY"]
within = "300ms"
[[delivery]]
from = "in"
match = "key"
filter = ["value >= 10", "key ~ ^[a-c]$"]
to_command = ["sh", "-c", "$QUERY $TMPDIR/db/rows"]
guarantee = "exactly-once"
within = "300ms"
"#;

#[test]
fn commands_check_a_service_or_fail_by_themselves() {
    let cases: [(_, _, &[&str]); 6] = [
        (("ROWS", "b c"), 0, &["3 in, 1 filtered out, 2 out", "accepts the result of 3"]),
        (("ROWS", "a b b"), 100, &["1 stalled", "(in/0 offset 2): never fetched", "1 duplicate of 2", "filtered-out"]),
        (("VERIFY", "1"), 100, &["verify: the verifier of rows rejects the result: 3"]),
        (("VERIFY", "125"), 2, &["`verify` of app rows has failed"]),
        (("QUERY", "false"), 2, &["`to_command` of the delivery from in has failed"]),
        (("SETUP", "false"), 2, &["`setup` of [serve] has failed"]),
    ];
    for (variable, code, says) in cases {
        let folder = scratch("side-effects");
        fs::write(folder.join("s.toml"), own_broker(SCENARIO)).unwrap();
        fs::write(folder.join("in.csv"), "key,value,timestamp\na,9,0\nb,10,1\nc,100,2\n").unwrap();
        let mut serve = Command::new(TRIBUNAL);
        serve.args(["serve", "--listen=127.0.0.1:0", "--scenario=s.toml", "--no-report"]).current_dir(&folder);
        let served = serve
            .envs([("ROWS", "b c"), ("VERIFY", "0"), ("QUERY", "cat"), ("SETUP", "true"), variable])
            .output()
            .unwrap();
        let said = err(&served);
        assert_eq!(served.status.code(), Some(code), "{variable:?}: {said}");
        assert!(says.iter().all(|part| said.contains(part)) && !said.contains("remedy"), "{variable:?}: {said}");
        assert!(!fs::exists(fs::read_to_string(folder.join("torn-down")).unwrap().trim()).unwrap());
    }
}
