//! Runs that continue from a checkpoint.

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::rc::Rc;

use tribunal_contract::{NodeId, Time};
use tribunal_process::{EarlierRuns, Event, Processes, Resumable, Settings};
use tribunal_sim::{DiskConfig, Fault, Seed};

use crate::run::{SECOND, WORKERS, compile};

const POWER_LOSS: Fault = Fault::PowerLoss { node: NodeId(1) };
const CRASH: Fault = Fault::Crash { node: NodeId(1) };

/// Returns the events, the files and the system calls of a run with a fault after so many tenths of a second.
fn run(earlier: Option<EarlierRuns>, setting: &str, (tenths, fault): (u64, Fault)) -> (String, EarlierRuns) {
    let [temporary, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let disk = folder.path().join("host/disk");
    fs::create_dir_all(&disk).unwrap();
    fs::write(disk.join("setting"), setting).unwrap();
    let mut run = Resumable::new(Processes::new(Settings::new(Seed(1), temporary.path().into())).unwrap(), earlier);
    let host = run.add_host(&disk, DiskConfig::default(), &[("/hosts".into(), folder.path().into())]).unwrap();
    run.spawn(Some(host), "workers", Command::new(&*WORKERS).current_dir("/hosts/host/disk")).unwrap();
    let (mut now, mut events) = (Time(0), Vec::new());
    while now.0 < tenths * SECOND / 10 {
        now = run.run(now).unwrap().unwrap();
        events.extend(run.take_events());
    }
    run.apply(host, fault).unwrap();
    events.extend(run.take_events());
    (format!("{events:?} {:?} {}", run.disk_files(host), run.direct().take_log().to_text()), run.finish(false))
}

fn with_checkpoint() -> EarlierRuns {
    let (_, first) = run(Some(EarlierRuns::default()), "a", (30, CRASH));
    run(Some(first), "a", (25, CRASH)).1
}

#[test]
fn a_run_is_the_same_with_and_without_a_checkpoint() {
    let mut earlier = with_checkpoint();
    for fault in [(35, POWER_LOSS), (38, CRASH), (25, POWER_LOSS)] {
        let (before, (seen, after)) = (earlier.skipped_percent(), run(Some(earlier), "a", fault));
        assert!(seen == run(None, "a", fault).0, "{fault:?}");
        assert!(after.skipped_percent() > before, "{fault:?}");
        earlier = after;
    }
}

#[test]
fn a_changed_file_means_a_normal_start() {
    let (seen, after) = run(Some(with_checkpoint()), "b", (35, CRASH));
    assert!(seen == run(None, "b", (35, CRASH)).0);
    assert_eq!(after.skipped_percent(), 0);
}

#[test]
fn a_checkpoint_whose_process_was_killed_means_a_normal_start() {
    let earlier = with_checkpoint();
    let thread = fs::read_link("/proc/thread-self").unwrap();
    let ours = format!("TracerPid:\t{}\n", thread.file_name().unwrap().display());
    let is_holder =
        |one: &fs::DirEntry| fs::read_to_string(one.path().join("status")).is_ok_and(|text| text.contains(&ours));
    let holders = fs::read_dir("/proc").unwrap().flatten().filter(is_holder).map(|one| one.file_name());
    assert!(Command::new("sh").args(["-c", "kill -9 \"$@\"", "sh"]).args(holders).status().unwrap().success());
    let (seen, after) = run(Some(earlier), "a", (35, POWER_LOSS));
    assert!(seen == run(None, "a", (35, POWER_LOSS)).0);
    assert_eq!(after.skipped_percent(), 0);
}

/// A server starts for 2 s, works until it is killed, and starts again. Returns its output, the rest of what the run has seen, and
/// whether a checkpoint has replaced its start.
fn trial(program: &Path, earlier: &mut Option<EarlierRuns>, seconds: u64) -> (String, String, bool) {
    let temporary = tempfile::tempdir().unwrap();
    let processes = Processes::new(Settings::new(Seed(1), temporary.path().into())).unwrap();
    let keeps = earlier.is_some();
    let mut run = match earlier.take() {
        Some(earlier) => Resumable::of_service(processes, earlier),
        None => Resumable::new(processes, None),
    };
    let (mut now, mut output, effects) = (Time(0), Vec::new(), Rc::new(Cell::new(0)));
    let mut advance = |run: &mut Resumable, seconds| {
        let until = now.0 + seconds * SECOND;
        while now.0 < until {
            now = run.run(now).unwrap().unwrap();
            for event in run.take_events() {
                output.extend(if let Event::Printed(.., bytes) = event { bytes } else { Vec::new() });
            }
        }
    };
    let (tree, counted) = (run.spawn_app("server", &Command::new(program)).unwrap(), effects.clone());
    let watcher = move |_, _| {
        counted.update(|count| count + 1);
        None
    };
    run.watch_effects(tree, Box::new(watcher));
    advance(&mut run, 2);
    run.save_start();
    advance(&mut run, seconds);
    run.kill(tree);
    run.spawn_app("server", &Command::new(program)).unwrap();
    advance(&mut run, 1);
    let rest = format!("{} {}", effects.get(), run.direct().take_log().to_text());
    *earlier = keeps.then(|| run.finish(false));
    (String::from_utf8(output).unwrap(), rest, run.has_resumed())
}

#[test]
fn a_started_server_keeps_its_shared_memory_locks_and_signal_stacks() {
    let (program, mut earlier) = (compile("server"), Some(EarlierRuns::default()));
    for (number, seconds) in [5, 2, 3].into_iter().enumerate() {
        let (with, without) = (trial(&program, &mut earlier, seconds), trial(&program, &mut None, seconds));
        assert_eq!(with.0, without.0);
        assert!(with.1 == without.1);
        assert_eq!(with.2, number > 0);
        for line in ["locks: 2, connects: 1", "on its stack: 1", "counts: 11 11 7 7 7"] {
            assert!(with.0.contains(line), "{line}: {}", with.0);
        }
        assert_eq!(with.0.matches("gets its locks: 1").count(), 2);
    }
}
