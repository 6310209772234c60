//! `serve` under the limits of open files that ordinary users have.

use std::fs;
use std::process::{Command, Output};

use crate::real_brokers::expect;
use crate::support::{TRIBUNAL, own_broker, scratch};

/// With a group and a transaction, each broker has the 100 partitions of the internal topics too.
const SCENARIO: &str = r#"
name = "s"
duration = "2s"
cluster = { brokers = 3 }
topic = [{ name = "t", partitions = 100, replication = 3 }]
workload = [
    { kind = "producer", topic = "t", rate = "50/s", transactional_id = "x" },
    { kind = "group", group = "g", topics = ["t"], members = 1 },
]
"#;

fn serve(test: &str, ulimit: &str, arguments: &[&str]) -> Output {
    let folder = scratch(test);
    fs::write(folder.join("s.toml"), own_broker(SCENARIO)).unwrap();
    let script = format!(r#"ulimit {ulimit} && exec "$0" serve --listen 127.0.0.1:0 "$@""#);
    Command::new("sh").args(["-c", &script, TRIBUNAL]).args(arguments).current_dir(folder).output().unwrap()
}

/// 256 is the soft limit on macOS. As a hard limit it cannot be raised, so the brokers must do with it.
#[test]
fn three_brokers_serve_a_group_and_transactions_with_256_files() {
    expect(&serve("file-limit-hard", "-n 256", &["--scenario=s.toml", "--", "sleep", "3"]), 0, &["lost 0"]);
}

#[test]
#[cfg(target_os = "linux")]
fn the_server_raises_its_limit_and_its_command_keeps_the_users() {
    let script = r#"echo "command: $(ulimit -Sn)"; awk '/open files/ { print "server: " $4 }' /proc/$PPID/limits"#;
    let output = serve("file-limit-soft", "-n 900 && ulimit -Sn 256", &["--", "sh", "-c", script]);
    expect(&output, 0, &["command: 256", "server: 900"]);
}
