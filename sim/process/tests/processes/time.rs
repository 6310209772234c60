//! How the clock moves for threads that never wait.

use tribunal_process::Slowed;

use crate::run::{Run, SECOND, on_both, output_of};

#[test]
fn event_loop_with_ready_work_is_not_slowed() {
    let run = Run::finished(1, "$PROGRAM poll 50000; date +%s");
    assert_eq!((&*run.output, run.processes.notes()), ("0\n", vec![]));
}

#[test]
fn loop_that_prints_reaches_its_timeout_with_a_note() {
    let run = Run::finished(1, "timeout 3600 sh -c 'while :; do echo; done'; date +%s");
    assert!(run.output.trim().starts_with("360") && run.output.len() < 200_000, "{}", run.output.trim());
    assert!(run.processes.notes()[0].contains("polled or printed"));
}

#[test]
fn thread_that_waits_in_memory_lets_the_other_run_and_repeats() {
    let [first, second] = [3, 3].map(|seed| Run::finished(seed, "$PROGRAM spin-until-set; date +%s.%N"));
    assert!(first.output.starts_with("1.0"), "{}", first.output);
    assert_eq!((first.output, first.processes.notes()), (second.output, vec![]));
}

#[test]
fn endless_computation_reaches_its_timeout_with_a_note() {
    let run = Run::finished(1, "timeout 1 $PROGRAM compute; echo $?");
    assert_eq!(run.output, "124\n");
    assert!(run.processes.notes()[0].contains("(spinner)") && run.processes.long_computation().is_some());
}

#[test]
fn loop_that_times_itself_ends() {
    assert_eq!(on_both("$PROGRAM calibrate"), "measured\n");
}

#[test]
fn sleep_until_a_time_of_the_wall_clock_follows_that_clock() {
    assert_eq!(output_of("$PROGRAM sleep-until 100; date +%s"), "100\n");
    let mut run = Run::start(1, "$PROGRAM sleep-until 100; date +%s");
    run.processes.set_clock(run.tree, 60 * SECOND);
    run.advance(SECOND).unwrap();
    run.processes.set_clock(run.tree, 0);
    run.finish();
    assert_eq!(run.output, "100\n");
}

#[test]
fn only_a_thread_that_keeps_waking_is_slowed() {
    let rounds = |slowed, pause: &str| {
        let mut run = Run::start(1, &format!("$PROGRAM tick {pause}"));
        run.processes.slow_down(slowed);
        run.advance(5 * SECOND).unwrap();
        (run.output.len(), run.processes.notes().len())
    };
    assert_eq!(rounds(Slowed::Everything, "60000"), rounds(Slowed::Nothing, "60000"));
    assert!(matches!(rounds(Slowed::ClientThreads, "1000"), (4_900..5_000, 0)));
    assert!(matches!(rounds(Slowed::Everything, "1000"), (1_000..1_500, 1)));
}
