//! From a finding to its fix, with programs that need only a shell. tests/deterministic/findings.py has runtimes and Kafka.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::{err, out, own_broker, scratch, tribunal};

fn said(folder: &Path, line: &str, code: i32) -> String {
    let ran = tribunal(folder, &Vec::from_iter(line.split(' ')));
    assert_eq!(ran.status.code(), Some(code), "{line}: {}{}", out(&ran), err(&ran));
    out(&ran) + &err(&ran)
}

/// An app appends a line each second, and its disk is full for the third, which needs a new block. Returns what the run prints.
fn full_disk(test: &str) -> (PathBuf, String) {
    let folder = scratch(test);
    let script = "for n in 1 2 3 4; do sleep 1; { printf %$((n == 3 ? 5000 : 1))d\\\\n $n >> $TMPDIR/ledger; } 2>/dev/null || echo ERROR skipped in /home/someone/shop/app.sh; done
echo WARN always near the end; sleep 99";
    fs::write(folder.join("app.sh"), script).unwrap();
    let scenario = "name = 's'\napp = [{ name = 'a', command = ['sh', 'app.sh'], ready = ['true'], env = { DB_PASSWORD = 'Tr0ub4dor-3' } }]
serve = { command = ['sh', '-c', 'sleep 5; grep -q 3 $TMPDIR/ledger'] }
fault = [{ at = '2500ms', full_disk = { broker = 'app:a', free = 0 }, for = '1s' }]";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    let text = said(&folder, "run s.toml --deterministic --seed 0 --no-report --out o", 100);
    (folder, text)
}

#[test]
fn steps_have_the_failed_call_and_only_new_complaints() {
    let (_, text) = full_disk("causes-steps");
    assert!(text.contains("app a/0 gets ENOSPC from `write` on /tribunal-tmp/ledger"), "{text}");
    assert!(text.contains("logs: ERROR skipped") && !text.contains("logs: WARN"), "{text}");
}

#[test]
fn a_replay_gives_the_files_and_threads_of_a_time() {
    let ((folder, _), replay) =
        (full_disk("causes-files"), "replay o/latest --no-report --until 2200ms --stacks --files state");
    let text = said(&folder, replay, 0);
    assert!(text.contains("threads of app a/0 (sleep)") && text.contains("nanosleep"), "{text}");
    assert!(said(&folder, replay, 2).contains("name a new folder"));
    assert_eq!(fs::read_to_string(folder.join("state/apps/ledger")).unwrap(), "1\n2\n");
    let commands = fs::read_to_string(folder.join("state/commands.txt")).unwrap();
    assert!(commands.contains("DB_PASSWORD") && !commands.contains("Tr0ub4dor"), "{commands}");
}

#[test]
fn a_ticket_replays_and_has_no_local_path_or_secret() {
    let (folder, _) = full_disk("causes-ticket");
    said(&folder, "export o/latest --as ticket --out ticket.md", 0);
    let ticket = fs::read_to_string(folder.join("ticket.md")).unwrap();
    assert!(ticket.contains("ENOSPC") && ticket.contains("app a/0  ERROR skipped in …/app.sh"), "{ticket}");
    assert!(
        ["Tr0ub4dor", "someone", folder.to_str().unwrap()].iter().all(|private| !ticket.contains(private)),
        "{ticket}"
    );
    let block =
        |language: &str| ticket.split_once(&format!("```{language}\n")).unwrap().1.split_once("\n```").unwrap().0;
    fs::write(folder.join("plan.toml"), block("toml").replace("${secret:DB_PASSWORD}", "another")).unwrap();
    assert!(said(&folder, block("sh").split_once("tribunal ").unwrap().1, 100).contains("ENOSPC"));
}

#[test]
fn a_pass_explains_its_longest_outage() {
    let folder = scratch("causes-outage");
    let scenario = "name = 's'\nduration = '10s'\ncluster = { brokers = 1 }\ntopic = [{ name = 't', partitions = 1 }]
workload = [{ kind = 'producer', topic = 't', rate = '5/s' }]\nfault = [{ at = '1s', pause = { broker = 'broker 1' }, for = '7s' }]";
    fs::write(folder.join("s.toml"), own_broker(scenario)).unwrap();
    for text in [
        said(&folder, "run s.toml --seed 0 --out o", 0),
        fs::read_to_string(folder.join("o/latest/report.html")).unwrap(),
    ] {
        assert!(text.contains("t/0 acknowledged no write for") && text.contains("pauses for 7.0 s"), "{text:.2000}");
    }
}

#[test]
fn no_seed_runs_after_the_first_violation() {
    let folder = scratch("causes-fail-fast");
    fs::write(folder.join("s.toml"), own_broker("name = 's'\nserve = { command = ['false'] }")).unwrap();
    said(&folder, "run s.toml --deterministic --seeds 0..9 -j 1 --no-report --out o", 100);
    assert_eq!(fs::read_dir(folder.join("o/s")).unwrap().count(), 1);
}
