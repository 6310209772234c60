//! Recordings of brokers with real sockets and files, and their replays.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Instant;

use crate::common::{Client, PATIENCE, block_on, first, start_with};
use tempfile::tempdir;
use tribunal_contract::Span;
use tribunal_server::recording::{Ending, Keep, Recording, RecordingError, Replay};
use tribunal_server::{ClusterConfig, Death, Report};

/// No test comes near it.
const LIMIT: u64 = 1 << 30;

/// Settings with which a dead broker is noticed soon.
fn quick(config: &mut ClusterConfig) {
    config.settings.session_timeout = Span::from_millis(1_000);
    config.settings.heartbeat_interval = Span::from_millis(200);
    config.restarts = true;
}

/// Replays a recording to its end. Returns the number of events, the reason of the end, and the hash of the effects.
fn replay(folder: &Path) -> Result<(u64, Ending, u64), RecordingError> {
    let mut replay = Replay::open(folder, None, &[])?;
    let mut events = 0;
    while replay.step()?.is_some() {
        events += 1;
    }
    let mut stored = Replay::open(folder, None, &[])?;
    assert!(stored.use_stored_outputs());
    while stored.step().unwrap().is_some() {}
    assert_eq!((stored.ending(), stored.hash()), (replay.ending(), replay.hash()));
    Ok((events, replay.ending().unwrap().clone(), replay.hash()))
}

/// Records one broker with a topic and some records.
fn record_one(folder: &Path, limit: u64) -> PathBuf {
    let to = folder.join("recording");
    let recording = Recording::create(&to, limit, Keep::First, Default::default()).unwrap();
    let cluster = start_with(1, &folder.join("data"), |config| config.recording = Some(recording));
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    for value in ["a", "b", "c"] {
        client.produce_at_last("t", &[value]);
    }
    assert_eq!(client.values("t"), ["a", "b", "c"]);
    block_on(cluster.shut_down());
    to
}

/// Produces to whichever broker leads, and returns it. With short sessions, a busy machine makes leaders change.
fn produce_to_leader(any: SocketAddr, values: &[&str]) -> SocketAddr {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let leader = Client::connect(any).leader("t", 0);
        match Client::connect(leader).produce("t", -1, values) {
            Ok(_) => return leader,
            Err(error) => assert!(Instant::now() < deadline, "{error:?}"),
        }
    }
}

fn file(recording: &Path) -> PathBuf {
    recording.join("broker-1-0001.events")
}

/// The length of a file's first line and first entry, which has the broker's settings.
fn before_events(file: &[u8]) -> usize {
    let line = file.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    line + 10 + u32::from_le_bytes(*file[line..].first_chunk().unwrap()) as usize
}

/// What each broker reported, in its order.
fn of_broker(reports: &Receiver<Report>, id: i32) -> Vec<Report> {
    reports
        .try_iter()
        .filter(|report| match report {
            Report::Observed { broker, .. } => *broker == id,
            Report::Acknowledged(told) => told.broker == id,
            _ => false,
        })
        .collect()
}

#[test]
fn a_replay_does_what_the_brokers_did() {
    let folder = tempdir().unwrap();
    let to = folder.path().join("recording");
    let recording = Recording::create(&to, LIMIT, Keep::First, Default::default()).unwrap();
    let (witness, reports) = sync_channel(1 << 20);
    let mut cluster = start_with(3, &folder.path().join("data"), |config| {
        quick(config);
        (config.recording, config.witness) = (Some(recording.clone()), Some(witness));
    });
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 3);
    let leader = produce_to_leader(first(&cluster), &["a", &"x".repeat(10_000)]);
    let (id, _) = cluster.addresses().find(|(_, address)| *address == leader).unwrap();
    cluster.kill(id, Death::Killed);
    // The new process reads what the old one wrote.
    cluster.start_again(id).unwrap();
    block_on(cluster.ready(PATIENCE)).unwrap();
    produce_to_leader(leader, &["b"]);
    block_on(cluster.shut_down());
    let served: Vec<Report> = reports.try_iter().collect();
    let (again, replayed) = sync_channel(1 << 20);
    let mut replay = Replay::open(&to, Some(again), &[]).unwrap();
    assert_eq!((replay.brokers(), replay.voters(), replay.is_of_new_cluster()), (vec![1, 2, 3], 3, true));
    while replay.step().unwrap().is_some() {}
    assert_eq!(replay.ending(), Some(&Ending::Whole));
    let replayed: Vec<Report> = replayed.try_iter().collect();
    let (again, stored) = sync_channel(1 << 20);
    let mut replay = Replay::open(&to, Some(again), &[]).unwrap();
    assert!(replay.use_stored_outputs());
    while replay.step().unwrap().is_some() {}
    let stored: Vec<Report> = stored.try_iter().collect();
    assert_eq!(stored.len(), replayed.len());
    for id in 1..=3 {
        let of = |reports: &[Report]| {
            let (to, from) = sync_channel(reports.len());
            reports.iter().for_each(|report| to.send(report.clone()).unwrap());
            of_broker(&from, id)
        };
        let (then, now) = (of(&served), of(&replayed));
        assert!(then.len() > 10);
        assert!(then == now && then == of(&stored), "the reports of broker {id} differ");
    }
}

#[test]
fn a_record_is_in_a_recording_once_however_many_replicas_it_has() {
    let folder = tempdir().unwrap();
    let to = folder.path().join("recording");
    let recording = Recording::create(&to, LIMIT, Keep::First, Default::default()).unwrap();
    let cluster = start_with(3, &folder.path().join("data"), |config| config.recording = Some(recording));
    Client::connect(first(&cluster)).create("t", 1, 3);
    let value = "a value that nothing else has";
    produce_to_leader(first(&cluster), &[value]);
    block_on(cluster.shut_down());
    let copies =
        |path: PathBuf| fs::read(path).unwrap().windows(value.len()).filter(|w| *w == value.as_bytes()).count();
    let of_brokers = (1..=3).map(|id| copies(to.join(format!("broker-{id}-0001.events"))));
    assert_eq!(of_brokers.filter(|copies| *copies > 0).count(), 1, "only the leader's file has it");
    assert_eq!(replay(&to).unwrap().1, Ending::Whole);
}

#[test]
fn a_recording_that_keeps_its_end_stays_within_its_limit_and_replays_whatever_a_crash_leaves() {
    const SMALL: u64 = 600_000;
    let folder = tempdir().unwrap();
    let to = folder.path().join("recording");
    let recording = Recording::create(&to, SMALL, Keep::Last, Default::default()).unwrap();
    let mut cluster = start_with(1, &folder.path().join("data"), |config| {
        (config.recording, config.restarts) = (Some(recording.clone()), true);
    });
    Client::connect(first(&cluster)).create("t", 1, 1);
    let mut dropped = Vec::new();
    while recording.whole_from() == 0 {
        dropped = fs::read(file(&to)).unwrap();
        Client::connect(first(&cluster)).produce_at_last("t", &[&"x".repeat(20_000)]);
        assert!(recording.size().1 < SMALL && !recording.is_full());
        if let Some(broker) = recording.next_to_restart() {
            cluster.leave(broker);
            while cluster.is_up(broker) {
                std::thread::yield_now();
            }
            cluster.start_again(broker).unwrap();
            block_on(cluster.ready(PATIENCE)).unwrap();
        }
    }
    block_on(cluster.shut_down());
    assert!(!file(&to).exists());
    let seen = Replay::open(&to, None, &[]).unwrap();
    assert!(seen.is_rotated() && !seen.is_of_new_cluster());
    let whole = replay(&to).unwrap();
    assert_eq!(whole.1, Ending::Whole);
    // The process was killed before it had removed the file.
    fs::write(file(&to), dropped).unwrap();
    assert_eq!(replay(&to).unwrap(), whole);
    fs::write(to.join("beginning"), "part one").unwrap();
    assert!(matches!(replay(&to), Err(RecordingError::Damaged(_))));
    fs::remove_file(file(&to)).and_then(|()| fs::remove_file(to.join("beginning"))).unwrap();
    assert!(matches!(replay(&to), Err(RecordingError::Gap { event: 0 })));
}

#[test]
fn a_broker_that_was_not_restarted_in_time_is_left_out_and_the_recording_goes_on() {
    const SMALL: u64 = 1_500_000;
    let folder = tempdir().unwrap();
    let to = folder.path().join("recording");
    let recording = Recording::create(&to, SMALL, Keep::Last, Default::default()).unwrap();
    let mut cluster = start_with(3, &folder.path().join("data"), |config| {
        quick(config);
        config.recording = Some(recording.clone());
    });
    Client::connect(first(&cluster)).create("t", 1, 3);
    let value = "x".repeat(20_000);
    while recording.next_to_restart().is_none() {
        produce_to_leader(first(&cluster), &[&value]);
    }
    cluster.kill(1, Death::Killed);
    cluster.start_again(1).unwrap();
    block_on(cluster.ready(PATIENCE)).unwrap();
    while recording.whole_from() == 0 {
        produce_to_leader(first(&cluster), &[&value]);
    }
    assert_eq!((recording.next_to_restart(), recording.is_full()), (Some(2), false));
    cluster.drop_all();
    assert_eq!(Replay::open(&to, None, &[]).unwrap().brokers(), [1]);
    assert_eq!(replay(&to).unwrap().1, Ending::Whole);
}

#[test]
fn data_from_before_the_recording_is_in_it() {
    let folder = tempdir().unwrap();
    let data = folder.path().join("data");
    let cluster = start_with(1, &data, |_| ());
    let mut client = Client::connect(first(&cluster));
    client.create("t", 1, 1);
    client.produce_at_last("t", &["old"]);
    block_on(cluster.shut_down());
    let to = folder.path().join("recording");
    let recording = Recording::create(&to, LIMIT, Keep::First, Default::default()).unwrap();
    let cluster = start_with(1, &data, |config| config.recording = Some(recording));
    let mut client = Client::connect(first(&cluster));
    client.produce_at_last("t", &["new"]);
    assert_eq!(client.values("t"), ["old", "new"]);
    block_on(cluster.shut_down());
    fs::remove_dir_all(data).unwrap();
    assert!(!Replay::open(&to, None, &[]).unwrap().is_of_new_cluster());
    assert_eq!(replay(&to).unwrap().1, Ending::Whole);
}

#[test]
fn a_replay_is_the_same_each_time_and_ends_where_the_file_was_cut() {
    let folder = tempdir().unwrap();
    let to = record_one(folder.path(), LIMIT);
    let (events, ending, hash) = replay(&to).unwrap();
    assert_eq!(ending, Ending::Whole);
    assert_eq!(replay(&to).unwrap(), (events, ending, hash));
    let bytes = fs::read(file(&to)).unwrap();
    let of_events = bytes.len() - before_events(&bytes);
    for len in [1, of_events / 2, of_events * 2 / 3].map(|cut| bytes.len() - cut) {
        fs::write(file(&to), &bytes[..len]).unwrap();
        let (left, ending, _) = replay(&to).unwrap();
        assert!(left <= events && left > 0);
        assert_eq!(ending, Ending::Cut(file(&to)));
    }
}

#[test]
fn a_changed_recording_is_refused() {
    let folder = tempdir().unwrap();
    let to = record_one(folder.path(), LIMIT);
    let bytes = fs::read(file(&to)).unwrap();
    for at in (100..bytes.len()).step_by(bytes.len() / 40) {
        let mut changed = bytes.clone();
        changed[at] ^= 0x10;
        fs::write(file(&to), &changed).unwrap();
        let error = replay(&to).unwrap_err();
        assert!(matches!(error, RecordingError::Damaged(_)), "byte {at}: {error}");
    }
    fs::write(file(&to), "tribunal recording, format 70, by tribunal 7.1.0\n").unwrap();
    let error = replay(&to).unwrap_err().to_string();
    assert!(error.contains("was recorded by tribunal 7.1.0, and this is tribunal 0.1.0"), "{error}");
    fs::write(file(&to), "events").unwrap();
    assert!(matches!(replay(&to), Err(RecordingError::Foreign { .. })));
    fs::remove_file(file(&to)).unwrap();
    assert!(matches!(replay(&to), Err(RecordingError::Missing { .. })));
}

#[test]
fn a_recording_ends_at_its_limit_and_the_broker_goes_on() {
    let folder = tempdir().unwrap();
    let whole = fs::read(file(&record_one(&folder.path().join("whole"), LIMIT))).unwrap();
    let limit = before_events(&whole) as u64 + 700;
    let to = record_one(folder.path(), limit);
    let (events, ending, _) = replay(&to).unwrap();
    assert!(events > 0);
    assert_eq!(ending, Ending::Limit);
    let len = fs::metadata(file(&to)).unwrap().len();
    assert!((limit..limit + 1_000).contains(&len), "{len} bytes");
    assert!(matches!(
        Recording::create(&to, LIMIT, Keep::First, Default::default()),
        Err(RecordingError::Taken { .. })
    ));
}
