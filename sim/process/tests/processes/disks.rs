//! The disk of a host. Scripts start in it.

use std::fs;

use tribunal_contract::{DiskError, NodeId};
use tribunal_process::Event;
use tribunal_sim::{DiskOp, Fault, Repeat, stable_hash};

use crate::run::{Run, SECOND};

const NODE: NodeId = NodeId(1);

/// The files of the disk with their contents, such as `a=1 b=2`.
fn contents(run: &Run) -> String {
    let read = |name: &str| fs::read_to_string(run.folder.path().join("disk").join(name)).unwrap().replace('\0', "_");
    let names = run.processes.disk_files(run.host.unwrap());
    Vec::from_iter(names.iter().map(|(name, ..)| format!("{name}={}", read(name)))).join(" ")
}

/// Runs a script to its end, with a fault after half a second.
fn with_fault(fault: Fault, script: &str) -> Run {
    let mut run = Run::on_host(script);
    run.advance(SECOND / 2).unwrap();
    run.apply(fault);
    run.advance(60 * SECOND).unwrap();
    run
}

#[test]
fn a_power_loss_drops_exactly_what_was_not_synced() {
    for (script, left) in [
        ("printf 1 > a", ""),
        ("printf 1 > a; sync a; printf 2 >> a", "a=1"),
        ("printf 1 > a; printf 2 > b; sync b", "a= b=2"),
        ("printf 1 > a; sync; printf 2 > a", "a=1"),
        ("printf 123 > a; sync a; printf x | dd of=a bs=1 seek=1 conv=notrunc", "a=123"),
        ("printf 123 > a; sync a; truncate -s 1 a; printf x >> a", "a=123"),
        ("printf 123 > a; sync a; truncate -s 1 a; printf x >> a; sync .", "a=1"),
        ("printf 1 > a; printf 2 > b; sync a b; mv b a", "a=1 b=2"),
        ("printf 1 > a; sync a; printf 2 > b; mv b a; sync .", "a="),
        ("mkdir d; printf 1 > d/a; sync d/a; mv d e; printf 2 >> e/a; rm -r e", "d/a=1"),
        ("printf 1 > a; sync a; rm a; sync .", ""),
        ("printf 1 | dd of=a oflag=dsync", "a=1"),
        ("printf 123 > a; sync a; $PROGRAM map a", "a=x23"),
    ] {
        let run = with_fault(Fault::PowerLoss { node: NODE }, &format!("set -e; {script}"));
        assert!(run.status.is_some_and(|status| status.success()), "{script}: {}", run.output);
        assert_eq!(contents(&run), left, "{script}");
    }
}

#[test]
fn a_crash_keeps_the_page_cache_until_the_power_fails() {
    let mut run =
        with_fault(Fault::Crash { node: NODE }, "printf 1 > a; sync a; printf 23 >> a; sleep 1; printf 4 >> a");
    assert_eq!(contents(&run), "a=123");
    run.apply(Fault::PowerLoss { node: NODE });
    assert_eq!(run.processes.take_events(), [Event::PowerLost(run.host.unwrap(), vec![("a".to_owned(), 2)])]);
}

#[test]
fn each_operation_can_fail_once() {
    let operations = [
        (DiskOp::Append, "printf 2 >> a"),
        (DiskOp::Create, "mkdir d"),
        (DiskOp::Open, "cat a"),
        (DiskOp::Read, "cat a"),
        (DiskOp::Read, "$PROGRAM pread a"),
        (DiskOp::Remove, "rm a"),
        (DiskOp::Rename, "mv a b"),
        (DiskOp::Sync, "sync a"),
        (DiskOp::Sync, "sync -f a"),
        (DiskOp::Sync, "printf 2 | dd of=a oflag=dsync"),
        (DiskOp::Truncate, "truncate -s 0 a"),
    ];
    for (op, command) in operations {
        let fault = Fault::DiskFail { node: NODE, op, error: DiskError::Io, repeat: Repeat::Once };
        let script = format!("printf 1 > a; sleep 1; for try in 1 2; do ({command}) >/dev/null 2>&1; printf $?; done");
        assert_eq!(with_fault(fault, &script).output, "10", "{op:?}");
    }
}

#[test]
fn a_later_sync_does_not_save_the_data_of_a_failed_one() {
    let fault = Fault::DiskFail { node: NODE, op: DiskOp::Sync, error: DiskError::Io, repeat: Repeat::Once };
    // The third write makes the page of the second dirty again, unless it has a page of its own.
    for (width, left) in [(1, "a=123"), (4_096, "a=13")] {
        let mut run = with_fault(fault, &format!("for n in 1 2 3; do printf %{width}s $n >> a; sync a; sleep 1; done"));
        run.apply(Fault::PowerLoss { node: NODE });
        assert_eq!(contents(&run).replace([' ', '_'], ""), left);
    }
}

#[test]
fn a_full_disk_takes_what_fits_its_free_blocks() {
    for (script, length) in [
        ("printf %5000s >> b", 4_096),
        ("printf 1 > c; printf 1 >> b", 0),
        ("mkdir d; printf 1 >> b", 0),
        ("printf %5000s >> b; rm a; printf 1 >> b", 4_097),
        ("ln a c; rm a; printf %5000s >> b", 4_096),
        ("exec 3< a; rm a; printf %5000s >> b; exec 3<&-; printf 1 >> b", 4_097),
    ] {
        let fault = Fault::DiskCapacity { node: NODE, bytes: Some(4_096) };
        let run = with_fault(fault, &format!("printf 1 > a; sleep 1; {script}"));
        assert_eq!(fs::metadata(run.folder.path().join("disk/b")).unwrap().len(), length, "{script}");
    }
}

#[test]
fn syncs_wait_for_a_slow_or_stalled_disk() {
    for sync in ["sync a", "sync -f a", "sync", "printf 2 | dd of=a oflag=sync status=none"] {
        let script = &format!("printf 1 > a; sleep 1; {sync}; date +%s");
        let slow = with_fault(Fault::SyncLatency { node: NODE, percent: 1_000_000 }, script);
        assert!((6..=51).contains(&slow.output.trim().parse().unwrap()), "{}", slow.output);
        let mut stalled = with_fault(Fault::DiskStall { node: NODE, stalled: true }, script);
        stalled.apply(Fault::DiskStall { node: NODE, stalled: false });
        stalled.finish();
        assert_eq!(stalled.output, "60\n");
    }
}

#[test]
fn faults_change_bytes_and_end_a_process_between_two_writes() {
    let script = "printf 111 > a; printf 222 > b; sleep 1; for n in 3 4 5; do printf $n >> a; done";
    let (a, b) = (stable_hash(&"a"), stable_hash(&"b"));
    for (fault, left) in [
        (Fault::DiskCorrupt { node: NODE, path: b, position: 1, bits: 4 }, "a=111345 b=262"),
        (Fault::DiskMisdirect { node: NODE, from: a, to: b, position: 2 }, "a=111_45 b=223"),
        (Fault::CrashAfter { node: NODE, effects: 2, power: false }, "a=11134 b=222"),
    ] {
        assert_eq!(contents(&with_fault(fault, script)), left);
    }
}

#[test]
fn a_slow_processor_holds_every_thread_for_each_message() {
    let mut run = Run::on_host("date +%s");
    run.apply(Fault::SlowCpu { node: NODE, nanos: 2 * SECOND });
    (0..3).for_each(|_| run.processes.occupy(run.host.unwrap()));
    run.finish();
    assert_eq!(run.output, "6\n");
}

#[test]
fn a_host_shows_nothing_of_this_computer() {
    let mut run = Run::on_host("pwd -P; echo \"[$HOME]\"; stat -c %Y /bin/sh; cat /etc/hosts");
    run.finish();
    assert_eq!(run.output, "/volume\n[]\n1577836800\n127.0.0.1 localhost\n");
}
