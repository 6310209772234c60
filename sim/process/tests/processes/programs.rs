//! What programs do without faults.

use crate::run::{Run, on_both, output_of};

#[test]
fn one_seed_gives_one_run() {
    let script = "$PROGRAM threads; echo $$; date +%N; od -N8 -x /dev/urandom; ls -li $(mktemp)";
    let [mut first, mut second] = [7, 7].map(|seed| Run::finished(seed, script));
    assert_eq!(first.output, second.output);
    assert_eq!(first.processes.digest(), second.processes.digest());
    assert_eq!(first.processes.take_log().first_difference(&second.processes.take_log()), None);
}

#[test]
fn another_seed_reorders_threads() {
    let [first, second] = [1, 2].map(|seed| Run::finished(seed, "$PROGRAM threads").output);
    assert_eq!((first.len(), second.len()), (60, 60));
    assert_ne!(first, second);
}

#[test]
fn proc_lists_only_simulated_processes() {
    let output = output_of("echo $$; exec $PROGRAM processes");
    let (own, listed) = output.split_once('\n').unwrap();
    assert_eq!(listed.trim_end(), own);
}

#[test]
fn sleeps_take_simulated_time() {
    assert_eq!(output_of("sleep 86400; date +%s; timeout 5 sleep infinity; date +%s"), "86400\n86405\n");
}

#[test]
fn pipes_carry_more_than_their_buffer() {
    assert_eq!(on_both("seq 100000 | tail -n 1; yes | head -n 1"), "100000\ny\n");
}

#[test]
fn fifo_connects_two_processes() {
    assert_eq!(on_both("cd $TMPDIR; mkfifo f; cat f & echo a > f; wait; echo b > f & cat f"), "a\nb\n");
}

#[test]
fn watcher_sees_a_changed_file() {
    let script = "cd $TMPDIR; touch log; tail -s 100 -f log > seen & sleep 1; echo new >> log; until [ -s seen ]; do sleep 0.1; done; kill $!; cat seen";
    assert_eq!(on_both(script), "new\n");
    assert_eq!(output_of(&format!("{script}; date +%s")), "new\n1\n");
}

#[test]
fn parent_learns_how_children_end() {
    let script = "exec 2> /dev/null; sh -c 'exit 3'; echo $?; sleep 9 & kill -KILL $!; wait $!; echo $?";
    assert_eq!(on_both(script), "3\n137\n");
}

#[test]
fn second_thread_replaces_the_program() {
    assert_eq!(on_both("$PROGRAM exec"), "replaced\n");
}

#[test]
fn signal_handler_interrupts_a_wait() {
    let script = "trap 'date +%s' USR1; (sleep 2; kill -USR1 $$; sleep 9) & wait; echo $?";
    assert_eq!(output_of(script), "2\n138\n");
    assert_eq!(
        on_both("trap 'echo handled' USR1; (sleep 1; kill -USR1 $$; sleep 1) & wait; echo $?"),
        "handled\n138\n"
    );
}

#[test]
fn stopped_process_waits_for_sigcont() {
    let script = "sh -c 'kill -STOP $$; echo second' & sleep 1; echo first; kill -CONT $!; wait";
    assert_eq!(on_both(script), "first\nsecond\n");
}

#[test]
fn programs_connect_to_each_other() {
    let run = Run::finished(1, "$PROGRAM echo 127.0.0.1 80 & sleep 1; $PROGRAM ask 127.0.0.1 80 hello");
    assert_eq!(run.output, "5 hello\n");
    assert_eq!(run.events, []);
}

#[test]
fn temporary_folder_has_a_fixed_path() {
    let run = Run::finished(1, r"cd $TMPDIR; pwd -P; printf '#!/bin/sh\necho $0' > s; chmod +x s; $TMPDIR/s");
    assert_eq!(run.output, "/tribunal-tmp\n/tribunal-tmp/s\n");
    assert!(run.folder.path().join("s").is_file());
}

#[test]
fn runs_do_not_share_dev_shm() {
    let script = "ls /dev/shm; touch /dev/shm/name; ls /dev/shm";
    assert_eq!([output_of(script), output_of(script)], ["name\n"; 2]);
}

#[test]
fn looking_at_more_files_takes_no_more_time() {
    let ends_at =
        |files: u32| output_of(&format!("i=0; while [ $i -lt {files} ]; do [ -e /$i ]; i=$((i + 1)); done; date +%N"));
    assert_eq!(ends_at(10), ends_at(500));
}

#[test]
fn a_loop_that_waits_for_a_file_lets_time_pass() {
    assert_eq!(
        on_both("(sleep 0.02; touch $TMPDIR/done) & until [ -e $TMPDIR/done ]; do :; done; echo seen"),
        "seen\n"
    );
}

/// Rust's standard library makes this call to find out whether `statx` exists.
#[test]
fn a_stat_without_a_path_fails() {
    assert_eq!(on_both("$PROGRAM stat-nothing"), "Bad address\n");
}

#[test]
fn each_thread_gets_its_own_id_when_asking_no_longer_stops_it() {
    let mut run = Run::on_host("$PROGRAM thread-ids");
    run.finish();
    assert_eq!(run.output, "0 1 0 ");
}

#[test]
fn new_files_in_tmp_stay_for_the_user_and_not_for_the_next_run() {
    let name = tempfile::TempDir::new_in("/tmp").unwrap();
    let folder = name.path().display();
    std::fs::remove_dir(&name).unwrap();
    let run = |file: &str| {
        let run =
            Run::finished(1, &format!("mkdir -p {folder}/a; touch {folder}/a/{file}; ls {folder}*/a; mktemp -p /tmp"));
        assert_eq!(run.processes.keep_files_in_tmp(), [""; 0]);
        let (seen, temporary) = run.output.trim().rsplit_once('\n').unwrap();
        assert!(!std::fs::exists(temporary).unwrap());
        seen.to_owned()
    };
    assert_eq!([run("first"), run("second")], ["first", "second"]);
    std::fs::write(name.path().join("a/own"), "").unwrap();
    assert_eq!(run("third"), "first\nown\nsecond\nthird");
}
